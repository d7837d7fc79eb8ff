/* Pauses double from a short one, and each is drawn from its upper half, so that nodes do not ask in step. */
#include "actions/cloud/pace.h"

#include <errno.h>

#include "election/base/backoff.h"

#define FIRST_PAUSE (200 * USEC_PER_MSEC)
#define POLL_MAX (2 * USEC_PER_SEC)
#define RETRY_MAX (5 * USEC_PER_SEC)

enum {
        THROTTLED_DOUBLINGS = 2, /* the head start of pauses when the cloud throttles */
        STUCK_BUDGETS =
                10, /* so long a failure is remembered: the service does not go to and fro */
};

static usec_t shorter(usec_t a, usec_t b)
{
        return a < b ? a : b;
}

static usec_t draw(struct pace *p, unsigned doublings, usec_t limit)
{
        usec_t first = shorter(FIRST_PAUSE, p->interval / 16);
        usec_t pause = backoff_nth(doublings, first, shorter(limit, p->interval));

        return pause - random_below(&p->random, pause / 2 + 1);
}

usec_t pace_poll(struct pace *p, unsigned attempt)
{
        return draw(p, attempt, POLL_MAX);
}

bool pace_is_stuck(const struct pace *p, struct instant now)
{
        if (p->epoch == 0)
                return !instant_reached(p->stuck_until, now);
        return p->is_missing && instant_reached(instant_after(p->missing_since, p->budget), now);
}

void pace_change(struct pace *p, uint64_t epoch, struct instant now)
{
        if (p->epoch != 0)
                p->stuck_until = pace_is_stuck(p, now)
                                         ? instant_after(now, STUCK_BUDGETS * p->budget)
                                         : INSTANT_NEVER;
        p->epoch = epoch;
        p->next = p->missing_since = now;
        p->n_failures = p->n_calm = 0;
        p->is_missing = true;
}

static usec_t pause_after(struct pace *p, const struct outcome *o)
{
        bool is_urgent = p->epoch != 0 && p->is_missing;

        switch (o->error) {
        case 0:
                /* Soon after a change: that is when a late call of the former master takes effect. */
                return draw(p, ++p->n_calm, p->interval);
        case -EACCES:
                /* The first may come of a token that was revoked, and the next round gets a new one. */
                return p->n_failures++ == 0 ? draw(p, 0, RETRY_MAX) : p->interval;
        case -EBUSY:
                return shorter(o->retry_after, p->budget) +
                       draw(p, THROTTLED_DOUBLINGS + p->n_failures++, p->interval);
        default:
                return draw(p, p->n_failures++,
                            is_urgent && !pace_is_stuck(p, o->now) ? RETRY_MAX : p->interval);
        }
}

void pace_note(struct pace *p, const struct outcome *o)
{
        /* A cloud that does not answer has not taken the address away. */
        bool is_missing = o->whereabouts == UNKNOWN ? p->is_missing || o->has_written
                                                    : o->whereabouts == NOT_HELD;

        if (is_missing && !p->is_missing)
                p->missing_since = o->now;
        p->is_missing = is_missing;
        if (o->has_written)
                p->n_calm = 0;
        if (o->error == 0)
                p->n_failures = 0;
        p->next = instant_after(o->now, pause_after(p, o));
}
