/* Judges a receiver by its counters. */
#include "actions/mysql/base/base.h"

#define GRACE (4 * USEC_PER_SEC) /* by which a heartbeat may be late */

enum heartbeat_verdict heartbeat_judge(struct heartbeat *h, const struct heartbeat_sample *sample,
                                       struct instant now)
{
        bool has_changed = h->has_sample &&
                           (sample->count != h->last.count || sample->place != h->last.place);
        usec_t silence;

        if (has_changed || !h->has_sample)
                *h = (struct heartbeat){ .has_sample = true, .last = *sample, .heard = now };
        if (has_changed)
                return HEARTBEAT_HEARD;

        silence = instant_until(now, h->heard);
        if (silence < HEARTBEAT_PERIOD_SECONDS * USEC_PER_SEC + GRACE)
                return HEARTBEAT_AWAITED;
        return sample->period == 0 || silence < sample->period + GRACE ? HEARTBEAT_RARE
                                                                       : HEARTBEAT_LOST;
}
