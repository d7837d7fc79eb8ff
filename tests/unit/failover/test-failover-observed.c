/* The lease of a service follows a database that elects for itself. */
#include "tests/lib/failover-rig.h"

static const struct failover_config config = { .self = 1,
                                               .members = { 1, 2 },
                                               .n_members = 2,
                                               .names = { NULL, "db1", "db2" },
                                               .observes = true,
                                               .has_address = true,
                                               .options.automatic = true,
                                               .ttl = 3 * USEC_PER_SEC,
                                               .report_interval = USEC_PER_SEC };

static struct world master_beside_a_reader(void)
{
        struct world w = {
                .view = { .now = { USEC_PER_SEC },
                          .lease = FAILOVER_LEASE_OURS,
                          .holder = 1,
                          .epoch = 20,
                          .demote_at = { 3 * USEC_PER_SEC },
                          .reports = { [1] = primary(20, 0), [2] = standby(NODE_NOBODY, 0) } }
        };

        w.f = failover_new(&config, w.view.now);
        look(&w);
        end_step(&w, FAILOVER_STEP_ADDRESS_ADD, true, 0);
        return w;
}

static enum failover_state next_state(struct world *w)
{
        look(w);
        return failover_state(w->f);
}

static void former_primary_gives_up_only_its_address(void **state)
{
        struct world w = master_beside_a_reader();

        (void)state;
        w.view.reports[1].role = FAILOVER_ROLE_STANDBY;
        w.view.paused = true;
        assert_int_equal(next_state(&w), FAILOVER_MASTER);
        w.view.paused = false;
        assert_int_equal(next_state(&w), FAILOVER_DEMOTING);
        end_step(&w, FAILOVER_STEP_ADDRESS_REMOVE, true, 0);
        assert_int_equal(failover_state(w.f), FAILOVER_RELEASING);
        failover_free(w.f);
}

static void blind_observer_yields_only_to_a_primary(void **state)
{
        struct world w = master_beside_a_reader();

        (void)state;
        w.view.reports[1] = (struct failover_report){ .known = true,
                                                      .reason = "Too many connections" };
        assert_int_equal(next_state(&w), FAILOVER_MASTER);
        w.view.reports[2].role = FAILOVER_ROLE_PRIMARY;
        assert_int_equal(next_state(&w), FAILOVER_DEMOTING);
        failover_free(w.f);
}

static void new_observer_is_waited_for(void **state)
{
        struct world w = master_beside_a_reader();

        (void)state;
        w.view.reports[1] = (struct failover_report){ .known = true };
        w.view.reports[2].role = FAILOVER_ROLE_PRIMARY;
        assert_int_equal(next_state(&w), FAILOVER_MASTER);
        failover_free(w.f);
}

static void donor_is_the_last_resort(void **state)
{
        struct world w = master_beside_a_reader();
        struct failover_verdict verdicts[MEMBERS_MAX];

        (void)state;
        w.view.reports[1].healthy = false;
        assert_int_equal(failover_rank(&config, &w.view, verdicts), 2);
        assert_true(verdicts[0].node == 1 && verdicts[0].eligible && !verdicts[1].eligible);
        w.view.reports[2].role = FAILOVER_ROLE_PRIMARY;
        assert_int_equal(failover_rank(&config, &w.view, verdicts), 2);
        assert_int_equal(verdicts[0].node, 2);
        failover_free(w.f);
}

static void address_leaves_a_primary_that_hangs_but_not_in_manual_mode(void **state)
{
        struct world w = master_beside_a_reader();
        struct failover_config manual = config;

        (void)state;
        manual.options.automatic = false;
        failover_configure(w.f, &manual);
        w.view.reports[1].database = FAILOVER_DATABASE_HUNG;
        assert_int_equal(next_state(&w), FAILOVER_MASTER);
        failover_configure(w.f, &config);
        assert_int_equal(next_state(&w), FAILOVER_DEMOTING);
        failover_free(w.f);
}

static void suspended_holder_gives_up_when_its_database_is_no_primary(void **state)
{
        struct world w = master_beside_a_reader();

        (void)state;
        w.view.now = w.view.demote_at;
        w.view.tenure = (struct failover_tenure){ .epoch = 20, .suspend_until = INSTANT_FOREVER };
        assert_int_equal(next_state(&w), FAILOVER_SUSPENDED);
        w.view.reports[1].role = FAILOVER_ROLE_STANDBY;
        assert_int_equal(next_state(&w), FAILOVER_DEMOTING);
        failover_free(w.f);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(former_primary_gives_up_only_its_address),
                cmocka_unit_test(blind_observer_yields_only_to_a_primary),
                cmocka_unit_test(new_observer_is_waited_for),
                cmocka_unit_test(donor_is_the_last_resort),
                cmocka_unit_test(address_leaves_a_primary_that_hangs_but_not_in_manual_mode),
                cmocka_unit_test(suspended_holder_gives_up_when_its_database_is_no_primary),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
