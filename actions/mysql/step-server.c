/* Steps that start and close the server, and make it one of failoverd's. */
#include "actions/mysql/stages.h"
#include "actions/mysql/tasks/tasks.h"
#include "election/base/status/conditions.h"

#define START_LIMIT (60 * USEC_PER_SEC)
/* for the shutdown before a clone replaces the data; the master's commits may be waiting for this standby */
#define REPLACED_LIMIT (5 * USEC_PER_SEC)

bool stage_start_is_mended(struct step *s, enum progress progress)
{
        if (progress != STEP_FAILED || !s->found->is_mended)
                return false;
        s->found->is_mended = s->notes->explaining = false;
        s->error[0] = '\0';
        return true;
}

enum progress stage_start(struct agent *a, struct step *s)
{
        enum progress progress;

        /* A unit may have started one just now. A second server would wait for its locks. */
        if (s->fresh && a->watch.state == WATCH_NONE)
                watch_look(a);
        if (s->fresh && a->watch.state != WATCH_NONE)
                return a->watch.state == WATCH_ALIVE ? STEP_NEXT : STEP_AGAIN;
        a->starts_standby = true;
        progress = stage_work(a, s, work_start);
        return stage_start_is_mended(s, progress) ? STEP_AGAIN : progress;
}

static enum progress explain(struct agent *a, struct step *s)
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
                return explain(a, s);
        if (s->fresh)
                view_hurry(a);
        return a->server->view.known ? STEP_NEXT : STEP_WAIT;
}

enum progress stage_start_and_wait(struct agent *a, struct step *s)
{
        STAGES(s) {
                do {
                        RUN(s, stage_start(a, s));
                        ATTEMPT(s, stage_known(a, s));
                } while (stage_start_is_mended(s, s->outcome));
        }
        return s->outcome;
}

enum progress stage_close(struct agent *a, struct step *s)
{
        if (s->fresh && a->watch.state == WATCH_ALIVE && a->may_write && a->server->view.known)
                return step_fail(s, "the server running here may be the primary; demote it first");
        if (s->fresh && a->watch.state == WATCH_ALIVE) {
                struct instant late = instant_after(clock_now(), REPLACED_LIMIT);

                closing_begin(a, CLOSE_FAST, late, late, s->name);
        }
        return step_close(a, s, CLOSE_FAST);
}

/* --- start */

static enum progress start_verify(struct agent *a, struct step *s)
{
        if (!a->server->view.is_read_only)
                return step_fail(s, "the server runs as the primary, not as a standby");
        return STEP_DONE;
}

/* Applies the relay log, so that the reported position includes it. No other node may have those transactions. */
static enum progress start_apply(struct agent *a, struct step *s)
{
        stage_watch_applier(a);
        return s->fresh && !a->server->view.is_read_only ? STEP_NEXT : stage_try(a, s, work_apply);
}

static enum progress start_look(struct agent *a, struct step *s)
{
        return a->watch.state == WATCH_ALIVE ? stage_look(a, s) : step_fail(s, "the server exited");
}

static enum progress start_stages(struct agent *a, struct step *s)
{
        STAGES(s) {
                RUN(s, stage_start_and_wait(a, s));
                RUN(s, start_apply(a, s));
                RUN(s, start_look(a, s));
                RUN(s, start_verify(a, s));
        }
        return STEP_NEXT;
}

const struct step_kind step_start = { .run = start_stages,
                                      .limit = START_LIMIT,
                                      .is_patient = true };

/* --- demote */

static bool has_time_to_ask(const struct agent *a, const struct step *s)
{
        return s->mode == CLOSE_FAST && !a->closing.active && a->watch.state == WATCH_ALIVE &&
               !a->watch.stopped && !a->health.hung;
}

static bool can_quiet(struct agent *a, const struct step *s)
{
        return has_time_to_ask(a, s) && server_role(a) == ROLE_PRIMARY;
}

/* Stops writes and lets the standbys catch up. If that fails or is skipped, the shutdown stops the writes. */
static enum progress demote_quiet(struct agent *a, struct step *s)
{
        enum progress progress;

        if (s->fresh && !can_quiet(a, s))
                return STEP_NEXT;
        progress = stage_try(a, s, work_quiet);
        if (progress != STEP_NEXT)
                return progress;
        if (s->found->stays_open) {
                agent_log(a, "warning",
                          "killing the server, because it has not confirmed read_only");
                s->mode = CLOSE_KILL;
        }
        a->server->is_quiet = s->result.ok;
        a->server->is_flushed = s->found->is_flushed;
        a->server->flushed = s->found->gtids;
        return STEP_NEXT;
}

static enum progress demote_close(struct agent *a, struct step *s)
{
        enum progress progress = a->watch.stuck ? STEP_DONE : step_close(a, s, s->mode);

        /*
         * After a kill, the inspection of the data directory adds nothing, so the next master need not wait
         * for it.
         */
        if (a->watch.state == WATCH_NONE && (a->watch.crashed || a->server->is_flushed))
                return STEP_DONE;
        return progress;
}

static enum progress demote_stages(struct agent *a, struct step *s)
{
        STAGES(s) {
                if (a->disk.state != DISK_REFUSES)
                        RUN(s, demote_quiet(a, s));
                else if (can_quiet(a, s)) /* no session may be ended: see is_shutdown_unsafe() */
                        RUN(s, stage_try(a, s, work_await_sent));
                /* The master's commits may be waiting for this standby's return. */
                if (server_role(a) == ROLE_STANDBY && !a->may_write && has_time_to_ask(a, s))
                        RUN(s, stage_try(a, s, work_end_late_readers));
                RUN(s, demote_close(a, s));
        }
        return STEP_NEXT;
}

const struct step_kind step_demote = { .run = demote_stages,
                                       .limit = 60 * USEC_PER_SEC,
                                       .is_patient = true };

/* --- checkpoint */

/* Writes dirty pages. A failure only makes the next start slower. */
static enum progress checkpoint_flush(struct agent *a, struct step *s)
{
        if (s->fresh && (server_role(a) != ROLE_PRIMARY || a->health.ill))
                return STEP_NEXT;
        if (s->fresh) {
                task_reset(a, &settle_task); /* it restores the settings right after this step */
                a->server->is_settled = false;
        }
        return stage_try(a, s, work_flush);
}

/*
 * Without a target or a restart, the order is a forced failover or a stop, and neither can be called off. Any
 * failure would call a restart off, though, and that may be what a server needs that we cannot ask.
 */
static enum progress checkpoint_catch_up(struct agent *a, struct step *s)
{
        const struct details *d = &s->notes->details;
        enum progress progress;

        if (s->fresh && (a->health.ill ||
                         !(d->has_target || (d->before_restart && server_role(a) == ROLE_PRIMARY))))
                return STEP_NEXT;
        progress = stage_work(a, s, work_catch_up);
        if (progress != STEP_FAILED || d->has_target || text_after(s->error, ERROR_REFUSAL_PREFIX))
                return progress;
        return stage_shrug(a, s);
}

/* Long work dirties pages, and more of it can begin while they are written. */
static enum progress checkpoint_stages(struct agent *a, struct step *s)
{
        const struct details *d = &s->notes->details;

        STAGES(s) {
                if (d->before_restart && !d->is_hurried)
                        RUN(s, stage_work(a, s, work_inspect));
                RUN(s, checkpoint_catch_up(a, s));
                if (!d->is_hurried)
                        RUN(s, checkpoint_flush(a, s));
                if (s->found->had_dirty_pages)
                        RUN(s, checkpoint_catch_up(a, s));
        }
        return STEP_NEXT;
}

const struct step_kind step_checkpoint = { .run = checkpoint_stages,
                                           .limit = 60 * USEC_PER_SEC,
                                           .is_patient = true };

/* --- bootstrap */

static enum progress bootstrap_create(struct agent *a, struct step *s)
{
        if (s->fresh && a->watch.state == WATCH_ALIVE)
                return step_fail(s,
                                 "a server is already running here: use its database with --adopt");
        return stage_work(a, s, work_create);
}

/* Fails at once if the server denies our login. It connects anew, since the account may just have been created. */
static enum progress bootstrap_known(struct agent *a, struct step *s)
{
        struct session *session = a->server->watching;

        if (s->fresh && !a->server->view.known)
                session_reset(session);
        if (a->watch.state == WATCH_ALIVE && session_is_denied(session))
                return step_fail(s, "%.120s; see: failoverctl grants %s", session_trouble(session),
                                 a->settings.service);
        return stage_known(a, s);
}

static enum progress bootstrap_stages(struct agent *a, struct step *s)
{
        struct notes *n = s->notes;

        STAGES(s) {
                if (!n->details.adopt)
                        RUN(s, bootstrap_create(a, s));
                do {
                        RUN(s, stage_start(a, s));
                        ATTEMPT(s, bootstrap_known(a, s));
                } while (stage_start_is_mended(s, s->outcome));
                if (s->outcome == STEP_FAILED)
                        return STEP_FAILED;
                RUN(s, stage_work(a, s, work_bootstrap));
                if (s->found->needs_restart) {
                        agent_log(a, "info", "shutting down the server for its restart");
                        n->details.may_restart = false;
                        RUN(s, step_close(a, s, CLOSE_FAST));
                        RUN(s, stage_start_and_wait(a, s));
                        RUN(s, stage_work(a, s, work_bootstrap));
                }
        }
        return STEP_NEXT;
}

const struct step_kind step_bootstrap = { .run = bootstrap_stages,
                                          .limit = 600 * USEC_PER_SEC,
                                          .is_patient = true };
