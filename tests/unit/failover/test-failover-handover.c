/* A switchover on the old master: who gets the lease, when, and what calls it off. See docs/design/waits.md. */
#include "tests/unit/failover/failover-trio.h"

static void ordered(struct trio *t)
{
        a_master(t);
        switch_to(t, 2);
}

static void preparing(struct trio *t)
{
        ordered(t);
        run_until(t, FAILOVER_STEP_CHECKPOINT);
}

static void shutting_down(struct trio *t)
{
        ordered(t);
        run_until(t, FAILOVER_STEP_DEMOTE);
}

/* The target lacks what the shutdown has written. */
static void awaiting_target(struct trio *t)
{
        shutting_down(t);
        t->own->position.lsn += 100;
        finish(t, FAILOVER_STEP_DEMOTE);
        assert_state(t, FAILOVER_SWITCHING);
}

static void in_before_demote(struct trio *t)
{
        ordered(t);
        t->config.watches_progress = true;
        set_hook(t, FAILOVER_STEP_BEFORE_DEMOTE, 30 * SEC);
        run_until(t, FAILOVER_STEP_BEFORE_DEMOTE);
}

/* The checkpoint behind the hook. */
static void in_last_look(struct trio *t)
{
        in_before_demote(t);
        finish(t, FAILOVER_STEP_BEFORE_DEMOTE);
        assert_true(runs(t, FAILOVER_STEP_CHECKPOINT));
}

static bool is_called_off(struct trio *t)
{
        return failover_state(see(t)->f) == FAILOVER_MASTER && !failover_is_preparing(t->f) &&
               current_step(t) == FAILOVER_STEP_NONE;
}

static void a_report_from_before_the_shutdown_does_not_show_that_the_target_lives(void **state)
{
        struct trio *t = *state;

        shutting_down(t);
        t->silent = node_set_of(2);
        let_pass(t, 100 * MSEC);
        assert_state(finish(t, FAILOVER_STEP_DEMOTE), FAILOVER_SWITCHING);
        t->silent = 0;
        assert_int_equal(released_for(see(t)), 2);
}

/* A reservation tells the next master that nothing was lost, and spares it the comparison. */
static void the_lease_is_reserved_only_for_a_target_that_has_everything(void **state)
{
        struct trio *t = *state;

        assert_int_equal(heir(WITH(awaiting_target, t->db2->position = t->own->position)), 2);
        assert_int_equal(idle_time(t), 200 * MSEC);
        assert_int_equal(released_for(t), 2); /* the repetition too */

        assert_int_equal(heir(WITH(awaiting_target, tell(t, FAILOVER_EVENT_CLOSED))), NODE_NOBODY);
        assert_int_equal(heir(WITH(awaiting_target, t->view.demote_at = t->view.now)), NODE_NOBODY);
        assert_answer(t, OUTCOME_FAILED);
        assert_int_equal(heir(WITH(shutting_down, botch(t, FAILOVER_STEP_DEMOTE))), NODE_NOBODY);
        assert_answer(t, OUTCOME_FAILED);
}

/* A shutdown with a target sends the last changes only to that one. */
static void a_switchover_that_has_failed_shuts_down_for_all_standbys(void **state)
{
        struct trio *t = *state;

        run_until(botch(WITH(shutting_down, AS_IT_IS), FAILOVER_STEP_DEMOTE), FAILOVER_STEP_DEMOTE);
        assert_int_equal(step_of(t, FAILOVER_STEP_DEMOTE)->peer, NODE_NOBODY);
}

static void after_demote_does_not_make_the_master_forget_its_last_position(void **state)
{
        struct trio *t = *state;

        assert_int_equal(heir(WITH(ordered, set_hook(t, FAILOVER_STEP_AFTER_DEMOTE, SEC))), 2);
}

/* Otherwise its successor could power it off. */
static void the_record_of_fencing_learns_that_the_master_has_handed_over(void **state)
{
        struct trio *t = *state;

        shutting_down(t);
        t->config.options.fencing = (struct fencing_policy){ .when = FENCING_ALWAYS,
                                                             .devices = node_set_of(2) };
        t->view.fencing =
                (struct fencing_record){ .version = 1, .epoch = t->view.epoch, .node = 1 };
        assert_int_equal(heir(reload(t)), 2);
        assert_int_equal(t->last[FAILOVER_FENCING_RECORD].fencing.end, FENCING_END_HANDED_OVER);
}

static void forced_to_a_laggard(struct trio *t)
{
        a_master(t);
        *t->db2 = standby(NODE_NOBODY, 100);
        t->view.reach.standbys[2] = REACH_FAILED;
        order(t, FAILOVER_ORDER_FAILOVER, 2);
}

static void a_forced_failover_waits_for_nothing_of_its_target(void **state)
{
        struct trio *t = *state;

        see(WITH(forced_to_a_laggard, AS_IT_IS));
        assert_int_equal(step_of(t, FAILOVER_STEP_CHECKPOINT)->peer, NODE_NOBODY);
        assert_true(step_of(t, FAILOVER_STEP_CHECKPOINT)->is_forced);
        assert_int_equal(heir(t), 2);

        /* Nor does it need a clean shutdown, or the consent of a hook. */
        assert_int_equal(heir(WITH(forced_to_a_laggard, t->own->position.lsn = 0)), 2);
        forced_to_a_laggard(t);
        set_hook(t, FAILOVER_STEP_BEFORE_DEMOTE, SEC);
        run_until(t, FAILOVER_STEP_BEFORE_DEMOTE);
        assert_int_equal(heir(botch(t, FAILOVER_STEP_BEFORE_DEMOTE)), 2);
}

static void an_ordinary_switchover_lets_clients_finish_and_the_target_replay(void **state)
{
        struct trio *t = *state;

        preparing(t);
        assert_int_equal(step_of(t, FAILOVER_STEP_CHECKPOINT)->peer, 2);
        assert_false(step_of(t, FAILOVER_STEP_CHECKPOINT)->is_forced);
        assert_false(failover_is_flushing(t->f)); /* nobody watches a custom agent's progress */
}

static bool serves_on_for_a_lagging_target(struct trio *t, bool is_watched, const char *error)
{
        ordered(t);
        t->config.watches_progress = is_watched;
        t->db2->position.lsn -= 100;
        end_with(see(reload(t)), FAILOVER_STEP_CHECKPOINT, error);
        return failover_is_preparing(t->f);
}

static void the_target_must_catch_up_first_unless_the_agent_has_seen_to_that(void **state)
{
        struct trio *t = *state;

        assert_false(serves_on_for_a_lagging_target(t, true, NULL));
        assert_true(serves_on_for_a_lagging_target(t, true, "no checkpoint"));
        assert_false(failover_is_flushing(t->f));
        assert_true(serves_on_for_a_lagging_target(t, false, NULL));
}

static void a_result_that_arrives_with_its_deadline_counts_only_if_it_is_a_success(void **state)
{
        struct trio *t = *state;

        preparing(t);
        t->view.now = failover_deadline(t->f);
        assert_int_equal(heir(finish(t, FAILOVER_STEP_CHECKPOINT)), 2);

        in_last_look(t);
        t->view.now = failover_deadline(t->f);
        assert_int_equal(heir(finish(t, FAILOVER_STEP_CHECKPOINT)), 2);

        in_last_look(t);
        t->view.now = failover_deadline(t->f);
        assert_true(is_called_off(botch(t, FAILOVER_STEP_CHECKPOINT)));

        assert_int_equal(heir(WITH(in_last_look, botch(t, FAILOVER_STEP_CHECKPOINT))), 2);
}

static void a_target_that_stops_streaming_has_half_a_second_for_what_is_on_its_way(void **state)
{
        struct trio *t = *state;

        assert_state(let_pass(WITH(awaiting_target, t->db2->streaming = false), 499 * MSEC),
                     FAILOVER_SWITCHING);
        assert_state(let_pass(t, MSEC), FAILOVER_RESTARTING);
        assert_answer(t, OUTCOME_UNDONE);
}

/* The tests from outside compare it with the master, which no longer answers. */
static void a_failed_syn_probe_at_the_target_counts_only_while_clients_are_served(void **state)
{
        struct trio *t = *state;

        assert_true(is_called_off(WITH(preparing, t->view.reach.standbys[2] = REACH_FAILED)));
        assert_int_equal(heir(WITH(shutting_down, t->view.reach.standbys[2] = REACH_FAILED)), 2);
}

/* Each step takes two seconds, and the target never gets the last changes. Returns how long it has after them. */
static usec_t time_for_the_target(struct trio *t)
{
        run_until(t, FAILOVER_STEP_ADDRESS_REMOVE);
        t->own->position.lsn += 100;
        while (current_step(t) != FAILOVER_STEP_NONE)
                finish(let_pass(t, 2 * SEC), current_step(t));
        return idle_time(t);
}

static void clients_wait_ten_seconds_apart_from_hooks_and_a_shutdown_that_advances(void **state)
{
        struct trio *t = *state;

        assert_int_equal(time_for_the_target(WITH(ordered, AS_IT_IS)), 6 * SEC);
        assert_answer(t, OUTCOME_UNDONE);
        assert_int_equal(time_for_the_target(WITH(ordered, t->config.watches_progress = true)),
                         10 * SEC);
        assert_int_equal(time_for_the_target(
                                 WITH(ordered, set_hook(t, FAILOVER_STEP_AFTER_DEMOTE, 3 * SEC))),
                         10 * SEC);

        finish(let_pass(WITH(in_last_look, AS_IT_IS), 4 * SEC), FAILOVER_STEP_CHECKPOINT);
        assert_int_equal(idle_time(t), 10 * SEC);
}

/* To go back to it would serve nobody. */
static void an_unhealthy_master_skips_the_preparation_and_has_a_minute_to_close(void **state)
{
        struct trio *t = *state;

        see(WITH(ordered, t->own->unhealthy = true));
        assert_int_equal(current_step(t), FAILOVER_STEP_ADDRESS_REMOVE);
        assert_int_equal(idle_time(t), 60 * SEC);
        assert_int_equal(current_step(see(WITH(ordered, t->view.unaddressed = true))),
                         FAILOVER_STEP_ADDRESS_REMOVE);
}

static void only_a_shutdown_that_its_agent_watches_is_given_more_time(void **state)
{
        struct trio *t = *state;

        assert_int_equal(idle_time(WITH(shutting_down, t->own->facts.working = true)), 10 * SEC);

        run_until(WITH(ordered, t->config.watches_progress = true), FAILOVER_STEP_DEMOTE);
        t->own->facts.working = true;
        assert_int_equal(idle_time(t), NEVER);
        t->own->position.lsn += 100;
        assert_false(failover_is_flushing(finish(t, FAILOVER_STEP_DEMOTE)->f));
        assert_int_equal(idle_time(t), 10 * SEC);
}

static void a_hook_that_never_answers_calls_the_switchover_off(void **state)
{
        struct trio *t = *state;

        assert_int_equal(idle_time(WITH(in_before_demote, AS_IT_IS)), 31 * SEC);
        assert_true(is_called_off(t));
        assert_answer(t, OUTCOME_UNDONE);
}

static void an_order_can_be_taken_back_only_while_clients_are_served(void **state)
{
        struct trio *t = *state;

        assert_true(is_called_off(WITH(preparing, withdraw_order(t))));
        assert_true(is_called_off(WITH(in_before_demote, withdraw_order(t))));
        assert_true(is_called_off(WITH(in_last_look, withdraw_order(t))));
        assert_int_equal(heir(WITH(shutting_down, withdraw_order(t))), 2);

        /* Another order takes it back too. */
        assert_int_equal(heir(WITH(preparing, switch_to(t, 3), see(t))), 3);
        assert_false(failover_may_cancel(WITH(preparing, AS_IT_IS)->f, &t->view));
}

/* Once the addresses are gone, "nothing was shut down" would leave a master that serves nobody. */
static void only_a_checkpoint_can_refuse_the_switchover(void **state)
{
        struct trio *t = *state;

        end_with(WITH(shutting_down, AS_IT_IS), FAILOVER_STEP_DEMOTE, ERROR_REFUSAL_PREFIX "no");
        assert_state(t, FAILOVER_DEMOTING);

        assert_true(is_called_off(end_with(WITH(in_last_look, AS_IT_IS), FAILOVER_STEP_CHECKPOINT,
                                           ERROR_REFUSAL_PREFIX "no")));
        assert_int_equal(heir(end_with(WITH(in_last_look, t->own->unhealthy = true),
                                       FAILOVER_STEP_CHECKPOINT, ERROR_REFUSAL_PREFIX "no")),
                         2);
}

static void a_crash_that_is_mended_in_place_undoes_the_switchover(void **state)
{
        struct trio *t = *state;

        see(WITH(preparing, t->config.options.crash_restart = true,
                 stop_database(t->own, FAILOVER_DATABASE_CRASHED)));
        assert_state(t, FAILOVER_RESTARTING);
        assert_answer(t, OUTCOME_UNDONE);
}

static void the_switchover_after_one_that_was_undone_shuts_down_cleanly_again(void **state)
{
        struct trio *t = *state;

        (void)idle_time(WITH(awaiting_target, t->config.watches_progress = true));
        assert_int_equal(step_of(t, FAILOVER_STEP_DEMOTE)->mode, FAILOVER_MODE_IMMEDIATE);
        assert_int_equal(step_of(t, FAILOVER_STEP_DEMOTE)->peer, NODE_NOBODY);
        assert_int_equal(time_left(t, FAILOVER_STEP_DEMOTE), 10 * SEC);
        assert_int_equal(time_left(finish(t, FAILOVER_STEP_DEMOTE), FAILOVER_STEP_RESTART),
                         STEP_UNLIMITED);
        complete_promotion(t);

        switch_to(t, 3);
        run_until(t, FAILOVER_STEP_DEMOTE);
        assert_int_equal(step_of(t, FAILOVER_STEP_DEMOTE)->mode, FAILOVER_MODE_FAST);
        assert_int_equal(step_of(t, FAILOVER_STEP_DEMOTE)->peer, 3);
        assert_false(step_of(t, FAILOVER_STEP_DEMOTE)->for_restart);
}

static void to_a_rejoining_node(struct trio *t)
{
        ordered(t);
        t->db2->streaming = false;
        t->db2->conditions = CONDITION_REJOINING;
}

static void each_order_waits_two_seconds_for_a_target_that_may_get_fit(void **state)
{
        struct trio *t = *state;

        assert_int_equal(idle_time(WITH(to_a_rejoining_node, AS_IT_IS)), 2 * SEC);
        assert_answer(t, OUTCOME_REFUSED);
        switch_to(t, 2);
        assert_int_equal(idle_time(t), 2 * SEC);

        assert_int_equal(idle_time(WITH(to_a_rejoining_node, lose(t, 2))), 0);
        assert_int_equal(
                idle_time(WITH(to_a_rejoining_node, switch_to(t, 3), t->db3->drained = true)), 0);
        assert_int_equal(idle_time(WITH(to_a_rejoining_node, t->db2->conditions = 0,
                                        t->own->position.lsn <<= 20)),
                         0);
        assert_answer(t, OUTCOME_REFUSED);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                TRIO_TEST(a_report_from_before_the_shutdown_does_not_show_that_the_target_lives),
                TRIO_TEST(the_lease_is_reserved_only_for_a_target_that_has_everything),
                TRIO_TEST(a_switchover_that_has_failed_shuts_down_for_all_standbys),
                TRIO_TEST(after_demote_does_not_make_the_master_forget_its_last_position),
                TRIO_TEST(the_record_of_fencing_learns_that_the_master_has_handed_over),
                TRIO_TEST(a_forced_failover_waits_for_nothing_of_its_target),
                TRIO_TEST(an_ordinary_switchover_lets_clients_finish_and_the_target_replay),
                TRIO_TEST(the_target_must_catch_up_first_unless_the_agent_has_seen_to_that),
                TRIO_TEST(a_result_that_arrives_with_its_deadline_counts_only_if_it_is_a_success),
                TRIO_TEST(a_target_that_stops_streaming_has_half_a_second_for_what_is_on_its_way),
                TRIO_TEST(a_failed_syn_probe_at_the_target_counts_only_while_clients_are_served),
                TRIO_TEST(clients_wait_ten_seconds_apart_from_hooks_and_a_shutdown_that_advances),
                TRIO_TEST(an_unhealthy_master_skips_the_preparation_and_has_a_minute_to_close),
                TRIO_TEST(only_a_shutdown_that_its_agent_watches_is_given_more_time),
                TRIO_TEST(a_hook_that_never_answers_calls_the_switchover_off),
                TRIO_TEST(an_order_can_be_taken_back_only_while_clients_are_served),
                TRIO_TEST(only_a_checkpoint_can_refuse_the_switchover),
                TRIO_TEST(a_crash_that_is_mended_in_place_undoes_the_switchover),
                TRIO_TEST(the_switchover_after_one_that_was_undone_shuts_down_cleanly_again),
                TRIO_TEST(each_order_waits_two_seconds_for_a_target_that_may_get_fit),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
