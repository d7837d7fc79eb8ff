/*
 * The attendant: a process that repeats the command if that ends while neither manager is in charge. Commands are
 * killed, lose their terminal, or fail for a passing reason, and the operator may not be back for hours.
 *
 * A file names the process of the newest command. The attendants of earlier ones find that they are not needed.
 */
#include <errno.h>
#include <fcntl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "daemon/failoverctl/patroni/internal.h"
#include "system/files.h"
#include "system/io.h"

#define OWNER_FILE "/run/failoverd-attendant"
#define LOG_FILE "/run/failoverd-attendant.log"
#define VARIABLE "FAILOVERD_ATTENDANT"
#define GRACE (5 * USEC_PER_SEC) /* for an operator who repeats the command */

enum { REPETITIONS_MAX = 100 };

bool attendant_is_caller(void)
{
        return getenv(VARIABLE) != NULL;
}

const char *attendant_command(const struct handover *h)
{
        if (streq(h->phase, "returning") || (streq(h->phase, "leaving") && h->failure[0]))
                return "to-patroni";
        return streq(h->phase, "leaving") && h->has_paused ? "from-patroni" : NULL;
}

static bool is_owner(const char *pid)
{
        _cleanup_(freep) char *text = NULL;

        return file_read(OWNER_FILE, &text) == 0 && streq(text, pid);
}

static void repeat(struct handover *h, const char *command)
{
        const char *const *argv = ARGV("failoverctl", "--config", h->c->options.config, command,
                                       "--force");
        pid_t child = fork();
        int log;

        if (child != 0) {
                (void)waitpid(child, NULL, 0); /* the facts tell how far it has come */
                return;
        }
        log = open(LOG_FILE, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC | O_NOFOLLOW, 0600);
        (void)dup2(log, STDOUT_FILENO); /* it works without a log, too */
        (void)dup2(log, STDERR_FILENO);
        if (setenv(VARIABLE, "1", true) == 0)
                (void)execv("/proc/self/exe", (char *const *)(uintptr_t)argv);
        _exit(EXIT_FAILURE);
}

/* @line reaches its end when the command does. */
static _Noreturn void attend(struct handover *h, int line, const char *pid)
{
        char byte;

        while (read(line, &byte, 1) < 0 && errno == EINTR)
                continue;
        for (unsigned i = 0; i < REPETITIONS_MAX && handover_load(h) && attendant_command(h); i++) {
                ctl_pause(GRACE);
                if (!is_owner(pid) || !handover_load(h) || !attendant_command(h))
                        break;
                repeat(h, attendant_command(h));
        }
        _exit(EXIT_SUCCESS);
}

enum ctl_exit attendant_start(struct handover *h)
{
        const char *pid = host_print(h->host, "%d", (int)getpid());
        int line[2] = { -1, -1 }, r;

        if (attendant_is_caller() || h->c->options.dry_run || !handover_has_server(h))
                return CTL_YES;
        r = file_write(OWNER_FILE, pid, 0600);
        if (r == 0)
                r = pipe2(line, O_CLOEXEC) < 0 ? -errno : 0;
        if (r == 0)
                r = background_fork("attendant", &line[0], 1);
        if (r < 0)
                return ctl_fail(h->c, CTL_NO, "cannot start the handover's attendant: %s",
                                strerror(-r));
        if (r == 0)
                attend(h, line[0], pid);
        (void)close(line[0]); /* the other end stays open for as long as this process lives */
        return CTL_YES;
}
