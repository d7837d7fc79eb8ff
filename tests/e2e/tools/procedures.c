/* Prints a line for each of failoverctl's procedures: where its record is kept, and its command. */
#include <stdio.h>
#include <stdlib.h>

#include "daemon/failoverctl/procedure/procedure.h"
#include "election/base/memory.h"

void memory_end(size_t size)
{
        (void)size;
        abort();
}

int main(void)
{
        for (size_t i = 0; procedure_at(i); i++)
                printf("%s %s\n", procedure_at(i)->is_local ? "local" : "member",
                       procedure_at(i)->command);
        return 0;
}
