/*
 * The group is reached as "0", our own: whatever has become of its other members, and of their
 * numbers, nobody else can be meant.
 */
#include "daemon/executor/scripts/child-guard.h"

#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "election/base/compat.h"
#include "election/base/time.h"

enum { SIGNAL_STATUS = 128 }; /* of a shell, for who was ended by a signal */

static _Noreturn void end_group(usec_t grace)
{
        (void)kill(0, SIGTERM); /* we have blocked it */
        (void)kill(0, SIGCONT); /* who is stopped could not obey */
        (void)poll(NULL, 0, (int)(grace / USEC_PER_MSEC));
        (void)kill(0, SIGKILL); /* ourselves, too */
        _exit(EXIT_FAILURE);
}

/* Whether the child has ended; false: nobody reads our output any more. */
static bool wait_for_end(int pid_fd)
{
        struct pollfd fds[] = { { .fd = pid_fd, .events = POLLIN }, { .fd = STDOUT_FILENO } };

        while (poll(fds, sizeof(fds) / sizeof(fds[0]), -1) <= 0)
                ;
        return fds[0].revents != 0;
}

/* The executor is to see how the script has ended. */
static _Noreturn void end_as(int status)
{
        sigset_t none;

        if (WIFEXITED(status))
                _exit(WEXITSTATUS(status));
        (void)prctl(PR_SET_DUMPABLE, 0); /* a core of ours would explain nothing */
        (void)sigemptyset(&none); /* cannot fail */
        (void)sigprocmask(SIG_SETMASK, &none, NULL);
        (void)raise(WTERMSIG(status));
        _exit(SIGNAL_STATUS + WTERMSIG(status));
}

static _Noreturn void watch_over(pid_t pid, usec_t grace)
{
        int pid_fd = pidfd_open(pid, 0), status = 0;

        if (pid_fd < 0 || !wait_for_end(pid_fd))
                end_group(grace);
        (void)waitpid(pid, &status, 0); /* it has ended, and is ours */
        end_as(status);
}

/* Returns 0 in the child, or a negative errno. */
static int split(usec_t grace)
{
        sigset_t all, before;
        pid_t pid;

        (void)sigfillset(&all); /* cannot fail */
        (void)sigprocmask(SIG_SETMASK, &all,
                          &before); /* the group's signals are not for the guard */
        pid = fork();
        if (pid > 0) {
                /* Nobody must wait for the end of a pipe because of us; the output is the script's. */
                (void)close_range(STDERR_FILENO, ~0U, 0);
                (void)close(STDIN_FILENO);
                watch_over(pid, grace);
        }
        (void)sigprocmask(SIG_SETMASK, &before, NULL);
        return pid < 0 ? -errno : 0;
}

void child_guard_main(int argc, char **argv)
{
        int r;

        if (argc < 4 || strcmp(argv[1], CHILD_GUARD_OPTION) != 0)
                return;
        (void)prctl(PR_SET_NAME, "failoverd-guard"); /* instead of "exe" */
        r = split(strtoull(argv[2], NULL, 10) * USEC_PER_MSEC);
        if (r == 0) {
                (void)execv(argv[3], argv + 3);
                r = -errno;
        }
        (void)dprintf(STDERR_FILENO, "cannot run %s: %s\n", argv[3], strerror(-r));
        _exit(127);
}
