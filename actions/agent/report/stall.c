/*
 * Measures for how long commits have waited without any acknowledgement. The engine asks for that when it
 * suspects a standby, and gives the standby up early only if clients really wait.
 */
#include <sys/param.h>

#include "actions/agent/agent.h"

#define MEASURE_FOR (2 * USEC_PER_SEC) /* the engine repeats its request sooner */
/* The pause is a part of the time so far: after a standby's crash, the first looks decide. */
#define PAUSE_PART 4
#define PAUSE_MIN (4 * USEC_PER_MSEC)
#define PAUSE_MAX (40 * USEC_PER_MSEC)
/* No more of a gap between two looks counts, because this machine may have stood still itself. */
#define GAP_MAX (150 * USEC_PER_MSEC)

static void on_timer(void *userdata)
{
        struct agent *a = userdata;
        struct stall *s = &a->stall;
        struct instant now = clock_now();
        usec_t pause = instant_until(now, s->measures_since) / PAUSE_PART;

        if (instant_reached(s->measures_until, now) || a->sync.wanted.number == 0 ||
            a->database->role(a) != ROLE_PRIMARY || a->suspension.is_active) {
                s->measures_until = INSTANT_NEVER;
                return;
        }
        loop_timer_start(&s->timer, MIN(MAX(pause, PAUSE_MIN), PAUSE_MAX));
        a->database->refresh(a);
}

void stall_init(struct agent *a)
{
        loop_timer_init(&a->stall.timer, a->base, on_timer, a);
}

void stall_measure(struct agent *a)
{
        struct stall *s = &a->stall;
        struct instant now = clock_now();

        if (!a->locked || !a->database->refresh)
                return;
        if (instant_reached(s->measures_until, now))
                s->measures_since = now;
        s->measures_until = instant_after(now, MEASURE_FOR);
        loop_timer_trigger(&s->timer);
}

void stall_see(struct agent *a, bool clients_wait, uint64_t acknowledged)
{
        struct stall *s = &a->stall;
        struct instant now = clock_now();

        clients_wait = clients_wait && !instant_reached(s->measures_until, now);
        if (clients_wait && s->clients_wait && acknowledged == s->acknowledged)
                s->length += usec_shorter(instant_until(now, s->seen), GAP_MAX);
        else
                s->length = 0;
        s->clients_wait = clients_wait;
        s->acknowledged = acknowledged;
        s->seen = now;
}
