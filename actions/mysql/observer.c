/* Asks the server at each interval, over a connection that stays, and tells the executor. */
#include "actions/mysql/observer.h"

#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "actions/mysql/base/session.h"
#include "actions/mysql/formats/formats.h"
#include "system/clock.h"
#include "system/link.h"
#include "system/loop.h"

/* In the words of the agent protocol. */
struct finding {
        const char *state;
        enum group_standing standing;
        char reason[TEXT_SIZE];
};

struct observer {
        struct event_base *base;
        struct link *link;
        struct event *tick;
        struct session *session;
        struct settings settings; /* as far as a session needs them */
        struct own_settings own;
        struct group_facts facts; /* of the look under way */
        unsigned n_answered;
        struct instant silent_at; /* without a finding until then, the server hangs */
        struct finding found;
        uint32_t group_id; /* 0 outside of a cluster */
        struct instant group_since;
        usec_t ttl;
        int exit_status;
};

static void end(struct observer *o, int exit_status)
{
        o->exit_status = exit_status;
        (void)event_base_loopbreak(o->base); /* fails only without a loop */
}

static void tell(struct observer *o, json_t *message)
{
        if (link_send(o->link, message) < 0)
                end(o, 1);
}

/* A new membership is held back until every report of the previous one is replaced or outdated. */
static json_int_t settled_group_id(const struct observer *o)
{
        usec_t delay = o->ttl + o->settings.health_timeout + 2 * o->settings.health_interval;

        return instant_until(clock_now(), o->group_since) > delay ? o->group_id : 0;
}

static void tell_status(struct observer *o)
{
        static const char *const roles[] = {
                [GROUP_OUTSIDE] = "none",      [GROUP_READER] = "standby",
                [GROUP_BYSTANDER] = "standby", [GROUP_DONOR] = "primary",
                [GROUP_WRITER] = "primary",
        };
        const struct finding *f = &o->found;

        tell(o, json_pack("{s:s, s:s, s:s, s:b, s:s, s:I}", "type", "status", "state", f->state,
                          "role", roles[f->standing], "healthy",
                          f->standing == GROUP_READER || f->standing == GROUP_WRITER, "reason",
                          f->reason, "group_id", settled_group_id(o)));
}

static void find(struct observer *o, const char *state, enum group_standing standing,
                 const char *reason)
{
        struct finding *f = &o->found;
        uint32_t id = standing == GROUP_OUTSIDE ? 0 : group_id(&o->facts);

        if (id != o->group_id)
                o->group_since = clock_now();
        o->group_id = id;
        o->silent_at = INSTANT_FOREVER;
        if (strcmp(f->state, state) == 0 && f->standing == standing &&
            strcmp(f->reason, reason) == 0)
                return;
        *f = (struct finding){ .state = state, .standing = standing };
        snprintf(f->reason, sizeof(f->reason), "%s", reason);
        tell_status(o);
}

static session_answer on_answer;

static void ask_next(struct observer *o)
{
        const char *sql = group_question(&o->facts, o->n_answered);
        char reason[TEXT_SIZE];

        if (sql) /* a query that cannot be sent times out like an unanswered one */
                (void)session_query(o->session, sql, o->settings.health_timeout, on_answer, o);
        else
                find(o, "running", group_judge(&o->facts, reason), reason);
}

static void on_answer(MYSQL_RES *result, int error, const char *why, void *userdata)
{
        struct observer *o = userdata;
        MYSQL_ROW row;

        if (error == -EPROTO)
                find(o, "unknown", GROUP_OUTSIDE, why);
        /* Somebody may have killed the connection alone: the next one will show. */
        if (error < 0)
                return;
        while (result && mysql_num_fields(result) == 2 && (row = mysql_fetch_row(result)))
                group_note(&o->facts, row[0], row[1]);
        o->n_answered++;
        ask_next(o);
}

static void begin_look(void *userdata)
{
        struct observer *o = userdata;

        o->facts = (struct group_facts){ 0 };
        o->n_answered = 0;
        ask_next(o);
}

static void reconnect(struct observer *o)
{
        session_ensure(o->session);
        if (session_is_absent(o->session))
                find(o, "down", GROUP_OUTSIDE, session_trouble(o->session));
        else if (session_is_refused(o->session))
                find(o, "unknown", GROUP_OUTSIDE, session_trouble(o->session));
}

static void on_tick(evutil_socket_t fd, short what, void *userdata)
{
        struct observer *o = userdata;
        struct instant now = clock_now();

        (void)fd;
        (void)what;
        if (instant_reached(o->silent_at, now))
                find(o, "hung", GROUP_OUTSIDE, "it does not answer within health_timeout");
        o->silent_at = instant_earlier(o->silent_at,
                                       instant_after(now, o->settings.health_timeout));
        if (session_is_free(o->session))
                begin_look(o);
        else if (!session_is_connected(o->session))
                reconnect(o);
        tell_status(o);
}

static int read_settings(struct observer *o, const json_t *config, char *why)
{
        struct settings *s = &o->settings;
        int r;

        r = settings_text(config, "user", s->user, sizeof(s->user), why);
        if (r == 0)
                r = settings_path(config, "socket", o->own.socket, why);
        if (r == 0)
                r = settings_duration(config, "health_interval_usec", &s->health_interval, why);
        if (r == 0)
                r = settings_duration(config, "health_timeout_usec", &s->health_timeout, why);
        return r;
}

static void on_message(struct link *l, const char *type, json_t *message, void *userdata)
{
        struct observer *o = userdata;
        struct timeval interval;
        char why[TEXT_SIZE];

        (void)l;
        if (strcmp(type, "hello") != 0)
                return;
        if (read_settings(o, json_object_get(message, "config"), why) < 0) {
                tell(o, json_pack("{s:s, s:s, s:s}", "type", "log", "level", "error", "text", why));
                end(o, 1);
                return;
        }
        tell(o, json_pack("{s:s, s:i, s:s, s:i}", "type", "hello", "protocol", 1, "agent", "mysql",
                          "pid", getpid()));
        (void)message_get_u64(message, "ttl_usec", &o->ttl); /* every hello has it */
        interval = timeval_of(o->settings.health_interval);
        if (event_add(o->tick, &interval) < 0)
                end(o, 1);
        session_ensure(o->session);
}

static void on_closed(struct link *l, int r, void *userdata)
{
        (void)l;
        end(userdata, r < 0);
}

static int run(struct observer *o)
{
        static const struct link_events link_events = { .message = on_message,
                                                        .closed = on_closed };
        static const struct session_events session_events = { .on_ready = begin_look };

        loop_set_allocators();
        o->base = event_base_new();
        o->tick = o->base ? event_new(o->base, -1, EV_PERSIST, on_tick, o) : NULL;
        if (!o->tick)
                return -ENOMEM;
        o->session = session_new(o->base, &o->settings, NULL, &session_events, o);
        TRY(link_new_between(o->base, STDIN_FILENO, STDOUT_FILENO, &link_events, o, &o->link));
        return event_base_dispatch(o->base) < 0 ? -EIO : 0;
}

int observer_main(void)
{
        struct observer o = {
                .settings = { .own = &o.own,
                              .health_interval = USEC_PER_SEC,
                              .health_timeout = USEC_PER_SEC },
                .silent_at = INSTANT_FOREVER,
                .found.state = "unknown",
        };
        int r = signal(SIGPIPE, SIG_IGN) == SIG_ERR ? -errno : run(&o);

        if (r < 0)
                fprintf(stderr, "%s: %s\n", program_invocation_short_name, strerror(-r));
        link_free(o.link);
        session_free(o.session);
        if (o.tick)
                event_free(o.tick);
        if (o.base)
                event_base_free(o.base);
        return r < 0 ? 1 : o.exit_status;
}
