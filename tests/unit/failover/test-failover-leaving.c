/* A master whose node is drained, or whose failoverd stops. A drain may fail and leave it in place; a stop cannot. */
#include "tests/unit/failover/failover-trio.h"

static void drained(struct trio *t)
{
        a_master(t);
        begin_drain(t, FAILOVER_DRAIN_MOVE, 100 * SEC);
}

static void stopping(struct trio *t)
{
        a_master(t);
        begin_drain(t, FAILOVER_DRAIN_STOP, 100 * SEC);
}

static void cut_off_from_etcd(struct trio *t)
{
        t->view.may_acquire_at[2] = t->view.may_acquire_at[3] = INSTANT_FOREVER;
}

static node_id heir_after_a_look(struct trio *t, void (*change)(struct trio *))
{
        see(t);
        change(t);
        return heir(see(t));
}

static void end_drain(struct trio *t)
{
        t->view.drain = FAILOVER_DRAIN_NONE;
}

static void pause_service(struct trio *t)
{
        t->view.paused = true;
}

static void manual_mode_lets_a_drain_choose_a_successor_but_not_a_stop(void **state)
{
        struct trio *t = *state;

        assert_int_equal(heir(WITH(drained, t->config.options.automatic = false)), 2);
        assert_int_equal(heir(WITH(stopping, t->config.options.automatic = false)), NODE_NOBODY);
}

static void only_a_stop_closes_a_service_that_nobody_can_take(void **state)
{
        struct trio *t = *state;

        assert_int_equal(heir(WITH(drained, lose_both(t))), 1);
        assert_int_not_equal(failover_stays(t->f)[0], '\0');

        /* The next drain is not told the failure of the last one. */
        t->silent = 0;
        begin_drain(t, FAILOVER_DRAIN_MOVE, 100 * SEC);
        assert_int_equal(failover_stays(see(t)->f)[0], '\0');
        assert_true(failover_hands_over(run_until(t, FAILOVER_STEP_DEMOTE)->f));

        run_until(WITH(stopping, lose_both(t)), FAILOVER_STEP_DEMOTE);
        assert_false(failover_hands_over(t->f));
        assert_int_equal(heir(t), NODE_NOBODY);
}

static void a_drain_that_has_begun_ends_with_its_time_or_a_pause(void **state)
{
        struct trio *t = *state;

        assert_int_equal(heir_after_a_look(WITH(drained, AS_IT_IS), pause_service), 1);
        assert_int_equal(heir_after_a_look(WITH(drained, AS_IT_IS), end_drain), 1);
        assert_int_equal(heir_after_a_look(WITH(stopping, lose_both(t)), end_drain), 1);
}

static void maintain_target(struct trio *t)
{
        t->view.reports[2].conditions |= CONDITION_MAINTENANCE | CONDITION_NEVER_PROMOTED;
}

static void stop_target(struct trio *t)
{
        t->view.reports[2].drained = true;
}

static void switched_over(struct trio *t)
{
        a_master(t);
        order(t, FAILOVER_ORDER_SWITCHOVER, 2);
}

static void a_target_that_leaves_calls_off_a_move_unless_the_master_cannot_stay(void **state)
{
        struct trio *t = *state;

        assert_int_equal(heir_after_a_look(WITH(switched_over, AS_IT_IS), maintain_target), 1);
        assert_int_equal(heir_after_a_look(WITH(switched_over, AS_IT_IS), stop_target), 1);
        assert_int_equal(heir_after_a_look(WITH(drained, AS_IT_IS), maintain_target), 1);
        assert_int_equal(heir_after_a_look(WITH(stopping, AS_IT_IS), maintain_target), 2);
}

/* The order may be gone when the target asks for the lease, and a drain would count as free of loss. */
static void a_drain_that_a_forced_failover_cuts_short_is_reported_as_that(void **state)
{
        struct trio *t = *state;

        run_until(WITH(drained, AS_IT_IS), FAILOVER_STEP_DEMOTE);
        t->own->position.lsn += 100;
        run_all(t);
        assert_int_equal(failover_departure(t->f, &t->view).trigger, TRIGGER_DRAIN);
        order(t, FAILOVER_ORDER_FAILOVER, 2);
        assert_int_equal(released_for(see(t)), 2);
        assert_int_equal(failover_departure(t->f, &t->view).trigger, TRIGGER_FAILOVER);
}

static void stopping_without_etcd(struct trio *t)
{
        stopping(t);
        cut_off_from_etcd(t);
}

static void a_stop_waits_for_etcd_only_if_that_can_bring_it_a_target(void **state)
{
        struct trio *t = *state;

        assert_int_equal(idle_time(WITH(stopping, t->view.may_acquire_at[2] = instant_after(
                                                          t->view.now, 3 * SEC))),
                         3 * SEC);
        assert_int_equal(idle_time(WITH(stopping_without_etcd, AS_IT_IS)), 5 * SEC);
        assert_int_equal(idle_time(WITH(stopping_without_etcd,
                                        begin_drain(t, FAILOVER_DRAIN_STOP, 8 * SEC))),
                         2 * SEC);

        assert_int_equal(idle_time(WITH(stopping_without_etcd, lose_both(t))), 0);
        assert_int_equal(
                idle_time(WITH(stopping_without_etcd, t->config.options.automatic = false)), 0);
        assert_int_equal(idle_time(WITH(stopping, lose_both(t),
                                        t->view.may_acquire_at[1] = INSTANT_FOREVER)),
                         0);
        /* It has had its one attempt. */
        assert_int_equal(heir_after_a_look(WITH(stopping, AS_IT_IS), cut_off_from_etcd),
                         NODE_NOBODY);
}

static void the_preparation_of_a_stop_has_half_of_the_time_unless_the_stop_is_put_off(void **state)
{
        struct trio *t = *state;

        assert_int_equal(idle_time(see(WITH(stopping, t->config.watches_progress = true))),
                         50 * SEC);
        assert_state(t, FAILOVER_SWITCHING);
        assert_int_equal(idle_time(see(WITH(stopping, t->view.drain_is_patient = true))), 50 * SEC);
        assert_int_equal(idle_time(see(WITH(stopping, t->view.drain_is_patient =
                                                              t->config.watches_progress = true))),
                         NEVER);
}

/* Only the built-in agents wait for the work of clients. */
static void a_stop_does_not_begin_the_checkpoint_of_a_custom_agent_again(void **state)
{
        struct trio *t = *state;

        see(WITH(drained, AS_IT_IS));
        t->view.drain = FAILOVER_DRAIN_STOP;
        assert_int_equal(idle_time(t), 50 * SEC);
}

static void nothing_vetoes_a_stop(void **state)
{
        struct trio *t = *state;

        see(WITH(stopping, t->config.watches_progress = true,
                 set_hook(t, FAILOVER_STEP_BEFORE_DEMOTE, 3 * SEC)));
        end_with(t, FAILOVER_STEP_CHECKPOINT, ERROR_REFUSAL_PREFIX "no");
        assert_int_equal(time_left(t, FAILOVER_STEP_BEFORE_DEMOTE), 3 * SEC);
        botch(t, FAILOVER_STEP_BEFORE_DEMOTE);
        assert_int_equal(current_step(t), FAILOVER_STEP_ADDRESS_REMOVE); /* without a last look */
        assert_int_equal(heir(t), 2);
}

static void a_stop_goes_on_without_a_hook_that_never_answers(void **state)
{
        struct trio *t = *state;

        run_until(WITH(drained, set_hook(t, FAILOVER_STEP_BEFORE_DEMOTE, 3 * SEC)),
                  FAILOVER_STEP_BEFORE_DEMOTE);
        t->view.drain = FAILOVER_DRAIN_STOP;
        assert_int_equal(idle_time(t), 10 * SEC);
        assert_int_equal(current_step(t), FAILOVER_STEP_ADDRESS_REMOVE);
        assert_int_equal(idle_time(t), 90 * SEC);
}

static void closing_for_a_stop(struct trio *t)
{
        stopping(t);
        run_until(t, FAILOVER_STEP_DEMOTE);
}

static void a_stop_gives_its_target_all_of_its_time_and_then_no_reservation(void **state)
{
        struct trio *t = *state;

        finish(WITH(closing_for_a_stop, t->own->position.lsn += 100), FAILOVER_STEP_DEMOTE);
        assert_int_equal(idle_time(t), 100 * SEC);
        assert_int_equal(released_for(t), NODE_NOBODY);

        /* A hook does not cut that short. */
        run_until(WITH(stopping, set_hook(t, FAILOVER_STEP_AFTER_DEMOTE, SEC)),
                  FAILOVER_STEP_DEMOTE);
        t->own->position.lsn += 100;
        assert_int_equal(idle_time(run_all(t)), 100 * SEC);
}

static void a_shutdown_that_outlasts_a_stop_is_never_undone(void **state)
{
        struct trio *t = *state;

        assert_int_equal(idle_time(WITH(closing_for_a_stop, t->own->facts.working = true)),
                         100 * SEC);
        assert_state(t, FAILOVER_DEMOTING);
        assert_int_equal(time_left(run_until(t, FAILOVER_STEP_DEMOTE), FAILOVER_STEP_DEMOTE),
                         60 * SEC);
        assert_int_equal(heir(t), NODE_NOBODY);
}

static usec_t time_for(struct trio *t, enum failover_step step)
{
        return time_left(run_until(t, step), step);
}

static void lose_lease(struct trio *t)
{
        t->view.lease = FAILOVER_LEASE_EARLIER;
}

static void only_a_clean_shutdown_gets_the_time_of_a_stop(void **state)
{
        struct trio *t = *state;

        assert_int_equal(time_for(WITH(stopping, AS_IT_IS), FAILOVER_STEP_ADDRESS_REMOVE), 2 * SEC);
        assert_int_equal(time_for(t, FAILOVER_STEP_DEMOTE), 100 * SEC);
        assert_int_equal(time_for(WITH(drained, AS_IT_IS), FAILOVER_STEP_DEMOTE), 60 * SEC);
        assert_int_equal(time_for(WITH(stopping, lose_lease(t)), FAILOVER_STEP_DEMOTE), 10 * SEC);
        assert_int_equal(
                time_for(WITH(a_master, begin_drain(t, FAILOVER_DRAIN_STOP, SEC), lose_lease(t)),
                         FAILOVER_STEP_DEMOTE),
                SEC);
}

static void the_successor_of_a_stop_is_told_that_there_is_no_way_back(void **state)
{
        struct trio *t = *state;

        assert_int_equal(heir(WITH(stopping, t->config.options.tests_reach = true)), 2);
        assert_true(failover_reach_report(t->f, &t->view).is_final);
}

static void a_patient_stop_lets_one_shutdown_run_beyond_its_time(void **state)
{
        struct trio *t = *state;

        run_until(WITH(stopping, t->view.drain_is_patient = t->config.watches_progress = true),
                  FAILOVER_STEP_DEMOTE);
        assert_int_equal(idle_time(t), NEVER);
        assert_int_equal(heir(t), 2);
}

static void a_drain_that_becomes_a_stop_during_a_hook_has_the_time_of_the_stop(void **state)
{
        struct trio *t = *state;

        run_until(WITH(drained, set_hook(t, FAILOVER_STEP_BEFORE_DEMOTE, 3 * SEC)),
                  FAILOVER_STEP_BEFORE_DEMOTE);
        t->view.drain = FAILOVER_DRAIN_STOP;
        assert_int_equal(idle_time(finish(t, FAILOVER_STEP_BEFORE_DEMOTE)), 100 * SEC);
}

static void a_fault_during_a_stop_without_a_target_finds_a_standby_that_has_come_back(void **state)
{
        struct trio *t = *state;

        see(WITH(stopping, lose_both(t), t->config.options.health_failover = true));
        t->silent = 0;
        t->own->checks.color = FAILOVER_RED;
        assert_int_equal(heir(t), 2);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                TRIO_TEST(manual_mode_lets_a_drain_choose_a_successor_but_not_a_stop),
                TRIO_TEST(only_a_stop_closes_a_service_that_nobody_can_take),
                TRIO_TEST(a_drain_that_has_begun_ends_with_its_time_or_a_pause),
                TRIO_TEST(a_target_that_leaves_calls_off_a_move_unless_the_master_cannot_stay),
                TRIO_TEST(a_drain_that_a_forced_failover_cuts_short_is_reported_as_that),
                TRIO_TEST(a_stop_waits_for_etcd_only_if_that_can_bring_it_a_target),
                TRIO_TEST(
                        the_preparation_of_a_stop_has_half_of_the_time_unless_the_stop_is_put_off),
                TRIO_TEST(a_stop_does_not_begin_the_checkpoint_of_a_custom_agent_again),
                TRIO_TEST(nothing_vetoes_a_stop),
                TRIO_TEST(a_stop_goes_on_without_a_hook_that_never_answers),
                TRIO_TEST(a_stop_gives_its_target_all_of_its_time_and_then_no_reservation),
                TRIO_TEST(a_shutdown_that_outlasts_a_stop_is_never_undone),
                TRIO_TEST(only_a_clean_shutdown_gets_the_time_of_a_stop),
                TRIO_TEST(the_successor_of_a_stop_is_told_that_there_is_no_way_back),
                TRIO_TEST(a_patient_stop_lets_one_shutdown_run_beyond_its_time),
                TRIO_TEST(a_drain_that_becomes_a_stop_during_a_hook_has_the_time_of_the_stop),
                TRIO_TEST(
                        a_fault_during_a_stop_without_a_target_finds_a_standby_that_has_come_back),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
