/* Orders that wait in the store: for their time, for another node, or for the end of a long preparation. */
#include "tests/unit/node/lone-node.h"

#define RETRY (2 * USEC_PER_SEC)

static struct node *schedule(struct node *n)
{
        assert_true(ACCEPTS(n, NODE_ORDER_SWITCHOVER, .target = 2, .is_forced = true,
                            .due = n->wall + USEC_PER_SEC));
        return n;
}

static void expect_refused_schedule(const struct node *n)
{
        assert_false(has(n, SERVICE_KEY_SCHEDULE));
        assert_false(has(n, SERVICE_KEY_ORDER));
        assert_int_equal(count_events(n, "result"), 1);
}

static void schedule_becomes_an_order_on_the_master_alone(void **state)
{
        struct node *n = schedule(as_standby(begin(state)));

        pass(n, USEC_PER_SEC);
        assert_true(has(n, SERVICE_KEY_SCHEDULE));
        n = schedule(as_master(begin(state)));
        pass(n, USEC_PER_SEC);
        assert_false(has(n, SERVICE_KEY_SCHEDULE));
        assert_string_equal(get(n, SERVICE_KEY_ORDER), "switchover 1 2 force from=1");
}

static void schedule_waits_while_another_order_stands(void **state)
{
        struct node *n = schedule(as_master(begin(state)));

        assert_true(ACCEPTS(n, NODE_ORDER_SWITCHOVER));
        pass(n, USEC_PER_SEC);
        assert_true(has(n, SERVICE_KEY_SCHEDULE));
}

static void schedule_of_another_mastership_is_refused_at_once(void **state)
{
        struct node *n = as_master(begin(state));

        put(n, SERVICE_KEY_SCHEDULE, "7 2 99000000000");
        expect_refused_schedule(n);
}

static void schedule_is_refused_long_after_its_time(void **state)
{
        struct node *n = schedule(as_master(begin(state)));

        n->wall += 310 * USEC_PER_SEC;
        pass(n, TICK);
        expect_refused_schedule(n);
}

static void schedule_that_a_pause_has_refused_stays_refused_if_its_deletion_is_lost(void **state)
{
        struct node *n = schedule(as_master(begin(state)));

        put(n, SERVICE_KEY_PAUSED, "1");
        n->loses_writes = true;
        pass(n, USEC_PER_SEC);
        n->n_asked_writes = 0;
        put(n, SERVICE_KEY_PAUSED, NULL);
        pass(n, RETRY - TICK);
        assert_int_equal(n->n_asked_writes, 0);
        n->loses_writes = false;
        pass(n, TICK);
        expect_refused_schedule(n);

        pass(schedule(n), USEC_PER_SEC); /* the next one owes nothing to it */
        assert_true(has(n, SERVICE_KEY_ORDER));
}

/* --- An order that takes long */

/* The checkpoint of the preparation does not end. */
static struct node *prepare_switchover(void **state)
{
        struct node *n = as_master(begin(state));

        assert_true(ACCEPTS(n, NODE_ORDER_SWITCHOVER, .target = 2));
        assert_true(runs(n, FAILOVER_STEP_CHECKPOINT));
        return n;
}

static void order_does_not_expire_while_the_master_works_on_it(void **state)
{
        struct node *n = prepare_switchover(state);

        pass(n, 100 * USEC_PER_SEC);
        assert_string_equal(get(n, SERVICE_KEY_ORDER), "switchover 1 2 from=1");
        assert_int_equal(n->n_effects[NODE_CANCEL], 0);

        /* A node that catches up sees a cancel and the next order as one change. */
        put(n, SERVICE_KEY_ORDER, "switchover 1 2 from=1");
        assert_int_equal(n->n_effects[NODE_CANCEL], 1);
        assert_true(has(n, SERVICE_KEY_ORDER)); /* the end of the first has not deleted it */
}

static void order_that_overtakes_a_renewal_is_another_one(void **state)
{
        static const char *const orders[] = { "failover 1 2", "switchover 2 2", "switchover 1 0" };

        for (size_t i = 0; i < LENGTH(orders); i++) {
                struct node *n = prepare_switchover(state);
                uint64_t id = view(n)->order.id;

                n->delays_writes = true;
                pass(n, 15 * USEC_PER_SEC);
                assert_int_equal(n->n_writes, 1);
                put(n, SERVICE_KEY_ORDER, orders[i]);
                assert_int_not_equal(view(n)->order.id, id);
                n->delays_writes = false;
                settle(n);
                assert_string_not_equal(get(n, SERVICE_KEY_ORDER), "switchover 1 2 from=1");
        }
}

static void order_that_nobody_works_on_expires(void **state)
{
        for (unsigned is_planned = 0; is_planned <= 1; is_planned++) {
                struct node *n = as_standby(begin(state));

                assert_true(ACCEPTS(n, is_planned ? NODE_ORDER_SWITCHOVER : NODE_ORDER_FAILOVER));
                move_clock(n, (is_planned ? 80 : 60) * USEC_PER_SEC - 2 * TICK);
                pass(n, TICK);
                assert_true(has(n, SERVICE_KEY_ORDER));
                pass(n, TICK);
                assert_false(has(n, SERVICE_KEY_ORDER));
        }
}

static void cancel_that_arrives_with_the_end_of_the_preparation_is_in_time(void **state)
{
        struct node *n = prepare_switchover(state);

        put_quietly(n, SERVICE_KEY_ORDER, "db", NULL);
        finish(n, FAILOVER_STEP_CHECKPOINT, true);
        assert_false(runs(n, FAILOVER_STEP_ADDRESS_REMOVE));
}

/* --- A restart that is ordered on another node */

static enum service_restart_stage restart_stage(const struct node *n)
{
        struct service_restart restart = { 0 };

        assert_true(service_restart_parse(get(n, SERVICE_KEY_RESTART), &restart));
        return restart.stage;
}

static void restart_of_another_node_is_only_written_down_and_soon_forgotten(void **state)
{
        struct node *n = as_newcomer(begin(state)); /* which could not restart its own */

        assert_true(ACCEPTS(n, NODE_ORDER_RESTART, .target = 2, .is_forced = true));
        assert_string_equal(get(catch_up(n), SERVICE_KEY_RESTART), "2 asked force");
        pass(n, 10 * USEC_PER_SEC);
        assert_false(has(n, SERVICE_KEY_RESTART));
        assert_int_equal(n->n_effects[NODE_RUN], 0);
}

static void node_restarts_once_when_asked_and_writes_the_outcome(void **state)
{
        struct node *n = as_standby(begin(state));

        n->delays_writes = true;
        put(n, SERVICE_KEY_RESTART, "1 asked ");
        pass(n, USEC_PER_SEC);
        assert_false(n->runs[FAILOVER_STEP_CHECKPOINT].is_forced);
        n->delays_writes = false;
        pass(n, 11 * USEC_PER_SEC);
        assert_int_equal(restart_stage(n), SERVICE_RESTART_RUNNING);
        finish(n, FAILOVER_STEP_CHECKPOINT, true);
        finish(n, FAILOVER_STEP_DEMOTE, true);
        finish(n, FAILOVER_STEP_REJOIN, true);
        assert_int_equal(restart_stage(n), SERVICE_RESTART_OK);

        pass(n, USEC_PER_SEC);
        assert_true(ACCEPTS(n, NODE_ORDER_RESTART)); /* its outcome is nobody else's business */
        finish(n, FAILOVER_STEP_CHECKPOINT, false);
        assert_int_equal(restart_stage(n), SERVICE_RESTART_OK);

        put(n, SERVICE_KEY_RESTART, "1 asked force");
        assert_true(n->runs[FAILOVER_STEP_CHECKPOINT].is_forced);
        finish(n, FAILOVER_STEP_CHECKPOINT, false);
        assert_int_equal(restart_stage(n), SERVICE_RESTART_FAILED);
}

static void restart_from_elsewhere_meets_the_objections_of_one_from_here(void **state)
{
        struct node *n = as_standby(begin(state));

        n->silent = node_set_of(2); /* this node may have to take over */
        pass(n, TTL);
        put(n, SERVICE_KEY_RESTART, "1 asked ");
        assert_int_equal(restart_stage(n), SERVICE_RESTART_FAILED);
        assert_false(runs(n, FAILOVER_STEP_CHECKPOINT));

        n = as_standby(begin(state));
        assert_true(ACCEPTS(n, NODE_ORDER_UPGRADE, .version = 18));
        put(n, SERVICE_KEY_RESTART, "1 asked ");
        assert_int_equal(restart_stage(n), SERVICE_RESTART_FAILED);
        assert_false(runs(n, FAILOVER_STEP_CHECKPOINT));
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(schedule_becomes_an_order_on_the_master_alone),
                cmocka_unit_test(schedule_waits_while_another_order_stands),
                cmocka_unit_test(schedule_of_another_mastership_is_refused_at_once),
                cmocka_unit_test(schedule_is_refused_long_after_its_time),
                cmocka_unit_test(
                        schedule_that_a_pause_has_refused_stays_refused_if_its_deletion_is_lost),
                cmocka_unit_test(order_does_not_expire_while_the_master_works_on_it),
                cmocka_unit_test(order_that_overtakes_a_renewal_is_another_one),
                cmocka_unit_test(order_that_nobody_works_on_expires),
                cmocka_unit_test(cancel_that_arrives_with_the_end_of_the_preparation_is_in_time),
                cmocka_unit_test(restart_of_another_node_is_only_written_down_and_soon_forgotten),
                cmocka_unit_test(node_restarts_once_when_asked_and_writes_the_outcome),
                cmocka_unit_test(restart_from_elsewhere_meets_the_objections_of_one_from_here),
        };

        return cmocka_run_group_tests(tests, lone_node_setup, lone_node_teardown);
}
