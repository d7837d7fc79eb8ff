/* Job control; see keys.h, and "Implementing a Shell" in the manual of the GNU C library. */
#include "daemon/failoverctl/keys/keys.h"

#include <fcntl.h>
#include <signal.h>
#include <stddef.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

static bool is_foreground(const struct terminal *t)
{
        return t->fd >= 0 && tcgetpgrp(t->fd) == getpgrp();
}

/* From the background only with SIGTTOU blocked. A terminal that is gone needs nobody. */
static void give_to(const struct terminal *t, pid_t group)
{
        sigset_t ttou, before;

        (void)sigemptyset(&ttou);
        (void)sigaddset(&ttou, SIGTTOU);
        (void)sigprocmask(SIG_BLOCK, &ttou, &before);
        (void)tcsetpgrp(t->fd, group);
        (void)sigprocmask(SIG_SETMASK, &before, NULL);
}

void terminal_open(struct terminal *ret)
{
        *ret = (struct terminal){ .fd = open("/dev/tty", O_RDWR | O_NOCTTY | O_CLOEXEC) };
        ret->is_lent = is_foreground(ret);
}

void terminal_close(struct terminal *t)
{
        if (t->fd >= 0)
                (void)close(t->fd); /* has nothing that could be lost */
        *t = (struct terminal){ .fd = -1 };
}

void terminal_enter(const struct terminal *t)
{
        if (t->is_lent)
                give_to(t, getpgrp());
}

/* Returns whether we were stopped and continued: where no shell controls jobs, the kernel does not stop us. */
static bool stop_ourselves(int number)
{
        const struct timespec at_once = { 0 };
        sigset_t cont, before;
        bool was_stopped;

        (void)sigemptyset(&cont);
        (void)sigaddset(&cont, SIGCONT);
        (void)sigprocmask(SIG_BLOCK, &cont, &before);
        (void)kill(0, number);
        was_stopped = sigtimedwait(&cont, NULL, &at_once) == SIGCONT;
        (void)sigprocmask(SIG_SETMASK, &before, NULL);
        return was_stopped;
}

void terminal_pause(struct terminal *t, pid_t command, int number)
{
        bool was_stopped;

        if (t->is_lent)
                give_to(t, getpgrp());
        was_stopped = stop_ourselves(number);
        t->is_lent = is_foreground(t);
        if (t->is_lent)
                give_to(t, command);
        else if (!was_stopped)
                (void)kill(-command,
                           SIGHUP); /* nobody could ever let it go on: as the kernel does it */
        (void)kill(-command, SIGCONT);
}

void terminal_take_back(struct terminal *t, int status)
{
        if (!t->is_lent)
                return;
        t->is_lent = false;
        give_to(t, getpgrp());
        if (WIFSIGNALED(status) && (WTERMSIG(status) == SIGINT || WTERMSIG(status) == SIGQUIT))
                (void)kill(0, WTERMSIG(status)); /* we read our signals, and are not ended by it */
}
