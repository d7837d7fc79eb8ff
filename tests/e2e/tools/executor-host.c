/*
 * Runs the real executor with an engine of the test's choice: executor-host CONFIG ENGINE [ARG]...
 * The engine is not what is guarded; it is replaced so that a test can say each word itself.
 */
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "conf/conf.h"
#include "daemon/executor/executor.h"
#include "daemon/executor/scripts/child-guard.h"
#include "election/base/memory.h"
#include "system/loop.h"

void memory_end(size_t size)
{
        (void)size;
        _exit(MEMORY_EXIT_STATUS);
}

int main(int argc, char **argv)
{
        struct reading *reading;
        int r;

        loop_set_allocators();
        child_guard_main(argc, argv);
        if (argc < 3) {
                fprintf(stderr, "usage: %s CONFIG ENGINE [ARGUMENT]...\n", argv[0]);
                return 2;
        }
        reading = reading_at_start(argv[1]);
        if (!reading->conf) {
                const struct conf_complaint complaint = reading->complaint;

                reading_free(reading, NULL);
                fprintf(stderr, "%s:%u: %s\n", complaint.file, complaint.line, complaint.text);
                return 2;
        }
        r = executor_run(&(struct executor_config){
                .reading = reading,
                .path = argv[1],
                .engine_path = argv[2],
                .engine_argv = (const char *const *)&argv[2],
        });
        return r < 0 ? EXIT_FAILURE : EXIT_SUCCESS;
}
