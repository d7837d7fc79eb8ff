/* The plain timer of the event loop. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "system/loop.h"

struct owner {
        struct loop_timer timer;
        unsigned n_fired;
};

static void count(void *userdata)
{
        struct owner *o = userdata;

        assert_false(loop_timer_is_pending(&o->timer));
        o->n_fired++;
}

static void release(void *userdata)
{
        loop_timer_done(userdata);
}

static void a_start_replaces_the_one_before(void **state)
{
        struct owner o = { 0 };

        loop_timer_init(&o.timer, *state, count, &o);
        loop_timer_start(&o.timer, 3600 * USEC_PER_SEC);
        loop_timer_start(&o.timer, USEC_PER_MSEC);
        assert_true(loop_timer_is_pending(&o.timer));
        event_base_dispatch(*state);
        assert_int_equal(o.n_fired, 1);
        loop_timer_done(&o.timer);
}

static void a_stopped_timer_is_silent(void **state)
{
        struct owner o = { 0 };

        loop_timer_init(&o.timer, *state, count, &o);
        loop_timer_start(&o.timer, 0);
        loop_timer_trigger(&o.timer);
        loop_timer_stop(&o.timer);
        event_base_dispatch(*state);
        assert_int_equal(o.n_fired, 0);
        loop_timer_done(&o.timer);
}

static void an_urgent_timer_runs_first(void **state)
{
        struct loop_timer urgent;
        struct owner o = { 0 };

        loop_timer_init(&o.timer, *state, count, &o);
        loop_timer_init(&urgent, *state, release, &o.timer);
        loop_timer_set_priority(&urgent, 0);
        loop_timer_trigger(&o.timer);
        loop_timer_trigger(&urgent);
        event_base_dispatch(*state);
        assert_int_equal(o.n_fired, 0);
        loop_timer_done(&urgent);
}

static void a_callback_may_release_its_timer(void **state)
{
        struct loop_timer t;

        loop_timer_init(&t, *state, release, &t);
        loop_timer_trigger(&t);
        event_base_dispatch(*state);
        assert_null(t.event);
        loop_timer_done(&t);
}

static int setup(void **state)
{
        loop_set_allocators();
        *state = event_base_new();
        return event_base_priority_init(*state, 2);
}

static int teardown(void **state)
{
        event_base_free(*state);
        return 0;
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(a_start_replaces_the_one_before),
                cmocka_unit_test(a_stopped_timer_is_silent),
                cmocka_unit_test(an_urgent_timer_runs_first),
                cmocka_unit_test(a_callback_may_release_its_timer),
        };

        return cmocka_run_group_tests(tests, setup, teardown);
}
