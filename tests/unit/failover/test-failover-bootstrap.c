/* The operator replaces the database of a service: only in a pause, and only while nobody has the lease. */
#include "election/failover/failover-internal.h"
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

static void become_master(struct world *w)
{
        w->view.lease = FAILOVER_LEASE_OURS;
        w->view.demote_at = INSTANT_FOREVER;
        w->view.reports[1] = primary(EPOCH, 9000);
        look(w);
        assert_non_null(failover_bootstrap_objection(w->f, &w->view, FAILOVER_BOOTSTRAP_ADOPT));
        end_step(w, FAILOVER_STEP_PROMOTE, true, 9000);
}

static void a_masters_database_is_replaced_only_when_it_is_stopped_and_the_lease_free(void **state)
{
        struct world w;

        (void)state;
        setup(&w);
        become_master(&w);
        for (enum failover_database_state d = FAILOVER_DATABASE_UNKNOWN;
             d <= FAILOVER_DATABASE_FOREIGN; d++) {
                w.view.reports[1].database = d;
                assert_int_equal(failover_bootstrap_objection(w.f, &w.view,
                                                              FAILOVER_BOOTSTRAP_ADOPT) != NULL,
                                 d == FAILOVER_DATABASE_UNKNOWN || d == FAILOVER_DATABASE_RUNNING ||
                                         d == FAILOVER_DATABASE_HUNG);
        }
        w.view.reports[1].database = FAILOVER_DATABASE_DOWN;
        order(&w, FAILOVER_BOOTSTRAP_ADOPT);
        end_step(&w, FAILOVER_STEP_DEMOTE, true, 9000);
        assert_null(find_step(&w, FAILOVER_STEP_BOOTSTRAP));
        w.view.lease = FAILOVER_LEASE_FREE;
        look(&w);
        assert_non_null(find_step(&w, FAILOVER_STEP_BOOTSTRAP));
        failover_free(w.f);
}

static void a_node_that_is_busy_or_cannot_replace_its_database_objects(void **state)
{
        struct world w;

        (void)state;
        for (unsigned is_first = 0; is_first <= 1; is_first++) {
                setup(&w);
                w.view.lease = is_first ? FAILOVER_LEASE_UNUSED : FAILOVER_LEASE_FREE;
                order(&w, FAILOVER_BOOTSTRAP_ADOPT);
                end_step(&w, FAILOVER_STEP_BOOTSTRAP, true, 100);
                assert_non_null(
                        failover_bootstrap_objection(w.f, &w.view, FAILOVER_BOOTSTRAP_ADOPT));
                failover_free(w.f);
        }
        setup(&w);
        w.view.lease = FAILOVER_LEASE_EARLIER;
        assert_non_null(failover_bootstrap_objection(w.f, &w.view, FAILOVER_BOOTSTRAP_ADOPT));
        w.view.lease = FAILOVER_LEASE_FREE;
        w.f->config.is_replaceable = false;
        assert_non_null(failover_bootstrap_objection(w.f, &w.view, FAILOVER_BOOTSTRAP_ADOPT));
        failover_free(w.f);
}

static void the_agent_is_told_how_and_gets_hours_for_a_recovery_or_a_clone(void **state)
{
        (void)state;
        for (enum failover_bootstrap how = FAILOVER_BOOTSTRAP_INITDB;
             how <= FAILOVER_BOOTSTRAP_FOLLOW_ADOPT; how++) {
                const struct failover_effect *step;
                struct world w;

                setup(&w);
                w.view.lease = FAILOVER_LEASE_UNUSED;
                order(&w, how);
                step = find_step(&w, FAILOVER_STEP_BOOTSTRAP);
                assert_int_equal(step->bootstrap, how);
                assert_int_equal(instant_until(step->deadline, w.view.now) > 3600 * USEC_PER_SEC,
                                 how >= FAILOVER_BOOTSTRAP_RECOVER);
                failover_free(w.f);
        }
}

/* The database here has less than the last master, and would get the lease without a comparison. */
static void a_resume_voids_the_order_for_good(void **state)
{
        struct world w;

        (void)state;
        setup(&w);
        w.f->config.options.automatic = false;
        order(&w, FAILOVER_BOOTSTRAP_ADOPT);
        w.view.paused = false;
        end_step(&w, FAILOVER_STEP_BOOTSTRAP, true, 100);
        w.view.paused = true;
        look(&w);
        assert_int_equal(failover_state(w.f), FAILOVER_STANDBY);
        failover_free(w.f);
}

static const struct failover_effect *find(const struct world *w, enum failover_effect_type type)
{
        for (size_t i = 0; i < w->effects.n; i++)
                if (w->effects.list[i].type == type)
                        return &w->effects.list[i];
        return NULL;
}

/* The service was removed, so its epoch is not 0, and the store may have any record. */
static void an_adopted_database_is_nominated_before_the_first_lease_whatever_is_stored(void **state)
{
        /* clang-format off */
        static const struct {
                enum failover_bootstrap how;
                enum failover_lease_state lease;
                struct sync_record stored;
                bool nominates;
        } cases[] = {
                { FAILOVER_BOOTSTRAP_ADOPT,  FAILOVER_LEASE_UNUSED, { .master = 2 },             true },
                { FAILOVER_BOOTSTRAP_ADOPT,  FAILOVER_LEASE_UNUSED, { .master = 1, .epoch = 3 }, true },
                { FAILOVER_BOOTSTRAP_ADOPT,  FAILOVER_LEASE_UNUSED, { .master = 1 },             false },
                { FAILOVER_BOOTSTRAP_INITDB, FAILOVER_LEASE_UNUSED, { .master = 2 },             false },
                { FAILOVER_BOOTSTRAP_ADOPT,  FAILOVER_LEASE_FREE,   { .master = 2 },             false },
        };
        /* clang-format on */

        (void)state;
        for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
                struct world w;

                setup(&w);
                w.view.lease = cases[i].lease;
                w.view.sync = cases[i].stored;
                w.view.sync.order.id = 1;
                order(&w, cases[i].how);
                assert_null(find(&w, FAILOVER_RECORD));
                end_step(&w, FAILOVER_STEP_BOOTSTRAP, true, 100);
                assert_int_equal(!find(&w, FAILOVER_CAMPAIGN), cases[i].nominates);
                if (cases[i].nominates)
                        assert_true(sync_is_nomination(&find(&w, FAILOVER_RECORD)->record));
                failover_free(w.f);
        }
}

static void a_standby_cluster_gets_no_leader_until_the_store_has_all_of_it(void **state)
{
        static const struct {
                bool follows;
                node_set stale;
        } steps[] = { { false, 0 }, { true, 1 << 1 }, { true, 1 << 2 } };
        struct world w;

        (void)state;
        setup(&w);
        order(&w, FAILOVER_BOOTSTRAP_FOLLOW_CLONE);
        end_step(&w, FAILOVER_STEP_BOOTSTRAP, true, 100);
        w.view.stale_epoch = EPOCH;
        for (size_t i = 0; i < 3; i++) {
                assert_true(find(&w, FAILOVER_FOLLOWS)->ok);
                look(&w);
                assert_null(find(&w, FAILOVER_FOLLOWS));
                assert_in_range(instant_until(failover_deadline(w.f), w.view.now), 1, USEC_PER_SEC);
                w.view.now = failover_deadline(w.f);
                w.view.follows = steps[i].follows;
                w.view.stale = steps[i].stale;
                look(&w);
        }
        assert_int_equal(failover_state(w.f), FAILOVER_CAMPAIGNING);
        failover_free(w.f);
}

/* Rule U6 would bar the restored database otherwise; but a failed step must leave the service what it was. */
static void the_last_upgrade_is_superseded_only_when_the_database_is_ready(void **state)
{
        struct world w;

        (void)state;
        setup(&w);
        w.view.upgrade.stage = UPGRADE_DONE;
        w.view.sync = (struct sync_record){ .order.id = 1, .epoch = EPOCH, .master = 1 };
        w.view.upgrade.lineage.origin.system_id = 6;
        order(&w, FAILOVER_BOOTSTRAP_ADOPT);
        assert_null(find(&w, FAILOVER_UPGRADE_RECORD));
        end_step(&w, FAILOVER_STEP_BOOTSTRAP, true, 100);
        assert_null(find(&w, FAILOVER_CAMPAIGN));
        assert_null(find(&w, FAILOVER_FOLLOWS));
        assert_null(find(&w, FAILOVER_RECORD));
        assert_non_null(find(&w, FAILOVER_UPGRADE_RECORD));
        w.view.upgrade = find(&w, FAILOVER_UPGRADE_RECORD)->upgrade;
        look(&w);
        assert_non_null(find(&w, FAILOVER_CAMPAIGN));
        failover_free(w.f);
}

static void it_cancels_a_rejoin_to_the_master_that_is_gone(void **state)
{
        struct world w;

        (void)state;
        setup(&w);
        w.view.lease = FAILOVER_LEASE_THEIRS;
        w.view.holder = 2;
        w.view.paused = false;
        w.view.reports[2] = primary(EPOCH, 9000);
        look(&w);
        assert_non_null(find_step(&w, FAILOVER_STEP_REJOIN));
        w.view.lease = FAILOVER_LEASE_FREE;
        w.view.paused = true;
        order(&w, FAILOVER_BOOTSTRAP_ADOPT);
        assert_non_null(find(&w, FAILOVER_CANCEL));
        assert_non_null(find_step(&w, FAILOVER_STEP_BOOTSTRAP));
        failover_free(w.f);
}

/* A restore of etcd can bring a lease back, with its epoch. */
static void nothing_is_begun_or_stored_while_another_node_has_the_lease(void **state)
{
        struct failover_event event = { .type = FAILOVER_EVENT_BOOTSTRAP,
                                        .bootstrap = FAILOVER_BOOTSTRAP_FOLLOW_ADOPT };
        struct world w;

        (void)state;
        setup(&w);
        w.view.holder = 2;
        w.view.lease = FAILOVER_LEASE_THEIRS;
        w.view.upgrade.stage = UPGRADE_DONE;
        w.view.upgrade.lineage.origin.system_id = 6;
        failover_step(w.f, &event, &w.view, &w.effects);
        assert_int_equal(w.effects.n, 0);
        w.view.lease = FAILOVER_LEASE_FREE;
        look(&w);
        w.view.lease = FAILOVER_LEASE_THEIRS;
        end_step(&w, FAILOVER_STEP_BOOTSTRAP, true, 100);
        assert_int_equal(w.effects.n, 0);
        w.view.upgrade.stage = UPGRADE_UNHEARD_OF;
        w.view.follows = true;
        w.view.stale_epoch = EPOCH;
        look(&w);
        assert_int_equal(w.effects.n, 0);

        /* Once the service is removed, no node has data that would have to be listed as stale. */
        w.view.lease = FAILOVER_LEASE_UNUSED;
        w.view.stale_epoch = 0;
        look(&w);
        assert_non_null(find(&w, FAILOVER_CAMPAIGN));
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
                cmocka_unit_test(
                        a_masters_database_is_replaced_only_when_it_is_stopped_and_the_lease_free),
                cmocka_unit_test(a_node_that_is_busy_or_cannot_replace_its_database_objects),
                cmocka_unit_test(the_agent_is_told_how_and_gets_hours_for_a_recovery_or_a_clone),
                cmocka_unit_test(a_resume_voids_the_order_for_good),
                cmocka_unit_test(
                        an_adopted_database_is_nominated_before_the_first_lease_whatever_is_stored),
                cmocka_unit_test(a_standby_cluster_gets_no_leader_until_the_store_has_all_of_it),
                cmocka_unit_test(the_last_upgrade_is_superseded_only_when_the_database_is_ready),
                cmocka_unit_test(it_cancels_a_rejoin_to_the_master_that_is_gone),
                cmocka_unit_test(nothing_is_begun_or_stored_while_another_node_has_the_lease),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
