/*
 * The guard's own process. It leads a group of its own and blocks signals, so that a terminal stops the
 * command and not the guard, and adopts what the command leaves behind, so that it can be ended, too.
 */
#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "daemon/failoverctl/ctl.h"
#include "daemon/failoverctl/keys/keys.h"
#include "system/clock.h"
#include "system/fork.h"

/* Between two attempts to kill what does not die. */
#define KILL_AGAIN (10 * USEC_PER_MSEC)

enum { EXIT_NOT_FOUND = 127, EXIT_NOT_RUN = 126 };

enum phase {
        RUNNING,
        TERMINATED, /* it was told to end */
        KILLED, /* it is being killed */
};

struct self {
        int socket; /* to failoverctl */
        int signals;
        int timer;
        bool is_orphan; /* failoverctl is gone */
        pid_t command; /* 0: gone */
        int status; /* of the command */
        int stopped; /* by which signal of a terminal it was stopped; 0: not */
        enum phase phase;
        struct guard_times times;
        struct instant next; /* when to go on to the next phase */
};

uint64_t guard_started(pid_t child)
{
        char path[64], text[512], *behind_name;
        uint64_t started = 0;
        FILE *file;

        (void)snprintf(path, sizeof(path), "/proc/%d/stat", (int)child);
        file = fopen(path, "re");
        if (!file)
                return 0;
        text[fread(text, 1, sizeof(text) - 1, file)] = '\0';
        (void)fclose(file); /* only read from */
        behind_name = strrchr(text, ')'); /* field 2 of proc(5), which may have any bytes */
        for (int field = 2; behind_name && field < 22; field++)
                behind_name = strchr(behind_name + 1, ' ');
        if (behind_name)
                started = strtoull(behind_name, NULL, 10);
        return started;
}

int guard_signal_children(int number, pid_t except, uint64_t since)
{
        FILE *file = fopen("/proc/thread-self/children", "re");
        int pid, n = 0;

        if (!file)
                return -errno;
        while (fscanf(file, "%d", &pid) == 1) {
                if (pid == except || (since > 0 && guard_started(pid) < since))
                        continue;
                (void)kill(pid, number); /* it is our child: not even its number is used again */
                n++;
        }
        (void)fclose(file); /* only read from */
        return n;
}

/*
 * To the whole group as long as its leader is ours, and to all that were adopted. What these leave
 * when they die is adopted in turn, and reached the next time.
 */
static void signal_all(const struct self *g, int number)
{
        if (g->command > 0)
                (void)kill(-g->command, number);
        (void)guard_signal_children(number, g->command, false);
}

static void end_softly(struct self *g)
{
        if (g->phase != RUNNING)
                return;
        g->phase = TERMINATED;
        g->next = instant_earlier(g->times.kill_at, instant_after(clock_now(), g->times.grace));
        signal_all(g, SIGTERM);
        signal_all(g, SIGCONT); /* who is stopped could not obey */
}

static void end_hard(struct self *g)
{
        g->phase = KILLED;
        g->next = instant_after(clock_now(), KILL_AGAIN);
        signal_all(g, SIGKILL);
}

static void report(const struct self *g, bool ended)
{
        const struct guard_report r = {
                .command = g->command, .ended = ended, .status = g->status, .stopped = g->stopped
        };

        (void)send(g->socket, &r, sizeof(r), MSG_NOSIGNAL); /* nobody may be there to hear it */
}

/* Only a terminal's stop is for the shell to see; whoever else stops a command lets it go on, too. */
static void note_stop(struct self *g, int number)
{
        if (g->phase != RUNNING || (number != SIGTSTP && number != SIGTTIN && number != SIGTTOU))
                return;
        g->stopped = number;
        report(g, false);
        g->stopped = 0;
}

/* Returns whether nothing is left of the command and of what it has started. */
static bool reap(struct self *g)
{
        pid_t pid;
        int status;

        while ((pid = waitpid(-1, &status, WNOHANG | WUNTRACED)) > 0) {
                if (WIFSTOPPED(status)) {
                        if (pid == g->command)
                                note_stop(g, WSTOPSIG(status));
                } else if (pid == g->command) {
                        g->command = 0;
                        g->status = status;
                }
        }
        return pid < 0 && errno == ECHILD;
}

static void read_orders(struct self *g)
{
        struct guard_order order;
        ssize_t n;

        while ((n = recv(g->socket, &order, sizeof(order), MSG_DONTWAIT)) == sizeof(order)) {
                if (order.end && order.hard) {
                        end_hard(g);
                } else if (order.end) {
                        end_softly(g);
                } else if (g->phase == RUNNING) {
                        g->times = order.times;
                        g->next = g->times.term_at;
                }
        }
        if (n < 0 && (errno == EAGAIN || errno == EINTR))
                return;
        g->is_orphan = true;
        end_softly(g);
}

static void look_at_clock(struct self *g)
{
        if (!instant_reached(g->next, clock_now()))
                return;
        if (g->phase == RUNNING)
                end_softly(g);
        else
                end_hard(g);
}

static void drain(int fd)
{
        char bytes[1024];

        while (read(fd, bytes, sizeof(bytes)) > 0)
                ;
}

/* Until a child has ended, an order has come, or it is time for the next phase. */
static void wait_for_something(struct self *g)
{
        struct pollfd fds[] = { { .fd = g->signals, .events = POLLIN },
                                { .fd = g->timer, .events = POLLIN },
                                { .fd = g->is_orphan ? -1 : g->socket, .events = POLLIN } };

        if (clock_arm(g->timer, g->next) < 0)
                abort(); /* the command dies with us */
        (void)poll(fds, 3, -1);
        drain(g->signals);
        drain(g->timer);
        if (fds[2].revents)
                read_orders(g);
}

static void watch_over(struct self *g)
{
        while (!reap(g)) {
                /* What outlives its command would run on without the lock. */
                if (g->command == 0)
                        end_softly(g);
                look_at_clock(g);
                wait_for_something(g);
        }
}

/* In the child: whatever happens to the guard, this process does not outlive it. */
static _Noreturn void become_command(char **program, pid_t guard, const struct terminal *terminal)
{
        sigset_t none;

        (void)sigemptyset(&none);
        (void)setpgid(0, 0);
        terminal_enter(terminal);
        if (fork_die_with(guard, SIGKILL) < 0)
                _exit(EXIT_NOT_RUN);
        (void)signal(SIGPIPE, SIG_DFL);
        (void)sigprocmask(SIG_SETMASK, &none, NULL);
        (void)execvp(program[0], program);
        fprintf(stderr, "failoverctl: cannot run %s: %s\n", program[0], strerror(errno));
        _exit(errno == ENOENT ? EXIT_NOT_FOUND : EXIT_NOT_RUN);
}

static bool start(struct self *g, char **program, const struct terminal *terminal)
{
        pid_t guard = getpid();

        g->command = fork();
        if (g->command == 0)
                become_command(program, guard, terminal);
        if (g->command < 0)
                return false;
        (void)setpgid(g->command, g->command); /* one of the two does it first */
        return true;
}

static bool init(struct self *g)
{
        sigset_t signals;

        (void)sigfillset(&signals);
        if (sigprocmask(SIG_SETMASK, &signals, NULL) < 0)
                return false;
        (void)sigemptyset(&signals);
        (void)sigaddset(&signals, SIGCHLD);
        g->signals = signalfd(-1, &signals, SFD_NONBLOCK | SFD_CLOEXEC);
        g->timer = clock_timer_new();
        return g->signals >= 0 && g->timer >= 0 && prctl(PR_SET_CHILD_SUBREAPER, 1) == 0;
}

_Noreturn void guard_run(int socket, char **program, struct guard_times times,
                         const struct terminal *terminal)
{
        struct self g = {
                .socket = socket, .times = times, .next = times.term_at, .status = EXIT_NOT_RUN << 8
        };

        /* The terminal of a session serves nobody outside of it. */
        if (terminal->fd < 0)
                (void)setsid();
        else
                (void)setpgid(0, 0);
        if (!init(&g) || instant_reached(times.term_at, clock_now()) ||
            !start(&g, program, terminal)) {
                fputs("failoverctl: cannot start the command\n", stderr);
                report(&g, true);
                _exit(EXIT_NOT_RUN);
        }
        report(&g, false);
        watch_over(&g);
        report(&g, true);
        _exit(0);
}
