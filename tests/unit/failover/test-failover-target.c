/* To which standby a master hands over, and to which it must not. */
#include <string.h>

#include "tests/unit/failover/failover-trio.h"

/* Node 2 is the better one, so the service goes to node 3 if something speaks against node 2. */
static void ordered(struct trio *t)
{
        a_master(t);
        switch_to(t, NODE_NOBODY);
}

static void drained(struct trio *t)
{
        a_master(t);
        begin_drain(t, FAILOVER_DRAIN_MOVE, 100 * SEC);
}

static void stopping(struct trio *t)
{
        a_master(t);
        begin_drain(t, FAILOVER_DRAIN_STOP, 100 * SEC);
}

static void a_target_must_stream_from_the_master_itself(void **state)
{
        struct trio *t = *state;

        assert_int_equal(heir(WITH(ordered, AS_IT_IS)), 2);
        assert_int_equal(heir(WITH(ordered, t->db2->upstream = 3)), 3);
}

static void a_missing_hook_or_slot_bars_a_switchover_but_not_a_drain(void **state)
{
        struct trio *t = *state;

        assert_int_equal(heir(WITH(ordered, lose(t, 3),
                                   t->db2->conditions = CONDITION_PROMOTION_WOULD_FAIL)),
                         1);
        assert_int_equal(heir(WITH(drained, lose(t, 3),
                                   t->db2->conditions = CONDITION_PROMOTION_WOULD_FAIL)),
                         2);
        assert_int_equal(heir(WITH(ordered, t->own->facts.failover_slots = 1)), 1);
        assert_int_equal(heir(WITH(drained, t->own->facts.failover_slots = 1,
                                   t->view.drain_accepts_loss = true)),
                         2);
}

static bool would_switch_with_lag(struct trio *t, uint64_t n_transactions)
{
        char why_not[FAILOVER_REASON_SIZE];

        for (node_id node = 1; node <= 3; node++) {
                struct failover_position *p = &t->view.reports[node].position;

                p->lsn = 5000 + (node == t->view.holder ? n_transactions : 0);
                gtid_add(&p->gtids, GTID_MYSQL, &(struct gtid_range){ .first = 1, .last = p->lsn });
        }
        return failover_would_switch(&t->config, &t->view, &t->view.order, why_not);
}

static void a_lag_in_transactions_has_a_limit_of_its_own(void **state)
{
        struct trio *t = *state;

        assert_true(would_switch_with_lag(WITH(ordered, AS_IT_IS), 10000));
        assert_false(would_switch_with_lag(WITH(ordered, AS_IT_IS), 10001));
        assert_false(would_switch_with_lag(
                WITH(ordered, t->config.options.max_switchover_transactions = 5), 6));
}

static void none_is_reached(struct trio *t)
{
        drained(t);
        t->view.reach.standbys[2] = t->view.reach.standbys[3] = REACH_FAILED;
}

static void a_standby_that_nobody_reaches_is_the_last_resort_of_a_master_that_cannot_stay(
        void **state)
{
        struct trio *t = *state;

        assert_int_equal(heir(WITH(none_is_reached, AS_IT_IS)), 1);
        assert_int_equal(heir(WITH(none_is_reached, t->view.drain = FAILOVER_DRAIN_STOP)), 2);
        assert_int_equal(heir(WITH(none_is_reached, t->view.unaddressed = true)), 2);
        assert_int_equal(heir(WITH(none_is_reached, t->own->elastic.is_stuck = true)), 2);
        assert_int_equal(heir(WITH(stopping, t->view.reach.standbys[2] = REACH_FAILED)), 3);
}

/* The only standby could not get the elastic IP when it last was the master, but passes the test now. */
static void refused_before(struct trio *t)
{
        a_master(t);
        lose(t, 3);
        t->config.options.health_failover = true;
        t->own->elastic.state = FAILOVER_ELASTIC_HELD;
        t->db2->elastic = (struct failover_elastic){ .state = FAILOVER_ELASTIC_NOT_HELD,
                                                     .is_stuck = true };
}

static void refused_before_and_drained(struct trio *t)
{
        refused_before(t);
        begin_drain(t, FAILOVER_DRAIN_MOVE, 100 * SEC);
}

static void an_elastic_address_is_put_at_risk_only_by_an_order_or_when_it_serves_nobody(
        void **state)
{
        struct trio *t = *state;

        assert_int_equal(heir(WITH(refused_before, switch_to(t, 2))), 2);
        assert_int_equal(heir(WITH(refused_before, switch_to(t, 2),
                                   t->db2->elastic.state = FAILOVER_ELASTIC_UNKNOWN)),
                         1);
        assert_int_equal(heir(WITH(refused_before_and_drained, AS_IT_IS)), 1);
        assert_int_equal(heir(WITH(refused_before_and_drained,
                                   t->own->elastic.state = FAILOVER_ELASTIC_NOT_HELD)),
                         2);
        assert_int_equal(heir(WITH(refused_before_and_drained, t->own->unhealthy = true)), 2);
}

/* A master with a red check may still serve, so it is worth more than a node that fails the cloud's test. */
static void red_and_drained(struct trio *t)
{
        refused_before_and_drained(t);
        t->own->checks.color = FAILOVER_RED;
        t->db2->elastic.state = FAILOVER_ELASTIC_UNKNOWN;
}

static void a_red_master_keeps_its_elastic_address_unless_it_has_to_go(void **state)
{
        struct trio *t = *state;

        assert_int_equal(heir(WITH(red_and_drained, AS_IT_IS)), 1);
        assert_int_equal(heir(WITH(red_and_drained, t->own->unhealthy = true)), 2);
        assert_int_equal(heir(WITH(red_and_drained, t->view.drain = FAILOVER_DRAIN_STOP)), 2);
}

static void refused_by_the_cloud(struct trio *t)
{
        a_master(t);
        t->own->elastic = (struct failover_elastic){ .state = FAILOVER_ELASTIC_NOT_HELD,
                                                     .is_stuck = true,
                                                     .epoch = t->view.epoch };
        t->db2->elastic.state = t->db3->elastic.state = FAILOVER_ELASTIC_NOT_HELD;
}

static void a_master_that_the_cloud_refuses_prefers_the_node_that_has_the_address(void **state)
{
        struct trio *t = *state;

        assert_int_equal(heir(WITH(refused_by_the_cloud, AS_IT_IS)), 2);
        assert_int_equal(
                heir(WITH(refused_by_the_cloud, t->db3->elastic.state = FAILOVER_ELASTIC_HELD)), 3);
        assert_int_equal(heir(WITH(refused_by_the_cloud, lose(t, 2),
                                   t->db3->elastic.state = FAILOVER_ELASTIC_HELD)),
                         3);
}

/* Node 2 is the master. The order is not stored yet, so it names no epoch. */
static bool would_switch(struct trio *t, node_id target)
{
        struct failover_order order = { .type = FAILOVER_ORDER_SWITCHOVER, .target = target };
        char why_not[FAILOVER_REASON_SIZE];

        return failover_would_switch(&t->config, &t->view, &order, why_not);
}

static void any_member_foresees_the_answer_of_the_master(void **state)
{
        struct trio *t = *state;

        assert_true(would_switch(WITH(a_standby, AS_IT_IS), 1));
        assert_true(would_switch(t, NODE_NOBODY));
        assert_false(would_switch(t, 2));
        assert_false(would_switch(
                WITH(a_standby, t->db3->conditions = CONDITION_PROMOTION_WOULD_FAIL), 3));
        assert_false(would_switch(WITH(a_standby, lose(t, 2)), 3));
}

static void only_a_node_that_still_reports_can_be_restoring(void **state)
{
        struct trio *t = *state;

        WITH(a_standby, stop_database(t->db2, FAILOVER_DATABASE_DOWN),
             t->db3->conditions = CONDITION_RESTORING);
        assert_int_equal(failover_find_restore(&t->config, &t->view), 3);
        lose(t, 3);
        assert_int_equal(failover_find_restore(&t->config, &t->view), NODE_NOBODY);
}

static void a_refusal_says_what_is_wrong_with_the_best_standby(void **state)
{
        struct trio *t = *state;

        see(WITH(ordered, t->db2->streaming = t->db3->streaming = false));
        assert_non_null(strstr(t->last[FAILOVER_END_ORDER].text, "db2"));
        see(WITH(ordered, t->config.n_members = 1));
        assert_non_null(strchr(t->last[FAILOVER_END_ORDER].text, ':'));
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                TRIO_TEST(a_target_must_stream_from_the_master_itself),
                TRIO_TEST(a_missing_hook_or_slot_bars_a_switchover_but_not_a_drain),
                TRIO_TEST(a_lag_in_transactions_has_a_limit_of_its_own),
                TRIO_TEST(
                        a_standby_that_nobody_reaches_is_the_last_resort_of_a_master_that_cannot_stay),
                TRIO_TEST(
                        an_elastic_address_is_put_at_risk_only_by_an_order_or_when_it_serves_nobody),
                TRIO_TEST(a_red_master_keeps_its_elastic_address_unless_it_has_to_go),
                TRIO_TEST(a_master_that_the_cloud_refuses_prefers_the_node_that_has_the_address),
                TRIO_TEST(any_member_foresees_the_answer_of_the_master),
                TRIO_TEST(only_a_node_that_still_reports_can_be_restoring),
                TRIO_TEST(a_refusal_says_what_is_wrong_with_the_best_standby),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
