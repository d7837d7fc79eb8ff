/* Which of the operator's orders a member accepts in which situation, and what they then touch. */
#include "tests/unit/node/lone-node.h"

#define KEPT_BY_2 "1 2"
#define WE_STAND_BY "1 2 2" /* the record of the non-expiring members, with node 1 */

/* --- Situations of a standby */

static void all_is_well(struct node *n)
{
        (void)n;
}

static void master_is_silent(struct node *n)
{
        n->silent = node_set_of(2);
        pass(n, TTL);
}

static void master_is_kept(struct node *n)
{
        put(n, SERVICE_KEY_KEPT, KEPT_BY_2);
        pass(n, TTL);
}

static void kept_master_is_silent(struct node *n)
{
        master_is_kept(n);
        master_is_silent(n);
}

static void lease_is_free(struct node *n)
{
        put(n, SERVICE_KEY_PAUSED, "1");
        release(n, DB, NODE_NOBODY);
        master_is_silent(n);
}

static void kept_master_has_released(struct node *n)
{
        master_is_kept(n);
        lease_is_free(n);
}

static void we_stand_by(struct node *n)
{
        n->possible_non_expiring = node_set_of(1);
        put(n, SERVICE_KEY_BYSTANDERS, WE_STAND_BY);
        assert_int_equal(view(n)->bystanders, node_set_of(1));
}

static void non_expiring_member_misses_master(struct node *n)
{
        we_stand_by(n);
        master_is_silent(n);
}

static void master_lacks_store(struct node *n)
{
        n->without_store = node_set_of(2);
}

static void service_goes_on_elsewhere(struct node *n)
{
        put(n, SERVICE_KEY_DEPOSED, "1");
}

static void target_is_down(struct node *n)
{
        n->status = (struct node_database_status){ .state = FAILOVER_DATABASE_ABSENT };
        pass(n, TICK);
}

static void order_stands(struct node *n)
{
        put(n, SERVICE_KEY_ORDER, "switchover 1 0");
}

static void schedule_stands(struct node *n)
{
        put(n, SERVICE_KEY_SCHEDULE, "1 0 99000000000");
}

enum { SWITCHOVER = 1 << 0, FAILOVER = 1 << 1, SCHEDULED = 1 << 2, ALL = 7 };

/* Each move is tried in a world of its own. One that is refused, or only tried, writes nothing. */
static unsigned accepted_moves(void **state, void (*situation)(struct node *n), bool is_dry_run)
{
        unsigned accepted = 0;

        for (unsigned move = SWITCHOVER; move <= SCHEDULED; move *= 2) {
                struct node *n = as_standby(begin(state));

                situation(n);
                n->n_asked_writes = 0;
                if (ACCEPTS(n, move == FAILOVER ? NODE_ORDER_FAILOVER : NODE_ORDER_SWITCHOVER,
                            .target = 1, .is_dry_run = is_dry_run,
                            .due = move == SCHEDULED ? n->wall + USEC_PER_SEC : 0))
                        accepted |= move;
                assert_int_equal(n->n_asked_writes > 0, (accepted & move) && !is_dry_run);
        }
        return accepted;
}

/* An order that waited in the store would move the service when nobody expects it any more. */
static void move_is_refused_unless_somebody_can_carry_it_out_in_time(void **state)
{
        static const struct {
                void (*situation)(struct node *n);
                unsigned accepted;
        } cases[] = {
                { all_is_well, ALL },
                { master_is_silent, ALL }, /* its lease is about to expire */
                { master_is_kept, ALL },
                { we_stand_by, ALL },
                { kept_master_is_silent, SCHEDULED },
                { non_expiring_member_misses_master, SCHEDULED },
                { master_lacks_store, FAILOVER | SCHEDULED },
                { lease_is_free, FAILOVER },
                { kept_master_has_released, FAILOVER },
                { service_goes_on_elsewhere, 0 },
        };
        struct node *n;

        for (size_t i = 0; i < LENGTH(cases); i++)
                assert_int_equal(accepted_moves(state, cases[i].situation, false),
                                 cases[i].accepted);
        n = as_standby(begin(state));
        assert_false(ACCEPTS(n, NODE_ORDER_SWITCHOVER, .due = n->wall));
}

static void dry_run_foresees_what_the_store_and_the_master_would_say(void **state)
{
        assert_int_equal(accepted_moves(state, all_is_well, true), ALL);
        assert_int_equal(accepted_moves(state, service_goes_on_elsewhere, true), 0);
        assert_int_equal(accepted_moves(state, order_stands, true), SCHEDULED);
        assert_int_equal(accepted_moves(state, schedule_stands, true), SWITCHOVER | FAILOVER);
        assert_int_equal(accepted_moves(state, target_is_down, true), FAILOVER | SCHEDULED);
}

static void node_that_has_not_caught_up_changes_no_database(void **state)
{
        struct node *n = boot(begin(state));

        assert_false(ACCEPTS(n, NODE_ORDER_BOOTSTRAP));
        n = as_newcomer(begin(state));
        assert_false(ACCEPTS(n, NODE_ORDER_CLONE));
        assert_false(ACCEPTS(n, NODE_ORDER_RESTART));
        assert_false(ACCEPTS(n, NODE_ORDER_UPGRADE, .version = 18));
        assert_true(ACCEPTS(catch_up(n), NODE_ORDER_UPGRADE, .version = 18));
}

static void first_master_needs_its_watchdog_and_its_addresses(void **state)
{
        struct node *n = begin(state);

        n->configs[DB].needs_watchdog = true;
        assert_false(ACCEPTS(catch_up(boot(n)), NODE_ORDER_BOOTSTRAP));
        service_set_watchdog(n->services, true, "");
        feed(n, (struct node_event){ .type = NODE_HANDS_ADDRESSES, .text = "no interface" });
        assert_false(ACCEPTS(n, NODE_ORDER_BOOTSTRAP));
        feed(n, (struct node_event){ .type = NODE_HANDS_ADDRESSES });
        assert_true(ACCEPTS(n, NODE_ORDER_BOOTSTRAP));
}

static void service_that_has_a_master_gets_no_second_first_one(void **state)
{
        struct node *n = as_standby(begin(state));

        assert_false(ACCEPTS(n, NODE_ORDER_BOOTSTRAP));
        assert_false(runs(n, FAILOVER_STEP_BOOTSTRAP));
}

static void old_master_is_not_cloned_before_it_has_closed(void **state)
{
        struct node *n = as_master(begin(state));

        grant(n, DB, 2, 0);
        settle(n);
        assert_int_equal(n->report.state, FAILOVER_DEMOTING);
        assert_false(ACCEPTS(n, NODE_ORDER_CLONE));
}

static void standby_cluster_is_not_promoted_while_its_upstream_may_write(void **state)
{
        struct node *n = as_newcomer(begin(state));

        put(n, SERVICE_KEY_FOLLOWS, "1");
        assert_false(ACCEPTS(n, NODE_ORDER_PROMOTE));
        n->others[2].streaming = true;
        assert_false(ACCEPTS(catch_up(n), NODE_ORDER_PROMOTE));
        assert_true(has(n, SERVICE_KEY_FOLLOWS));
        n->others[2].streaming = false;
        pass(n, TICK);
        assert_true(ACCEPTS(n, NODE_ORDER_PROMOTE));
        assert_false(has(n, SERVICE_KEY_FOLLOWS));
}

static void each_cancel_takes_back_one_thing_and_the_most_imminent_first(void **state)
{
        struct node *n = as_standby(begin(state));

        assert_true(ACCEPTS(n, NODE_ORDER_RESTART));
        order_stands(n);
        schedule_stands(n);
        for (unsigned n_cancels = 1; n_cancels <= 3; n_cancels++) {
                assert_true(ACCEPTS(n, NODE_ORDER_CANCEL));
                assert_false(has(n, SERVICE_KEY_ORDER));
                assert_int_equal(shown(n).work == FAILOVER_STEP_RESTART, n_cancels < 2);
                assert_int_equal(has(n, SERVICE_KEY_SCHEDULE), n_cancels < 3);
        }
        assert_false(has(n, SERVICE_KEY_UPGRADE));
}

static void cancel_is_refused_if_a_clone_would_go_on(void **state)
{
        struct node *n = begin(state);

        n->configs[DB].failover.watches_progress = false; /* it could not cancel one */
        assert_true(ACCEPTS(as_newcomer(n), NODE_ORDER_CANCEL));

        n = begin(state);
        n->status.facts.cloning = true;
        assert_false(ACCEPTS(as_newcomer(n), NODE_ORDER_CANCEL));
        assert_true(ACCEPTS(catch_up(n), NODE_ORDER_CANCEL));
        assert_int_equal(n->last[NODE_CANCEL].run.step, FAILOVER_STEP_CLONE);

        n->status.facts.replacing = true;
        tell_status(n);
        order_stands(n);
        assert_true(ACCEPTS(n, NODE_ORDER_CANCEL)); /* that was about the order */
        assert_false(ACCEPTS(n, NODE_ORDER_CANCEL));
}

/* Rules E9 and P3: a master that lives relies on both, whatever the operator believes. */
static void word_that_the_master_is_off_frees_a_non_expiring_member_only_from_a_silent_one(
        void **state)
{
        struct node *n = as_standby(begin(state));

        we_stand_by(n);
        service_pledge_recall(n->services, DB, (struct service_pledge){ .epoch = 1 });
        assert_true(ACCEPTS(n, NODE_ORDER_MASTER_IS_OFF));
        assert_true(has(n, SERVICE_KEY_BYSTANDERS));
        assert_int_equal(service_pledge_of(n->services, DB).epoch, 1);
        master_is_silent(n);
        assert_true(ACCEPTS(n, NODE_ORDER_MASTER_IS_OFF));
        assert_false(service_bystanders_include_us(n->services, "db"));
}

/* A pledge is given when the store is down, so taking it back must not need the store. */
static void pledge_to_a_master_that_is_off_ends_without_a_write(void **state)
{
        struct node *n = as_standby(begin(state));

        service_pledge_recall(n->services, DB, (struct service_pledge){ .epoch = 1 });
        master_is_silent(n);
        n->loses_writes = true;
        assert_true(ACCEPTS(n, NODE_ORDER_MASTER_IS_OFF));
        assert_false(service_bystanders_include_us(n->services, "db"));
}

static void cancel_reaches_an_order_that_this_member_has_not_read_yet(void **state)
{
        struct node *n = as_standby(begin(state));

        put_quietly(n, SERVICE_KEY_ORDER, "db", "switchover 1 0");
        assert_true(ACCEPTS(n, NODE_ORDER_CANCEL));
        assert_false(has(n, SERVICE_KEY_ORDER));
}

static void removed_service_comes_back_only_where_a_bootstrap_could_work(void **state)
{
        struct node *n = begin(state);

        n->status = status_of(primary(1, 5000));
        n->configs[DB].needs_watchdog = true;
        grant(boot(n), DB, 1, 0);
        put(n, SERVICE_KEY_REMOVED, "1 0");
        pass(catch_up(n), TICK);
        assert_false(ACCEPTS(n, NODE_ORDER_BOOTSTRAP, .bootstrap = FAILOVER_BOOTSTRAP_ADOPT));
        service_set_watchdog(n->services, true, "");
        assert_true(ACCEPTS(n, NODE_ORDER_BOOTSTRAP, .bootstrap = FAILOVER_BOOTSTRAP_ADOPT));
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(move_is_refused_unless_somebody_can_carry_it_out_in_time),
                cmocka_unit_test(dry_run_foresees_what_the_store_and_the_master_would_say),
                cmocka_unit_test(node_that_has_not_caught_up_changes_no_database),
                cmocka_unit_test(first_master_needs_its_watchdog_and_its_addresses),
                cmocka_unit_test(service_that_has_a_master_gets_no_second_first_one),
                cmocka_unit_test(old_master_is_not_cloned_before_it_has_closed),
                cmocka_unit_test(standby_cluster_is_not_promoted_while_its_upstream_may_write),
                cmocka_unit_test(each_cancel_takes_back_one_thing_and_the_most_imminent_first),
                cmocka_unit_test(cancel_is_refused_if_a_clone_would_go_on),
                cmocka_unit_test(
                        word_that_the_master_is_off_frees_a_non_expiring_member_only_from_a_silent_one),
                cmocka_unit_test(pledge_to_a_master_that_is_off_ends_without_a_write),
                cmocka_unit_test(cancel_reaches_an_order_that_this_member_has_not_read_yet),
                cmocka_unit_test(removed_service_comes_back_only_where_a_bootstrap_could_work),
        };

        return cmocka_run_group_tests(tests, lone_node_setup, lone_node_teardown);
}
