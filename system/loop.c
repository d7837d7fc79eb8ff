/* What all programs add to libevent. */
#include "system/loop.h"

#include <assert.h>
#include <jansson.h>
#include <stdlib.h>

#include "election/base/memory.h"
#include "system/clock.h"

void loop_set_allocators(void)
{
        event_set_mem_functions(must_malloc, must_realloc, free);
        json_set_alloc_funcs(must_malloc, free);
}

static void on_timeout(evutil_socket_t fd, short what, void *userdata)
{
        const struct loop_timer *t = userdata;

        (void)fd;
        (void)what;
        t->callback(t->userdata);
}

void loop_timer_init(struct loop_timer *t, struct event_base *base,
                     void (*callback)(void *userdata), void *userdata)
{
        *t = (struct loop_timer){
                .event = evtimer_new(base, on_timeout, t),
                .callback = callback,
                .userdata = userdata,
        };
        if (!t->event)
                memory_end(0);
}

void loop_timer_done(struct loop_timer *t)
{
        if (t->event)
                event_free(t->event);
        *t = (struct loop_timer){ 0 };
}

void loop_timer_set_priority(struct loop_timer *t, int priority)
{
        int r = event_priority_set(t->event, priority);

        assert(r == 0);
        (void)r;
}

void loop_timer_start(struct loop_timer *t, usec_t delay)
{
        const struct timeval timeout = timeval_of(delay);

        if (evtimer_add(t->event, &timeout) < 0)
                memory_end(0); /* the heap of timers could not grow */
}

void loop_timer_trigger(struct loop_timer *t)
{
        event_active(t->event, EV_TIMEOUT, 0);
}

void loop_timer_stop(struct loop_timer *t)
{
        (void)evtimer_del(t->event); /* cannot fail without a descriptor */
}

bool loop_timer_is_pending(const struct loop_timer *t)
{
        return evtimer_pending(t->event, NULL) != 0;
}
