/* The operator replaces the database of a service: only in a pause, and only while nobody has the lease. */
#include "tests/lib/failover-rig.h"

enum { EPOCH = 10 };

/* The service is paused, its lease is free, and the database here is stopped and has less than the last master. */
static void setup(struct world *w)
{
        const struct failover_config config = { .self = 1,
                                                .members = { 1, 2 },
                                                .n_members = 2,
                                                .names = { NULL, "db1", "db2" },
                                                .has_database = true,
                                                .is_replaceable = true,
                                                .options.automatic = true,
                                                .ttl = 3 * USEC_PER_SEC,
                                                .report_interval = USEC_PER_SEC };

        *w = (struct world){ .view = { .now = { USEC_PER_SEC },
                                       .lease = FAILOVER_LEASE_FREE,
                                       .holder = 1,
                                       .epoch = EPOCH,
                                       .paused = true,
                                       .has_recorded = true,
                                       .recorded = primary(EPOCH, 9000).position } };
        w->view.reports[1].database = FAILOVER_DATABASE_DOWN;
        w->view.reports[2] = standby(NODE_NOBODY, 9000);
        w->f = failover_new(&config, w->view.now);
}

static void order(struct world *w, enum failover_bootstrap how)
{
        assert_null(failover_bootstrap_objection(w->f, &w->view, how));
        failover_step(
                w->f,
                &(struct failover_event){ .type = FAILOVER_EVENT_BOOTSTRAP, .bootstrap = how },
                &w->view, &w->effects);
}

static void it_needs_a_pause_and_no_other_master(void **state)
{
        struct world w;

        (void)state;
        setup(&w);
        assert_non_null(failover_bootstrap_objection(w.f, &w.view, FAILOVER_BOOTSTRAP_INITDB));
        w.view.paused = false;
        assert_non_null(failover_bootstrap_objection(w.f, &w.view, FAILOVER_BOOTSTRAP_ADOPT));
        w.view.paused = true;
        w.view.lease = FAILOVER_LEASE_THEIRS;
        assert_non_null(failover_bootstrap_objection(w.f, &w.view, FAILOVER_BOOTSTRAP_ADOPT));
        failover_free(w.f);
}

static void a_recovery_makes_no_master_until_it_is_adopted(void **state)
{
        struct world w;

        (void)state;
        setup(&w);
        order(&w, FAILOVER_BOOTSTRAP_RECOVER);
        end_step(&w, FAILOVER_STEP_BOOTSTRAP, true, 100);
        assert_int_equal(failover_state(w.f), FAILOVER_STANDBY);
        order(&w, FAILOVER_BOOTSTRAP_ADOPT_RECOVERED);
        end_step(&w, FAILOVER_STEP_BOOTSTRAP, true, 100);
        assert_int_equal(failover_state(w.f), FAILOVER_CAMPAIGNING);
        failover_free(w.f);
}

static void another_master_in_between_voids_the_order(void **state)
{
        struct world w;

        (void)state;
        setup(&w);
        order(&w, FAILOVER_BOOTSTRAP_ADOPT);
        w.view.epoch++;
        end_step(&w, FAILOVER_STEP_BOOTSTRAP, true, 100);
        assert_int_equal(failover_state(w.f), FAILOVER_STANDBY);
        failover_free(w.f);
}

static void order_during(struct world *w, enum failover_step step)
{
        struct failover_event done = { .type = FAILOVER_EVENT_STEP_DONE };

        w->view.paused = false;
        w->view.reports[2].known = false;
        look(w);
        assert_non_null(find_step(w, step));
        done.id = find_step(w, step)->id;
        w->view.paused = true;
        look(w);
        order(w, FAILOVER_BOOTSTRAP_ADOPT);
        assert_null(find_step(w, FAILOVER_STEP_BOOTSTRAP));
        failover_step(w->f, &done, &w->view, &w->effects);
        end_step(w, FAILOVER_STEP_BOOTSTRAP, true, 100);
        assert_int_equal(failover_state(w->f), FAILOVER_CAMPAIGNING);
}

static void it_waits_for_a_step_that_began_before_the_pause(void **state)
{
        struct world w;

        (void)state;
        setup(&w);
        order_during(&w, FAILOVER_STEP_START);
        failover_free(w.f);

        setup(&w);
        w.view.reports[1] = standby(NODE_NOBODY, 100);
        order_during(&w, FAILOVER_STEP_FREEZE);
        failover_free(w.f);
}

static void a_standby_restarts_in_a_pause_without_a_master(void **state)
{
        struct world w;

        (void)state;
        setup(&w);
        w.view.reports[1] = standby(NODE_NOBODY, 9000);
        assert_null(failover_restart_objection(w.f, &w.view));
        failover_step(w.f, &(struct failover_event){ .type = FAILOVER_EVENT_RESTART }, &w.view,
                      &w.effects);
        end_step(&w, FAILOVER_STEP_CHECKPOINT, true, 9000);
        end_step(&w, FAILOVER_STEP_DEMOTE, true, 9000);
        end_step(&w, FAILOVER_STEP_START, true, 9000);
        assert_int_equal(w.effects.list[0].type, FAILOVER_RESTARTED);
        assert_true(w.effects.list[0].ok);
        failover_free(w.f);
}

static void a_doubt_about_the_master_ends_no_restart_in_a_pause(void **state)
{
        struct world w;

        (void)state;
        setup(&w);
        w.view.lease = FAILOVER_LEASE_THEIRS;
        w.view.holder = 2;
        w.view.doubted = true;
        w.view.reports[1] = standby(NODE_NOBODY, 9000);
        w.view.reports[2] = primary(EPOCH, 9000);
        failover_step(w.f, &(struct failover_event){ .type = FAILOVER_EVENT_RESTART }, &w.view,
                      &w.effects);
        end_step(&w, FAILOVER_STEP_CHECKPOINT, true, 9000);
        end_step(&w, FAILOVER_STEP_DEMOTE, true, 9000);
        end_step(&w, FAILOVER_STEP_REJOIN, true, 9000);
        assert_int_equal(w.effects.list[0].type, FAILOVER_RESTARTED);
        assert_true(w.effects.list[0].ok);
        failover_free(w.f);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(it_needs_a_pause_and_no_other_master),
                cmocka_unit_test(a_recovery_makes_no_master_until_it_is_adopted),
                cmocka_unit_test(another_master_in_between_voids_the_order),
                cmocka_unit_test(it_waits_for_a_step_that_began_before_the_pause),
                cmocka_unit_test(a_doubt_about_the_master_ends_no_restart_in_a_pause),
                cmocka_unit_test(a_standby_restarts_in_a_pause_without_a_master),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
