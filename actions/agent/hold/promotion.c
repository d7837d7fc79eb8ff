/*
 * Keeps a promotion within its hold. The server counts as writable from just before the request, so the end
 * of the hold shuts it down even if no answer has come. If the hold has ended by the time of the answer, it
 * is shut down at once: another node may be the master by then.
 */
#include <assert.h>

#include "actions/agent/agent.h"
#include "actions/agent/hold/hold.h"

/* A promotion is not requested with less than this left of the hold. */
#define PROMOTE_BUDGET (50 * USEC_PER_MSEC)

enum progress promotion_check(struct agent *a, struct step *s)
{
        if (!hold_covers(a, s->epoch, PROMOTE_BUDGET))
                return step_fail(s, "this node's lease is missing or about to expire");
        return STEP_NEXT;
}

enum progress promotion_begin(struct agent *a, struct step *s)
{
        enum progress progress = promotion_check(a, s);

        /* Only the acting agent opens a server, in a step that needs a hold, under an epoch that is on disk. */
        assert(a->step == s && step_specs[s->type].may_write && step_specs[s->type].needs_hold);
        assert(a->locked && epoch_is_durable(a) && !a->closing.active);
        if (progress == STEP_NEXT)
                a->promoting = a->may_write = true;
        return progress;
}

enum progress promotion_end(struct agent *a, struct step *s)
{
        struct instant now = clock_now();

        a->promoting = false;
        a->may_write = true;
        if (hold_covers(a, s->epoch, 0))
                return STEP_DONE;
        (void)step_fail(s, "the hold expired before the promotion was complete");
        closing_begin(a, CLOSE_IMMEDIATE, now, instant_earlier(a->hold.close_by, now), s->error);
        return STEP_FAILED;
}

void promotion_heard(struct agent *a, bool is_standby)
{
        /* The answer "standby" may predate a request for promotion that we have sent since. */
        a->may_write = !is_standby || a->promoting;
}
