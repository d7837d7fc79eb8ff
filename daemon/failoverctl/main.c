/* failoverctl: the operator's command line. */
#include <jansson.h>
#include <stdlib.h>
#include <unistd.h>

#include "daemon/failoverctl/ctl.h"
#include "election/base/memory.h"

/* What was printed so far may be half of an answer: the exit status says that nothing is known. */
void memory_end(size_t size)
{
        (void)size;
        (void)dprintf(STDERR_FILENO, "failoverctl: out of memory; ask for less, or check \"ulimit -v\" and \"free\"\n");
        _exit(CTL_UNKNOWN);
}

int main(int argc, char **argv)
{
        json_set_alloc_funcs(must_malloc, free);
        return (int)ctl_main(argc, argv);
}
