/* A master's departure tells a crash from a stop or a restart by hand. */
#include "tests/lib/failover-pair.h"

/* Of a master whose database turns to @state, while its agent reports @crashed_at. */
static struct failover_departure depart(enum failover_database_state state, usec_t crashed_at)
{
        struct failover_departure departure;
        struct world w;

        make_master(&w);
        w.view.reports[1].database = state;
        w.view.reports[1].role = state == FAILOVER_DATABASE_RUNNING ? FAILOVER_ROLE_STANDBY
                                                                    : FAILOVER_ROLE_NONE;
        w.view.reports[1].facts.crashed_at = crashed_at;
        pass(&w, USEC_PER_MSEC);
        departure = failover_departure(w.f, &w.view);
        failover_free(w.f);
        return departure;
}

static void a_restart_follows_a_crash_only_if_the_agent_says_so(void **state)
{
        (void)state;
        assert_int_equal(depart(FAILOVER_DATABASE_RUNNING, 7).trigger, TRIGGER_OUTSIDE_RESTART);
        assert_true(depart(FAILOVER_DATABASE_RUNNING, 7).crashed);
        assert_int_equal(depart(FAILOVER_DATABASE_RUNNING, 0).trigger, TRIGGER_OUTSIDE_RESTART);
        assert_false(depart(FAILOVER_DATABASE_RUNNING, 0).crashed);
}

static void the_state_crashed_is_enough_and_a_stop_is_not(void **state)
{
        (void)state;
        assert_true(depart(FAILOVER_DATABASE_CRASHED, 0).crashed);
        assert_int_equal(depart(FAILOVER_DATABASE_DOWN, 0).trigger, TRIGGER_DATABASE);
        assert_false(depart(FAILOVER_DATABASE_DOWN, 0).crashed);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(a_restart_follows_a_crash_only_if_the_agent_says_so),
                cmocka_unit_test(the_state_crashed_is_enough_and_a_stop_is_not),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
