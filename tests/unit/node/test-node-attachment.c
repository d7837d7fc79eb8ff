/*
 * A service that has been writing becomes a standby cluster. No position tells its old data from those
 * of the upstream, so the store lists the nodes that still have them.
 */
#include "tests/unit/node/lone-node.h"

/* Node 2 was the master of epoch 1, and the operator has paused the service and stopped it. */
static struct node *as_stopped(struct node *n)
{
        put(as_standby(n), SERVICE_KEY_PAUSED, "1");
        n->silent = node_set_of(2);
        release(n, DB, NODE_NOBODY);
        pass(n, TICK);
        return n;
}

static bool bootstrap_discards_data(struct node *n, enum failover_bootstrap how)
{
        assert_true(ACCEPTS(n, NODE_ORDER_BOOTSTRAP, .bootstrap = how));
        assert_true(runs(n, FAILOVER_STEP_BOOTSTRAP));
        return n->runs[FAILOVER_STEP_BOOTSTRAP].is_stale;
}

static void leader_loses_its_data_only_if_the_service_has_been_writing(void **state)
{
        struct node *n;

        for (enum failover_bootstrap how = FAILOVER_BOOTSTRAP_FOLLOW_CLONE;
             how <= FAILOVER_BOOTSTRAP_FOLLOW_ADOPT; how++) {
                assert_true(bootstrap_discards_data(as_stopped(begin(state)), how));
                assert_false(bootstrap_discards_data(catch_up(boot(begin(state))), how));
                n = as_stopped(begin(state));
                put(n, SERVICE_KEY_FOLLOWS, "1");
                assert_false(bootstrap_discards_data(n, how));
        }
        assert_false(bootstrap_discards_data(as_stopped(begin(state)), FAILOVER_BOOTSTRAP_ADOPT));
}

/* The store takes the one write that the node has asked for since the last time. */
static void take_write(struct node *n)
{
        assert_int_equal(n->n_writes, 1);
        assert_int_equal(n->leases[DB].state, STORE_LEASE_FREE);
        apply(n, &n->writes[--n->n_writes]);
        pass(n, 5 * TICK);
}

static void list_is_stored_first_and_a_deposed_service_is_cleared_last(void **state)
{
        struct node *n = as_stopped(begin(state));

        put(n, SERVICE_KEY_DEPOSED, "1");
        put(n, SERVICE_KEY_STALE, "1 6"); /* node 2 has tried to become the leader */
        (void)bootstrap_discards_data(n, FAILOVER_BOOTSTRAP_FOLLOW_CLONE);
        n->delays_writes = true;
        finish(n, FAILOVER_STEP_BOOTSTRAP, true);
        take_write(n);
        assert_string_equal(get(n, SERVICE_KEY_STALE), "1 4");
        assert_false(has(n, SERVICE_KEY_FOLLOWS));
        take_write(n);
        assert_true(has(n, SERVICE_KEY_FOLLOWS) && has(n, SERVICE_KEY_DEPOSED));
        take_write(n);
        assert_false(has(n, SERVICE_KEY_DEPOSED));

        n->status = (struct node_database_status){ .state = FAILOVER_DATABASE_DOWN };
        tell_status(n);
        finish(n, FAILOVER_STEP_LEAD, true);
        assert_int_equal(view(n)->reports[1].database, FAILOVER_DATABASE_RUNNING);
        finish(n, FAILOVER_STEP_ADDRESS_ADD, true);
        assert_int_equal(n->report.state, FAILOVER_MASTER);
        assert_int_equal(n->report.role, FAILOVER_ROLE_STANDBY);
        assert_false(n->report.writable);
}

static void adopted_primary_ends_a_standby_cluster_and_makes_nobody_stale(void **state)
{
        struct node *n = as_stopped(begin(state));

        put(n, SERVICE_KEY_FOLLOWS, "1");
        (void)bootstrap_discards_data(n, FAILOVER_BOOTSTRAP_ADOPT);
        finish(n, FAILOVER_STEP_BOOTSTRAP, true);
        assert_false(has(n, SERVICE_KEY_FOLLOWS) || has(n, SERVICE_KEY_STALE));
        assert_true(runs(n, FAILOVER_STEP_PROMOTE));
}

static void stale_node_is_no_candidate_until_it_is_cloned_and_then_leaves_the_list(void **state)
{
        struct node *n = as_standby(begin(state));

        put(n, SERVICE_KEY_STALE, "0 10"); /* nodes 1 and 3 */
        pass(n, USEC_PER_SEC);
        assert_false(n->report.healthy || n->report.streaming);
        assert_true(n->report.conditions & CONDITION_AHEAD);
        assert_true(n->runs[FAILOVER_STEP_REJOIN].is_stale);
        assert_string_equal(get(n, SERVICE_KEY_STALE), "0 10");

        n->delays_writes = true;
        finish(n, FAILOVER_STEP_REJOIN, true);
        pass(n, 5 * TICK);
        assert_int_equal(n->n_writes, 1);
        assert_true(n->report.healthy);
        put(n, SERVICE_KEY_STALE, "0 18"); /* the write that is under way must not undo this */
        n->delays_writes = false;
        pass(n, USEC_PER_SEC);
        assert_string_equal(get(n, SERVICE_KEY_STALE), "0 16");
}

static void sound_data_are_never_called_stale(void **state)
{
        static const char *const lists[] = { NULL, "", "0", "0 4" };

        for (size_t i = 0; i < LENGTH(lists); i++) {
                struct node *n = as_newcomer(begin(state));

                put(n, SERVICE_KEY_STALE, "0 2");
                put(n, SERVICE_KEY_STALE, lists[i]);
                n->status.streaming = false;
                assert_true(runs(catch_up(n), FAILOVER_STEP_REJOIN));
                assert_false(n->runs[FAILOVER_STEP_REJOIN].is_stale);
        }
}

/* The notice of the promotion stays in the data, which may since have been attached to that cluster. */
static void standby_cluster_is_not_deposed_by_an_old_notice(void **state)
{
        struct node *n = as_standby(begin(state));

        put(n, SERVICE_KEY_FOLLOWS, "1");
        n->status.facts.deposed = true;
        tell_status(n);
        assert_false(shown(n).deposed);

        put(n, SERVICE_KEY_FOLLOWS, NULL);
        pass(n, USEC_PER_SEC);
        assert_true(has(n, SERVICE_KEY_DEPOSED));
        assert_int_equal(count_events(n, "deposed"), 1);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(leader_loses_its_data_only_if_the_service_has_been_writing),
                cmocka_unit_test(list_is_stored_first_and_a_deposed_service_is_cleared_last),
                cmocka_unit_test(adopted_primary_ends_a_standby_cluster_and_makes_nobody_stale),
                cmocka_unit_test(
                        stale_node_is_no_candidate_until_it_is_cloned_and_then_leaves_the_list),
                cmocka_unit_test(sound_data_are_never_called_stale),
                cmocka_unit_test(standby_cluster_is_not_deposed_by_an_old_notice),
        };

        return cmocka_run_group_tests(tests, lone_node_setup, lone_node_teardown);
}
