/* Periodic work that shares the wake-ups of other periodic work. */
#include "system/cadence.h"

#include <errno.h>

#include "system/clock.h"

static int arm(struct cadence *c, struct instant now)
{
        const struct timeval wait = timeval_of(instant_until(c->due, now));

        return evtimer_add(c->timer, &wait) < 0 ? -ENOMEM : 0;
}

static void on_timer(evutil_socket_t fd, short what, void *userdata)
{
        struct cadence *c = userdata;
        struct instant now = clock_now();

        (void)fd;
        (void)what;
        c->due = instant_after(c->due, c->interval);
        if (instant_reached(c->due, now))
                c->due = instant_after(now, c->interval);
        (void)arm(c, now); /* it takes the room that it has just left in the loop's heap */
        c->callback(c->userdata);
}

int cadence_init(struct cadence *c, struct event_base *base, void (*callback)(void *userdata),
                 void *userdata)
{
        *c = (struct cadence){ .timer = evtimer_new(base, on_timer, c),
                               .callback = callback,
                               .userdata = userdata };
        return c->timer ? 0 : -ENOMEM;
}

int cadence_start(struct cadence *c, usec_t interval)
{
        struct instant now = clock_now();

        c->interval = interval;
        c->due = instant_after(now, interval);
        return arm(c, now);
}

void cadence_join(struct cadence *c, struct instant now)
{
        usec_t gap = instant_until(now, c->joined);

        c->joined = now;
        if (gap < c->interval && instant_reached(c->due, instant_after(now, gap)))
                event_active(c->timer, EV_TIMEOUT, 0);
}

void cadence_done(struct cadence *c)
{
        if (c->timer)
                event_free(c->timer);
}
