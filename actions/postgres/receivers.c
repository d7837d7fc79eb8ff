/*
 * Keeps a slow WAL receiver from holding up a planned change. A fast shutdown waits until every receiver has
 * confirmed all WAL, even one that never will. The server answers no query by then, so we list the receivers
 * beforehand, and later terminate the senders of those that need not take over.
 */
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "actions/postgres/formats/formats.h"
#include "actions/postgres/server.h"
#include "actions/postgres/stages.h"
#include "actions/postgres/titles.h"
#include "election/base/words.h"

/* How long such a receiver may hold up each stage. One that keeps up needs a few milliseconds. */
static const usec_t timeout[] = {
        [SHUTDOWN_ENDS_CLIENTS] = USEC_PER_SEC, /* refused clients can hide the end of this stage */
        [SHUTDOWN_DRAINS_SENDERS] = 100 * USEC_PER_MSEC,
        [SHUTDOWN_WRITES_CHECKPOINT] = USEC_INFINITY,
        [SHUTDOWN_SENDS_CHECKPOINT] = 50 * USEC_PER_MSEC,
};

/* A member gets longer in a restart, because it must take over if the server does not start. */
#define TIMEOUT_IN_RESTART USEC_PER_SEC

/* After an upgrade, a member that was sent away must be cloned, and a logical consumer has lost its last changes. */
#define TIMEOUT_IN_UPGRADE (10 * USEC_PER_SEC)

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
                        "cannot list the WAL receivers, so the shutdown waits for all that use the members' account: %s",
                        why);
        for (int i = 0; result && i < PQntuples(result) && r->n < RECEIVERS_MAX; i++) {
                struct receiver *one = &r->list[r->n++];

                one->pid = (pid_t)atoi(PQgetvalue(result, i, 0));
                snprintf(one->name, sizeof(one->name), "%s", PQgetvalue(result, i, 1));
                one->may_take_over = strcmp(PQgetvalue(result, i, 2), "t") == 0;
        }
        step_poll(a);
}

/* A primary without a hold must stop writing now, whatever that does to its shutdown. */
static usec_t ask_limit(const struct agent *a, struct instant deadline)
{
        usec_t part = a->hold.armed ? instant_until(deadline, clock_now()) / ASK_PART : 0;

        return part < ASK_MIN ? ASK_MIN : part > ASK_MAX ? ASK_MAX : part;
}

void receivers_ask(struct agent *a, const struct step *s)
{
        const struct settings *settings = &a->settings;
        const struct view *v = &a->server->view;
        struct receivers *r = &a->server->receivers;
        _cleanup_(buffer_done) struct buffer sql = { 0 };

        receivers_forget(a);
        r->is_restart = s->notes->before_restart;
        r->is_upgrade = s->type == FAILOVER_STEP_UPGRADE;
        r->is_planned = a->watch.state == WATCH_ALIVE && v->known &&
                        (!v->in_recovery || v->leads || r->is_restart);
        if (!r->is_planned || a->health.hung)
                return;
        buffer_put_text(&sql, "SELECT pid, application_name, application_name IN (");
        put_name(&sql, "", settings->node);
        if (*s->target)
                put_name(&sql, ",", s->target);
        for (size_t i = 0; !*s->target && i < settings->n_members; i++)
                put_name(&sql, ",", settings->members[i].name);
        /* An unknown client or a dead connection can have a member's name too, but not its slot. */
        buffer_put_text(&sql, ") AND rank() OVER (PARTITION BY application_name ORDER BY pid IN"
                              " (SELECT active_pid FROM pg_replication_slots"
                              " WHERE active AND starts_with(slot_name, 'failoverd_')) DESC) = 1"
                              " FROM pg_stat_replication");
        buffer_put_u8(&sql, '\0');
        r->is_asked = session_query(a->server->acting, (const char *)sql.bytes,
                                    ask_limit(a, step_deadline(a, s)), on_answer, a) == 0;
}

void receivers_forget(struct agent *a)
{
        a->server->receivers = (struct receivers){ 0 };
}

/* The receiver of the process @pid, or NULL. One that the server has not named is known only by its account. */
static struct receiver *find(struct agent *a, pid_t pid)
{
        struct receivers *r = &a->server->receivers;
        char as_member[2 * NAME_SIZE];

        if (!title_is(pid, "walsender"))
                return NULL;
        for (unsigned i = 0; i < r->n; i++)
                if (r->list[i].pid == pid)
                        return &r->list[i];
        words_print(as_member, sizeof(as_member), "walsender %s ", a->settings.replication_user);
        r->unlisted = (struct receiver){ .pid = pid,
                                         .may_take_over = title_is(pid, as_member),
                                         .is_sent_away = r->unlisted.is_sent_away };
        return &r->unlisted;
}

static bool is_awaited(const struct receivers *r, const struct receiver *one, struct instant now)
{
        /* Only logical senders hold up the stages before the checkpoint for long. */
        if (r->is_upgrade && (one->may_take_over || r->stage < SHUTDOWN_WRITES_CHECKPOINT))
                return instant_until(now, r->stage_since) < TIMEOUT_IN_UPGRADE;
        if (!one->may_take_over)
                return false;
        return !r->is_restart || r->stage == SHUTDOWN_ENDS_CLIENTS ||
               instant_until(now, r->stage_since) < TIMEOUT_IN_RESTART;
}

/* Repeat this in each round: a sender with full buffers blocks again on its last message. */
static void send_away(struct agent *a, struct receiver *one)
{
        if (!one->is_sent_away)
                agent_log(a, "warning",
                          "the shutdown does not wait for %s, which still receives WAL",
                          one->name[0] ? one->name : "an unnamed program");
        one->is_sent_away = true;
        (void)kill(one->pid, SIGTERM); /* may have ended meanwhile */
}

void receivers_hurry(struct agent *a, const pid_t *pids, int n, enum shutdown_stage stage)
{
        struct receivers *r = &a->server->receivers;
        struct instant now = clock_now();
        struct receiver *one;

        if (stage > r->stage || r->stage_since.usec == INSTANT_NEVER.usec) {
                r->stage = stage;
                r->stage_since = now;
        }
        /* While the target receives the checkpoint, the others cost nothing. */
        for (int i = 0; i < n && r->stage == SHUTDOWN_SENDS_CHECKPOINT; i++)
                if ((one = find(a, pids[i])) && is_awaited(r, one, now))
                        r->awaited_at = now;
        if (instant_until(now, instant_later(r->stage_since, r->awaited_at)) < timeout[r->stage])
                return;
        for (int i = 0; i < n; i++)
                if ((one = find(a, pids[i])) && !is_awaited(r, one, now))
                        send_away(a, one);
}
