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

static enum progress recover_stages(struct agent *a, struct step *s)
{
        struct notes *n = s->notes;

        STAGES(s) {
                for (;;) {
                        RUN(s, stage_leave_target(a, s));
                        RUN(s, recover_start(a, s));
                        RUN(s, stage_known(a, s));
                        RUN(s, recover_wait(a, s));
                        /*
                         * Replay also pauses where the primary of that time raised a limit, such as
                         * max_connections. The next start raises it here.
                         */
                        RUN(s, stage_work(a, s, work_limits));
                        if (!s->found->limits_low)
                                break;
                        if (++n->attempts >= STARTS_MAX)
                                return step_fail(s, "%s", s->found->doubt);
                        agent_log(a, "info", "%s: starting the server again", s->found->doubt);
                }
                RUN(s, stage_work(a, s, work_tell_recovered));
        }
        return STEP_NEXT;
}

const struct step_kind step_recover = {
        .run = recover_stages,
        .limit = RECOVER_LIMIT,
        .is_patient = true,
};
