/* When the drain of a node is settled, so that failoverd may stop, and when it ends by itself. */
#include "tests/unit/node/lone-node.h"

#define LENGTH_OF_DRAIN (10 * USEC_PER_SEC)
#define NOT_STOPPED (5 * USEC_PER_SEC)
#define DRAIN(n, ...)                                                                              \
        assert_true(ACCEPTS(n, NODE_ORDER_DRAIN, .length = LENGTH_OF_DRAIN, .drain = __VA_ARGS__))

static bool is_settled(const struct node *n)
{
        return service_drain_view(n->services).is_settled;
}

static bool lasts(const struct node *n)
{
        return service_drain_view(n->services).drain != FAILOVER_DRAIN_NONE;
}

/* Commits wait for node 1. */
static struct node *as_synchronous_standby(void **state)
{
        struct node *n = begin(state);

        n->configs[DB].failover.options.sync = (struct sync_policy){ .mode = SYNC_SYNC,
                                                                     .number = 1 };
        put(as_standby(n), SERVICE_KEY_SYNC, "1 2 6 1 0 2 1 0");
        return n;
}

static void standby_that_stops_says_so_at_once_and_waits_until_commits_do_without_it(void **state)
{
        struct node *n = as_synchronous_standby(state);

        DRAIN(n, FAILOVER_DRAIN_STOP);
        assert_true(n->report.drained && (n->report.conditions & CONDITION_LEAVING));
        pass(n, USEC_PER_SEC);
        assert_false(is_settled(n));
        put(n, SERVICE_KEY_SYNC, "1 2 4 0 0 0 0 0");
        n->others[2].sync_id = view(n)->sync.order.id;
        hear_others(n);
        assert_true(is_settled(n));
}

static void standby_that_restarts_asks_for_the_same(void **state)
{
        struct node *n = as_synchronous_standby(state);

        assert_true(ACCEPTS(n, NODE_ORDER_RESTART));
        finish(n, FAILOVER_STEP_CHECKPOINT, true);
        assert_true(n->report.conditions & CONDITION_LEAVING);
}

static void standby_waits_only_briefly_and_only_if_that_can_help(void **state)
{
        struct node *n = as_synchronous_standby(state);

        DRAIN(n, FAILOVER_DRAIN_MOVE); /* it goes on streaming */
        assert_true(is_settled(n));
        DRAIN(n, FAILOVER_DRAIN_STOP);
        pass(n, FAILOVER_RELIEVED_WITHIN - TICK);
        assert_false(is_settled(n));
        pass(n, TICK);
        assert_true(is_settled(n));
        n->store = SERVICE_STORE_UNREACHABLE;
        DRAIN(n, FAILOVER_DRAIN_STOP);
        assert_true(is_settled(n));
}

/* Rule P1. The pledge answers one renewal, and is told with the next. */
static void without_etcd_a_standby_stops_only_when_the_master_has_its_pledge(void **state)
{
        struct node *n = as_standby(begin(state));

        n->without_store = node_set_of(1) | node_set_of(2);
        DRAIN(n, FAILOVER_DRAIN_STOP);
        (void)service_pledge_answer(n->services, DB, 1, n->now);
        service_pledges_stored(n->services);
        pass(n, FAILOVER_RELIEVED_WITHIN);
        assert_false(is_settled(n));
        assert_int_equal(service_pledge_answer(n->services, DB, 1, n->now), SERVICE_STANDS_ASIDE);
        settle(n);
        assert_true(is_settled(n));
}

static void close_master(struct node *n)
{
        finish(n, FAILOVER_STEP_CHECKPOINT, true);
        finish(n, FAILOVER_STEP_ADDRESS_REMOVE, true);
        n->status.state = FAILOVER_DATABASE_DOWN;
        finish(n, FAILOVER_STEP_DEMOTE, true);
        hear_others(n);
}

static void master_waits_until_its_successor_has_had_a_moment_to_take_the_lease(void **state)
{
        struct node *n = as_master(begin(state));

        DRAIN(n, FAILOVER_DRAIN_STOP, .is_forced = true);
        assert_true(n->runs[FAILOVER_STEP_CHECKPOINT].is_forced);
        close_master(n);
        assert_int_equal(n->leases[DB].reserved_for, 2);
        assert_false(is_settled(n));
        pass(n, 5 * TICK);
        assert_true(is_settled(n));

        for (node_id reserved_for = NODE_NOBODY; reserved_for <= 1; reserved_for++) {
                release(n, DB, reserved_for);
                DRAIN(n, FAILOVER_DRAIN_STOP);
                assert_true(is_settled(n));
        }
}

static void release_is_awaited_only_while_the_store_can_take_it(void **state)
{
        struct node *n = as_master(begin(state));

        n->delays_writes = true;
        DRAIN(n, FAILOVER_DRAIN_STOP);
        close_master(n);
        assert_int_equal(n->report.state, FAILOVER_RELEASING);
        assert_false(is_settled(n));
        n->store = SERVICE_STORE_UNREACHABLE;
        settle(n);
        assert_true(is_settled(n));
}

static void master_that_waits_for_a_target_is_not_settled(void **state)
{
        struct node *n = as_master(begin(state));

        n->without_store = node_set_of(2);
        DRAIN(n, FAILOVER_DRAIN_MOVE);
        assert_false(is_settled(n));
}

static void open_upgrade_is_undone_first_if_the_store_can_take_that(void **state)
{
        struct node *n = as_standby(begin(state));

        assert_true(ACCEPTS(n, NODE_ORDER_UPGRADE, .version = 18));
        n->loses_writes = true;
        DRAIN(n, FAILOVER_DRAIN_STOP);
        assert_false(is_settled(n));
        n->store = SERVICE_STORE_UNREACHABLE;
        settle(n);
        assert_true(is_settled(n));
}

static void spared_service_is_neither_moved_nor_awaited(void **state)
{
        struct node *n = as_master(begin(state));

        assert_true(ACCEPTS(n, NODE_ORDER_SWITCHOVER));
        DRAIN(n, FAILOVER_DRAIN_STOP, .spared = 1 << DB, .is_patient = true);
        assert_true(is_settled(n));
        assert_false(n->report.drained || service_drain_view(n->services).is_flushing);
}

static void node_that_nobody_stops_becomes_a_candidate_again(void **state)
{
        struct node *n = begin(state);

        n->n_services = 2;
        n->configs[WEB].failover.members[0] = 3;
        DRAIN(as_standby(n), FAILOVER_DRAIN_STOP, .is_patient = true);
        pass(n, LENGTH_OF_DRAIN + NOT_STOPPED - TICK);
        assert_true(n->report.drained);
        pass(n, TICK);
        assert_false(lasts(n) || n->report.drained);
}

static void only_a_patient_drain_outlasts_a_long_checkpoint_and_shutdown(void **state)
{
        struct node *n = as_master(begin(state));

        DRAIN(n, FAILOVER_DRAIN_MOVE);
        pass(n, LENGTH_OF_DRAIN + NOT_STOPPED);
        assert_false(lasts(n));

        for (unsigned is_patient = 0; is_patient <= 1; is_patient++) {
                n = as_master(begin(state));
                DRAIN(n, FAILOVER_DRAIN_STOP, .is_patient = is_patient);
                pass(n, is_patient ? 2 * LENGTH_OF_DRAIN : TICK);
                assert_true(lasts(n));
                assert_int_equal(service_drain_view(n->services).is_flushing, is_patient);
                finish(n, FAILOVER_STEP_CHECKPOINT, true);
                finish(n, FAILOVER_STEP_ADDRESS_REMOVE, true);
                assert_true(instant_until(view(n)->drain_until, n->now) >= LENGTH_OF_DRAIN / 2);
                assert_int_equal(instant_until(n->runs[FAILOVER_STEP_DEMOTE].deadline, n->now) ==
                                         STEP_UNLIMITED,
                                 is_patient);
        }
}

/* The drain still waits for the second service, whose lease is being taken. */
static void service_that_nobody_reaches_elsewhere_may_come_back_during_the_drain(void **state)
{
        struct node *n = begin(state);

        n->n_services = 2;
        n->configs[DB].failover.options.tests_reach = true;
        release(as_standby(n), WEB, 2);
        DRAIN(n, FAILOVER_DRAIN_MOVE);
        assert_true(n->report.drained);
        n->others[2].reach.returns_to = 1;
        hear_others(n);
        assert_true(lasts(n) && !n->report.drained);
        DRAIN(n, FAILOVER_DRAIN_STOP);
        assert_true(n->report.drained);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(
                        standby_that_stops_says_so_at_once_and_waits_until_commits_do_without_it),
                cmocka_unit_test(standby_that_restarts_asks_for_the_same),
                cmocka_unit_test(standby_waits_only_briefly_and_only_if_that_can_help),
                cmocka_unit_test(without_etcd_a_standby_stops_only_when_the_master_has_its_pledge),
                cmocka_unit_test(
                        master_waits_until_its_successor_has_had_a_moment_to_take_the_lease),
                cmocka_unit_test(release_is_awaited_only_while_the_store_can_take_it),
                cmocka_unit_test(master_that_waits_for_a_target_is_not_settled),
                cmocka_unit_test(open_upgrade_is_undone_first_if_the_store_can_take_that),
                cmocka_unit_test(spared_service_is_neither_moved_nor_awaited),
                cmocka_unit_test(node_that_nobody_stops_becomes_a_candidate_again),
                cmocka_unit_test(only_a_patient_drain_outlasts_a_long_checkpoint_and_shutdown),
                cmocka_unit_test(
                        service_that_nobody_reaches_elsewhere_may_come_back_during_the_drain),
        };

        return cmocka_run_group_tests(tests, lone_node_setup, lone_node_teardown);
}
