/* Unlogged tables and logical slots, which only a failure or the operator's consent may cost. */
#include <string.h>

#include "election/base/words.h"
#include "tests/unit/failover/failover-trio.h"

static void unlogged(struct trio *t)
{
        words_print(t->own->facts.unlogged, FACT_TEXT_SIZE, "carts");
}

static void local_slot(struct trio *t)
{
        words_print(t->own->facts.local_slots, FACT_TEXT_SIZE, "debezium");
}

static void failover_slot(struct trio *t)
{
        t->own->facts.failover_slots = 1;
}

static void (*const costs[])(struct trio *t) = { unlogged, local_slot, failover_slot };

enum { COSTS = sizeof(costs) / sizeof(costs[0]) };

static void outdated(struct trio *t)
{
        a_master(t);
        t->config.options.upgrade_restart = t->own->facts.outdated = true;
}

static void outranked(struct trio *t)
{
        a_master(t);
        t->config.options.failback = true;
        t->db2->priority = 1;
}

static void new_programs_restart_a_master_that_has_something_to_lose(void **state)
{
        struct trio *t = *state;

        for (size_t i = 0; i < COSTS; i++) {
                assert_int_equal(idle_time(WITH(outdated, costs[i](t))), 5 * SEC);
                assert_state(run_until(t, FAILOVER_STEP_RESTART), FAILOVER_RESTARTING);
                assert_int_equal(heir(t), 1);
                assert_int_equal(t->last[FAILOVER_HISTORY].account.departure.trigger,
                                 TRIGGER_UPGRADE);
        }
        (void)idle_time(WITH(outdated, unlogged(t)));
        assert_int_equal(idle_time(botch(t, FAILOVER_STEP_CHECKPOINT)), 600 * SEC);
}

static void a_failback_waits_until_it_costs_nothing(void **state)
{
        struct trio *t = *state;

        for (size_t i = 0; i < COSTS; i++) {
                assert_int_equal(idle_time(WITH(outranked, costs[i](t))), NEVER);
                t->own->facts = (struct database_facts){ 0 };
                assert_int_equal(heir(t), 2);
        }
}

static void a_drain_and_a_switchover_need_consent(void **state)
{
        struct trio *t = *state;

        for (size_t i = 0; i < COSTS; i++) {
                WITH(a_master, costs[i](t), begin_drain(t, FAILOVER_DRAIN_MOVE, 60 * SEC),
                     t->view.drain_is_forced = true);
                assert_int_equal(heir(t), 1);
                assert_non_null(strstr(failover_stays(t->f), "--yes"));
                begin_drain(t, FAILOVER_DRAIN_MOVE, 60 * SEC);
                t->view.drain_accepts_loss = true;
                assert_int_equal(heir(t), 2);
        }
        assert_answer(see(WITH(a_master, unlogged(t), switch_to(t, 2))), OUTCOME_REFUSED);
        assert_int_equal(heir(WITH(a_master, unlogged(t), switch_to(t, 2),
                                   t->view.order.accepts_loss = true)),
                         2);
        assert_int_equal(heir(WITH(a_master, unlogged(t), order(t, FAILOVER_ORDER_FAILOVER, 2))),
                         2);
}

static void a_table_that_appears_while_clients_are_served_calls_it_off(void **state)
{
        struct trio *t = *state;

        unlogged(see(WITH(a_master, switch_to(t, 2))));
        assert_int_equal(heir(t), 1);
        assert_answer(t, OUTCOME_REFUSED);

        unlogged(see(WITH(outranked, AS_IT_IS)));
        assert_int_equal(heir(t), 1);

        WITH(a_master, set_hook(t, FAILOVER_STEP_BEFORE_DEMOTE, SEC), switch_to(t, 2));
        unlogged(run_until(t, FAILOVER_STEP_BEFORE_DEMOTE));
        assert_int_equal(heir(t), 1);

        unlogged(see(WITH(a_master, begin_drain(t, FAILOVER_DRAIN_STOP, 60 * SEC))));
        assert_int_equal(heir(t), NODE_NOBODY);
}

static void a_fault_moves_the_service_all_the_same(void **state)
{
        struct trio *t = *state;

        (void)idle_time(WITH(a_master, unlogged(t), t->view.unaddressed = true));
        assert_int_equal(heir(t), 2);
}

static void a_stop_asks_the_standbys_to_wait(void **state)
{
        struct trio *t = *state;

        for (size_t i = 0; i < COSTS; i++) {
                WITH(a_master, costs[i](t), begin_drain(t, FAILOVER_DRAIN_STOP, 60 * SEC));
                assert_int_equal(heir(t), NODE_NOBODY);
                assert_true(failover_asks_to_be_awaited(t->f, &t->view));
        }
        stop_database(t->own, FAILOVER_DATABASE_CRASHED);
        assert_false(failover_asks_to_be_awaited(t->f, &t->view));
        WITH(a_master, lose_both(t), begin_drain(t, FAILOVER_DRAIN_STOP, 60 * SEC));
        assert_int_equal(heir(t), NODE_NOBODY);
        assert_false(failover_asks_to_be_awaited(t->f, &t->view));
}

static usec_t time_until(struct trio *t, enum failover_state wanted)
{
        usec_t time = 0;

        for (see(t); failover_state(t->f) != wanted && time < 100 * SEC; time += SEC)
                let_pass(t, SEC);
        return time;
}

static void stopping(struct trio *t)
{
        a_master(t);
        stop_database(t->own, FAILOVER_DATABASE_STOPPING);
        t->own->facts.transfers_tail = t->db2->facts.transfers_tail = true;
        t->own->facts.tail_secret[0] = t->db2->facts.tail_secret[0] = 'x';
}

static void a_stop_by_others_is_waited_for_but_no_crash(void **state)
{
        struct trio *t = *state;

        assert_int_equal(time_until(WITH(stopping, AS_IT_IS), FAILOVER_DEMOTING), 0);
        assert_int_equal(time_until(WITH(stopping, unlogged(t)), FAILOVER_DEMOTING), 30 * SEC);
        assert_int_equal(
                time_until(WITH(stopping, t->own->facts.examining = true), FAILOVER_DEMOTING),
                30 * SEC);
        assert_int_equal(time_until(WITH(stopping, unlogged(t), t->own->facts.crashed_at = 1),
                                    FAILOVER_DEMOTING),
                         0);
        assert_false(runs(see(WITH(stopping, unlogged(t), t->own->database = FAILOVER_DATABASE_DOWN,
                                   t->own->facts.clean = true)),
                          FAILOVER_STEP_RESTART));
        assert_int_equal(time_until(t, FAILOVER_RESTARTING), 2 * SEC);
        assert_int_equal(time_until(WITH(stopping, unlogged(t), lose_both(t)), FAILOVER_RESTARTING),
                         30 * SEC);
}

static void awaited(struct trio *t)
{
        a_standby(t);
        free_lease(t, NODE_NOBODY);
        lose(t, 3);
        t->db2->conditions = CONDITION_AWAITED;
}

static void a_standby_waits_for_the_last_master_up_to_the_limit(void **state)
{
        struct trio *t = *state;

        run_all(WITH(awaited, AS_IT_IS));
        t->db2->conditions = 0; /* it has rebooted */
        assert_in_range(time_until(t, FAILOVER_CAMPAIGNING), 30 * SEC, 31 * SEC);
        assert_in_range(
                time_until(run_all(WITH(awaited, t->db2->conditions = 0)), FAILOVER_CAMPAIGNING), 0,
                SEC);
        run_all(WITH(awaited, AS_IT_IS));
        t->db2->yielded = FAILOVER_CAUSE_UNHEALTHY;
        assert_in_range(time_until(t, FAILOVER_CAMPAIGNING), 0, SEC);
}

/* All machines have been started, and this one was the master. */
static void returned(struct trio *t)
{
        new_process(t);
        grant(t, 1);
        line_up(t);
        free_lease(t, NODE_NOBODY);
        unlogged(t);
        t->own->facts.resumable = t->own->facts.clean = true;
        t->view.has_recorded = true;
        t->view.recorded = t->own->position;
        t->db2->position.lsn += 120;
}

static bool starts_in_place(struct trio *t)
{
        let_pass(t, 3 * SEC);
        if (runs(t, FAILOVER_STEP_START))
                return false;
        assert_state(t, FAILOVER_CAMPAIGNING);
        grant(t, 1);
        t->view.is_in_turn = true;
        return step_of(see(t), FAILOVER_STEP_PROMOTE)->for_restart;
}

static void the_last_master_starts_as_the_primary_only_with_the_latest_data(void **state)
{
        struct trio *t = *state;

        assert_true(starts_in_place(WITH(returned, t->config.ttl = 60 * SEC)));
        assert_false(starts_in_place(WITH(returned, t->own->facts.resumable = false)));
        assert_false(starts_in_place(WITH(returned, t->view.recorded.lsn++)));
        assert_false(starts_in_place(WITH(returned, t->view.has_recorded = false)));
        assert_false(starts_in_place(WITH(returned, t->db2->position.lsn += 120)));
        assert_false(starts_in_place(WITH(returned, t->db2->position.timeline++)));
        assert_false(starts_in_place(WITH(returned, t->view.holder = 2)));
}

static void a_last_master_that_is_back_with_less_listens_for_its_standbys(void **state)
{
        struct trio *t = *state;

        WITH(returned, lose_both(t), t->db2->known = t->db3->known = false,
             *t->own = standby(1, 4999), t->config.options.max_loss = 1);
        t->own->streaming = false;
        assert_state(run_all(t), FAILOVER_CANDIDATE);
        assert_non_null(strstr(failover_waits(t->f), "to hear from db2"));
        assert_string_equal(failover_waits(let_pass(t, 2 * t->config.report_interval)->f), "");
}

static void it_starts_as_a_standby_if_another_node_has_had_the_lease_since(void **state)
{
        struct trio *t = *state;

        (void)time_until(WITH(returned, AS_IT_IS), FAILOVER_CAMPAIGNING);
        grant(t, 1);
        assert_false(step_of(see(t), FAILOVER_STEP_PROMOTE)->for_restart);
}

static const struct failover_account *account_of_takeover(struct trio *t)
{
        free_lease(see(t), 1);
        t->db2->facts.failover_slots = 0;
        win_lease(t);
        complete_promotion(t);
        return &t->last[FAILOVER_HISTORY].account;
}

static void the_account_of_a_change_has_its_cost(void **state)
{
        struct trio *t = *state;

        assert_false(account_of_takeover(WITH(a_standby, AS_IT_IS))->has_emptied);
        assert_false(t->last[FAILOVER_HISTORY].account.has_stranded);
        assert_true(
                account_of_takeover(WITH(a_standby, t->db2->facts.unlogged[0] = 'x'))->has_emptied);
        assert_true(account_of_takeover(WITH(a_standby, t->db2->facts.local_slots[0] = 'x'))
                            ->has_stranded);
        assert_true(account_of_takeover(WITH(a_standby, t->db2->facts.failover_slots = 1))
                            ->has_stranded);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                TRIO_TEST(new_programs_restart_a_master_that_has_something_to_lose),
                TRIO_TEST(a_failback_waits_until_it_costs_nothing),
                TRIO_TEST(a_drain_and_a_switchover_need_consent),
                TRIO_TEST(a_table_that_appears_while_clients_are_served_calls_it_off),
                TRIO_TEST(a_fault_moves_the_service_all_the_same),
                TRIO_TEST(a_stop_asks_the_standbys_to_wait),
                TRIO_TEST(a_stop_by_others_is_waited_for_but_no_crash),
                TRIO_TEST(a_standby_waits_for_the_last_master_up_to_the_limit),
                TRIO_TEST(the_last_master_starts_as_the_primary_only_with_the_latest_data),
                TRIO_TEST(it_starts_as_a_standby_if_another_node_has_had_the_lease_since),
                TRIO_TEST(a_last_master_that_is_back_with_less_listens_for_its_standbys),
                TRIO_TEST(the_account_of_a_change_has_its_cost),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
