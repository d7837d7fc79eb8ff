/* Runs the operator's editor. */
#include <sys/wait.h>

#include "daemon/failoverctl/ctl.h"
#include "system/program.h"

bool ctl_run_editor(const char *path)
{
        const char *const argv[] = {
                "sh",
                "-c",
                "eval \"${VISUAL:-${EDITOR:-$(command -v editor || echo vi)}}\" '\"$1\"'",
                "sh",
                path,
                NULL
        };
        int status;

        (void)fflush(stdout); /* it writes there, too */
        status = program_call((char *const *)(uintptr_t)argv, NULL);
        if (status >= 0 && WIFEXITED(status) && WEXITSTATUS(status) == 0)
                return true;
        fputs("failoverctl: the editor has failed; set EDITOR\n", stderr);
        return false;
}
