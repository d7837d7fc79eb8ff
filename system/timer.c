/* Timers of the event loop for the lease clock. */
#include "system/timer.h"

#include <assert.h>
#include <errno.h>
#include <stdint.h>
#include <unistd.h>

#include "election/base/memory.h"
#include "system/clock.h"

struct timer {
        int fd;
        struct event *event;
        struct instant at;
        void (*callback)(void *userdata);
        void *userdata;
};

void timer_arm(struct timer *t, struct instant at)
{
        int r;

        t->at = at;
        r = clock_arm(t->fd, at);
        assert(r == 0); /* cannot fail for a timerfd */
        (void)r;
}

static void on_expired(evutil_socket_t fd, short what, void *userdata)
{
        struct timer *t = userdata;
        uint64_t n;

        (void)what;
        if (read((int)fd, &n, sizeof(n)) < 0)
                return; /* armed anew in the meantime */
        if (!instant_reached(t->at, clock_now())) {
                timer_arm(t, t->at);
                return;
        }
        t->at = INSTANT_FOREVER;
        t->callback(t->userdata);
}

int timer_new(struct event_base *base, void (*callback)(void *userdata), void *userdata,
              struct timer **ret)
{
        _cleanup_(timer_freep)
        struct timer *t = NULL;

        t = must_malloc(sizeof(*t));
        *t = (struct timer){ .at = INSTANT_FOREVER, .callback = callback, .userdata = userdata };
        t->fd = clock_timer_new();
        if (t->fd < 0)
                return t->fd;
        t->event = event_new(base, t->fd, EV_READ | EV_PERSIST, on_expired, t);
        if (event_add(t->event, NULL) < 0)
                return -ENOMEM;
        *ret = TAKE_PTR(t);
        return 0;
}

void timer_free(struct timer *t)
{
        if (!t)
                return;
        if (t->event)
                event_free(t->event);
        if (t->fd >= 0)
                (void)close(t->fd); /* a timer */
        free(t);
}
