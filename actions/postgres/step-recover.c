/* Recovers a restored backup up to its target, where it waits for the operator. */
#include "actions/postgres/formats/formats.h"
#include "actions/postgres/stages.h"

#define RECOVER_LIMIT (3600 * USEC_PER_SEC)
#define LOOK_INTERVAL (200 * USEC_PER_MSEC)

enum { STARTS_MAX = 1 + CONTROL_LIMITS };

enum progress stage_leave_target(struct agent *a, struct step *s)
{
        if (s->fresh && a->watch.state == WATCH_NONE)
                return STEP_NEXT;
        if (s->fresh && a->server->view.known && !a->server->view.has_target)
                return step_fail(
                        s,
                        "a server is running here that is not recovering to a target: stop it first");
        return step_close(a, s, CLOSE_FAST);
}

static enum progress recover_start(struct agent *a, struct step *s)
{
        enum progress progress;

        if (s->fresh)
                crash_forget(
                        a); /* the primary that ran here last has nothing to do with this directory */
        s->notes->details.to_target = a->starts_standby = true;
        progress = stage_work(a, s, work_recover);
        return progress == STEP_NEXT && !s->found->has_target ? STEP_DONE : progress;
}

static enum progress recover_wait(struct agent *a, struct step *s)
{
        const struct view *v = &a->server->view;
        char lsn[LSN_SIZE];

        if (a->watch.state != WATCH_ALIVE)
                return stage_explain(a, s);
        if (v->known && !v->in_recovery)
                return step_fail(
                        s, "the server has ended its recovery, and did not pause at the target");
        if (v->paused)
                return STEP_NEXT;
        if (instant_reached(instant_after(s->notes->checked, LOOK_INTERVAL), clock_now())) {
                s->notes->checked = clock_now();
                lsn_print(v->replayed, lsn);
                agent_log(a, "progress", "replayed up to %s", lsn);
                view_hurry(a);
        }
        return STEP_WAIT;
}

/* Replay also pauses where the primary of that time raised a limit. The next start raises it here. */
static enum progress recover_compare(struct agent *a, struct step *s)
{
        enum progress progress = stage_work(a, s, work_limits);

        if (progress != STEP_NEXT || !s->found->limits_low)
                return progress;
        if (++s->notes->attempts >= STARTS_MAX)
                return step_fail(s, "%s", s->found->doubt);
        agent_log(a, "info", "%s: starting the server again", s->found->doubt);
        return step_goto(s, stage_leave_target);
}

static enum progress recover_tell(struct agent *a, struct step *s)
{
        return stage_work(a, s, work_tell_recovered);
}

static step_stage *const recover_stages[] = {
        stage_leave_target, recover_start, stage_known, recover_wait,
        recover_compare,    recover_tell,  NULL,
};

const struct step_kind step_recover = {
        .stages = recover_stages,
        .limit = RECOVER_LIMIT,
        .is_patient = true,
};
