/* Periodic work runs early to share a wake-up, but no more often. */
#include "system/cadence.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "system/clock.h"

#define MINUTE (60 * USEC_PER_SEC)

struct fixture {
        struct event_base *base;
        struct cadence cadence;
        unsigned n_calls;
};

static void count(void *userdata)
{
        ((struct fixture *)userdata)->n_calls++;
}

static void start(struct fixture *f, usec_t interval)
{
        *f = (struct fixture){ .base = event_base_new() };
        cadence_init(&f->cadence, f->base, count, f);
        cadence_start(&f->cadence, interval);
}

static void finish(struct fixture *f)
{
        cadence_done(&f->cadence);
        event_base_free(f->base);
}

/* The interval is so long that the timer never fires, and only the wake-ups cause calls. */
static unsigned calls_within(unsigned minutes, unsigned interval, unsigned gap)
{
        struct instant began;
        struct fixture f;

        start(&f, interval * MINUTE);
        began = clock_now();
        for (unsigned minute = 0; minute <= minutes; minute += gap) {
                cadence_join(&f.cadence, instant_after(began, minute * MINUTE));
                assert_int_equal(event_base_loop(f.base, EVLOOP_NONBLOCK), 0);
        }
        finish(&f);
        return f.n_calls;
}

static void call_is_made_at_the_last_wake_up_before_it_is_due(void **state)
{
        (void)state;
        assert_int_equal(calls_within(60, 100, 30), 0);
        assert_int_equal(calls_within(90, 100, 30), 1);
}

static void early_calls_keep_the_rate(void **state)
{
        (void)state;
        assert_int_equal(calls_within(3000, 100, 30), 30);
}

static void wake_ups_that_are_rarer_than_the_calls_are_ignored(void **state)
{
        (void)state;
        assert_int_equal(calls_within(3000, 100, 150), 0);
}

static void calls_recur_without_wake_ups(void **state)
{
        struct fixture f;

        (void)state;
        start(&f, USEC_PER_MSEC);
        while (f.n_calls < 3)
                assert_int_equal(event_base_loop(f.base, EVLOOP_ONCE), 0);
        finish(&f);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(call_is_made_at_the_last_wake_up_before_it_is_due),
                cmocka_unit_test(early_calls_keep_the_rate),
                cmocka_unit_test(wake_ups_that_are_rarer_than_the_calls_are_ignored),
                cmocka_unit_test(calls_recur_without_wake_ups),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
