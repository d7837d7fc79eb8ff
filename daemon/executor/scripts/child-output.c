/* The pipe is read, left alone for a moment, and read again. */
#include "daemon/executor/scripts/child-output.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "election/base/try.h"

enum { READS_MAX = 8 }; /* in a row: what a pipe holds */

/* Who writes without end is read at that pace. */
#define READ_PAUSE (5 * USEC_PER_MSEC)

int child_pipe(int ours, int ret[2])
{
        int fds[2];

        if (pipe2(fds, O_CLOEXEC) < 0)
                return -errno;
        if (fcntl(fds[ours], F_SETFL, O_NONBLOCK) < 0 || fchmod(fds[0], 0666) < 0) {
                int r = -errno;

                (void)close(fds[0]); /* never used */
                (void)close(fds[1]);
                return r;
        }
        memcpy(ret, fds, sizeof(fds));
        return 0;
}

static void keep(struct child_output *o, const char *bytes, size_t n)
{
        size_t excess = o->n + n > sizeof(o->bytes) ? o->n + n - sizeof(o->bytes) : 0;

        if (o->keeps_first) {
                n -= excess;
        } else {
                o->n -= excess;
                memmove(o->bytes, o->bytes + excess, o->n);
        }
        memcpy(o->bytes + o->n, bytes, n);
        o->n += n;
}

void child_output_read(struct child_output *o)
{
        char bytes[CHILD_OUTPUT_MAX];

        for (int i = 0; i < READS_MAX && o->readable; i++) {
                ssize_t n = read(event_get_fd(o->readable), bytes, sizeof(bytes));

                if (n > 0)
                        keep(o, bytes, (size_t)n);
                else if (n < 0 && (errno == EAGAIN || errno == EINTR))
                        return;
                else
                        child_output_close(o);
        }
}

static void on_readable(evutil_socket_t fd, short what, void *userdata)
{
        struct child_output *o = userdata;

        (void)fd;
        (void)what;
        child_output_read(o);
        if (o->readable)
                loop_timer_start(&o->pause, READ_PAUSE);
        o->on_read(o->userdata);
}

static void on_pause_over(void *userdata)
{
        struct child_output *o = userdata;

        if (event_add(o->readable, NULL) < 0)
                child_output_close(o);
}

int child_output_open(struct child_output *o, struct event_base *base, int priority)
{
        int fds[2] = { -1, -1 };

        TRY(child_pipe(0, fds));
        o->n = 0;
        o->readable = event_new(base, fds[0], EV_READ, on_readable, o);
        loop_timer_init(&o->pause, base, on_pause_over, o);
        loop_timer_set_priority(&o->pause, priority);
        if (event_priority_set(o->readable, priority) == 0 && event_add(o->readable, NULL) == 0)
                return fds[1];
        (void)close(fds[1]); /* never used */
        child_output_close(o);
        return -ENOMEM;
}

void child_output_close(struct child_output *o)
{
        if (o->readable) {
                int fd = event_get_fd(o->readable);

                event_free(o->readable);
                (void)close(fd); /* only read from */
        }
        loop_timer_done(&o->pause);
        o->readable = NULL;
}
