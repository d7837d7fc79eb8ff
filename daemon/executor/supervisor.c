/* The life of a child process that speaks JSON lines. */
#include "daemon/executor/supervisor.h"

#include <errno.h>
#include <signal.h>

#include "daemon/base/journal.h"
#include "daemon/executor/internal.h"
#include "election/base/try.h"
#include "system/io.h"

static void on_message(struct link *l, const char *type, json_t *message, void *userdata)
{
        struct supervisor *s = userdata;

        (void)l;
        s->events->said(s->owner, type, message);
}

static void on_closed(struct link *l, int r, void *userdata)
{
        struct supervisor *s = userdata;

        link_free(l);
        s->link = NULL;
        if (s->events->closed)
                s->events->closed(s->owner, r);
        child_signal(&s->child, SIGKILL);
}

static void on_ended(struct child *c, int status, void *userdata)
{
        struct supervisor *s = userdata;
        char how[REASON_SIZE];

        (void)c;
        link_free(TAKE_PTR(s->link));
        child_describe_own_end(status, how, sizeof(how));
        s->events->ended(s->owner, how);
}

static void on_restart(void *userdata)
{
        struct supervisor *s = userdata;

        s->events->due(s->owner);
}

int supervisor_start(struct supervisor *s, struct child_command command)
{
        static const struct link_events events = { .message = on_message, .closed = on_closed };
        struct event_base *base = event_get_base(s->restart.event);
        int fds[2], r;

        TRY(link_pair(fds));
        command.fd = fds[1];
        r = link_new(base, fds[0], PRIORITY_ORDINARY, &events, s, &s->link);
        if (r < 0)
                closep(&fds[0]);
        else
                r = child_start(base, &command, &s->child);
        closep(&fds[1]);
        if (r < 0)
                link_free(TAKE_PTR(s->link));
        return r;
}

int supervisor_send(struct supervisor *s, json_t *message)
{
        int r;

        if (!s->link) {
                json_decref(message);
                return 0;
        }
        r = link_send(s->link, message);
        return r == -EPIPE || r == -ECONNRESET ? 0 : r;
}

void supervisor_start_later(struct supervisor *s, usec_t pause)
{
        loop_timer_start(&s->restart, pause);
}

void supervisor_restart(struct supervisor *s, usec_t pause)
{
        if (pause == 0)
                s->events->due(s->owner);
        else
                supervisor_start_later(s, pause);
}

void supervisor_init(struct supervisor *s, struct event_base *base,
                     const struct supervisor_events *events, void *owner)
{
        *s = (struct supervisor){ .child = { .pid_fd = -1, .on_ended = on_ended, .userdata = s },
                                  .events = events,
                                  .owner = owner };
        loop_timer_init(&s->restart, base, on_restart, s);
}

void supervisor_done(struct supervisor *s)
{
        child_abandon(&s->child);
        link_free(s->link);
        loop_timer_done(&s->restart);
}
