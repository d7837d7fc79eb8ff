/* Runs other programs, as root or as a database's user. */
#include <errno.h>
#include <signal.h>
#include <sys/wait.h>
#include <unistd.h>

#include "daemon/failoverctl/host/host.h"
#include "election/base/memory.h"
#include "election/base/try.h"
#include "election/base/words.h"
#include "system/fork.h"
#include "system/program.h"

#define RUN_TIMEOUT (120 * USEC_PER_SEC)

struct child {
        const struct user *user;
        pid_t parent;
};

/* One that outlived a killed command would get in the way of its repetition, or undo a later step. */
static int become(const struct program *p)
{
        const struct child *child = p->userdata;

        if (chdir("/") < 0)
                return -errno;
        TRY(user_become(child->user));
        return fork_die_with(child->parent, SIGKILL);
}

static void complain_of_start(const struct program *p, int r)
{
        (void)dprintf(STDERR_FILENO, "cannot run %s: %s\n", p->argv[1], strerror(-r));
}

static char *text_of(const struct buffer *b)
{
        const char *text = b->bytes ? (const char *)b->bytes : "";
        size_t n = strlen(text);

        return must_copy(text, n > 0 && text[n - 1] == '\n' ? n - 1 : n);
}

static HOST_PRINTF(2) bool fail(char **ret, const char *format, ...)
{
        va_list args;

        va_start(args, format);
        *ret = host_format(format, args);
        va_end(args);
        return false;
}

bool setup_run(const struct setup_command *command, char **ret)
{
        _cleanup_(buffer_done) struct buffer output = { 0 }, errors = { 0 };
        const char *argv[CTL_ARGUMENTS_MAX] = { "env" };
        char home[USER_HOME_SIZE + sizeof("HOME=")];
        const char *const environment[] = { PROGRAM_SEARCH_PATH, "LC_ALL=C", home, NULL };
        struct user user;
        int r = command->user ? user_lookup(command->user, &user) : user_self(&user);

        if (r < 0)
                return fail(ret, "there is no user %s", command->user ? command->user : "root");
        for (size_t i = 0; command->argv[i] && i + 2 < CTL_ARGUMENTS_MAX; i++)
                argv[i + 1] = command->argv[i];
        words_print(home, sizeof(home), "HOME=%s", user.home);
        r = program_run(
                &(struct program){ "/usr/bin/env", argv, environment, become, complain_of_start,
                                   &(struct child){ &user, getpid() } },
                &(struct program_io){ .input = command->input,
                                      .n_input = command->input ? strlen(command->input) : 0,
                                      .output = &output,
                                      .errors = &errors,
                                      .timeout = RUN_TIMEOUT });
        if (r < 0)
                return fail(ret, "%s: %s", argv[1], strerror(-r));
        *ret = text_of(r == 0 ? &output : &errors);
        return r == 0;
}

const char *host_run(struct host *h, const char *user, const char *const *argv, const char *input)
{
        _cleanup_(freep) char *said = NULL;

        if (setup_run(&(struct setup_command){ argv, user, input }, &said))
                return host_print(h, "%s", said);
        h->error = host_print(h, "%s", said[0] ? said : "a program has failed");
        return NULL;
}

struct order {
        FILE *file;
        struct buffer said;
};

static void echo(void *userdata, const char *bytes, size_t n)
{
        struct order *order = userdata;

        buffer_put(&order->said, bytes, n);
        (void)fwrite(bytes, 1, n, order->file); /* as with all that is printed */
        (void)fflush(order->file);
}

/* A complaint may be followed by a line of advice. */
static const char *last_lines(const char *text)
{
        const char *start = text + strlen(text);

        for (unsigned n = 0; start > text && (start[-1] != '\n' || ++n <= 2);)
                start--;
        return start;
}

enum ctl_exit host_run_self(struct host *h, const char *const *argv)
{
        struct order order = { .file = h->c->options.json ? stderr : stdout };
        int status;

        (void)fflush(stdout); /* our lines come first */
        status = program_run(
                &(struct program){
                        .path = "/proc/self/exe", .argv = argv, .complain = complain_of_start },
                &(struct program_io){
                        .on_output = echo, .userdata = &order, .merges_errors = true });
        buffer_put_u8(&order.said, '\0');
        h->error = host_text(h, last_lines((const char *)order.said.bytes));
        buffer_done(&order.said);
        if (status < 0 || !WIFEXITED(status))
                return ctl_fail(h->c, CTL_UNKNOWN, "\"failoverctl %s\" has not come to its end",
                                argv[1]);
        return (enum ctl_exit)WEXITSTATUS(status);
}
