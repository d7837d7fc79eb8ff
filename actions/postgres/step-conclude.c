/* The phase "conclude" as the agent sees it: afterwards it may look after another directory than before. */
#include <string.h>

#include "actions/postgres/jobs/upgrade/upgrade.h"
#include "actions/postgres/stages.h"

/* A standby that was away or is not linked may still run the old version. So may a master that others have started. */
static enum progress close_old(struct agent *a, struct step *s)
{
        const struct upgrade_order *order = &s->notes->details.upgrade;

        if (s->fresh &&
            (a->watch.state == WATCH_NONE || !conclude_is_behind(&a->settings, order->in_force)))
                return STEP_NEXT;
        /* Its data will never be used again. */
        return step_close(a, s, CLOSE_IMMEDIATE);
}

static enum progress take_outcome(struct agent *a, struct step *s)
{
        enum progress progress = stage_work(a, s, work_conclude);

        if (progress == STEP_FAILED)
                memcpy(a->server->marked.trouble, s->error, TEXT_SIZE);
        return progress;
}

/* The engine goes by the next status, which must be of the directory that counts now. */
static enum progress look_again(struct agent *a, struct step *s)
{
        if (s->fresh) {
                s->notes->has_followed_paths = true;
                server_follow_paths(a);
                a->server->marked.phase = UPGRADE_CONCLUDE; /* so that a server is seen again */
                watch_look(a);
        }
        return a->watch.inspector ? STEP_WAIT : STEP_NEXT;
}

enum progress phase_conclude(struct agent *a, struct step *s)
{
        STAGES(s) {
                RUN(s, close_old(a, s));
                RUN(s, take_outcome(a, s));
                RUN(s, look_again(a, s));
        }
        return STEP_NEXT;
}
