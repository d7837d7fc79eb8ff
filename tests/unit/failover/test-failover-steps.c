/* The steps and hooks of a change of role: their limits, and what follows when they fail or the database does. */
#include "tests/unit/failover/failover-trio.h"

/* It finds that it holds the lease, and that its database is a primary. */
static void resuming(struct trio *t)
{
        new_process(t);
        grant(t, 1);
        line_up(t);
}

static void restarting(struct trio *t)
{
        a_master(t);
        lose_both(t);
        stop_database(t->own, FAILOVER_DATABASE_CRASHED);
        assert_state(see(t), FAILOVER_RESTARTING);
}

static void demoting(struct trio *t)
{
        a_master(t);
        t->config.watches_progress = true;
        t->view.demote_at = t->view.now;
        assert_state(see(reload(t)), FAILOVER_DEMOTING);
}

static void only_the_steps_that_may_include_a_recovery_have_no_limit(void **state)
{
        struct trio *t = *state;

        assert_int_equal(time_left(WITH(promoting, AS_IT_IS), FAILOVER_STEP_PROMOTE),
                         STEP_UNLIMITED);
        assert_int_equal(time_left(finish(t, FAILOVER_STEP_PROMOTE), FAILOVER_STEP_ADDRESS_ADD),
                         2 * SEC);
        assert_int_equal(time_left(WITH(restarting, AS_IT_IS), FAILOVER_STEP_RESTART),
                         STEP_UNLIMITED);
        assert_int_equal(time_left(see(WITH(resuming, t->view.follows = true)), FAILOVER_STEP_LEAD),
                         STEP_UNLIMITED);
        assert_int_equal(time_left(WITH(demoting, AS_IT_IS), FAILOVER_STEP_ADDRESS_REMOVE),
                         2 * SEC);
        assert_int_equal(time_left(run_until(t, FAILOVER_STEP_DEMOTE), FAILOVER_STEP_DEMOTE),
                         60 * SEC);

        WITH(a_master, t->config.watches_progress = true, switch_to(t, 2));
        assert_int_equal(
                time_left(run_until(t, FAILOVER_STEP_ADDRESS_REMOVE), FAILOVER_STEP_ADDRESS_REMOVE),
                2 * SEC);
}

static void a_demotion_that_is_never_answered_is_unverified_and_repeated_by_force(void **state)
{
        struct trio *t = *state;

        demoting(t);
        for (unsigned i = 0; i < 2; i++) {
                assert_int_equal(idle_time(t), 60 * SEC);
                assert_state(t, FAILOVER_FENCED);
                assert_int_equal(failover_since(t->f).usec, t->view.now.usec);
                assert_int_equal(idle_time(t), SEC);
                assert_int_equal(
                        step_of(run_until(t, FAILOVER_STEP_DEMOTE), FAILOVER_STEP_DEMOTE)->mode,
                        FAILOVER_MODE_KILL);
        }
        assert_int_equal(t->count[FAILOVER_RELEASE], 0);
}

/* Otherwise a primary that is still open would count as closed. */
static void trouble_with_the_addresses_excuses_no_other_step(void **state)
{
        struct trio *t = *state;

        assert_state(botch(run_until(WITH(demoting, t->view.has_address_problem = true),
                                     FAILOVER_STEP_DEMOTE),
                           FAILOVER_STEP_DEMOTE),
                     FAILOVER_FENCED);
        assert_state(
                botch(WITH(promoting, t->view.has_address_problem = true), FAILOVER_STEP_PROMOTE),
                FAILOVER_DEMOTING);
}

static void without_its_address(struct trio *t)
{
        promoting(t);
        line_up(t);
        t->view.has_address_problem = true;
        botch(finish(t, FAILOVER_STEP_PROMOTE), FAILOVER_STEP_ADDRESS_ADD);
        t->view.has_address_problem = false;
}

static void an_address_is_asked_for_again_only_while_it_is_missing_and_nothing_else_runs(
        void **state)
{
        struct trio *t = *state;

        assert_int_equal(idle_time(WITH(without_its_address, AS_IT_IS)), 2 * SEC);
        assert_true(runs(t, FAILOVER_STEP_ADDRESS_ADD));
        assert_int_equal(idle_time(t), NEVER);
        assert_int_equal(idle_time(WITH(without_its_address, t->view.has_addresses = true)), NEVER);

        assert_int_equal(idle_time(WITH(without_its_address,
                                        set_hook(t, FAILOVER_STEP_BEFORE_RESTART, 60 * SEC),
                                        tell(t, FAILOVER_EVENT_RESTART))),
                         NEVER);
        tell(let_pass(finish(t, FAILOVER_STEP_CHECKPOINT), 2 * SEC), FAILOVER_EVENT_CANCEL);
        assert_true(runs(t, FAILOVER_STEP_ADDRESS_ADD));
}

static void recovering_alone(struct trio *t)
{
        restarting(t);
        t->config.watches_progress = true;
        t->own->database = FAILOVER_DATABASE_STARTING;
}

static bool survives_failure_of(struct trio *t, enum failover_step step)
{
        return failover_state(botch(run_until(t, step), step)->f) == FAILOVER_RESTARTING;
}

static void a_failed_start_is_repeated_only_for_a_recovery_that_nothing_can_replace(void **state)
{
        struct trio *t = *state;

        assert_true(survives_failure_of(WITH(recovering_alone, AS_IT_IS), FAILOVER_STEP_RESTART));
        assert_int_equal(idle_time(t), SEC);
        assert_int_equal(idle_time(t), NEVER);

        assert_false(
                survives_failure_of(WITH(recovering_alone, AS_IT_IS), FAILOVER_STEP_ADDRESS_ADD));
        assert_false(survives_failure_of(WITH(recovering_alone, t->config.watches_progress = false),
                                         FAILOVER_STEP_RESTART));
        assert_false(
                survives_failure_of(WITH(recovering_alone, t->silent = 0), FAILOVER_STEP_RESTART));
        assert_false(survives_failure_of(
                WITH(recovering_alone, begin_drain(t, FAILOVER_DRAIN_STOP, NEVER)),
                FAILOVER_STEP_RESTART));
}

static void restarting_without_etcd(struct trio *t)
{
        restarting(t);
        t->view.may_acquire_at[2] = t->view.may_acquire_at[3] = INSTANT_FOREVER;
}

static void a_lease_that_no_other_node_could_take_is_kept_unless_failoverd_stops(void **state)
{
        struct trio *t = *state;

        assert_true(survives_failure_of(WITH(restarting_without_etcd, AS_IT_IS),
                                        FAILOVER_STEP_RESTART));
        assert_false(survives_failure_of(WITH(restarting_without_etcd, t->config.n_members = 1),
                                         FAILOVER_STEP_RESTART));
        assert_false(survives_failure_of(
                WITH(restarting_without_etcd, begin_drain(t, FAILOVER_DRAIN_STOP, NEVER)),
                FAILOVER_STEP_RESTART));
}

static bool gives_way(struct trio *t)
{
        return failover_state(let_pass(t, 60 * SEC)->f) == FAILOVER_DEMOTING ||
               failover_state(t->f) == FAILOVER_FENCED;
}

/* Node 2 has not received the last commits yet. */
static void with_a_hung_disk(struct trio *t)
{
        a_master(t);
        lose(t, 3);
        t->own->disk = FAILOVER_DISK_HANGS;
        t->own->position.lsn += 100;
}

static void a_server_whose_disk_hangs_is_not_killed_while_a_standby_still_receives_from_it(
        void **state)
{
        struct trio *t = *state;

        assert_false(gives_way(WITH(with_a_hung_disk, AS_IT_IS)));
        assert_false(gives_way(WITH(with_a_hung_disk, t->own->database = FAILOVER_DATABASE_HUNG)));
        assert_true(gives_way(WITH(with_a_hung_disk, t->db2->streaming = false)));
        /* A clean shutdown sends the rest. */
        assert_true(gives_way(WITH(with_a_hung_disk, t->own->disk = FAILOVER_DISK_REFUSES)));
}

static void a_failed_disk_moves_nothing_in_a_pause_or_in_manual_mode(void **state)
{
        struct trio *t = *state;

        assert_false(gives_way(
                WITH(a_master, t->own->disk = FAILOVER_DISK_REFUSES, t->view.paused = true)));
        assert_false(gives_way(WITH(a_master, t->own->disk = FAILOVER_DISK_REFUSES,
                                    t->config.options.automatic = false)));
        assert_false(gives_way(WITH(a_master, t->own->disk = FAILOVER_DISK_REFUSES,
                                    t->view.paused = true,
                                    t->own->database = FAILOVER_DATABASE_CRASHED)));
}

static void a_database_that_has_failed_in_a_pause_gives_way_a_second_after_it(void **state)
{
        struct trio *t = *state;

        let_pass(WITH(a_master, t->view.paused = true,
                      stop_database(t->own, FAILOVER_DATABASE_CRASHED),
                      t->own->role = FAILOVER_ROLE_STANDBY),
                 5 * SEC);
        let_logs_follow(&t->view);
        t->view.paused = false;
        assert_int_equal(idle_time(t), SEC);
        assert_state(t, FAILOVER_DEMOTING);
}

static void a_long_recovery_is_given_up_only_when_the_store_can_grant_a_lease(void **state)
{
        struct trio *t = *state;

        WITH(recovering_alone, t->silent = 0, t->view.is_store_doubted = true);
        assert_false(gives_way(t));
        assert_int_not_equal(t->count[FAILOVER_TEST_STORE], 0);
        t->view.is_store_doubted = false;
        assert_state(see(t), FAILOVER_DEMOTING);
        assert_int_equal(failover_yielded(t->f), FAILOVER_CAUSE_UNHEALTHY);

        /* The next mastership here begins without that stain. */
        free_lease(t, released_for(run_all(t)));
        line_up(t);
        *t->own = standby(NODE_NOBODY, 6000);
        win_lease(t);
        assert_int_equal(failover_yielded(t->f), FAILOVER_CAUSE_NONE);
}

static void a_promotion_is_left_to_its_step_unless_it_resumes_a_server_that_hangs(void **state)
{
        struct trio *t = *state;

        assert_true(gives_way(WITH(resuming, t->own->database = FAILOVER_DATABASE_HUNG)));
        assert_false(gives_way(WITH(resuming, t->own->database = FAILOVER_DATABASE_CRASHED)));
        assert_false(
                gives_way(WITH(promoting, line_up(t), t->own->database = FAILOVER_DATABASE_HUNG)));
}

static void resuming_a_hung_server_in_a_pause(struct trio *t)
{
        resuming(t);
        t->view.paused = true;
        t->own->database = FAILOVER_DATABASE_HUNG;
        see(t);
}

static void a_pause_repeats_only_the_failed_resumption_of_a_hung_server_under_the_lease(
        void **state)
{
        struct trio *t = *state;

        unsigned n_runs = WITH(resuming_a_hung_server_in_a_pause, t->view.demote_at = t->view.now)
                                  ->count[FAILOVER_RUN];

        botch(t, FAILOVER_STEP_PROMOTE);
        assert_int_equal(t->count[FAILOVER_RUN], n_runs + 1);
        assert_int_equal(current_step(t), FAILOVER_STEP_ADDRESS_REMOVE);

        finish(WITH(resuming_a_hung_server_in_a_pause, AS_IT_IS), FAILOVER_STEP_PROMOTE);
        assert_state(botch(t, FAILOVER_STEP_ADDRESS_ADD), FAILOVER_DEMOTING);
        assert_state(botch(WITH(promoting, t->view.paused = true), FAILOVER_STEP_PROMOTE),
                     FAILOVER_DEMOTING);
}

/* The record would name a master that never opens, in place of the one that has the commits. */
static void a_lease_that_becomes_valid_during_a_demotion_is_not_claimed(void **state)
{
        struct trio *t = *state;

        see(WITH(a_standby,
                 t->config.options.sync = (struct sync_policy){ .mode = SYNC_SYNC, .number = 1 },
                 grant(t, 1), t->view.lease = FAILOVER_LEASE_EARLIER));
        t->view.lease = FAILOVER_LEASE_OURS;
        assert_int_equal(released_for(run_all(t)), NODE_NOBODY);
        assert_int_equal(t->count[FAILOVER_RECORD], 0);
}

static void the_end_of_a_step_without_an_id_changes_nothing(void **state)
{
        struct trio *t = *state;

        unsigned n_actions = WITH(a_master, AS_IT_IS)->n_actions;

        assert_int_equal(tell(t, FAILOVER_EVENT_STEP_FAILED)->n_actions, n_actions);
        assert_int_equal(tell(t, FAILOVER_EVENT_STEP_DONE)->n_actions, n_actions);
        assert_int_equal(t->count[FAILOVER_NOTE], 0);
}

static void a_new_core_wants_to_look_at_once(void **state)
{
        struct trio *t = *state;

        new_process(t);
        assert_int_equal(failover_since(t->f).usec, t->view.now.usec);
        assert_true(instant_reached(failover_deadline(t->f), t->view.now));
}

static void the_wait_for_a_busy_database_is_told_once_each_time(void **state)
{
        struct trio *t = *state;

        WITH(a_master, t->own->facts.working = true);
        for (unsigned n = 1; n <= 2; n++) {
                t->own->database = FAILOVER_DATABASE_HUNG;
                lose_both(see(see(t))); /* without a standby there is no choice to explain */
                see(t)->silent = 0;
                assert_int_equal(see(t)->count[FAILOVER_NOTE], n);
                t->own->database = FAILOVER_DATABASE_RUNNING;
                see(t);
        }
}

/* --- Hooks */

static void only_what_is_configured_extends_the_limit_of_a_switchover(void **state)
{
        struct trio *t = *state;

        assert_int_equal(failover_hooks_limit(&WITH(a_standby, AS_IT_IS)->config), 0);
}

static void in_before_promote(struct trio *t)
{
        a_standby(t);
        set_hook(t, FAILOVER_STEP_BEFORE_PROMOTE, SEC);
        free_lease(t, 1);
        win_lease(t);
}

static bool is_barred(const struct trio *t)
{
        return failover_bar(t->f)[0] != '\0';
}

static void barred(struct trio *t)
{
        in_before_promote(t);
        give_way_to(run_all(botch(t, FAILOVER_STEP_BEFORE_PROMOTE)), 2);
}

static void each_failure_of_before_promote_bars_the_node_for_longer(void **state)
{
        struct trio *t = *state;

        barred(t);
        for (usec_t length = 10 * SEC; length <= 20 * SEC; length *= 2) {
                assert_true(is_barred(t));
                assert_int_equal(instant_until(failover_deadline(t->f), t->view.now), length);
                assert_false(is_barred(let_pass(t, length)));
                free_lease(t, 1);
                win_lease(t);
                give_way_to(run_all(botch(t, FAILOVER_STEP_BEFORE_PROMOTE)), 2);
        }

        /* A reload may have mended the hook. */
        assert_true(instant_reached(failover_deadline(reload(t)->f), t->view.now));
        assert_false(is_barred(see(t)));
}

static void no_other_failure_bars_it(void **state)
{
        struct trio *t = *state;

        assert_false(
                is_barred(finish(WITH(in_before_promote, AS_IT_IS), FAILOVER_STEP_BEFORE_PROMOTE)));
        assert_false(is_barred(botch(t, FAILOVER_STEP_PROMOTE)));
}

static bool runs_before_promote(struct trio *t)
{
        set_hook(t, FAILOVER_STEP_BEFORE_PROMOTE, SEC);
        return runs(see(t), FAILOVER_STEP_BEFORE_PROMOTE);
}

static void a_new_process_does_not_run_before_promote_for_a_service_that_is_up(void **state)
{
        struct trio *t = *state;

        assert_false(runs_before_promote(WITH(resuming, AS_IT_IS)));
        assert_false(runs_before_promote(WITH(resuming, t->config.has_database = false,
                                              t->view.has_addresses = true,
                                              *t->own = (struct failover_report){ 0 })));
        assert_true(runs_before_promote(WITH(resuming, t->config.has_database = false,
                                             *t->own = (struct failover_report){ 0 })));
}

/* --- A forced failover to a node that cannot take a free lease */

static void forced_but_unfit(struct trio *t)
{
        a_standby(t);
        t->own->healthy = false;
        order(t, FAILOVER_ORDER_FAILOVER, 1);
        free_lease(t, NODE_NOBODY);
}

static enum outcome answer_in_time(struct trio *t)
{
        return answer(let_pass(t, 10 * SEC));
}

static void only_its_target_refuses_it_and_only_while_the_lease_is_free(void **state)
{
        struct trio *t = *state;

        assert_int_equal(answer_in_time(WITH(forced_but_unfit, AS_IT_IS)), OUTCOME_REFUSED);
        assert_int_equal(answer_in_time(WITH(forced_but_unfit, t->view.order.target = 3)),
                         OUTCOMES);
        assert_int_equal(answer_in_time(WITH(forced_but_unfit,
                                             t->view.order.type = FAILOVER_ORDER_SWITCHOVER)),
                         OUTCOMES);
        assert_int_equal(
                answer_in_time(WITH(forced_but_unfit, t->view.lease = FAILOVER_LEASE_THEIRS)),
                OUTCOMES);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                TRIO_TEST(only_the_steps_that_may_include_a_recovery_have_no_limit),
                TRIO_TEST(a_demotion_that_is_never_answered_is_unverified_and_repeated_by_force),
                TRIO_TEST(trouble_with_the_addresses_excuses_no_other_step),
                TRIO_TEST(
                        an_address_is_asked_for_again_only_while_it_is_missing_and_nothing_else_runs),
                TRIO_TEST(a_failed_start_is_repeated_only_for_a_recovery_that_nothing_can_replace),
                TRIO_TEST(a_lease_that_no_other_node_could_take_is_kept_unless_failoverd_stops),
                TRIO_TEST(
                        a_server_whose_disk_hangs_is_not_killed_while_a_standby_still_receives_from_it),
                TRIO_TEST(a_failed_disk_moves_nothing_in_a_pause_or_in_manual_mode),
                TRIO_TEST(a_database_that_has_failed_in_a_pause_gives_way_a_second_after_it),
                TRIO_TEST(a_long_recovery_is_given_up_only_when_the_store_can_grant_a_lease),
                TRIO_TEST(a_promotion_is_left_to_its_step_unless_it_resumes_a_server_that_hangs),
                TRIO_TEST(
                        a_pause_repeats_only_the_failed_resumption_of_a_hung_server_under_the_lease),
                TRIO_TEST(a_lease_that_becomes_valid_during_a_demotion_is_not_claimed),
                TRIO_TEST(the_end_of_a_step_without_an_id_changes_nothing),
                TRIO_TEST(a_new_core_wants_to_look_at_once),
                TRIO_TEST(the_wait_for_a_busy_database_is_told_once_each_time),
                TRIO_TEST(only_what_is_configured_extends_the_limit_of_a_switchover),
                TRIO_TEST(each_failure_of_before_promote_bars_the_node_for_longer),
                TRIO_TEST(no_other_failure_bars_it),
                TRIO_TEST(a_new_process_does_not_run_before_promote_for_a_service_that_is_up),
                TRIO_TEST(only_its_target_refuses_it_and_only_while_the_lease_is_free),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
