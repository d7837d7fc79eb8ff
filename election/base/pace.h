/* A limit on how often something happens: a burst at once, then one in each interval. */
#pragma once

#include <stdbool.h>

#include "election/base/time.h"

/* Zero-initialise. */
struct pace {
        struct instant rested; /* from then on a whole burst is allowed again */
};

/* Whether one more may happen @now; if so, it is counted. */
static inline bool pace_allows(struct pace *p, struct instant now, usec_t interval, unsigned burst)
{
        if (instant_until(p->rested, now) > (burst - 1) * interval)
                return false;
        p->rested = instant_after(instant_later(p->rested, now), interval);
        return true;
}
