/* Periodic work that shares the wake-ups of other periodic work. */
#include "system/cadence.h"

#include "system/clock.h"

static void on_timer(void *userdata)
{
        struct cadence *c = userdata;
        struct instant now = clock_now();

        c->due = instant_after(c->due, c->interval);
        if (instant_reached(c->due, now))
                c->due = instant_after(now, c->interval);
        loop_timer_start(&c->timer, instant_until(c->due, now));
        c->callback(c->userdata);
}

void cadence_init(struct cadence *c, struct event_base *base, void (*callback)(void *userdata),
                  void *userdata)
{
        *c = (struct cadence){ .callback = callback, .userdata = userdata };
        loop_timer_init(&c->timer, base, on_timer, c);
}

void cadence_start(struct cadence *c, usec_t interval)
{
        struct instant now = clock_now();

        c->interval = interval;
        c->due = instant_after(now, interval);
        loop_timer_start(&c->timer, interval);
}

void cadence_join(struct cadence *c, struct instant now)
{
        usec_t gap = instant_until(now, c->joined);

        c->joined = now;
        if (gap < c->interval && instant_reached(c->due, instant_after(now, gap)))
                loop_timer_trigger(&c->timer);
}

void cadence_done(struct cadence *c)
{
        loop_timer_done(&c->timer);
}
