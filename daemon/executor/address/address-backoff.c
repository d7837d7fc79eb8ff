/* Back-off for an address that does not stay where it belongs, or cannot be set: each try comes later than the last. */
#include "daemon/executor/address/address-slot.h"

#include <stdio.h>

#include "daemon/base/journal.h"
#include "daemon/executor/internal.h"
#include "election/base/backoff.h"
#include "system/clock.h"

/* It has lasted since the last try, longer than any wait. */
static bool is_forgotten(const struct address_slot *a, struct instant now)
{
        return instant_reached(instant_after(a->again, BACKOFF_WAIT_MAX), now);
}

void setback_note(struct address_slot *a, const char *why)
{
        struct instant now = clock_now();

        if (is_forgotten(a, now))
                a->n_setbacks = 0;
        a->again = instant_after(now,
                                 backoff_nth(a->n_setbacks++, BACKOFF_WAIT_MIN, BACKOFF_WAIT_MAX));
        (void)snprintf(a->setback, sizeof(a->setback), "%s", why); /* may be cut */
}

bool setback_is_on(const struct address_slot *a)
{
        return !instant_reached(a->again, clock_now());
}

void slot_look_later(struct address_slot *a)
{
        struct instant now = clock_now();

        loop_timer_start(&a->retry, instant_reached(a->again, now)
                                            ? PROBLEM_LOOK
                                            : instant_until(a->again, now) + USEC_PER_MSEC);
}

void removal_note(struct address_slot *a)
{
        a->is_removed = true;
        a->restore_at = instant_after(clock_now(), RESTORE_PAUSE);
        loop_timer_start(&a->retry, RESTORE_PAUSE);
}

bool removal_is_on(struct address_slot *a)
{
        struct instant now = clock_now();

        if (!a->is_removed || instant_reached(a->restore_at, now))
                return false;
        loop_timer_start(&a->retry, instant_until(a->restore_at, now));
        return true;
}

bool setback_allows_restore(struct address_slot *a)
{
        struct instant now = clock_now(), *oldest = &a->restores[a->n_restores % RESTORES_MAX];

        if (a->n_restores >= RESTORES_MAX &&
            !instant_reached(instant_after(*oldest, RESTORES_WINDOW), now))
                return false;
        *oldest = now;
        a->n_restores++;
        return true;
}
