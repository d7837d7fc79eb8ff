/* Searches the server's log for cancelled commits as soon as it grows. A quiet log costs nothing. */
#include <sys/inotify.h>
#include <unistd.h>

#include "actions/postgres/jobs/probes/escapes.h"
#include "actions/postgres/server.h"

#define INTERVAL (5 * USEC_PER_SEC) /* while the log cannot be watched */

static void on_written(evutil_socket_t fd, short what, void *userdata)
{
        struct agent *a = userdata;
        char events[4096];

        (void)what;
        (void)!read(fd, events, sizeof(events)); /* the job finds out what has changed */
        a->server->cancels.is_current = false;
        task_look(a, &cancels_task);
}

/* The job has just opened @path, so the kernel finds it in its cache. The collector closes a file when it rotates. */
static bool watch_log(struct agent *a, const char *path)
{
        struct cancels *c = &a->server->cancels;
        int fd = c->written ? event_get_fd(c->written) : inotify_init1(IN_NONBLOCK | IN_CLOEXEC);
        int before = c->watch;

        if (fd < 0)
                return false;
        if (!c->written)
                c->written = event_new(a->base, fd, EV_READ, on_written, a);
        c->watch = inotify_add_watch(fd, path, IN_MODIFY | IN_CLOSE_WRITE);
        if (c->watch != before) {
                (void)inotify_rm_watch(fd, before); /* there may be none */
                c->is_current = false; /* it may have grown since the job has ended */
        }
        return c->watch >= 0 && event_add(c->written, NULL) == 0;
}

/* A server that has started may log to a new file. */
static bool is_due(const struct agent *a)
{
        const struct cancels *c = &a->server->cancels;

        return a->sync.wanted.id != 0 &&
               (!c->is_current || c->server != a->watch.pid || c->role != server_role(a));
}

static void prepare(struct agent *a, struct work_order *order, struct details *details)
{
        struct cancels *c = &a->server->cancels;

        (void)details;
        c->is_current = true;
        c->server = order->server = a->watch.pid;
        c->role = server_role(a);
}

/* The others hear of a cancel at once: the server may not live until the next look at synchronous replication. */
static void on_done(struct agent *a, struct task *t, const struct work_result *result)
{
        if (result->ok && result->sync.escape[0] != '\0') {
                agent_warn(a, a->sync.found.escape, result->sync.escape);
                status_send(a, true);
                sync_hurry(a);
        }
        if (result->ok && watch_log(a, result->found->log))
                return;
        a->server->cancels.is_current = false;
        t->again = instant_after(clock_now(), INTERVAL);
}

static void forget(struct agent *a)
{
        a->server->cancels.is_current = false;
}

void cancels_done(struct agent *a)
{
        struct event *written = a->server->cancels.written;
        int fd;

        if (!written)
                return;
        fd = event_get_fd(written);
        event_free(written);
        close(fd);
}

const struct task_kind cancels_task = {
        .job = cancels_follow,
        .limit = 10 * USEC_PER_SEC,
        .outlives_server = true,
        .is_due = is_due,
        .prepare = prepare,
        .on_done = on_done,
        .forget = forget,
};
