/* preflight tests a fence device as the executor does, but needs no running failoverd. */
#include <errno.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "daemon/executor/agent/agent-program.h"
#include "daemon/executor/fence/fence-call.h"
#include "daemon/executor/privileges.h"
#include "daemon/failoverctl/ctl.h"
#include "election/base/try.h"
#include "election/base/words.h"
#include "system/fork.h"
#include "system/program.h"

static int prepare(const struct program *p)
{
        TRY(user_become(p->userdata));
        fork_reset_signals();
        return setsid() < 0 || chdir("/") < 0 ? -errno : 0;
}

static void complain(const struct program *p, int r)
{
        const struct user *user = p->userdata;

        (void)dprintf(STDOUT_FILENO, "cannot run %s as %s: %s\n", p->path, user->name,
                      strerror(-r));
}

/* Returns the exit status, or a negative errno. */
static int run(const char *path, const struct conf_fence *f, struct user *user,
               const struct program_io *io)
{
        const char *argv[] = { path, "status", f->agent, NULL };
        char home[USER_HOME_SIZE + 8];
        const char *environment[] = { PROGRAM_SEARCH_PATH, "LC_ALL=C", home, NULL };
        const struct program p = { path, argv, environment, prepare, complain, user };
        int status;

        (void)snprintf(home, sizeof(home), "HOME=%s", user->home); /* fits */
        status = program_run(&p, io);
        if (status < 0)
                return status;
        return WIFEXITED(status) ? WEXITSTATUS(status) : -EINTR;
}

/* Returns the exit status, or a negative number. Unless that names a power state, @ret_why is set. */
static int ask(const struct conf *conf, const struct conf_fence *f,
               char ret_why[static FENCE_TEXT_SIZE])
{
        _cleanup_(buffer_done) struct buffer lines = { 0 };
        _cleanup_(buffer_done) struct buffer output = { 0 };
        struct agent_program program;
        struct user user;
        int r;

        if (!fence_call_input(f, &lines, ret_why))
                return -EINVAL;
        if (user_lookup(f->user, &user) < 0) {
                words_print(ret_why, FENCE_TEXT_SIZE, "the user \"%s\" does not exist", f->user);
                return -ENOENT;
        }
        r = agent_program_find_own(&conf->node, "fence", &program);
        if (r == 0)
                r = run(program.path, f, &user,
                        &(struct program_io){ .input = lines.bytes,
                                              .n_input = lines.n,
                                              .output = &output,
                                              .timeout = f->timeout });
        if (r == -ETIMEDOUT)
                words_print(ret_why, FENCE_TEXT_SIZE,
                            "%s got no answer within %g s; check the address in its options",
                            f->agent, (double)f->timeout / USEC_PER_SEC);
        else if (r < 0)
                words_print(ret_why, FENCE_TEXT_SIZE, "%s", strerror(-r));
        if (r < 0)
                return r;
        (void)snprintf(ret_why, FENCE_TEXT_SIZE, "%s", (const char *)output.bytes); /* may be cut */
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
