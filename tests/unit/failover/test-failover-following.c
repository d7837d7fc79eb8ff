/* A standby cluster opens no database until the store says that it is promoted. */
#include <string.h>

#include "tests/lib/failover-rig.h"

enum { EPOCH = 10 };

static const struct failover_config config = {
        .self = 1,
        .members = { 1, 2 },
        .n_members = 2,
        .names = { NULL, "db1", "db2" },
        .has_database = true,
        .is_replaceable = true,
        .options.automatic = true,
        .options.sync = { .mode = SYNC_STRICT, .number = 1 },
        .options.hook_limits = { [FAILOVER_STEP_AFTER_PROMOTE] = USEC_PER_SEC },
        .ttl = 3 * USEC_PER_SEC,
        .report_interval = USEC_PER_SEC,
};

static const struct failover_effect *find_effect(const struct world *w,
                                                 enum failover_effect_type type)
{
        for (size_t i = 0; i < w->effects.n; i++)
                if (w->effects.list[i].type == type)
                        return &w->effects.list[i];
        return NULL;
}

static void lead(struct world *w)
{
        *w = (struct world){ .view = { .now = { USEC_PER_SEC },
                                       .lease = FAILOVER_LEASE_OURS,
                                       .holder = 1,
                                       .epoch = EPOCH,
                                       .follows = true,
                                       .demote_at = INSTANT_FOREVER } };
        w->view.reports[1] = standby(NODE_NOBODY, 500);
        w->view.reports[2] = standby(1, 500);
        w->f = failover_new(&config, w->view.now);
        look(w);
        end_step(w, FAILOVER_STEP_LEAD, true, 500);
        assert_int_equal(failover_state(w->f), FAILOVER_MASTER);
        assert_null(find_effect(w, FAILOVER_RUN));
        w->view.reports[1].state = FAILOVER_MASTER;
}

static void the_kind_of_service_is_stored_before_the_first_lease(void **state)
{
        struct world w = { .view = { .now = { USEC_PER_SEC } } };

        (void)state;
        w.f = failover_new(&config, w.view.now);
        failover_step(w.f,
                      &(struct failover_event){ .type = FAILOVER_EVENT_BOOTSTRAP,
                                                .bootstrap = FAILOVER_BOOTSTRAP_FOLLOW_CLONE },
                      &w.view, &w.effects);
        assert_null(find_effect(&w, FAILOVER_FOLLOWS));
        end_step(&w, FAILOVER_STEP_BOOTSTRAP, true, 100);
        assert_true(find_effect(&w, FAILOVER_FOLLOWS)->ok);
        assert_int_equal(failover_state(w.f), FAILOVER_STANDBY);
        w.view.follows = true;
        look(&w);
        assert_int_equal(failover_state(w.f), FAILOVER_CAMPAIGNING);
        failover_free(w.f);
}

static void other_nodes_are_listed_as_stale_before_an_attached_service_gets_a_leader(void **state)
{
        struct world w = { .view = { .now = { USEC_PER_SEC },
                                     .lease = FAILOVER_LEASE_FREE,
                                     .holder = 1,
                                     .epoch = EPOCH,
                                     .paused = true,
                                     .follows = true } };

        (void)state;
        w.f = failover_new(&config, w.view.now);
        failover_step(w.f,
                      &(struct failover_event){ .type = FAILOVER_EVENT_BOOTSTRAP,
                                                .bootstrap = FAILOVER_BOOTSTRAP_FOLLOW_ADOPT },
                      &w.view, &w.effects);
        end_step(&w, FAILOVER_STEP_BOOTSTRAP, true, 100);
        assert_true(find_effect(&w, FAILOVER_FOLLOWS)->ok);
        assert_int_equal(failover_state(w.f), FAILOVER_STANDBY);
        w.view.stale = node_set_of(2);
        w.view.stale_epoch = EPOCH;
        look(&w);
        assert_int_equal(failover_state(w.f), FAILOVER_CAMPAIGNING);
        failover_free(w.f);
}

static void a_stale_node_rejoins_although_it_streams(void **state)
{
        struct world w = { .view = { .now = { USEC_PER_SEC },
                                     .lease = FAILOVER_LEASE_THEIRS,
                                     .holder = 2,
                                     .epoch = EPOCH,
                                     .follows = true,
                                     .stale = node_set_of(1),
                                     .stale_epoch = EPOCH - 1 } };

        (void)state;
        w.view.reports[1] = standby(2, 500);
        w.view.reports[2] = standby(NODE_NOBODY, 500);
        w.view.reports[2].state = FAILOVER_MASTER;
        w.view.reports[2].epoch = EPOCH;
        w.f = failover_new(&config, w.view.now);
        look(&w);
        assert_true(failover_is_stale(w.f, &w.view));
        assert_true(instant_until(find_effect(&w, FAILOVER_RUN)->deadline, w.view.now) >
                    3600 * USEC_PER_SEC); /* the clone of a large database */
        end_step(&w, FAILOVER_STEP_REJOIN, true, 100);
        assert_false(failover_is_stale(w.f, &w.view));
        w.view.stale_epoch = EPOCH;
        assert_true(failover_is_stale(w.f, &w.view));
        failover_free(w.f);
}

static void a_crashed_leader_is_started_as_a_standby(void **state)
{
        struct world w;

        (void)state;
        lead(&w);
        w.view.reports[1].database = w.view.reports[2].database = FAILOVER_DATABASE_CRASHED;
        look(&w);
        assert_non_null(find_step(&w, FAILOVER_STEP_LEAD));
        failover_free(w.f);
}

static void a_leader_that_was_promoted_by_hand_is_shut_down(void **state)
{
        struct world w;

        (void)state;
        lead(&w);
        w.view.reports[1] = primary(EPOCH, 600);
        look(&w);
        assert_non_null(find_step(&w, FAILOVER_STEP_DEMOTE));
        failover_free(w.f);
}

static void the_promotion_waits_for_the_record_of_synchronous_replication(void **state)
{
        struct world w;

        (void)state;
        lead(&w);
        w.view.follows = false;
        look(&w);
        assert_null(find_effect(&w, FAILOVER_RUN));
        w.view.sync = find_effect(&w, FAILOVER_RECORD)->record;
        w.view.sync.order.id = 1;
        assert_int_equal(w.view.sync.order.number, 1);
        look(&w);
        w.view.reports[1] = primary(EPOCH, 600);
        end_step(&w, FAILOVER_STEP_PROMOTE, true, 600);
        assert_non_null(find_step(&w, FAILOVER_STEP_AFTER_PROMOTE));
        failover_free(w.f);
}

/* The first leader has failed before it could delete the record. */
static void the_record_from_before_the_attachment_bars_no_leader(void **state)
{
        struct world w = {
                .view = { .now = { USEC_PER_SEC },
                          .lease = FAILOVER_LEASE_FREE,
                          .holder = 1,
                          .epoch = EPOCH,
                          .sync = { .order.id = 1, .epoch = 1, .master = 2, .members = 1 << 2 } }
        };
        struct failover_verdict verdicts[MEMBERS_MAX];

        (void)state;
        w.view.reports[1] = standby(NODE_NOBODY, 500);
        (void)failover_rank(&config, &w.view, verdicts);
        assert_false(verdicts[0].eligible);
        w.view.follows = true;
        (void)failover_rank(&config, &w.view, verdicts);
        assert_true(verdicts[0].eligible);
        assert_int_equal(verdicts[0].node, 1);
}

static void a_living_upstream_or_a_better_node_bars_the_promotion(void **state)
{
        char why[FAILOVER_REASON_SIZE];
        struct world w;

        (void)state;
        lead(&w);
        assert_false(failover_objects_to_promotion(&config, &w.view, why));
        w.view.reports[2].position.lsn++;
        assert_true(failover_objects_to_promotion(&config, &w.view, why));
        assert_non_null(strstr(why, "db2 has more WAL"));
        w.view.reports[1].streaming = true;
        assert_true(failover_objects_to_promotion(&config, &w.view, why));
        assert_non_null(strstr(why, "still streams"));
        failover_free(w.f);
}

static bool may_be_promoted(const struct failover_view *v)
{
        struct failover_config witness = config;
        char why[FAILOVER_REASON_SIZE] = "left over";

        witness.self = NODE_NOBODY;
        return !failover_objects_to_promotion(&witness, v, why);
}

static void a_promotion_needs_a_working_leader_and_ignores_nodes_that_cannot_lead(void **state)
{
        struct world w;

        (void)state;
        lead(&w);
        failover_free(w.f);
        w.view.lease = FAILOVER_LEASE_THEIRS;
        w.view.reports[2].position.lsn++;
        w.view.reports[2].healthy = false;
        ASSERT_SPOILS(may_be_promoted, w.view, v.reports[2].healthy = true);
        ASSERT_SPOILS(may_be_promoted, w.view, v.follows = false);
        ASSERT_SPOILS(may_be_promoted, w.view, v.now.usec += 10 * USEC_PER_SEC);
        ASSERT_SPOILS(may_be_promoted, w.view, v.reports[1].database = FAILOVER_DATABASE_HUNG);
}

static void a_stale_node_is_clean_only_under_a_lease_that_it_got_afterwards(void **state)
{
        struct world w;

        (void)state;
        lead(&w);
        w.view.stale = node_set_of(1);
        w.view.stale_epoch = EPOCH;
        assert_true(failover_is_stale(w.f, &w.view));
        w.view.stale_epoch--;
        assert_false(failover_is_stale(w.f, &w.view));
        failover_free(w.f);
}

static void only_the_leader_removes_the_record_from_before_the_attachment(void **state)
{
        struct world w;

        (void)state;
        lead(&w);
        w.view.sync =
                (struct sync_record){ .order.id = 1, .epoch = 1, .master = 2, .members = 1 << 2 };
        look(&w);
        assert_int_equal(find_effect(&w, FAILOVER_RECORD)->record.members, 0);
        w.view.lease = FAILOVER_LEASE_THEIRS;
        w.view.sync.order.id++;
        look(&w);
        assert_null(find_effect(&w, FAILOVER_RECORD));

        /* Nor does a former leader claim anything when its cluster is promoted. */
        w.view.follows = false;
        w.view.is_in_turn = true;
        look(&w);
        assert_null(find_effect(&w, FAILOVER_RECORD));
        failover_free(w.f);
}

/* It acknowledges no commits, so it has none to lose, and nothing to freeze. */
static void a_leader_is_neither_suspended_nor_waited_for(void **state)
{
        struct failover_config c = config;
        struct failover_verdict verdicts[MEMBERS_MAX];
        struct world w;

        (void)state;
        c.options.suspend_timeout = c.options.recovery_timeout = 30 * USEC_PER_SEC;
        lead(&w);
        failover_configure(w.f, &c);
        assert_false(failover_may_suspend(w.f));
        assert_int_equal(failover_rank(&c, &w.view, verdicts), 2);
        assert_false(verdicts[1].eligible); /* nor its own successor */
        w.view.reports[1].position.lsn++;
        w.view.reports[1].database = FAILOVER_DATABASE_HUNG;
        look(&w);
        assert_int_equal(failover_state(w.f), FAILOVER_DEMOTING);
        failover_free(w.f);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(the_kind_of_service_is_stored_before_the_first_lease),
                cmocka_unit_test(
                        other_nodes_are_listed_as_stale_before_an_attached_service_gets_a_leader),
                cmocka_unit_test(a_stale_node_rejoins_although_it_streams),
                cmocka_unit_test(a_crashed_leader_is_started_as_a_standby),
                cmocka_unit_test(a_leader_that_was_promoted_by_hand_is_shut_down),
                cmocka_unit_test(the_promotion_waits_for_the_record_of_synchronous_replication),
                cmocka_unit_test(the_record_from_before_the_attachment_bars_no_leader),
                cmocka_unit_test(a_living_upstream_or_a_better_node_bars_the_promotion),
                cmocka_unit_test(
                        a_promotion_needs_a_working_leader_and_ignores_nodes_that_cannot_lead),
                cmocka_unit_test(a_stale_node_is_clean_only_under_a_lease_that_it_got_afterwards),
                cmocka_unit_test(only_the_leader_removes_the_record_from_before_the_attachment),
                cmocka_unit_test(a_leader_is_neither_suspended_nor_waited_for),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
