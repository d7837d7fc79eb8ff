/*
 * Periodic work that shares the wake-ups of other periodic work. Waking a sleeping process costs
 * more than most of what it then does.
 */
#pragma once

#include "election/base/time.h"
#include "system/loop.h"

struct cadence {
        struct loop_timer timer;
        void (*callback)(void *userdata);
        void *userdata;
        usec_t interval; /* 0 until it is started */
        struct instant due;
        struct instant joined;
};

/* @c must not move afterwards. */
void cadence_init(struct cadence *c, struct event_base *base, void (*callback)(void *userdata),
                  void *userdata);
/* Calls back once in each @interval from now on. Calls that a stall has missed are dropped. */
void cadence_start(struct cadence *c, usec_t interval);

/*
 * Something that recurs has woken the process at @now. If the call is due before the next such
 * wake-up, it is made in this turn of the loop. That never postpones a call, and adds none.
 */
void cadence_join(struct cadence *c, struct instant now);

/* Accepts a cadence that is all zero. */
void cadence_done(struct cadence *c);
