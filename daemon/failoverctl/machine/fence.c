/* preflight tests a fence device as the executor does, but needs no running failoverd. */
#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/pidfd.h>
#include <sys/wait.h>

#include "daemon/executor/agent/agent-program.h"
#include "daemon/executor/fence/fence-call.h"
#include "daemon/executor/privileges.h"
#include "daemon/failoverctl/ctl.h"
#include "election/base/words.h"
#include "system/fork.h"
#include "system/io.h"

struct call {
        const struct conf_fence *fence;
        struct agent_program program;
        struct user user;
        int input, output; /* files in memory */
};

static _Noreturn void execute(const struct call *c)
{
        const char *argv[] = { c->program.path, "status", c->fence->agent, NULL };
        char home[USER_HOME_SIZE + 8];
        const char *environment[] = {
                "PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin", "LC_ALL=C",
                home, NULL
        };
        int r = user_become(&c->user);

        (void)snprintf(home, sizeof(home), "HOME=%s", c->user.home); /* fits */
        fork_reset_signals();
        if (r == 0 && setsid() >= 0 && chdir("/") == 0 && dup2(c->input, STDIN_FILENO) >= 0 &&
            dup2(c->output, STDOUT_FILENO) >= 0)
                (void)execve(argv[0], (char *const *)(uintptr_t)argv,
                             (char *const *)(uintptr_t)environment);
        (void)dprintf(c->output, "cannot run %s as %s: %s\n", argv[0], c->user.name,
                      strerror(r < 0 ? -r : errno));
        _exit(EXIT_FAILURE);
}

/* Returns the exit status, or a negative errno. */
static int run(const struct call *c)
{
        pid_t pid = fork();
        struct pollfd end = { .events = POLLIN };
        int r, status = 0;

        if (pid == 0)
                execute(c);
        if (pid < 0)
                return -errno;
        end.fd = pidfd_open(pid, 0);
        r = end.fd < 0 ? -1 : poll(&end, 1, (int)(c->fence->timeout / USEC_PER_MSEC));
        r = r > 0 ? 0 : r == 0 ? -ETIMEDOUT : -errno;
        (void)kill(-pid, SIGKILL); /* it is not reaped, so the group is still its own */
        (void)kill(pid, SIGKILL);
        (void)waitpid(pid, &status, 0);
        closep(&end.fd);
        return r < 0 ? r : WIFEXITED(status) ? WEXITSTATUS(status) : -EINTR;
}

/* Returns the exit status, or a negative number. Unless that names a power state, @ret_why is set. */
static int ask(const struct conf *conf, const struct conf_fence *f,
               char ret_why[static FENCE_TEXT_SIZE])
{
        _cleanup_(closep) int input = memfd_create("input", MFD_CLOEXEC);
        _cleanup_(closep) int output = memfd_create("output", MFD_CLOEXEC);
        _cleanup_(buffer_done) struct buffer lines = { 0 };
        struct call c = { .fence = f, .input = input, .output = output };
        ssize_t n;
        int r;

        if (!fence_call_input(f, &lines, ret_why))
                return -EINVAL;
        if (user_lookup(f->user, &c.user) < 0) {
                words_print(ret_why, FENCE_TEXT_SIZE, "the user \"%s\" does not exist", f->user);
                return -ENOENT;
        }
        r = input < 0 || output < 0 ? -errno : write_all_at(input, lines.bytes, lines.n, 0);
        if (r == 0)
                r = agent_program_find_own(&conf->node, "fence", &c.program);
        if (r == 0)
                r = run(&c);
        if (r == -ETIMEDOUT)
                words_print(ret_why, FENCE_TEXT_SIZE,
                            "%s got no answer within %g s; check the address in its options",
                            f->agent, (double)f->timeout / USEC_PER_SEC);
        else if (r < 0)
                words_print(ret_why, FENCE_TEXT_SIZE, "%s", strerror(-r));
        if (r < 0)
                return r;
        n = pread(output, ret_why, FENCE_TEXT_SIZE - 1, 0);
        ret_why[n > 0 ? n : 0] = '\0';
        ret_why[strcspn(ret_why, "\n")] = '\0';
        return r;
}

const char *ctl_check_fence(const struct conf *conf, const struct conf_fence *f, char *ret_text,
                            size_t size)
{
        char why[FENCE_TEXT_SIZE] = "";

        switch (ask(conf, f, why)) {
        case 0:
                words_print(ret_text, size,
                            "the fence device of %s reports that the power is on%s%s", f->name,
                            why[0] ? "; " : "", why);
                return "ok";
        case FENCE_STATUS_OFF:
                words_print(ret_text, size,
                            "the fence device of %s reports that the power is off; if %s is "
                            "running, its options point to the wrong machine",
                            f->name, f->name);
                return "warn";
        default:
                words_print(ret_text, size, "the fence device of %s is unusable: %s", f->name, why);
                return "missing";
        }
}
