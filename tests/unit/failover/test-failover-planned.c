/* Planned work pages nobody, so a node must say "planned" for exactly as long as it is so. See docs/design/monitoring.md. */
#include "tests/unit/failover/failover-trio.h"

static unsigned planned(struct trio *t)
{
        return failover_planned(see(t)->f, &t->view);
}

static unsigned planned_while_closing(struct trio *t)
{
        return planned(run_until(t, FAILOVER_STEP_DEMOTE));
}

static void only_a_hand_over_that_an_operator_wants_is_planned(void **state)
{
        struct trio *t = *state;

        assert_int_equal(planned_while_closing(WITH(a_master, switch_to(t, 2))),
                         CONDITION_SWITCHOVER);
        assert_int_equal(
                planned_while_closing(WITH(a_master, begin_drain(t, FAILOVER_DRAIN_MOVE, NEVER))),
                CONDITION_SWITCHOVER);
        assert_int_equal(
                planned_while_closing(
                        WITH(a_master, begin_drain(t, FAILOVER_DRAIN_STOP, NEVER), lose_both(t))),
                0);
        assert_int_equal(
                planned_while_closing(WITH(a_master, t->view.unaddressed = true, idle_time(t))), 0);
}

/* It goes through every state of an old master. */
static void handed_over(struct trio *t)
{
        a_master(t);
        switch_to(t, 2);
        assert_int_equal(planned(run_all(t)), CONDITION_SWITCHOVER);
        free_lease(t, released_for(t));
        assert_int_equal(planned(t), CONDITION_SWITCHOVER);
        assert_state(t, FAILOVER_CANDIDATE);
        grant(t, 2);
        *t->db2 = primary(t->view.epoch, 5000);
        assert_int_equal(planned(t), CONDITION_SWITCHOVER);
}

static void following_again(struct trio *t)
{
        handed_over(t);
        line_up(t);
}

static void wait_for_standby(struct trio *t, node_id node)
{
        t->view.sync = (struct sync_record){
                .order = { .id = 1, .standbys = node_set_of(node), .number = 1 },
                .epoch = t->view.epoch,
                .master = 2,
                .members = node_set_of(node) | node_set_of(2),
                .copies = 1
        };
}

static void a_switchover_is_planned_until_the_old_master_is_a_full_standby(void **state)
{
        struct trio *t = *state;

        assert_int_equal(planned(WITH(following_again, AS_IT_IS)), 0);
        assert_int_equal(planned(WITH(following_again, wait_for_standby(t, 1))), 0);
        assert_int_equal(planned(WITH(following_again, wait_for_standby(t, 3))),
                         CONDITION_SWITCHOVER);
        assert_int_equal(planned(WITH(following_again, t->own->healthy = false)),
                         CONDITION_SWITCHOVER);
        assert_int_equal(planned(WITH(following_again, t->own->streaming = false)),
                         CONDITION_SWITCHOVER);
        assert_int_equal(planned(WITH(following_again, t->own->upstream = 3)),
                         CONDITION_SWITCHOVER);
}

static void any_failure_after_a_switchover_is_no_longer_planned(void **state)
{
        struct trio *t = *state;

        assert_int_equal(planned(botch(WITH(handed_over, AS_IT_IS), FAILOVER_STEP_REJOIN)), 0);
        assert_int_equal(planned(WITH(handed_over, free_lease(t, NODE_NOBODY))), 0);
        assert_int_equal(planned(let_pass(WITH(handed_over, AS_IT_IS), 9 * SEC)),
                         CONDITION_SWITCHOVER);
        assert_int_equal(planned(let_pass(t, SEC)), 0);
}

static void in_before_demote(struct trio *t)
{
        a_master(t);
        set_hook(t, FAILOVER_STEP_BEFORE_DEMOTE, 60 * SEC);
        switch_to(t, 2);
        run_until(t, FAILOVER_STEP_BEFORE_DEMOTE);
}

static void before_demote_and_the_rest_have_ten_seconds_each(void **state)
{
        struct trio *t = *state;

        assert_int_equal(planned(let_pass(WITH(in_before_demote, AS_IT_IS), 9 * SEC)),
                         CONDITION_SWITCHOVER);
        assert_int_equal(planned(let_pass(t, SEC)), 0);

        t->own->writable = false;
        let_pass(finish(t, FAILOVER_STEP_BEFORE_DEMOTE), 5 * SEC);
        assert_int_equal(planned(t), CONDITION_SWITCHOVER);
        assert_int_equal(planned(let_pass(run_all(t), 4 * SEC)), CONDITION_SWITCHOVER);
        assert_int_equal(planned(let_pass(t, SEC)), 0);

        assert_int_equal(
                planned(botch(WITH(in_before_demote, AS_IT_IS), FAILOVER_STEP_BEFORE_DEMOTE)), 0);
}

static void restarted_master(struct trio *t)
{
        a_master(t);
        run_until(tell(t, FAILOVER_EVENT_RESTART), FAILOVER_STEP_DEMOTE);
        run_all(let_pass(t, 5 * SEC));
}

static void the_restart_of_a_master_stays_planned_while_its_standbys_reconnect(void **state)
{
        struct trio *t = *state;

        assert_int_equal(planned(let_pass(WITH(restarted_master, AS_IT_IS), 4 * SEC)),
                         CONDITION_RESTART);
        assert_int_equal(planned(let_pass(t, SEC)), 0);
        assert_int_equal(planned(WITH(restarted_master, tell(t, FAILOVER_EVENT_CLOSED))), 0);
}

static void the_restart_of_a_standby_is_planned_until_it_has_ended(void **state)
{
        struct trio *t = *state;

        assert_int_equal(planned_while_closing(WITH(a_standby, tell(t, FAILOVER_EVENT_RESTART))),
                         CONDITION_RESTART);
        assert_int_equal(planned(run_all(t)), 0);
        assert_int_equal(planned(WITH(a_standby, stop_database(t->own, FAILOVER_DATABASE_HUNG),
                                      tell(t, FAILOVER_EVENT_RESTART))),
                         CONDITION_RESTART);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                TRIO_TEST(only_a_hand_over_that_an_operator_wants_is_planned),
                TRIO_TEST(a_switchover_is_planned_until_the_old_master_is_a_full_standby),
                TRIO_TEST(any_failure_after_a_switchover_is_no_longer_planned),
                TRIO_TEST(before_demote_and_the_rest_have_ten_seconds_each),
                TRIO_TEST(the_restart_of_a_master_stays_planned_while_its_standbys_reconnect),
                TRIO_TEST(the_restart_of_a_standby_is_planned_until_it_has_ended),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
