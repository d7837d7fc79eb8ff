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
        TURNED_DOWN_MAX = 5, /* with their pauses, these outlast a hiccup of the cloud */
        PUT_BACKS_MAX = 2, /* each interrupts the traffic to the address */
        REFUSALS_MAX = 2, /* one may come of a revoked token, and the next round gets a new one */
        VALID_INTERVALS = 3, /* of a look or a proof, while later ones get no answer */
        /*
         * Clouds limit requests: Hetzner to 3600 an hour for a whole project. With this many
         * intervals for each call of a proof, an agent at rest makes 4 calls in 3 intervals at most.
         */
        INTERVALS_PER_PROOF_CALL = 4,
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

static bool is_refused(const struct pace *p)
{
        return p->n_refusals >= REFUSALS_MAX ||
               (p->n_proof_refusals >= REFUSALS_MAX && p->n_failures >= REFUSALS_MAX);
}

static bool is_overdue(const struct pace *p, struct instant now)
{
        return instant_reached(instant_after(p->missing_since, p->budget), now);
}

bool pace_is_stuck(const struct pace *p, struct instant now)
{
        if (p->epoch == 0)
                return !instant_reached(p->stuck_until, now);
        if (!p->is_missing)
                return false;
        /* After a restart the address is usually in place, and a switchover would be for nothing. */
        return (p->was_elsewhere && is_refused(p)) || p->n_turned_down >= TURNED_DOWN_MAX ||
               p->n_put_back >= PUT_BACKS_MAX || is_overdue(p, now);
}

void pace_change(struct pace *p, uint64_t epoch, struct instant now)
{
        if (p->epoch != 0)
                p->stuck_until = pace_is_stuck(p, now)
                                         ? instant_after(now, STUCK_BUDGETS * p->budget)
                                         : INSTANT_NEVER;
        p->epoch = epoch;
        p->next = p->missing_since = now;
        p->seen_until = p->proof_next = INSTANT_NEVER;
        p->n_failures = p->n_refusals = p->n_calm = 0;
        p->n_turned_down = p->n_put_back = 0;
        p->is_missing = true;
}

/* Short soon after a change: that is when a late call of the former master takes effect. */
static usec_t pause_when_calm(struct pace *p)
{
        usec_t pause = draw(p, ++p->n_calm, p->interval);

        /* At rest, the last tenth of the interval is jitter enough. */
        return pause < p->interval / 2 ? pause : p->interval - (p->interval - pause) / 5;
}

static usec_t pause_after(struct pace *p, const struct outcome *o)
{
        bool is_urgent = p->epoch != 0 && p->is_missing;

        switch (o->error) {
        case 0:
                return pause_when_calm(p);
        case -EACCES:
                /* A master without its address may have nobody to hand over to. */
                if (!is_urgent && p->n_refusals >= REFUSALS_MAX)
                        return p->interval;
                return draw(p, p->n_failures++, p->interval);
        case -EBUSY:
                return shorter(o->retry_after, p->budget) +
                       draw(p, THROTTLED_DOUBLINGS + p->n_failures++, p->interval);
        default:
                return draw(p, p->n_failures++,
                            is_urgent && !is_overdue(p, o->now) ? RETRY_MAX : p->interval);
        }
}

/* A master that has nobody to hand over to goes on trying, but seldom at another node's expense. */
static usec_t pause_after_put_back(const struct pace *p, const struct outcome *o)
{
        if (!o->has_put_back || p->n_put_back < PUT_BACKS_MAX)
                return 0;
        return backoff_nth(p->n_put_back - PUT_BACKS_MAX, shorter(p->interval, p->budget),
                           p->budget);
}

void pace_note(struct pace *p, const struct outcome *o)
{
        /* A cloud that does not answer has not taken the address away. */
        bool is_missing = o->whereabouts == UNKNOWN ? p->is_missing || o->has_written
                                                    : o->whereabouts == NOT_HELD;
        bool was_stuck = pace_is_stuck(p, o->now);

        if (is_missing && !p->is_missing)
                p->missing_since = o->now;
        p->is_missing = is_missing;
        if (o->has_written)
                p->n_calm = 0;
        if (o->error == 0)
                p->n_failures = p->n_turned_down = p->n_put_back = 0;
        p->n_turned_down += o->is_turned_down;
        p->n_put_back += o->has_put_back;
        if (o->error == -EACCES)
                p->n_refusals++;
        else if (o->error == 0 || !was_stuck)
                p->n_refusals = 0;
        if (o->whereabouts != UNKNOWN) {
                p->seen_until = instant_after(o->now, VALID_INTERVALS * p->interval);
                p->was_elsewhere = o->whereabouts == NOT_HELD;
        }
        p->next = instant_after(o->now, pause_after(p, o) + pause_after_put_back(p, o));
}

bool pace_excuses(const struct pace *p, const struct outcome *o)
{
        return o->error == -EBUSY && !(p->epoch != 0 && p->is_missing) &&
               !instant_reached(p->seen_until, o->now);
}

bool pace_wants_proof(const struct pace *p, const struct outcome *o)
{
        return o->error == 0 && !o->has_written && instant_reached(p->proof_next, o->now);
}

bool pace_note_proof(struct pace *p, const struct outcome *o)
{
        usec_t period = p->interval * (o->n_calls > 0 ? o->n_calls * INTERVALS_PER_PROOF_CALL : 1);

        p->proof_next = instant_after(o->now, period);
        switch (o->error) {
        case -EOPNOTSUPP:
                p->n_proof_refusals = p->n_proof_failures = 0;
                p->proved_until = INSTANT_NEVER;
                break;
        case 0:
                if (p->n_proof_refusals >= REFUSALS_MAX) /* the cause was known, and is gone */
                        p->stuck_until = INSTANT_NEVER;
                p->n_proof_refusals = p->n_proof_failures = 0;
                p->proved_until = instant_after(o->now, VALID_INTERVALS * period);
                break;
        case -EACCES:
                if (++p->n_proof_refusals >= REFUSALS_MAX) {
                        p->proved_until = INSTANT_NEVER;
                        break;
                }
                p->proof_next = o->now;
                p->next = instant_earlier(p->next, instant_after(o->now, draw(p, 0, RETRY_MAX)));
                break;
        case -EBUSY:
                p->next = instant_after(p->next, shorter(o->retry_after, p->budget));
                break;
        default:
                if (p->n_proof_failures++ == 0)
                        p->proof_next = o->now;
        }
        return !instant_reached(p->proved_until, o->now);
}
