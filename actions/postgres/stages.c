/* What the steps of PostgreSQL's agent have in common: jobs, queries, and shared stages. */
#include "actions/postgres/stages.h"

#include <string.h>

#include "actions/postgres/jobs/slots/slots.h"

#define SLOTS_LIMIT (3 * USEC_PER_SEC)

enum progress stage_work(struct agent *a, struct step *s, work_job *job)
{
        struct details *d = &s->notes->details;

        if (s->fresh) {
                d->running = a->watch.state == WATCH_ALIVE;
                d->timeline = a->server->view.timeline;
                /* Use the replayed position: the received one may end in the middle of a record. */
                d->lsn = a->server->view.replayed;
                s->order.details = d;
        }
        return step_work(a, s, job);
}

enum progress stage_user_slots(struct agent *a, struct step *s)
{
        if (s->fresh) {
                task_reset(a, &user_slots_task); /* it writes the same files */
                s->work_limit = SLOTS_LIMIT;
        }
        return stage_work(a, s, work_user_slots);
}

enum progress stage_revive_slots(struct agent *a, struct step *s)
{
        enum progress progress;

        if (s->fresh && !aftermath_has_slots(a))
                return STEP_NEXT;
        if (s->fresh)
                s->work_limit = SLOTS_LIMIT;
        progress = stage_work(a, s, work_revive_slots);
        if (progress != STEP_FAILED)
                return progress;
        s->error[0] = '\0'; /* user_slots_task tries again */
        return STEP_NEXT;
}

static void on_answer(const PGresult *result, int error, const char *why, void *userdata)
{
        struct agent *a = userdata;
        struct step *s = a->step;

        (void)result;
        if (!s || !s->notes->asking)
                return;
        s->notes->asking = false;
        s->notes->answered = true;
        s->notes->query_error = error;
        if (error < 0)
                (void)step_fail(s, "the server reports: %s", why);
        step_poll(a);
}

enum progress stage_ask(struct agent *a, struct step *s, struct session *session, const char *sql)
{
        struct notes *n = s->notes;

        if (s->fresh) {
                n->answered = n->asking = false;
                n->query_error = 0;
        }
        if (!n->answered && !n->asking) {
                usec_t left = instant_until(s->deadline, clock_now());

                session_ensure(session);
                n->asking = session_query(session, sql, left, on_answer, a) == 0;
        }
        if (!n->answered)
                return STEP_WAIT;
        return n->query_error < 0 ? STEP_FAILED : STEP_NEXT;
}

static void on_view(const PGresult *result, int error, const char *why, void *userdata)
{
        struct agent *a = userdata;

        (void)error;
        (void)why;
        if (view_take(a, result, session_asked(a->server->acting)))
                status_send(a, false);
        if (a->step)
                a->step->notes->asking = false;
        step_poll(a);
}

enum progress stage_look(struct agent *a, struct step *s)
{
        const struct view *v = &a->server->view;
        struct session *session = a->server->acting;
        struct notes *n = s->notes;

        if (s->fresh) {
                n->looked = clock_now();
                n->asking = false;
        }
        if (v->known && v->asked.usec >= n->looked.usec && !n->asking) {
                n->looked = clock_now();
                return STEP_NEXT;
        }
        if (!n->asking && a->watch.state == WATCH_ALIVE) {
                session_ensure(session);
                n->asking = session_query_prepared(session, view_sql, a->settings.health_timeout,
                                                   on_view, a) == 0;
        }
        return STEP_WAIT;
}

enum progress stage_explain(struct agent *a, struct step *s)
{
        if (!s->notes->explaining) {
                s->notes->explaining = true;
                return STEP_AGAIN;
        }
        return stage_work(a, s, work_explain);
}

enum progress stage_known(struct agent *a, struct step *s)
{
        if (a->watch.state != WATCH_ALIVE)
                return stage_explain(a, s);
        if (s->fresh)
                view_hurry(a);
        if (a->watch.foreign)
                return step_fail(s, "the server running here belongs to another user");
        if (a->server->view.known)
                return STEP_NEXT;
        recovery_look(a);
        return STEP_WAIT;
}

enum progress stage_start(struct agent *a, struct step *s)
{
        if (s->fresh && a->watch.state != WATCH_NONE) {
                if (a->watch.state == WATCH_ALIVE)
                        return STEP_NEXT;
                return STEP_AGAIN;
        }
        a->starts_standby = true;
        return stage_work(a, s, work_start);
}

enum progress stage_inspect(struct agent *a, struct step *s)
{
        if (a->watch.state != WATCH_NONE)
                return STEP_NEXT;
        if (s->fresh)
                watch_inspect(a);
        return a->watch.inspector ? STEP_WAIT : STEP_NEXT;
}

enum progress stage_guarded(struct agent *a, struct step *s)
{
        (void)s;
        latch_look(a);
        return guard_is_settled(a) ? STEP_NEXT : STEP_WAIT;
}

enum progress stage_refuse_primary(struct agent *a, struct step *s)
{
        if (a->watch.state == WATCH_ALIVE && (a->watch.foreign || a->may_write) &&
            (a->server->view.known || a->watch.foreign))
                return step_fail(s, "the server running here may be the primary; demote it first");
        return STEP_NEXT;
}

enum progress stage_close(struct agent *a, struct step *s)
{
        if (s->fresh && stage_refuse_primary(a, s) == STEP_FAILED)
                return STEP_FAILED;
        /* Stale data are replaced anyway, and a WAL receiver that is ahead of its source can ignore a fast shutdown. */
        return step_close(a, s, s->notes->details.is_stale ? CLOSE_IMMEDIATE : CLOSE_FAST);
}

enum progress stage_starters(struct agent *a, struct step *s)
{
        return stage_work(a, s, work_starters);
}

void stages_end_step(struct agent *a, struct step *s)
{
        process_cancel(s->notes->command);
        /* The job of an upgrade may have been cut off anywhere. */
        if (s->type == FAILOVER_STEP_UPGRADE)
                server_read_marker(a);
        if (s->notes->details.upgrade.phase == UPGRADE_CONCLUDE && !s->notes->has_followed_paths)
                server_follow_paths(a);
        /* An idle session that outlived its step would hide that new ones are refused. */
        if (session_is_free(a->server->background))
                session_reset(a->server->background);
        if (!s->notes->asking)
                return;
        /* A query under way would answer to the next step. */
        session_reset(a->server->acting);
        session_keep(a->server->acting);
}
