/*
 * Keeps a slow WAL receiver from holding up a switchover. A fast shutdown waits until every receiver has
 * confirmed all WAL, even one that never will. The server answers no query by then, so we list the receivers
 * beforehand, and later terminate the senders of those that need not take over.
 */
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "actions/postgres/formats/formats.h"
#include "actions/postgres/server.h"
#include "actions/postgres/titles.h"

/* How long to wait for such a receiver once all others have everything, */
#define PATIENCE (50 * USEC_PER_MSEC)
/* and when it keeps the server from writing its last checkpoint. */
#define PATIENCE_BEFORE_CHECKPOINT USEC_PER_SEC

/* For the server's answer: a part of the time that the shutdown has, within these limits. */
#define ASK_PART 10
#define ASK_MIN (200 * USEC_PER_MSEC)
#define ASK_MAX (2 * USEC_PER_SEC)

static void put_name(struct buffer *b, const char *separator, const char *name)
{
        _cleanup_(freep) char *quoted = text_sql_quote(name);

        buffer_put_text(b, separator);
        buffer_put_text(b, quoted);
}

static void on_answer(const PGresult *result, int error, const char *why, void *userdata)
{
        struct agent *a = userdata;
        struct receivers *r = &a->server->receivers;

        r->is_asked = false;
        if (error < 0)
                agent_log(
                        a, "warning",
                        "cannot list the WAL receivers, so the shutdown waits for all of them: %s",
                        why);
        for (int i = 0; result && i < PQntuples(result) && r->n < RECEIVERS_MAX; i++) {
                struct receiver *one = &r->list[r->n++];

                one->pid = (pid_t)atoi(PQgetvalue(result, i, 0));
                snprintf(one->name, sizeof(one->name), "%s", PQgetvalue(result, i, 1));
        }
        step_poll(a);
}

/* A primary without a hold must stop writing now, whatever that does to its shutdown. */
static usec_t ask_limit(const struct agent *a, struct instant deadline)
{
        usec_t part = a->hold.armed ? instant_until(deadline, clock_now()) / ASK_PART : 0;

        return part < ASK_MIN ? ASK_MIN : part > ASK_MAX ? ASK_MAX : part;
}

void receivers_ask(struct agent *a, const char *target, struct instant deadline)
{
        const struct settings *s = &a->settings;
        _cleanup_(buffer_done) struct buffer sql = { 0 };

        receivers_forget(a);
        if (a->watch.state != WATCH_ALIVE || !a->server->view.known ||
            a->server->view.in_recovery || a->health.hung)
                return;
        buffer_put_text(&sql, "SELECT pid, application_name FROM pg_stat_replication"
                              " WHERE application_name NOT IN (");
        put_name(&sql, "", s->node);
        if (*target)
                put_name(&sql, ",", target);
        for (size_t i = 0; !*target && i < s->n_members; i++)
                put_name(&sql, ",", s->members[i].name);
        buffer_put_text(&sql, ")");
        buffer_put_u8(&sql, '\0');
        a->server->receivers.is_asked = session_query(a->server->acting, (const char *)sql.bytes,
                                                      ask_limit(a, deadline), on_answer, a) == 0;
}

void receivers_forget(struct agent *a)
{
        a->server->receivers = (struct receivers){ 0 };
}

static struct receiver *find(struct receivers *r, pid_t pid)
{
        for (unsigned i = 0; i < r->n; i++)
                if (r->list[i].pid == pid)
                        return &r->list[i];
        return NULL;
}

static void send_away(struct agent *a, const pid_t *pids, int n)
{
        for (int i = 0; i < n; i++) {
                struct receiver *one = find(&a->server->receivers, pids[i]);

                if (!one || !title_is(pids[i], "walsender"))
                        continue;
                if (!one->is_sent_away)
                        agent_log(a, "warning",
                                  "the shutdown does not wait for %s, which still receives WAL",
                                  one->name[0] ? one->name : "an unnamed program");
                one->is_sent_away = true;
                (void)kill(pids[i], SIGTERM); /* may have ended meanwhile */
        }
}

void receivers_hurry(struct agent *a, const pid_t *pids, int n, bool has_checkpoint)
{
        struct receivers *r = &a->server->receivers;
        usec_t patience = has_checkpoint ? PATIENCE : PATIENCE_BEFORE_CHECKPOINT;
        struct instant now = clock_now();
        unsigned others = 0, awaited = 0;

        for (int i = 0; i < n && r->n > 0; i++) {
                if (find(r, pids[i]))
                        others++;
                else if (has_checkpoint && title_is(pids[i], "walsender"))
                        awaited++;
        }
        if (others == 0 || awaited > 0) {
                r->alone_since = INSTANT_NEVER;
                return;
        }
        if (r->alone_since.usec == INSTANT_NEVER.usec)
                r->alone_since = now;
        /* Repeat the signal in each round: a sender with full buffers blocks again on its last message. */
        if (instant_reached(instant_after(r->alone_since, patience), now))
                send_away(a, pids, n);
}
