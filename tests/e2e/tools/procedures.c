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
        static const char *const places[] = { [RECORD_IN_STORE] = "member",
                                              [RECORD_IN_FILE] = "local",
                                              [RECORD_IN_OWN_FILE] = "local",
                                              [RECORD_NONE] = "none" };

        for (size_t i = 0; procedure_at(i); i++)
                printf("%s %s\n", places[procedure_at(i)->record], procedure_at(i)->command);
        return 0;
}
