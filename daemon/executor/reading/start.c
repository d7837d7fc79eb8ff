/* A restart must be over within the lease, so it makes do with what the last executor has left. */
#include <limits.h>
#include <poll.h>
#include <sys/inotify.h>

#include "daemon/executor/reading/fallback.h"
#include "daemon/executor/reading/reading.h"
#include "system/proc.h"

enum {
        LOOK_MSEC = 10,
        LOOKS_MAX = 20, /* that find the child blocked */
};

/* Returns whether the child has ended. One that only waits for a processor does not hang. */
static bool wait_a_little(const struct reading *r)
{
        struct pollfd end = { .fd = r->pid_fd, .events = POLLIN };

        for (unsigned n = 0; n < LOOKS_MAX; n += !proc_is_runnable(r->pid))
                if (r->pid_fd < 0 || poll(&end, 1, LOOK_MSEC) > 0)
                        return true;
        return false;
}

static struct reading *read_now(const struct reading_order *order)
{
        struct reading *r = reading_new(order);
        bool has_ended;

        do {
                has_ended = wait_a_little(r);
                reading_collect(r);
        } while (!has_ended && !r->conf && !order->running);
        r->order = (struct reading_order){ .inotify_fd = order->inotify_fd };
        return r;
}

struct reading *reading_at_start(const char *path)
{
        _cleanup_(conf_freep) struct conf *last = NULL;
        struct conf_complaint ignored;
        struct reading *files, *r;
        char fallback[PATH_MAX];

        if (fallback_find(fallback))
                (void)conf_read(fallback, &last, &ignored); /* or this is no restart */
        files = read_now(
                &(struct reading_order){ path, last, inotify_init1(IN_NONBLOCK | IN_CLOEXEC) });
        if (!last || !files->complaint.text[0])
                return files;
        r = read_now(&(struct reading_order){ fallback, NULL, -1 });
        r->replaced = files;
        r->order = files->order;
        r->complaint = files->complaint;
        r->is_complete = files->is_complete;
        return r;
}
