/* Steps that start and close the server. */
#include "actions/postgres/stages.h"

#include <signal.h>
#include <string.h>

#include "system/proc.h"

#define START_LIMIT (60 * USEC_PER_SEC)
#define RESTART_STANDS_STILL (10 * USEC_PER_SEC) /* then the shutdown becomes an immediate one */
#define PG_CTL_PATIENCE (5 * USEC_PER_SEC)

static enum progress start_verify(struct agent *a, struct step *s)
{
        if (!a->server->view.in_recovery)
                return step_fail(s, "the server runs as the primary, not as a standby");
        return STEP_DONE;
}

static enum progress start_stages(struct agent *a, struct step *s)
{
        STAGES(s) {
                RUN(s, stage_start(a, s));
                RUN(s, stage_known(a, s));
                RUN(s, stage_revive_slots(a, s));
                RUN(s, start_verify(a, s));
        }
        return STEP_NEXT;
}

const struct step_kind step_start = {
        .run = start_stages,
        .limit = START_LIMIT,
        .is_patient = true,
};

/* --- Restarting a standby with the settings that it needs */

static enum progress renew_stages(struct agent *a, struct step *s)
{
        STAGES(s) {
                RUN(s, stage_close(a, s));
                RUN(s, stage_start(a, s));
                RUN(s, stage_known(a, s));
                RUN(s, start_verify(a, s));
        }
        return STEP_NEXT;
}

const struct step_kind step_renew = {
        .name = "restart of the standby",
        .run = renew_stages,
        .limit = START_LIMIT,
        .is_patient = true,
};

/* --- Starting the crashed primary again, in place */

static enum progress restart_work(struct agent *a, struct step *s)
{
        if (s->fresh && latch_inspects(a))
                return STEP_AGAIN;
        if (s->fresh)
                s->notes->was_latched = latch_admit_primary(a, s);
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
 * Who changes a setting and restarts the primary in his own way means it to count. Now, before clients have
 * settled, is the time to start it once more, if our file has kept the old value.
 */
static enum progress restart_compare(struct agent *a, struct step *s)
{
        bool is_by_others = a->server->view.in_recovery || s->notes->was_latched;
        enum progress progress;

        if (s->fresh && (!is_by_others || s->notes->started_again))
                return STEP_NEXT;
        progress = stage_work(a, s, work_hidden_limits);
        if (progress == STEP_FAILED) {
                s->error[0] = '\0'; /* the old value is no reason to serve nobody */
                return STEP_NEXT;
        }
        if (progress != STEP_NEXT || !s->found->limits_hidden)
                return progress;
        agent_log(a, "info", "%s: starting the server again", s->found->doubt);
        s->notes->needs_restart = true;
        return STEP_NEXT;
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
        return a->watch.state == WATCH_NONE ? STEP_NEXT : STEP_WAIT;
}

static enum progress restart_verify(struct agent *a, struct step *s)
{
        a->promoting = false;
        if (!hold_covers(a, s->epoch, 0))
                return step_fail(s, "the hold expired while the server was starting");
        return a->health.hung ? STEP_WAIT : STEP_DONE; /* until it answers, or the step's limit */
}

/*
 * A server that somebody else has started, or that has restarted itself after the crash of a backend, has
 * read the guard and must be promoted. If it exits instead, because a setting was lowered, it is started once
 * more.
 */
static enum progress restart_stages(struct agent *a, struct step *s)
{
        struct notes *n = s->notes;

        STAGES(s) {
                for (;; n->started_again = true) {
                        n->needs_restart = false;
                        RUN(s, restart_work(a, s));
                        RUN(s, stage_known(a, s));
                        RUN(s, restart_compare(a, s));
                        if (n->needs_restart) {
                                RUN(s, restart_await_pg_ctl(a, s));
                                RUN(s, restart_renew(a, s));
                                continue;
                        }
                        RUN(s, stage_open(a, s));
                        ATTEMPT(s, stage_opened(a, s));
                        if (s->outcome != STEP_FAILED)
                                break;
                        if (n->started_again || a->watch.state == WATCH_ALIVE)
                                return STEP_FAILED;
                        agent_log(a, "warning", "%s: starting it again", s->error);
                }
                RUN(s, stage_revive_slots(a, s));
                RUN(s, stage_guarded(a, s));
                RUN(s, restart_verify(a, s));
        }
        return STEP_NEXT;
}

const struct step_kind step_restart = {
        .run = restart_stages,
        .limit = START_LIMIT,
        .is_patient = true,
};

/* --- Closing */

static enum progress demote_ask(struct agent *a, struct step *s)
{
        if (s->fresh && s->mode == CLOSE_FAST && !a->closing.active)
                receivers_ask(a, s);
        return a->server->receivers.is_asked && a->watch.state == WATCH_ALIVE ? STEP_WAIT : STEP_NEXT;
}

static enum progress demote_close(struct agent *a, struct step *s)
{
        enum progress progress;

        if (a->watch.stuck)
                return STEP_DONE;
        /* The target need not wait while the postmaster frees its shared memory, which can take seconds. */
        if (!s->fresh && s->target[0] != '\0' && a->closing.active && shutdown_is_complete(a))
                watch_leave_behind(a);
        shutdown_kill_archiver(a);
        progress = step_close(a, s, s->mode);
        /* A switchover is undone by the engine if it stands still, but a restart can only go on. */
        if (s->notes->before_restart)
                a->closing.patience = usec_shorter(a->closing.patience, 2 * RESTART_STANDS_STILL);
        return progress;
}

static enum progress demote_verify(struct agent *a, struct step *s)
{
        if (a->watch.inspected && a->watch.trouble[0] != '\0')
                return step_fail(s, "it is shut down, but %s", a->watch.trouble);
        return STEP_DONE;
}

static enum progress demote_stages(struct agent *a, struct step *s)
{
        STAGES(s) {
                RUN(s, demote_ask(a, s));
                RUN(s, demote_close(a, s));
                RUN(s, demote_verify(a, s));
        }
        return STEP_NEXT;
}

const struct step_kind step_demote = {
        .run = demote_stages,
        .limit = 60 * USEC_PER_SEC,
        .is_patient = true,
};
