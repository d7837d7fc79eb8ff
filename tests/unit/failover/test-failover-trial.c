/* The end of a switchover: tests from outside, the way back, and the operator's answer. See docs/design/reach.md. */
#include <string.h>

#include "tests/unit/failover/failover-trio.h"

static struct reach_report report(const struct trio *t)
{
        return failover_reach_report(t->f, &t->view);
}

/* The members have answered this node's last question. */
static struct trio *judge(struct trio *t, enum reach_verdict verdict)
{
        t->view.reach.epoch = t->view.epoch;
        t->view.reach.question = report(t).question;
        t->view.reach.master = verdict;
        return see(t);
}

/* --- On the old master */

static void ordered(struct trio *t)
{
        a_master(t);
        t->config.options.tests_reach = true;
        switch_to(t, 2);
}

static usec_t wait_for_test(struct trio *t)
{
        return failover_is_preparing(finish(see(t), FAILOVER_STEP_CHECKPOINT)->f) ? idle_time(t)
                                                                                  : 0;
}

static void the_master_waits_six_seconds_for_a_test_that_could_change_its_mind(void **state)
{
        struct trio *t = *state;

        assert_int_equal(wait_for_test(WITH(ordered, AS_IT_IS)), 6 * SEC);
        assert_int_equal(heir(t), 2);
        assert_int_equal(wait_for_test(WITH(ordered, t->view.order.is_forced = true)), 0);
        assert_int_equal(wait_for_test(WITH(ordered, withdraw_order(t),
                                            begin_drain(t, FAILOVER_DRAIN_STOP, NEVER))),
                         0);
}

static void an_answer_from_another_mastership_does_not_count(void **state)
{
        struct trio *t = *state;

        finish(see(WITH(ordered, AS_IT_IS)), FAILOVER_STEP_CHECKPOINT);
        t->view.reach = (struct reach_verdicts){ .epoch = t->view.epoch - 1,
                                                 .question = report(t).question,
                                                 .standbys[2] = REACH_PASSED };
        assert_true(failover_is_preparing(see(t)->f));
        assert_state(judge(t, REACH_PASSED), FAILOVER_SWITCHING);
}

static void a_master_that_is_not_well_waits_for_a_test_of_its_target_too(void **state)
{
        struct trio *t = *state;

        WITH(ordered, t->own->checks.color = FAILOVER_RED);
        assert_state(see(t), FAILOVER_MASTER);
        assert_state(judge(t, REACH_PASSED), FAILOVER_SWITCHING);

        WITH(ordered, withdraw_order(t), t->own->checks.color = FAILOVER_RED,
             t->config.options.health_failover = true);
        assert_state(see(t), FAILOVER_MASTER);
        t->view.reach.standbys[2] = REACH_FAILED;
        assert_int_equal(heir(judge(t, REACH_PASSED)), 3);
}

/* --- On the new master */

/* Node 2 is about to release the lease for this one. */
static void chosen(struct trio *t)
{
        a_standby(t);
        t->config.options.tests_reach = true;
        switch_to(t, 1);
}

static struct trio *take_lease(struct trio *t, node_id reserved_for)
{
        free_lease(reload(t), reserved_for);
        win_lease(t);
        return t;
}

static struct trio *take_over(struct trio *t)
{
        complete_promotion(take_lease(t, 1));
        return t;
}

static void on_trial(struct trio *t)
{
        chosen(t);
        take_over(t);
}

/* It has failed the test, and the old master is not a standby yet. */
static void returning(struct trio *t)
{
        on_trial(t);
        t->db2->streaming = false;
        assert_int_equal(report(judge(t, REACH_FAILED)).returns_to, 2);
}

static bool is_settled(const struct trio *t)
{
        return failover_state(t->f) == FAILOVER_MASTER && !report(t).is_on_trial &&
               report(t).returns_to == NODE_NOBODY;
}

static void every_change_is_on_trial_but_a_forced_failover(void **state)
{
        struct trio *t = *state;

        assert_true(report(take_lease(WITH(chosen, AS_IT_IS), 1)).is_on_trial);
        assert_true(report(take_lease(WITH(chosen, AS_IT_IS), NODE_NOBODY)).is_on_trial);
        assert_false(report(take_lease(WITH(chosen, order(t, FAILOVER_ORDER_FAILOVER, 1)), 1))
                             .is_on_trial);
        assert_true(report(take_lease(WITH(chosen, t->db2->yielded = FAILOVER_CAUSE_ADDRESS), 1))
                            .is_on_trial);
        assert_false(report(WITH(chosen, t->config.options.tests_reach = false)).is_tested);
}

static void the_command_succeeds_only_when_another_member_has_reached_the_new_master(void **state)
{
        struct trio *t = *state;

        assert_true(report(WITH(on_trial, AS_IT_IS)).is_on_trial);
        assert_answer(t, OUTCOMES);
        assert_answer(judge(t, REACH_PASSED), OUTCOME_DONE);
        assert_true(is_settled(t));

        assert_int_equal(idle_time(WITH(on_trial, AS_IT_IS)), 10 * SEC);
        assert_answer(t, OUTCOME_FAILED);
        assert_true(is_settled(t));
}

static void nothing_stops_the_way_back(void **state)
{
        struct trio *t = *state;

        returning(t);
        t->view.paused = t->db2->streaming = true;
        t->view.reach.standbys[2] = REACH_FAILED;
        set_hook(t, FAILOVER_STEP_BEFORE_DEMOTE, SEC);
        assert_int_equal(heir(botch(see(t), FAILOVER_STEP_BEFORE_DEMOTE)), 2);
        assert_true(report(t).is_on_trial);

        /* The old master still has to learn why it has the service again. */
        give_way_to(t, 2);
        assert_int_equal(report(t).returns_to, 2);
        assert_false(report(t).is_on_trial);
        withdraw_order(t);
        t->view.paused = false;
        complete_promotion(take_lease(t, NODE_NOBODY));
        assert_true(is_settled(judge(t, REACH_PASSED)));
}

static void the_service_stays_if_a_member_reaches_it_after_all(void **state)
{
        struct trio *t = *state;

        assert_answer(judge(WITH(returning, AS_IT_IS), REACH_PASSED), OUTCOME_DONE);
        assert_true(is_settled(t));
        assert_answer(judge(WITH(returning, AS_IT_IS), REACH_DISPUTED), OUTCOME_DONE);
        assert_state(judge(WITH(returning, t->db2->streaming = true), REACH_PENDING),
                     FAILOVER_MASTER);
}

static void the_command_fails_if_the_way_back_is_closed(void **state)
{
        struct trio *t = *state;

        assert_int_equal(idle_time(WITH(returning, t->db3->streaming = false)), 30 * SEC);
        assert_answer(t, OUTCOME_FAILED);
        assert_true(is_settled(t));

        /* It is tried only once. */
        run_until(WITH(returning, t->db2->streaming = true), FAILOVER_STEP_DEMOTE);
        lose(t, 2);
        assert_true(is_settled(run_all(t)));
        assert_answer(t, OUTCOME_FAILED);
}

static bool goes_back(struct trio *t)
{
        return failover_state(judge(t, REACH_FAILED)->f) == FAILOVER_SWITCHING &&
               report(t).returns_to == 2;
}

static struct trio *hear_of_old_master(struct trio *t, enum reach_verdict verdict)
{
        t->view.reach.master = verdict;
        return see(t);
}

static void the_service_does_not_go_back_to_a_master_that_has_failed_the_test_itself(void **state)
{
        struct trio *t = *state;

        assert_true(goes_back(WITH(on_trial, AS_IT_IS)));
        assert_false(goes_back(WITH(on_trial, t->db2->reach.returns_to = 1)));

        /* Its shutdown does not erase that verdict, but a better one does. */
        hear_of_old_master(WITH(chosen, AS_IT_IS), REACH_FAILED);
        hear_of_old_master(t, REACH_PENDING);
        assert_false(goes_back(take_over(hear_of_old_master(t, REACH_UNTESTED))));
        hear_of_old_master(WITH(chosen, AS_IT_IS), REACH_FAILED);
        assert_true(goes_back(take_over(hear_of_old_master(t, REACH_PASSED))));
}

/* Node 2 has crashed. */
static void failed_over(struct trio *t)
{
        chosen(t);
        withdraw_order(t);
        complete_promotion(take_lease(t, NODE_NOBODY));
        t->db2->streaming = false;
}

static node_id way_on(struct trio *t)
{
        return report(judge(t, REACH_FAILED)).returns_to;
}

static void a_failover_that_nobody_reaches_is_followed_by_a_switchover(void **state)
{
        struct trio *t = *state;

        assert_int_equal(way_on(WITH(failed_over, AS_IT_IS)), 3);
        assert_int_equal(heir(t), 3);
        assert_int_equal(way_on(judge(WITH(failed_over, AS_IT_IS), REACH_UNTESTED)), 3);
        assert_int_equal(way_on(judge(WITH(failed_over, AS_IT_IS), REACH_PASSED)), NODE_NOBODY);
        assert_true(is_settled(judge(WITH(failed_over, AS_IT_IS), REACH_UNKNOWN)));
        assert_int_equal(way_on(WITH(failed_over, t->view.paused = true)), NODE_NOBODY);
        assert_int_equal(way_on(WITH(failed_over, t->view.reach.standbys[3] = REACH_FAILED)),
                         NODE_NOBODY);
        assert_int_equal(way_on(WITH(failed_over, t->db3->reach.returns_to = 2)), NODE_NOBODY);

        /* The old master comes back much later. */
        assert_int_equal(way_on(let_pass(t, 300 * SEC)), NODE_NOBODY);
        t->db2->streaming = true;
        assert_int_equal(way_on(t), 2);
}

static void a_switchover_does_not_go_to_other_virtual_ips(void **state)
{
        struct trio *t = *state;

        WITH(ordered, t->own->vips_digest = 5, t->db2->vips_digest = 6);
        assert_answer(see(t), OUTCOME_REFUSED);
        WITH(ordered, t->own->vips_digest = 5, t->db2->vips_digest = 6,
             t->view.reach.master = REACH_FAILED);
        assert_true(failover_is_preparing(see(t)->f));
}

static void a_forced_change_stays_whatever_the_test_says(void **state)
{
        struct trio *t = *state;

        assert_answer(judge(take_over(WITH(chosen, t->db2->reach.is_final = true)), REACH_FAILED),
                      OUTCOME_DONE);
        assert_true(is_settled(t));
        assert_answer(judge(take_over(WITH(chosen, t->db2->reach.is_final = true)), REACH_PASSED),
                      OUTCOME_DONE);
}

static void another_change_of_master_ends_the_trial(void **state)
{
        struct trio *t = *state;

        assert_true(is_settled(see(WITH(returning, switch_to(t, 3)))));
        see(WITH(returning, switch_to(t, 3), t->own->unhealthy = true));
        assert_false(report(judge(t, REACH_FAILED)).is_on_trial);

        run_all(WITH(returning, tell(t, FAILOVER_EVENT_CLOSED)));
        give_way_to(t, 3);
        assert_int_equal(report(t).returns_to, NODE_NOBODY);
}

/* --- With an elastic IP */

static void awaiting_the_cloud(struct trio *t)
{
        chosen(t);
        t->config.elastic_budget = 100 * SEC;
        take_lease(t, 1);
        line_up(t);
        t->own->elastic.state = t->db2->elastic.state = FAILOVER_ELASTIC_NOT_HELD;
        run_all(t);
}

static struct trio *hear_of_address(struct trio *t, enum failover_elastic_state state,
                                    uint64_t epoch)
{
        t->own->elastic.state = state;
        t->own->elastic.epoch = epoch;
        return see(t);
}

static void the_test_begins_when_the_cloud_has_moved_the_address_and_may_fail_for_a_minute(
        void **state)
{
        struct trio *t = *state;

        hear_of_address(WITH(awaiting_the_cloud, AS_IT_IS), FAILOVER_ELASTIC_HELD, 0);
        hear_of_address(t, FAILOVER_ELASTIC_NOT_HELD, t->view.epoch);
        assert_int_equal(report(t).question, 0);
        assert_true(report(t).is_on_trial);
        assert_int_not_equal(
                report(hear_of_address(t, FAILOVER_ELASTIC_HELD, t->view.epoch)).question, 0);
        assert_int_equal(idle_time(judge(t, REACH_FAILED)), 60 * SEC);
        assert_int_equal(heir(t), 2);
}

static void there_is_no_test_of_an_address_that_does_not_arrive(void **state)
{
        struct trio *t = *state;

        assert_true(report(let_pass(WITH(awaiting_the_cloud, AS_IT_IS), 99 * SEC)).is_on_trial);
        assert_false(report(let_pass(t, SEC)).is_on_trial);

        WITH(awaiting_the_cloud, lose_both(t), t->own->elastic.is_stuck = true);
        assert_true(report(see(t)).is_on_trial); /* that is from an earlier mastership */
        assert_answer(t, OUTCOMES);
        assert_false(
                report(hear_of_address(t, FAILOVER_ELASTIC_NOT_HELD, t->view.epoch)).is_on_trial);
        assert_answer(t, OUTCOME_FAILED);
}

static void a_switchover_to_any_node_waits_for_the_address_too(void **state)
{
        struct trio *t = *state;

        WITH(chosen, t->config.options.tests_reach = false, t->config.elastic_budget = 100 * SEC,
             switch_to(t, NODE_NOBODY));
        line_up(take_lease(t, 1));
        t->own->elastic = (struct failover_elastic){ .state = FAILOVER_ELASTIC_NOT_HELD,
                                                     .epoch = t->view.epoch };
        assert_answer(run_all(t), OUTCOMES);
        assert_answer(hear_of_address(t, FAILOVER_ELASTIC_HELD, t->view.epoch), OUTCOME_DONE);
}

/* --- Back on the old master */

static void handed_over(struct trio *t)
{
        a_master(t);
        switch_to(t, NODE_NOBODY);
        give_way_to(run_all(t), 2);
}

static enum outcome answer_on_return(struct trio *t)
{
        line_up(take_lease(t, 1));
        t->own->elastic.state = FAILOVER_ELASTIC_NOT_HELD;
        return answer(run_all(t));
}

static void a_switchover_whose_master_is_back_is_undone_even_if_it_had_no_target(void **state)
{
        struct trio *t = *state;

        assert_int_equal(answer_on_return(WITH(handed_over, AS_IT_IS)), OUTCOME_UNDONE);
        assert_int_equal(answer_on_return(WITH(handed_over, t->view.order_from = NODE_NOBODY)),
                         OUTCOME_UNDONE);
}

static void a_forced_failover_whose_old_master_is_back_is_not_undone(void **state)
{
        struct trio *t = *state;

        assert_int_equal(
                answer_on_return(WITH(handed_over, t->view.order.type = FAILOVER_ORDER_FAILOVER,
                                      t->view.order.target = 2)),
                OUTCOME_OVERTAKEN);
}

static bool rejoins_in_a_pause(struct trio *t)
{
        t->view.paused = true;
        t->own->streaming = false;
        return runs(see(t), FAILOVER_STEP_REJOIN);
}

static void in_a_pause_the_old_master_rejoins_only_for_the_way_back(void **state)
{
        struct trio *t = *state;

        assert_false(rejoins_in_a_pause(WITH(handed_over, AS_IT_IS)));
        assert_true(rejoins_in_a_pause(WITH(handed_over, t->db2->reach.returns_to = 1)));
        assert_true(rejoins_in_a_pause(WITH(handed_over, t->db2->elastic.is_stuck = true)));
        assert_false(rejoins_in_a_pause(
                WITH(handed_over, t->db2->elastic.is_stuck = true, withdraw_order(t))));
        WITH(handed_over, t->db2->elastic.is_stuck = t->view.paused = true,
             free_lease(t, NODE_NOBODY));
        assert_int_equal(idle_time(t), NEVER);
}

static void refused_on(struct trio *t, node_id node)
{
        t->view.reports[node].elastic.is_stuck = true;
        t->view.reports[node].yielded = FAILOVER_CAUSE_ADDRESS;
}

/* The reports of the others stay as they are. */
static struct trio *take_over_alone(struct trio *t)
{
        take_lease(t, 1);
        *t->own = primary(t->view.epoch, 5000);
        return run_all(t);
}

static bool is_blamed_on_db2(struct trio *t)
{
        assert_answer(take_over_alone(t), OUTCOME_UNDONE);
        return strstr(t->last[FAILOVER_END_ORDER].text, "db2") != NULL;
}

static void back_without_the_address(struct trio *t)
{
        handed_over(t);
        refused_on(t, 2);
}

static void the_operator_learns_which_node_the_cloud_has_refused(void **state)
{
        struct trio *t = *state;

        assert_true(is_blamed_on_db2(WITH(back_without_the_address, AS_IT_IS)));
        assert_true(is_blamed_on_db2(WITH(back_without_the_address, t->view.order.target = 2)));
        assert_false(is_blamed_on_db2(WITH(back_without_the_address, t->view.order.target = 3)));
        assert_false(
                is_blamed_on_db2(WITH(back_without_the_address, t->db2->elastic.is_stuck = false)));
        assert_false(is_blamed_on_db2(
                WITH(back_without_the_address, t->db2->yielded = FAILOVER_CAUSE_NONE)));
}

static void ordered_to_db3(struct trio *t)
{
        a_standby(t);
        switch_to(t, 3);
}

/* "Undone" would say that the old master serves again. */
static void a_switchover_that_ends_on_a_third_node_is_overtaken(void **state)
{
        struct trio *t = *state;

        assert_answer(take_over_alone(WITH(ordered_to_db3, refused_on(t, 3))), OUTCOME_OVERTAKEN);
        assert_answer(take_over_alone(WITH(ordered_to_db3, t->db2->yielded = FAILOVER_CAUSE_ADDRESS,
                                           t->db2->reach.returns_to = 1)),
                      OUTCOME_OVERTAKEN);
        assert_answer(take_over_alone(WITH(ordered_to_db3, withdraw_order(t))), OUTCOMES);
}

static void an_old_way_back_does_not_explain_a_later_change(void **state)
{
        struct trio *t = *state;

        take_over_alone(WITH(a_standby, t->db3->reach.returns_to = 1));
        assert_string_equal(failover_stays(t->f), "");
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                TRIO_TEST(the_master_waits_six_seconds_for_a_test_that_could_change_its_mind),
                TRIO_TEST(a_master_that_is_not_well_waits_for_a_test_of_its_target_too),
                TRIO_TEST(an_answer_from_another_mastership_does_not_count),
                TRIO_TEST(every_change_is_on_trial_but_a_forced_failover),
                TRIO_TEST(the_command_succeeds_only_when_another_member_has_reached_the_new_master),
                TRIO_TEST(nothing_stops_the_way_back),
                TRIO_TEST(the_service_stays_if_a_member_reaches_it_after_all),
                TRIO_TEST(the_command_fails_if_the_way_back_is_closed),
                TRIO_TEST(the_service_does_not_go_back_to_a_master_that_has_failed_the_test_itself),
                TRIO_TEST(a_failover_that_nobody_reaches_is_followed_by_a_switchover),
                TRIO_TEST(a_switchover_does_not_go_to_other_virtual_ips),
                TRIO_TEST(a_forced_change_stays_whatever_the_test_says),
                TRIO_TEST(another_change_of_master_ends_the_trial),
                TRIO_TEST(
                        the_test_begins_when_the_cloud_has_moved_the_address_and_may_fail_for_a_minute),
                TRIO_TEST(there_is_no_test_of_an_address_that_does_not_arrive),
                TRIO_TEST(a_switchover_to_any_node_waits_for_the_address_too),
                TRIO_TEST(a_switchover_whose_master_is_back_is_undone_even_if_it_had_no_target),
                TRIO_TEST(a_forced_failover_whose_old_master_is_back_is_not_undone),
                TRIO_TEST(in_a_pause_the_old_master_rejoins_only_for_the_way_back),
                TRIO_TEST(the_operator_learns_which_node_the_cloud_has_refused),
                TRIO_TEST(a_switchover_that_ends_on_a_third_node_is_overtaken),
                TRIO_TEST(an_old_way_back_does_not_explain_a_later_change),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
