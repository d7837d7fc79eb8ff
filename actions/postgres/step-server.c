/* Steps that start and close the server. */
#include "actions/postgres/stages.h"

#include <signal.h>
#include <string.h>

#include "system/proc.h"

#define START_LIMIT (60 * USEC_PER_SEC)
#define PG_CTL_PATIENCE (5 * USEC_PER_SEC)

static enum progress start_verify(struct agent *a, struct step *s)
{
        if (!a->server->view.in_recovery)
                return step_fail(s, "the server runs as the primary, not as a standby");
        return STEP_DONE;
}

static step_stage *const start_stages[] = { stage_start, stage_known, start_verify, NULL };

const struct step_kind step_start = {
        .stages = start_stages,
        .limit = START_LIMIT,
        .is_patient = true,
};

/* --- Restarting a standby with the settings that it needs */

static step_stage *const renew_stages[] = { stage_close, stage_start, stage_known, start_verify, NULL };

const struct step_kind step_renew = {
        .name = "restart of the standby",
        .stages = renew_stages,
        .limit = START_LIMIT,
        .is_patient = true,
};

/* --- Starting the crashed primary again, in place */

static step_stage restart_await_pg_ctl;

static enum progress restart_work(struct agent *a, struct step *s)
{
        if (s->fresh && a->watch.state == WATCH_ALIVE)
                return STEP_NEXT;
        if (s->fresh && !hold_covers(a, s->epoch, 0))
                return step_fail(s, "this node's lease is missing or has expired");
        /* The guard is missing from before the start on, so the server is to be found early. */
        if (!s->fresh)
                watch_look(a);
        return stage_work(a, s, work_restart);
}

/*
 * Somebody else was faster, or the server has started itself again behind the crash of one of its processes:
 * it has read the guard. One that cannot open as it is, because a setting was lowered, is closed and started.
 */
static enum progress restart_opened(struct agent *a, struct step *s)
{
        enum progress progress = stage_opened(a, s);

        if (progress != STEP_FAILED || s->notes->started_again || a->watch.state == WATCH_ALIVE)
                return progress;
        agent_log(a, "warning", "%s: starting it again", s->error);
        s->notes->started_again = true;
        return step_goto(s, restart_work);
}

/*
 * Who changes a setting and restarts the primary in his own way means it to count. Now that it takes no writes yet is
 * the time to start it once more, if our file has kept the old value.
 */
static enum progress restart_compare(struct agent *a, struct step *s)
{
        enum progress progress;

        if (s->fresh && (!a->server->view.in_recovery || s->notes->started_again))
                return STEP_NEXT;
        progress = stage_work(a, s, work_hidden_limits);
        if (progress == STEP_FAILED) {
                s->error[0] = '\0'; /* the old value is no reason to serve nobody */
                return STEP_NEXT;
        }
        if (progress != STEP_NEXT || !s->found->limits_hidden)
                return progress;
        agent_log(a, "info", "%s: starting the server again", s->found->doubt);
        return step_goto(s, restart_await_pg_ctl);
}

/* pg_ctl reports a failure if its server ends before it has seen it running. */
static enum progress restart_await_pg_ctl(struct agent *a, struct step *s)
{
        char parent[sizeof("pg_ctl\n") + 1];

        if (s->fresh)
                s->notes->awaited_until = instant_after(clock_now(), PG_CTL_PATIENCE);
        if (instant_reached(s->notes->awaited_until, clock_now()) ||
            proc_read(proc_parent(a->watch.pid), "comm", parent, sizeof(parent)) < 0)
                return STEP_NEXT;
        return strcmp(parent, "pg_ctl\n") == 0 ? STEP_WAIT : STEP_NEXT;
}

/* By the signal alone: a close would leave the mark of a standby, and this is the primary. */
static enum progress restart_renew(struct agent *a, struct step *s)
{
        if (s->fresh)
                watch_signal(a, SIGINT);
        if (a->watch.state != WATCH_NONE)
                return STEP_WAIT;
        s->notes->started_again = true;
        return step_goto(s, restart_work);
}

static enum progress restart_verify(struct agent *a, struct step *s)
{
        a->promoting = false;
        if (!hold_covers(a, s->epoch, 0))
                return step_fail(s, "the hold expired while the server was starting");
        return a->health.hung ? STEP_WAIT : STEP_DONE; /* until it answers, or the step's limit */
}

static step_stage *const restart_stages[] = {
        restart_work, stage_known, restart_compare, stage_open, restart_opened, stage_guarded, restart_verify,
        /* Only reached from where the old settings are found. */
        restart_await_pg_ctl, restart_renew, NULL,
};

const struct step_kind step_restart = {
        .stages = restart_stages,
        .limit = START_LIMIT,
        .is_patient = true,
};

/* --- Closing */

static enum progress demote_ask(struct agent *a, struct step *s)
{
        if (s->fresh && s->mode == CLOSE_FAST && !a->closing.active)
                receivers_ask(a, s->target, step_deadline(a, s));
        return a->server->receivers.is_asked && a->watch.state == WATCH_ALIVE ? STEP_WAIT : STEP_NEXT;
}

static enum progress demote_close(struct agent *a, struct step *s)
{
        if (a->watch.stuck)
                return STEP_DONE;
        /* The target need not wait while the postmaster frees its shared memory, which can take seconds. */
        if (!s->fresh && s->target[0] != '\0' && a->closing.active && shutdown_is_complete(a))
                watch_leave_behind(a);
        return step_close(a, s, s->mode);
}

static enum progress demote_verify(struct agent *a, struct step *s)
{
        if (a->watch.state != WATCH_NONE)
                return step_fail(s, "a server was started again after the shutdown");
        if (a->watch.inspected && a->watch.trouble[0] != '\0')
                return step_fail(s, "it is shut down, but %s", a->watch.trouble);
        return STEP_DONE;
}

static step_stage *const demote_stages[] = { demote_ask, demote_close, demote_verify, NULL };

const struct step_kind step_demote = {
        .stages = demote_stages,
        .limit = 60 * USEC_PER_SEC,
        .is_patient = true,
};
