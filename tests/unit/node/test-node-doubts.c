/*
 * When a standby doubts that its master lives. It then stops receiving as soon as the master must have
 * closed, so a doubt without grounds can cost what a living master still sends.
 */
#include "tests/unit/node/lone-node.h"

static bool doubts(struct node *n)
{
        settle(n);
        return view(n)->doubted;
}

static struct node *with_hint(void **state)
{
        struct node *n = as_standby(begin(state));

        n->silent = node_set_of(2);
        assert_true(service_hint_gone(n->services, 2));
        assert_true(doubts(n));
        return n;
}

static void hint_ends_with_a_sign_of_life_that_cannot_be_older_than_it(void **state)
{
        struct node *n = with_hint(state);

        service_hint_well(n->services, 2);
        assert_false(doubts(n));

        n = with_hint(state);
        service_hint_heard(n->services, 2);
        assert_true(doubts(n));
        pass(n, TICK);
        service_hint_heard(n->services, 2);
        assert_false(doubts(n));

        n = with_hint(state);
        pass(n, 9 * TICK); /* a new leader may still spread what the old one had */
        tell_lease(n, DB, SERVICE_LEASE_RENEWED, 0);
        assert_true(doubts(n));
        pass(n, TICK);
        tell_lease(n, DB, SERVICE_LEASE_RENEWED, 0);
        assert_false(doubts(n));
}

static void hint_counts_for_nothing_unless_the_lease_could_expire(void **state)
{
        struct node *n = with_hint(state);

        put(n, SERVICE_KEY_KEPT, "1 2");
        assert_false(doubts(n));
        n = with_hint(state);
        release(n, DB, NODE_NOBODY);
        assert_false(doubts(n));
        n = with_hint(state);
        n->store = SERVICE_STORE_UNREACHABLE;
        service_store_switched(n->services);
        assert_false(doubts(n));
}

static void master_whose_renewals_stay_away_is_doubted_only_if_it_is_silent_too(void **state)
{
        struct node *n = as_standby(begin(state));

        n->loses_renewals = true;
        pass(n, TTL);
        assert_false(doubts(n));
        n->silent = node_set_of(2);
        pass(n, TTL);
        assert_true(doubts(n));

        service_store_recovered(n->services, instant_after(n->now, TTL)); /* rule S6 */
        service_leases_changed(n->services);
        assert_false(doubts(n));
}

/* If all of its processes hang, its server acknowledges commits until the kernel steps in. */
static void master_with_a_gate_may_serve_for_longer(void **state)
{
        struct node *n = as_standby(begin(state));
        struct instant without_gate = view(n)->closed_by;

        n->others[2].gate = GATE_ON;
        hear_others(n);
        assert_true(instant_until(view(n)->closed_by, without_gate) > 0);
}

static void node_without_the_store_names_the_master_that_others_report(void **state)
{
        struct node *n = as_standby(begin(state));

        n->store = SERVICE_STORE_UNREACHABLE;
        n->others[3] = current(primary(2, 5000));
        hear_others(n);
        assert_int_equal(shown(n).successor, 3);
        assert_int_equal(shown(n).reports[3].heard_wall, n->wall);
}

/* A standby that has reported less than that counts as lagging. */
static void position_of_moments_ago_is_that_of_this_master_while_it_serves(void **state)
{
        struct node *n = as_standby(begin(state));

        pass(n, 2 * USEC_PER_SEC);
        assert_int_equal(view(n)->moments_ago.lsn, 5000);
        n->others[2].position.lsn = 0;
        n->others[2].database = FAILOVER_DATABASE_HUNG;
        pass(n, 2 * USEC_PER_SEC);
        n->others[2].database = FAILOVER_DATABASE_RUNNING;
        n->others[2].state = FAILOVER_RESTARTING;
        pass(n, 2 * USEC_PER_SEC);
        assert_int_equal(view(n)->moments_ago.lsn, 5000);
        grant(n, DB, 2, 0);
        pass(n, TICK);
        assert_int_equal(view(n)->moments_ago.lsn, 0);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(hint_ends_with_a_sign_of_life_that_cannot_be_older_than_it),
                cmocka_unit_test(hint_counts_for_nothing_unless_the_lease_could_expire),
                cmocka_unit_test(
                        master_whose_renewals_stay_away_is_doubted_only_if_it_is_silent_too),
                cmocka_unit_test(master_with_a_gate_may_serve_for_longer),
                cmocka_unit_test(node_without_the_store_names_the_master_that_others_report),
                cmocka_unit_test(position_of_moments_ago_is_that_of_this_master_while_it_serves),
        };

        return cmocka_run_group_tests(tests, lone_node_setup, lone_node_teardown);
}
