/* What the history and the operator are told of a change of master: its cause, its length, and the outage. */
#include <string.h>

#include "tests/unit/failover/failover-trio.h"

/* The steps take two seconds together. */
static const struct failover_effect *entry(struct trio *t)
{
        forget(t);
        complete_promotion(let_pass(t, 2 * SEC));
        assert_int_equal(t->count[FAILOVER_HISTORY], 1);
        assert_true(t->last[FAILOVER_HISTORY].ok);
        return &t->last[FAILOVER_HISTORY];
}

/* It finds that it holds the lease. */
static void resuming(struct trio *t)
{
        new_process(t);
        grant(t, 1);
        line_up(t);
}

static void a_takeover_counts_from_when_the_lease_became_free(void **state)
{
        struct trio *t = *state;

        WITH(a_standby, free_lease(t, 1), t->view.now = instant_after(t->view.now, SEC),
             win_lease(t));
        assert_int_equal(entry(t)->took, 3 * SEC);
        WITH(a_standby, free_lease(t, 1), t->view.freed_at = INSTANT_NEVER, run_all(t),
             let_pass(t, SEC), grant(t, 1));
        assert_int_equal(entry(t)->took, 3 * SEC);
}

static void other_changes_count_from_their_first_step(void **state)
{
        struct trio *t = *state;

        assert_int_equal(entry(WITH(resuming, t->own->role = FAILOVER_ROLE_STANDBY))->took,
                         2 * SEC);

        WITH(a_master, switch_to(t, 2), see(t), let_pass(t, SEC),
             t->config.options.crash_restart = true);
        stop_database(t->own, FAILOVER_DATABASE_CRASHED);
        assert_int_equal(entry(t)->took, 2 * SEC);

        WITH(a_master, switch_to(t, 2), run_until(t, FAILOVER_STEP_DEMOTE), let_pass(t, SEC),
             lose(t, 2));
        assert_int_equal(entry(t)->took, 2 * SEC);
        assert_int_equal(t->last[FAILOVER_HISTORY].cause, FAILOVER_CAUSE_UNDONE);

        WITH(a_master, switch_to(t, 2), see(t), let_pass(t, SEC), withdraw_order(t), see(t),
             tell(t, FAILOVER_EVENT_RESTART));
        assert_int_equal(entry(finish(t, FAILOVER_STEP_CHECKPOINT))->took, 2 * SEC);
}

static void the_promotion_of_a_standby_cluster_is_a_first_master(void **state)
{
        struct trio *t = *state;

        WITH(a_standby, t->view.follows = true, free_lease(t, 1), win_lease(t), run_all(t),
             let_pass(t, 5 * SEC), t->view.follows = false);
        assert_int_equal(entry(t)->cause, FAILOVER_CAUSE_FIRST);
        assert_int_equal(t->last[FAILOVER_HISTORY].took, 2 * SEC);
}

static void a_service_that_was_removed_begins_with_a_first_master_again(void **state)
{
        struct trio *t = *state;

        WITH(a_standby, t->config.has_database = false, free_lease(t, NODE_NOBODY),
             t->view.holder = NODE_NOBODY);
        win_lease(t);
        assert_int_equal(entry(t)->cause, FAILOVER_CAUSE_FIRST);
}

/* Its data have nothing to do with the last master's, so an account of loss would be made up. */
static void a_database_that_the_operator_has_put_in_place_is_a_first_master(void **state)
{
        struct trio *t = *state;

        WITH(a_standby, t->view.paused = true, free_lease(t, NODE_NOBODY),
             tell(t, FAILOVER_EVENT_BOOTSTRAP), win_lease(t));
        assert_int_equal(entry(t)->cause, FAILOVER_CAUSE_FIRST);
        assert_string_equal(t->last[FAILOVER_HISTORY].account.from, "");
}

static bool makes_history(struct trio *t)
{
        forget(t);
        complete_promotion(see(t));
        return t->count[FAILOVER_HISTORY] > 0;
}

static void a_new_process_records_a_change_only_if_the_last_one_cannot_have_completed_it(
        void **state)
{
        struct trio *t = *state;

        assert_false(makes_history(WITH(resuming, t->own->database = FAILOVER_DATABASE_DOWN)));
        assert_false(makes_history(WITH(resuming, t->own->database = FAILOVER_DATABASE_STARTING,
                                        t->own->role = FAILOVER_ROLE_NONE)));
        assert_true(makes_history(WITH(resuming, t->own->database = FAILOVER_DATABASE_DOWN,
                                       t->own->role = FAILOVER_ROLE_NONE)));
        assert_true(makes_history(WITH(resuming, t->own->facts.crashed_at = 1)));
}

static uint64_t floor_after_claim(struct trio *t)
{
        t->view.sync =
                (struct sync_record){ .order = { .id = 1, .standbys = node_set_of(1), .number = 1 },
                                      .epoch = t->view.epoch,
                                      .master = 2,
                                      .members = node_set_of(1) | node_set_of(2),
                                      .copies = 1,
                                      .floor = 4000 };
        t->view.is_in_turn = true;
        free_lease(t, NODE_NOBODY);
        win_lease(t);
        assert_int_equal(t->last[FAILOVER_RECORD].record.master, 1);
        return t->last[FAILOVER_RECORD].record.floor;
}

/* The floor keeps out a standby that lacks acknowledged commits. */
static void a_takeover_lowers_the_floor_only_by_what_the_operator_has_given_up(void **state)
{
        struct trio *t = *state;

        assert_int_equal(floor_after_claim(WITH(a_standby, order(t, FAILOVER_ORDER_FAILOVER, 1))),
                         4000);
        assert_int_equal(floor_after_claim(WITH(a_standby, order(t, FAILOVER_ORDER_FAILOVER, 1),
                                                t->own->position.lsn = 3000)),
                         3000);
}

static void ordered(struct trio *t)
{
        a_standby(t);
        switch_to(t, 1);
        lose(t, 3);
}

static bool answer_tells_of_failover(struct trio *t, node_id reserved_for)
{
        free_lease(t, reserved_for);
        win_lease(t);
        complete_promotion(t);
        assert_answer(t, OUTCOME_DONE);
        return strstr(t->last[FAILOVER_END_ORDER].text, "by a failover") != NULL;
}

static void a_switchover_that_has_become_a_failover_says_so(void **state)
{
        struct trio *t = *state;

        assert_false(answer_tells_of_failover(WITH(ordered, AS_IT_IS), 1));
        assert_true(answer_tells_of_failover(WITH(ordered, AS_IT_IS), NODE_NOBODY));
        assert_true(answer_tells_of_failover(WITH(ordered, t->view.expired = true), NODE_NOBODY));
        assert_false(answer_tells_of_failover(WITH(ordered, t->config.has_database = false),
                                              NODE_NOBODY));
}

static void awaiting_first_commit(struct trio *t)
{
        ordered(t);
        free_lease(t, 1);
        win_lease(t);
        line_up(t);
        t->own->facts.awaits_commit = true;
        run_all(t);
}

static enum outcome answer_at_first_commit(struct trio *t)
{
        t->own->facts.awaits_commit = false;
        return answer(see(t));
}

static void the_first_commit_answers_only_the_order_that_has_made_this_master(void **state)
{
        struct trio *t = *state;

        assert_int_equal(answer_at_first_commit(WITH(awaiting_first_commit, AS_IT_IS)),
                         OUTCOME_DONE);
        assert_int_equal(answer_at_first_commit(WITH(awaiting_first_commit, withdraw_order(t))),
                         OUTCOMES);
        assert_int_equal(answer_at_first_commit(WITH(awaiting_first_commit, switch_to(t, 2))),
                         OUTCOMES);
        assert_int_equal(idle_time(WITH(awaiting_first_commit, AS_IT_IS)), 10 * SEC);
}

static void a_mastership_that_never_commits_leaves_no_answer_to_the_next(void **state)
{
        struct trio *t = *state;

        give_way_to(tell(WITH(awaiting_first_commit, AS_IT_IS), FAILOVER_EVENT_CLOSED), 2);
        switch_to(t, 3);
        free_lease(t, 1);
        win_lease(t);
        complete_promotion(t);
        assert_answer(t, OUTCOME_OVERTAKEN);
}

static void an_order_for_this_mastership_is_not_done_because_a_restart_is(void **state)
{
        struct trio *t = *state;

        run_until(tell(WITH(a_master, t->config.elastic_budget = SEC), FAILOVER_EVENT_RESTART),
                  FAILOVER_STEP_DEMOTE);
        t->own->elastic = (struct failover_elastic){ .state = FAILOVER_ELASTIC_HELD,
                                                     .epoch = t->view.epoch };
        switch_to(t, NODE_NOBODY);

        assert_int_equal(heir(t), 2);
        assert_answer(t, OUTCOMES);
}

/* --- Outages. The master's last report is five seconds old when this node makes its first commit. */

static usec_t outage_after_takeover(struct trio *t)
{
        see(t);
        t->silent = node_set_of(2) | node_set_of(3);
        let_pass(t, 5 * SEC);
        free_lease(t, 1);
        win_lease(t);
        complete_promotion(t);
        assert_true(t->last[FAILOVER_SERVED].ok);
        return t->last[FAILOVER_SERVED].took;
}

/* It was known to serve a second ago. */
static void a_second_later(struct trio *t)
{
        a_standby(t);
        t->view.now = instant_after(t->view.now, SEC);
}

static void an_outage_counts_from_the_last_sign_that_the_master_was_serving(void **state)
{
        struct trio *t = *state;

        assert_int_equal(outage_after_takeover(WITH(a_second_later, AS_IT_IS)), 5 * SEC);
        assert_int_equal(
                outage_after_takeover(WITH(a_second_later, t->db2->state = FAILOVER_SWITCHING)),
                5 * SEC);
        assert_int_equal(outage_after_takeover(WITH(a_second_later, t->config.has_database = false,
                                                    t->db2->database = FAILOVER_DATABASE_UNKNOWN)),
                         5 * SEC);
        assert_int_equal(outage_after_takeover(WITH(a_second_later, t->db2->epoch--)), 6 * SEC);
}

static void renewed_after(struct trio *t, usec_t length)
{
        t->view.recorded_at = instant_after(t->view.now, length);
}

static void a_renewal_is_such_a_sign_only_right_after_a_report_that_all_is_well(void **state)
{
        struct trio *t = *state;

        assert_int_equal(outage_after_takeover(WITH(a_second_later, renewed_after(t, 200 * MSEC))),
                         4800 * MSEC);
        assert_int_equal(outage_after_takeover(WITH(a_second_later, renewed_after(t, SEC))),
                         5 * SEC);
        assert_int_equal(outage_after_takeover(WITH(a_second_later, renewed_after(t, 200 * MSEC),
                                                    t->db2->outage = 3 * SEC)),
                         8 * SEC);
        assert_int_equal(outage_after_takeover(WITH(a_second_later, renewed_after(t, 200 * MSEC),
                                                    t->db2->state = FAILOVER_RESTARTING)),
                         6 * SEC);
}

static usec_t outage(struct trio *t)
{
        return failover_outage(see(t)->f, &t->view);
}

static void the_master_reports_an_outage_at_once_and_for_as_long_as_clients_wait(void **state)
{
        struct trio *t = *state;

        WITH(a_master, lose_both(t), t->view.paused = true,
             t->view.now = instant_after(t->view.now, 5 * SEC));
        t->own->database = FAILOVER_DATABASE_HUNG;
        assert_int_not_equal(outage(t), 0);
        assert_int_not_equal(t->count[FAILOVER_REPORT], 0);
        assert_int_equal(outage(let_pass(t, SEC)), SEC);

        /* It answers again, but commits still wait. */
        t->own->database = FAILOVER_DATABASE_RUNNING;
        t->own->facts.since_commit = 3 * SEC;
        assert_int_equal(outage(t), 3 * SEC);
        t->own->facts.since_commit = 0;
        assert_int_equal(outage(t), 0);

        assert_int_equal(outage(let_pass(WITH(a_master, t->own->writable = false), SEC)), SEC);
        assert_int_equal(outage(let_pass(WITH(a_standby, lose(t, 2)), SEC)), 0);
}

static void clients_are_served_during_before_demote_and_by_the_leader_of_a_standby_cluster(
        void **state)
{
        struct trio *t = *state;

        WITH(a_master, set_hook(t, FAILOVER_STEP_BEFORE_DEMOTE, 5 * SEC), switch_to(t, 2));
        assert_int_equal(outage(let_pass(run_until(t, FAILOVER_STEP_BEFORE_DEMOTE), SEC)), 0);

        WITH(a_standby, t->view.follows = true, free_lease(t, 1), win_lease(t), run_all(t));
        assert_int_equal(outage(let_pass(t, SEC)), 0);
}

static void a_master_that_nobody_has_reached_has_ended_no_outage(void **state)
{
        struct trio *t = *state;

        assert_int_equal(
                outage_after_takeover(WITH(a_standby, t->config.options.tests_reach = true)),
                5 * SEC);
        t->view.reach =
                (struct reach_verdicts){ .epoch = t->view.epoch,
                                         .question = failover_reach_report(t->f, &t->view).question,
                                         .master = REACH_FAILED };
        assert_int_equal(outage(let_pass(t, SEC)), 6 * SEC);
}

static void a_master_that_never_commits_names_no_length(void **state)
{
        struct trio *t = *state;

        tell(let_pass(WITH(awaiting_first_commit, AS_IT_IS), SEC), FAILOVER_EVENT_CLOSED);
        assert_int_equal(t->count[FAILOVER_SERVED], 1);
        assert_int_equal(t->last[FAILOVER_SERVED].took, 0);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                TRIO_TEST(a_takeover_counts_from_when_the_lease_became_free),
                TRIO_TEST(other_changes_count_from_their_first_step),
                TRIO_TEST(the_promotion_of_a_standby_cluster_is_a_first_master),
                TRIO_TEST(a_service_that_was_removed_begins_with_a_first_master_again),
                TRIO_TEST(a_database_that_the_operator_has_put_in_place_is_a_first_master),
                TRIO_TEST(
                        a_new_process_records_a_change_only_if_the_last_one_cannot_have_completed_it),
                TRIO_TEST(a_takeover_lowers_the_floor_only_by_what_the_operator_has_given_up),
                TRIO_TEST(a_switchover_that_has_become_a_failover_says_so),
                TRIO_TEST(the_first_commit_answers_only_the_order_that_has_made_this_master),
                TRIO_TEST(a_mastership_that_never_commits_leaves_no_answer_to_the_next),
                TRIO_TEST(an_order_for_this_mastership_is_not_done_because_a_restart_is),
                TRIO_TEST(an_outage_counts_from_the_last_sign_that_the_master_was_serving),
                TRIO_TEST(a_renewal_is_such_a_sign_only_right_after_a_report_that_all_is_well),
                TRIO_TEST(the_master_reports_an_outage_at_once_and_for_as_long_as_clients_wait),
                TRIO_TEST(
                        clients_are_served_during_before_demote_and_by_the_leader_of_a_standby_cluster),
                TRIO_TEST(a_master_that_nobody_has_reached_has_ended_no_outage),
                TRIO_TEST(a_master_that_never_commits_names_no_length),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
