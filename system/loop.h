/* What all programs add to libevent: our policy for memory, and a plain timer. */
#pragma once

#include <event2/event.h>
#include <stdbool.h>

#include "election/base/time.h"

/*
 * Makes libevent and jansson end the process when memory runs out, as election/base/memory.h does.
 * A program with an event loop calls it before it uses either library.
 */
void loop_set_allocators(void);

/*
 * A one-shot timer that is a member of its owner, and must not be moved or copied after
 * loop_timer_init(). It needs no descriptor, so nothing about it can fail. It does not count the
 * time that the machine sleeps: a deadline of the lease needs system/timer.h.
 */
struct loop_timer {
        struct event *event;
        void (*callback)(void *userdata);
        void *userdata;
};

/* @callback may start the timer again, or free its owner. */
void loop_timer_init(struct loop_timer *t, struct event_base *base,
                     void (*callback)(void *userdata), void *userdata);

/* Also accepts a timer that is all zeros, and leaves it so. */
void loop_timer_done(struct loop_timer *t);

/* Call it before the first start. The loop must have @priority. */
void loop_timer_set_priority(struct loop_timer *t, int priority);

/* Replaces an earlier start. Even with a @delay of 0, the loop polls its descriptors first. */
void loop_timer_start(struct loop_timer *t, usec_t delay);

/* Queues the callback in this turn of the loop, behind those that are already due. */
void loop_timer_trigger(struct loop_timer *t);

void loop_timer_stop(struct loop_timer *t);

/* Whether it is started or triggered, and its callback has not begun. */
bool loop_timer_is_pending(const struct loop_timer *t);
