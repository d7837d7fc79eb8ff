/* The timer of the lease clock. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "system/clock.h"
#include "system/timer.h"

struct fired {
        struct event_base *base;
        struct instant at;
        unsigned n;
};

static void on_timer(void *userdata)
{
        struct fired *f = userdata;

        f->at = clock_now();
        f->n++;
        event_base_loopbreak(f->base);
}

static void timer_fires_at_its_instant_and_not_before(void **state)
{
        static const usec_t waits[] = { 0, 500, 3000, 50000, 200000 };
        struct fired f = { .base = event_base_new() };
        struct timer *t;

        (void)state;
        assert_int_equal(timer_new(f.base, on_timer, &f, &t), 0);
        for (unsigned i = 0; i < sizeof(waits) / sizeof(waits[0]); i++) {
                struct instant at = instant_after(clock_now(), waits[i]);

                timer_arm(t, INSTANT_FOREVER); /* replaced by the next line */
                timer_arm(t, at);
                event_base_dispatch(f.base);
                assert_int_equal(f.n, i + 1);
                assert_true(instant_reached(at, f.at));
                assert_true(instant_until(f.at, at) < USEC_PER_SEC);
        }
        timer_free(t);
        event_base_free(f.base);
}

static void disarmed_timer_is_silent(void **state)
{
        const struct timeval wait = { .tv_usec = 50000 };
        struct fired f = { .base = event_base_new() };
        struct timer *t;

        (void)state;
        assert_int_equal(timer_new(f.base, on_timer, &f, &t), 0);
        timer_arm(t, instant_after(clock_now(), 10000));
        timer_arm(t, INSTANT_FOREVER);
        event_base_loopexit(f.base, &wait);
        event_base_dispatch(f.base);
        assert_int_equal(f.n, 0);
        timer_free(t);
        event_base_free(f.base);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(timer_fires_at_its_instant_and_not_before),
                cmocka_unit_test(disarmed_timer_is_silent),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
