/* A socket pair is the queue: lines go one way, and a byte comes back for each line written. */
#include "daemon/base/spool.h"

#include <poll.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#include "system/io.h"
#include "system/thread.h"

enum {
        WRITE_WAIT_MSEC = 20, /* well within the shortest lease */
        EXIT_WAIT_MSEC = 500,
};

/* Like standard error itself, there is one for the process. */
static struct {
        pid_t pid; /* of the process that has the thread; 0: none */
        int ours;
        int threads;
        pthread_t thread;
        atomic_uint n_waiting;
} spool;

static void *run(void *userdata)
{
        char line[SPOOL_LINE_MAX];
        ssize_t n;

        (void)userdata;
        while ((n = recv(spool.threads, line, sizeof(line), 0)) > 0) {
                (void)write_all(STDERR_FILENO, line, (size_t)n); /* there is nobody to tell */
                spool.n_waiting--;
                /* If there is no room, the reader has bytes to wake it already. */
                (void)send(spool.threads, "", 1, MSG_DONTWAIT | MSG_NOSIGNAL);
        }
        return NULL;
}

/* Returns false if a line takes longer than @msec. */
static bool wait_until_written(int msec)
{
        struct pollfd written = { .fd = spool.ours, .events = POLLIN };
        char byte;

        while (spool.n_waiting > 0)
                if (poll(&written, 1, msec) <= 0 || recv(spool.ours, &byte, 1, MSG_DONTWAIT) <= 0)
                        return false;
        return true;
}

static void stop(void)
{
        if (spool.pid != getpid() || !wait_until_written(EXIT_WAIT_MSEC))
                return;
        spool.pid = 0;
        if (shutdown(spool.ours, SHUT_WR) == 0)
                (void)pthread_join(spool.thread, NULL); /* it is ours, and joined once */
}

void spool_start(void)
{
        int fds[2];

        if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, fds) < 0)
                return;
        spool.ours = fds[0];
        spool.threads = fds[1];
        if (thread_start(run, NULL, &spool.thread) < 0) {
                (void)close(fds[0]); /* never used */
                (void)close(fds[1]);
                return;
        }
        spool.pid = getpid();
        (void)atexit(stop); /* or the last lines may be lost if standard error is slow */
}

void spool_write(const char *line, size_t n)
{
        bool keeps_up;

        if (spool.pid != getpid()) {
                (void)write_all(STDERR_FILENO, line, n); /* there is nobody to tell */
                return;
        }
        keeps_up = spool.n_waiting++ == 0;
        if (send(spool.ours, line, n, MSG_DONTWAIT | MSG_NOSIGNAL) < 0)
                spool.n_waiting--;
        else if (keeps_up)
                (void)wait_until_written(WRITE_WAIT_MSEC); /* or it is written later */
}
