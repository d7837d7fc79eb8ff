/* The operator's restart of a database, on the master and on a standby. */
#include <string.h>

#include "tests/unit/failover/failover-trio.h"

static struct trio *restart(struct trio *t)
{
        return tell(t, FAILOVER_EVENT_RESTART);
}

static struct trio *restart_by_force(struct trio *t)
{
        feed(t, (struct failover_event){ .type = FAILOVER_EVENT_RESTART, .is_forced = true });
        return t;
}

static bool is_restarting(const struct trio *t)
{
        return failover_ordered_work(t->f, &t->view) == FAILOVER_STEP_RESTART;
}

static bool has_failed(const struct trio *t)
{
        return t->count[FAILOVER_RESTARTED] == 1 && !t->last[FAILOVER_RESTARTED].ok &&
               !is_restarting(t);
}

static bool is_refused(struct trio *t)
{
        unsigned n_actions = see(t)->n_actions;
        bool objects = failover_restart_objection(t->f, &t->view) != NULL;

        assert_int_equal(restart(t)->n_actions == n_actions, objects);
        return objects;
}

static void it_is_refused_where_it_would_disturb_other_work_or_not_end(void **state)
{
        struct trio *t = *state;

        assert_false(is_refused(WITH(a_master, AS_IT_IS)));
        assert_true(is_refused(t)); /* the second one */
        assert_true(is_refused(WITH(a_master, switch_to(t, 2))));
        assert_true(is_refused(WITH(a_master, lose_both(t), t->own->disk = FAILOVER_DISK_REFUSES)));
        assert_true(is_refused(WITH(a_standby, t->own->streaming = false)));
        assert_true(is_refused(
                WITH(a_standby, t->view.paused = true, t->view.lease = FAILOVER_LEASE_UNUSED)));
        assert_false(is_restarting(restart(WITH(a_standby, t->config.has_database = false))));

        /* A master need not look like one to be restarted. */
        assert_false(is_refused(WITH(a_master, t->own->writable = false)));
}

static void it_takes_the_place_of_a_freeze_that_an_unhealthy_database_does_not_answer(void **state)
{
        struct trio *t = *state;

        see(WITH(a_standby, free_lease(t, NODE_NOBODY), t->own->healthy = false));
        assert_true(runs(t, FAILOVER_STEP_FREEZE));
        assert_false(is_refused(t));
        assert_false(runs(t, FAILOVER_STEP_FREEZE));
}

static void its_checkpoint_knows_what_it_is_for_and_has_much_time(void **state)
{
        struct trio *t = *state;

        restart(WITH(a_standby, AS_IT_IS));
        assert_true(step_of(t, FAILOVER_STEP_CHECKPOINT)->for_restart);
        assert_int_equal(time_left(t, FAILOVER_STEP_CHECKPOINT), 3600 * SEC);
        assert_int_equal(time_left(restart(WITH(a_master, AS_IT_IS)), FAILOVER_STEP_CHECKPOINT),
                         3600 * SEC);
        restart_by_force(WITH(a_master, t->config.watches_progress = true));
        assert_int_equal(time_left(t, FAILOVER_STEP_CHECKPOINT), STEP_UNLIMITED);
        assert_true(step_of(t, FAILOVER_STEP_CHECKPOINT)->is_forced);
}

static void with_a_hook(struct trio *t)
{
        a_master(t);
        t->config.watches_progress = true;
        set_hook(t, FAILOVER_STEP_BEFORE_RESTART, SEC);
}

static enum failover_step step_after_hook(struct trio *t)
{
        return current_step(
                finish(run_until(t, FAILOVER_STEP_BEFORE_RESTART), FAILOVER_STEP_BEFORE_RESTART));
}

static void the_agent_looks_again_behind_the_hook_unless_the_restart_is_forced(void **state)
{
        struct trio *t = *state;

        assert_int_equal(step_after_hook(restart(WITH(with_a_hook, AS_IT_IS))),
                         FAILOVER_STEP_CHECKPOINT);
        assert_int_equal(step_after_hook(restart(WITH(with_a_hook, t->own->unhealthy = true))),
                         FAILOVER_STEP_CHECKPOINT);
        assert_int_equal(step_after_hook(restart_by_force(WITH(with_a_hook, AS_IT_IS))),
                         FAILOVER_STEP_DEMOTE);
}

static void hung_in_a_pause(struct trio *t)
{
        a_master(t);
        t->view.paused = true;
        stop_database(t->own, FAILOVER_DATABASE_HUNG);
}

static void a_database_that_hangs_is_closed_without_a_checkpoint(void **state)
{
        struct trio *t = *state;

        assert_int_equal(current_step(restart(
                                 WITH(a_standby, stop_database(t->own, FAILOVER_DATABASE_HUNG)))),
                         FAILOVER_STEP_DEMOTE);
        assert_int_equal(time_left(t, FAILOVER_STEP_DEMOTE), 60 * SEC);
        assert_int_equal(current_step(restart(WITH(hung_in_a_pause, AS_IT_IS))),
                         FAILOVER_STEP_DEMOTE);

        /* The operator has chosen this remedy, so no failover interrupts it. */
        t->view.paused = false;
        assert_state(let_pass(t, 5 * SEC), FAILOVER_RESTARTING);
}

static void a_master_answers_at_its_first_commit_with_the_time_since_the_shutdown(void **state)
{
        struct trio *t = *state;

        run_until(restart(WITH(a_master, AS_IT_IS)), FAILOVER_STEP_DEMOTE);
        assert_false(failover_is_leaving(t->f));
        t->own->facts.awaits_commit = true;
        run_all(let_pass(t, 2 * SEC));
        assert_int_equal(t->last[FAILOVER_HISTORY].took, 2 * SEC);
        assert_true(is_restarting(let_pass(t, SEC)));

        t->own->facts.awaits_commit = false;
        assert_false(is_restarting(see(t)));
        assert_true(t->last[FAILOVER_RESTARTED].ok);
        assert_int_equal(t->last[FAILOVER_RESTARTED].took, 3 * SEC);
}

static void a_switchover_or_a_demotion_ends_the_restart_of_a_master(void **state)
{
        struct trio *t = *state;

        see(WITH(a_master, restart(t), switch_to(t, 2)));
        assert_true(has_failed(t));
        assert_int_equal(heir(t), 2);
        assert_true(has_failed(
                botch(run_until(restart(WITH(a_master, AS_IT_IS)), FAILOVER_STEP_RESTART),
                      FAILOVER_STEP_RESTART)));
}

static void closing_standby(struct trio *t)
{
        a_standby(t);
        run_until(restart(t), FAILOVER_STEP_DEMOTE);
}

static void a_standby_is_closed_and_follows_again(void **state)
{
        struct trio *t = *state;

        assert_true(step_of(WITH(closing_standby, AS_IT_IS), FAILOVER_STEP_DEMOTE)->for_restart);
        assert_true(failover_is_leaving(t->f));
        finish(let_pass(t, 2 * SEC), FAILOVER_STEP_DEMOTE);
        finish(t, FAILOVER_STEP_REJOIN);
        assert_true(t->last[FAILOVER_RESTARTED].ok);
        assert_int_equal(t->last[FAILOVER_RESTARTED].took, 2 * SEC);
}

static void a_standby_whose_master_has_gone_meanwhile_is_only_started(void **state)
{
        struct trio *t = *state;

        assert_int_equal(
                current_step(finish(WITH(closing_standby, lose(t, 2)), FAILOVER_STEP_DEMOTE)),
                FAILOVER_STEP_START);
}

static void preparing_standby(struct trio *t)
{
        a_standby(t);
        restart(t);
}

static void a_standby_stays_up_if_its_preparation_fails_or_it_may_be_needed(void **state)
{
        struct trio *t = *state;

        assert_true(has_failed(end_with(WITH(preparing_standby, AS_IT_IS), FAILOVER_STEP_CHECKPOINT,
                                        "bad setting")));
        assert_non_null(strstr(t->last[FAILOVER_RESTARTED].text, "bad setting"));
        assert_int_equal(current_step(t), FAILOVER_STEP_NONE);
        assert_true(has_failed(tell(WITH(preparing_standby, AS_IT_IS), FAILOVER_EVENT_CANCEL)));
        assert_int_equal(current_step(t), FAILOVER_STEP_NONE);
        assert_true(
                has_failed(finish(WITH(preparing_standby, lose(t, 2), t->own->streaming = false),
                                  FAILOVER_STEP_CHECKPOINT)));
        assert_int_equal(current_step(t), FAILOVER_STEP_NONE);
        assert_int_equal(failover_planned(t->f, &t->view), 0);

        assert_true(has_failed(see(WITH(preparing_standby, t->view.doubted = true))));
        assert_int_equal(current_step(t), FAILOVER_STEP_FREEZE);
}

/* In a pause it is still the operator's order that counts, and nothing would take its place. */
static void a_pause_protects_the_restart_of_a_standby_but_no_rejoin(void **state)
{
        struct trio *t = *state;

        assert_true(is_restarting(
                see(WITH(preparing_standby, t->view.paused = true, free_lease(t, NODE_NOBODY)))));
        see(WITH(a_standby, t->own->streaming = false, see(t), t->view.paused = true,
                 free_lease(t, NODE_NOBODY)));
        assert_int_equal(current_step(t), FAILOVER_STEP_NONE);
}

static void awaited_by_commits(struct trio *t)
{
        preparing_standby(t);
        t->view.sync =
                (struct sync_record){ .order = { .id = 1, .standbys = node_set_of(1), .number = 1 },
                                      .epoch = t->view.epoch,
                                      .master = 2,
                                      .members = node_set_of(1) | node_set_of(2),
                                      .copies = 1 };
        t->db2->sync_id = 1;
        finish(t, FAILOVER_STEP_CHECKPOINT);
}

static void a_synchronous_standby_waits_three_seconds_to_be_relieved_and_can_still_stay(
        void **state)
{
        struct trio *t = *state;

        assert_int_equal(failover_planned(WITH(awaited_by_commits, AS_IT_IS)->f, &t->view),
                         CONDITION_RESTART);
        assert_int_equal(idle_time(t), 3 * SEC);
        assert_int_equal(current_step(t), FAILOVER_STEP_DEMOTE);

        assert_true(has_failed(tell(WITH(awaited_by_commits, AS_IT_IS), FAILOVER_EVENT_CANCEL)));
        assert_int_equal(failover_planned(t->f, &t->view), 0);
        assert_int_equal(idle_time(t), NEVER);

        assert_true(has_failed(
                see(WITH(awaited_by_commits, t->view.doubted = true, t->own->streaming = false))));
        assert_int_equal(failover_planned(t->f, &t->view), 0);
        assert_int_equal(current_step(t), FAILOVER_STEP_FREEZE);
}

static void a_major_upgrade_prepares_like_a_restart_but_is_none(void **state)
{
        struct trio *t = *state;

        a_master(t);
        for (node_id node = 1; node <= 3; node++)
                t->view.reports[node].facts = (struct database_facts){ .upgrades = true,
                                                                       .database_version = 15 };
        t->view.upgrade = failover_order_upgrade(&t->view, 16, false);
        assert_false(is_restarting(run_until(t, FAILOVER_STEP_CHECKPOINT)));

        t->view.paused = true; /* which calls it off */
        assert_false(runs(see(t), FAILOVER_STEP_CHECKPOINT));
        assert_int_equal(t->count[FAILOVER_RESTARTED], 0);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                TRIO_TEST(it_is_refused_where_it_would_disturb_other_work_or_not_end),
                TRIO_TEST(
                        it_takes_the_place_of_a_freeze_that_an_unhealthy_database_does_not_answer),
                TRIO_TEST(its_checkpoint_knows_what_it_is_for_and_has_much_time),
                TRIO_TEST(the_agent_looks_again_behind_the_hook_unless_the_restart_is_forced),
                TRIO_TEST(a_database_that_hangs_is_closed_without_a_checkpoint),
                TRIO_TEST(a_master_answers_at_its_first_commit_with_the_time_since_the_shutdown),
                TRIO_TEST(a_switchover_or_a_demotion_ends_the_restart_of_a_master),
                TRIO_TEST(a_standby_is_closed_and_follows_again),
                TRIO_TEST(a_standby_whose_master_has_gone_meanwhile_is_only_started),
                TRIO_TEST(a_standby_stays_up_if_its_preparation_fails_or_it_may_be_needed),
                TRIO_TEST(a_pause_protects_the_restart_of_a_standby_but_no_rejoin),
                TRIO_TEST(
                        a_synchronous_standby_waits_three_seconds_to_be_relieved_and_can_still_stay),
                TRIO_TEST(a_major_upgrade_prepares_like_a_restart_but_is_none),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
