/* What one member does when the record of a major upgrade changes, or when it changes that itself. */
#include "tests/unit/node/lone-node.h"

/* An upgrade of node 2's mastership. */
static struct upgrade_record record(uint64_t id, enum upgrade_stage stage)
{
        return (struct upgrade_record){ .id = id,
                                        .stage = stage,
                                        .epoch = 1,
                                        .master = 2,
                                        .from = 16,
                                        .to = 17,
                                        .has_ended = stage > UPGRADE_COMMITTED,
                                        .ended_at = id,
                                        .lineage.versions = { { 17 }, 1 } };
}

static struct node *put_record(struct node *n, struct upgrade_record r)
{
        char value[SERVICE_KEY_VALUE_SIZE];

        service_upgrade_print(&r, value);
        put(n, SERVICE_KEY_UPGRADE, value);
        return n;
}

/* Rule U1. */
static void first_order_does_not_replace_one_that_has_overtaken_it(void **state)
{
        struct node *n = as_standby(begin(state));

        n->delays_writes = true;
        feed(n, (struct node_event){ .type = NODE_ORDER,
                                     .request = 1,
                                     .order = { .type = NODE_ORDER_UPGRADE, .version = 19 } });
        put_record(n, record(1, UPGRADE_COMMITTED))->delays_writes = false;
        settle(n);
        assert_true(n->is_refused);
        assert_int_equal(shown(n).upgrade.stage, UPGRADE_COMMITTED);
}

static void record_that_cannot_be_read_has_no_outcome_and_is_not_replaced(void **state)
{
        struct node *n = put_record(as_standby(begin(state)), record(1, UPGRADE_UNDONE));

        put(n, SERVICE_KEY_UPGRADE, "of a later version");
        assert_int_equal(shown(n).upgrade.stage, UPGRADE_UNHEARD_OF);
        assert_false(ACCEPTS(n, NODE_ORDER_UPGRADE, .version = 18));
}

static void cancel_after_the_commit_is_refused_unless_it_can_mean_something_else(void **state)
{
        struct node *n = put_record(as_standby(begin(state)), record(1, UPGRADE_COMMITTED));

        assert_true(ACCEPTS(n, NODE_ORDER_SWITCHOVER));
        assert_true(ACCEPTS(n, NODE_ORDER_CANCEL));
        assert_false(ACCEPTS(n, NODE_ORDER_CANCEL));
        assert_true(ACCEPTS(n, NODE_ORDER_PAUSE));
        assert_true(ACCEPTS(n, NODE_ORDER_CANCEL));
        assert_true(ACCEPTS(n, NODE_ORDER_RESUME));
        grant(n, DB, 2, 0);
        assert_true(ACCEPTS(n, NODE_ORDER_CANCEL));
        assert_int_equal(shown(n).upgrade.stage, UPGRADE_COMMITTED);
}

static void each_upgrade_that_ends_while_a_member_watches_is_one_event(void **state)
{
        struct node *n = catch_up(put_record(as_newcomer(begin(state)), record(1, UPGRADE_DONE)));

        assert_int_equal(count_events(n, "upgrade"), 0);
        assert_int_equal(count_events(put_record(n, record(2, UPGRADE_UNDONE)), "upgrade"), 1);
        assert_int_equal(count_events(put_record(n, record(3, UPGRADE_ORDERED)), "upgrade"), 1);
}

static void end_is_dated_once(void **state)
{
        struct upgrade_record r = record(1, UPGRADE_UNDONE);
        struct node *n = as_master(begin(state));
        uint64_t wall = n->wall;

        r.has_ended = false;
        assert_int_equal(shown(put_record(n, r)).upgrade.ended_at, wall);
        r = shown(n).upgrade;
        r.lineage.stragglers = node_set_of(1);
        pass(n, TICK);
        assert_int_equal(shown(put_record(n, r)).upgrade.lineage.stragglers, 0);
        assert_int_equal(shown(n).upgrade.ended_at, wall);
}

/* Rules U7 and U9: earlier versions know only the position in the lease. */
static void commit_is_followed_by_a_renewal_at_once_and_voids_old_positions(void **state)
{
        struct upgrade_record r = record(1, UPGRADE_DONE);
        struct node *n = as_master(begin(state));

        pass(n, 2 * USEC_PER_SEC);
        assert_int_equal(view(put_record(n, r))->moments_ago.lsn, 5000);
        n->n_renewals = 0;
        r.lineage.id = 1;
        assert_int_equal(put_record(n, r)->n_renewals, 1);
        assert_int_equal(view(n)->moments_ago.lsn, 0);
}

/* Rule U7: the result of "convert" is a position of the new version, which may yet be thrown away. */
static void position_of_a_phase_goes_into_the_record_but_not_into_the_report(void **state)
{
        struct node *n = as_master(begin(state));

        assert_true(ACCEPTS(n, NODE_ORDER_UPGRADE, .version = 18));
        finish(n, FAILOVER_STEP_UPGRADE, true);
        finish(n, FAILOVER_STEP_CHECKPOINT, true);
        assert_true(n->report.conditions & CONDITION_UPGRADE);
        finish(n, FAILOVER_STEP_UPGRADE, true);
        n->status.position = (struct failover_position){ .system_id = 8, .timeline = 1, .lsn = 9 };
        finish(n, FAILOVER_STEP_UPGRADE, true);
        assert_int_equal(shown(n).upgrade.stage, UPGRADE_CONVERTED);
        assert_int_equal(shown(n).upgrade.last.lsn, 5000);
        assert_int_equal(shown(n).reports[1].position.lsn, 5000);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(first_order_does_not_replace_one_that_has_overtaken_it),
                cmocka_unit_test(record_that_cannot_be_read_has_no_outcome_and_is_not_replaced),
                cmocka_unit_test(
                        cancel_after_the_commit_is_refused_unless_it_can_mean_something_else),
                cmocka_unit_test(each_upgrade_that_ends_while_a_member_watches_is_one_event),
                cmocka_unit_test(end_is_dated_once),
                cmocka_unit_test(commit_is_followed_by_a_renewal_at_once_and_voids_old_positions),
                cmocka_unit_test(position_of_a_phase_goes_into_the_record_but_not_into_the_report),
        };

        return cmocka_run_group_tests(tests, lone_node_setup, lone_node_teardown);
}
