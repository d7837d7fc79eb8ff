/* What follows from the agent's state, for all of its parts. Calls none of them. */
#include "actions/agent/agent.h"
#include "system/clock.h"

bool hold_covers(const struct agent *a, uint64_t epoch, usec_t budget)
{
        bool closes = a->closing.active && !a->closing.renews && a->watch.state != WATCH_NONE;
        const struct hold *h = &a->hold;

        /* The shutdown begins at demote_at, so that is the limit, and not close_by. */
        return h->armed && h->epoch == epoch && !closes &&
               !instant_reached(instant_before(h->demote_at, budget), clock_now());
}

bool epoch_is_durable(const struct agent *a)
{
        return a->epoch.durable == a->epoch.highest;
}

bool suspension_excuses(const struct agent *a)
{
        return a->suspension.is_active || !instant_reached(a->suspension.calm_at, clock_now());
}

bool sync_is_unmanaged(const struct sync_wanted *wanted)
{
        return wanted->is_known && wanted->id == 0;
}

void agent_exit(struct agent *a)
{
        event_base_loopbreak(a->base);
}

void agent_maybe_exit(struct agent *a)
{
        if (a->input_ended && !a->hold.armed && !a->closing.active)
                agent_exit(a);
        /* The server is down already, so the hold has nothing left to guard. */
        if (a->input_ended && !a->closing.active && a->watch.state == WATCH_NONE)
                agent_exit(a);
}
