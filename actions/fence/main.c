/*
 * failoverd-fence ACTION AGENT checks the options on its standard input against the metadata of a
 * fence agent, and then runs the agent. ACTION is "off" or "status". The exit status is 0 if the
 * machine has been powered off, or is on; 2 if "status" finds it off; and 1 with a line of output
 * for any failure. The caller keeps the time, and kills the process group.
 *
 * With an agent that takes a suspended machine for off, both actions exit with 2 and a line of output
 * if the machine may be suspended, and "status" also has a line of output if it is on.
 */
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/wait.h>

#include "actions/fence/fence.h"
#include "election/base/cleanup.h"
#include "election/base/memory.h"
#include "election/base/version.h"
#include "system/distribution.h"
#include "system/io.h"

enum { INPUT_MAX = 128 * 1024, PATH_SIZE = 1100 };
enum { DONE, FAILED, IS_OFF };

void memory_end(size_t size)
{
        (void)dprintf(STDERR_FILENO, "failoverd-fence: out of memory: %zu bytes were refused\n",
                      size);
        _exit(MEMORY_EXIT_STATUS);
}

static int fail(const char *why)
{
        puts(why);
        return FAILED;
}

/* Only the exit status counts: agents write warnings when they succeed. */
static int judge(const struct options *options, const struct agent_run *run, const char *action)
{
        int status = WIFEXITED(run->status) ? WEXITSTATUS(run->status) : -1;
        char why[WHY_SIZE];

        if (status == DONE || (status == IS_OFF && strcmp(action, "status") == 0))
                return status;
        options_explain(options, (const char *)run->errors.bytes, why);
        if (why[0] != '\0')
                return fail(why);
        if (status < 0)
                printf("the agent was ended by signal %d\n", WTERMSIG(run->status));
        else
                printf("the agent exited with status %d\n", status);
        return FAILED;
}

static int check(const char *path, struct options *options)
{
        _cleanup_(agent_run_done) struct agent_run run = { 0 };
        int r = agent_run(path, &(struct buffer){ 0 }, "metadata", &run);
        char why[WHY_SIZE];

        if (r < 0)
                return fail(strerror(-r));
        if (judge(options, &run, "metadata") != DONE)
                return FAILED;
        return options_fit(options, (const char *)run.output.bytes, why) ? DONE : fail(why);
}

static int act(const char *path, const struct options *options, const char *action)
{
        _cleanup_(agent_run_done) struct agent_run run = { 0 };
        _cleanup_(buffer_done) struct buffer lines = { 0 };
        int r;

        options_print(options, &lines);
        r = agent_run(path, &lines, action, &run);
        r = r < 0 ? fail(strerror(-r)) : judge(options, &run, action);
        if (r == FAILED || !suspension_passes_for_off(path))
                return r;
        if (r == DONE && strcmp(action, "status") == 0) {
                puts("the agent reports a suspended machine as off");
                return r;
        }
        if (suspension_was_switched_off(&run) || suspension_is_ruled_out(path, options))
                return r;
        puts("the machine may be only suspended, which the agent reports as off");
        return IS_OFF;
}

static int run(const char *action, const char *agent)
{
        _cleanup_(options_done) struct options options = { 0 };
        _cleanup_(buffer_done) struct buffer input = { 0 };
        char path[PATH_SIZE], why[WHY_SIZE];

        (void)snprintf(path, sizeof(path), "%s%s", agent[0] == '/' ? "" : "/usr/sbin/", agent);
        if (access(path, X_OK) < 0) {
                const char *reason = strerror(errno);

                printf("cannot run %s: %s; is %s installed?\n", path, reason,
                       distribution_find("")->fence_agents);
                return FAILED;
        }
        if (read_all(STDIN_FILENO, INPUT_MAX, &input) < 0)
                return fail("cannot read the options");
        buffer_put_u8(&input, '\0');
        if (!options_parse((char *)input.bytes, &options, why))
                return fail(why);
        return check(path, &options) == DONE ? act(path, &options, action) : FAILED;
}

int main(int argc, char **argv)
{
        if (argc == 2 && strcmp(argv[1], "--version") == 0) {
                printf("failoverd-fence %s\n", failoverd_build);
                return 0;
        }
        if (argc != 3 || (strcmp(argv[1], "off") != 0 && strcmp(argv[1], "status") != 0)) {
                fputs("failoverd-fence takes only --version as an argument: failoverd starts it for each fence block\n",
                      stderr);
                return FAILED;
        }
        if (prctl(PR_SET_DUMPABLE, 0) < 0) /* no secret in a core file */
                return fail(strerror(errno));
        return run(argv[1], argv[2]);
}
