/* What is done to the database of a standby, and what is said about it. */
#include "tests/unit/failover/failover-trio.h"

/* It does not stream. */
static void apart(struct trio *t)
{
        new_process(t);
        *t->own = standby(NODE_NOBODY, 5000);
}

static void rejoining(struct trio *t)
{
        apart(t);
        assert_true(runs(see(t), FAILOVER_STEP_REJOIN));
}

static void doubt_master(struct trio *t)
{
        t->view.doubted = true;
        t->own->streaming = false;
}

static void frozen_early(struct trio *t)
{
        a_standby(t);
        doubt_master(t);
        finish(see(t), FAILOVER_STEP_FREEZE);
}

static void open_behind_our_back(struct trio *t)
{
        *t->own = primary(0, 5000);
}

static void await_position(struct trio *t)
{
        t->db2->state = FAILOVER_SWITCHING;
        t->db2->closed = true;
        t->db2->writable = false;
}

static enum failover_step step_after_look(struct trio *t)
{
        return current_step(see(t));
}

/* --- Freezing */

static bool counts_as_frozen(struct trio *t)
{
        free_lease(t, NODE_NOBODY);
        return failover_frozen_round(t->f, &t->view) != 0;
}

/* The candidates are compared by frozen positions, so a wrong "frozen" can choose one that has less. */
static void a_freeze_counts_only_if_nothing_can_have_been_received_since(void **state)
{
        struct trio *t = *state;

        assert_true(counts_as_frozen(WITH(frozen_early, AS_IT_IS)));
        assert_true(counts_as_frozen(
                WITH(frozen_early, await_position(t), finish(see(t), FAILOVER_STEP_POSITION))));
        assert_false(counts_as_frozen(
                WITH(frozen_early, t->view.paused = t->own->streaming = true, see(t))));
        assert_false(counts_as_frozen(WITH(frozen_early, grant(t, 3))));
        assert_false(counts_as_frozen(WITH(a_standby, t->view.epoch = 0)));

        WITH(frozen_early, t->view.freed = 5); /* of the lease before */
        assert_int_equal(failover_frozen_round(t->f, &t->view), 0);
}

static void master_gives_up(struct trio *t)
{
        a_standby(t);
        t->db2->state = FAILOVER_DEMOTING;
        t->own->streaming = false;
}

static void only_news_of_this_mastership_makes_a_running_standby_freeze(void **state)
{
        struct trio *t = *state;

        assert_int_equal(step_after_look(WITH(master_gives_up, AS_IT_IS)), FAILOVER_STEP_FREEZE);
        assert_int_equal(step_after_look(WITH(master_gives_up, t->db2->epoch--)),
                         FAILOVER_STEP_NONE);
        assert_int_equal(step_after_look(WITH(master_gives_up, lose(t, 2))), FAILOVER_STEP_NONE);
        assert_int_equal(step_after_look(WITH(master_gives_up, t->own->role = FAILOVER_ROLE_NONE)),
                         FAILOVER_STEP_NONE);
        assert_int_equal(step_after_look(WITH(a_standby, free_lease(t, NODE_NOBODY),
                                              stop_database(t->own, FAILOVER_DATABASE_STARTING))),
                         FAILOVER_STEP_NONE);
}

static bool hint_interrupts_rejoin(struct trio *t)
{
        t->own->streaming = false;
        assert_true(runs(see(t), FAILOVER_STEP_REJOIN));
        doubt_master(t);
        return !runs(see(t), FAILOVER_STEP_REJOIN);
}

/* The first one for a master may be a rewind. */
static void a_hint_interrupts_a_rejoin_only_after_the_standby_has_streamed_from_that_master(
        void **state)
{
        struct trio *t = *state;

        assert_true(hint_interrupts_rejoin(WITH(a_standby, AS_IT_IS)));
        assert_false(hint_interrupts_rejoin(WITH(new_process, AS_IT_IS)));
        assert_false(hint_interrupts_rejoin(WITH(new_process, t->own->upstream = 3, see(t))));
}

static void a_standby_tells_its_position_only_to_the_master_that_waits_for_it(void **state)
{
        struct trio *t = *state;

        assert_int_equal(step_after_look(WITH(a_standby, await_position(t))),
                         FAILOVER_STEP_POSITION);
        assert_int_equal(step_after_look(WITH(a_standby, await_position(t), t->db2->epoch--)),
                         FAILOVER_STEP_NONE);
        assert_int_equal(step_after_look(WITH(a_standby, await_position(t),
                                              stop_database(t->own, FAILOVER_DATABASE_DOWN))),
                         FAILOVER_STEP_NONE);
}

/* --- Rejoining */

static bool rejoins(struct trio *t)
{
        return runs(see(t), FAILOVER_STEP_REJOIN);
}

static void a_rejoin_needs_a_master_that_serves_and_a_database_that_can_be_worked_on(void **state)
{
        struct trio *t = *state;

        assert_true(rejoins(WITH(apart, AS_IT_IS)));
        assert_true(rejoins(WITH(apart, t->own->database = FAILOVER_DATABASE_STARTING)));
        assert_false(rejoins(WITH(apart, t->own->database = FAILOVER_DATABASE_STOPPING)));
        assert_false(rejoins(WITH(apart, t->own->database = FAILOVER_DATABASE_FOREIGN)));
        assert_false(rejoins(WITH(apart, t->db2->epoch--)));
        assert_true(rejoins(WITH(apart, t->view.follows = true, t->db2->writable = false)));
        assert_false(rejoins(WITH(apart, t->view.follows = true,
                                  stop_database(t->db2, FAILOVER_DATABASE_DOWN))));
        assert_false(rejoins(WITH(apart, t->own->facts.upgrade = 1))); /* its outcome comes first */
        /* What a crashed database last said about its stream is void. */
        assert_true(rejoins(WITH(a_standby, t->own->database = FAILOVER_DATABASE_CRASHED)));
}

static void a_rejoin_turns_to_a_master_that_has_changed_meanwhile(void **state)
{
        struct trio *t = *state;

        botch(WITH(rejoining, AS_IT_IS), FAILOVER_STEP_REJOIN);
        assert_int_equal(idle_time(t), 500 * MSEC);
        botch(t, FAILOVER_STEP_REJOIN);
        assert_int_equal(idle_time(t), SEC);

        grant(t, 3);
        *t->db3 = primary(t->view.epoch, 5000);
        assert_int_equal(step_of(see(t), FAILOVER_STEP_REJOIN)->peer, 3);
        botch(t, FAILOVER_STEP_REJOIN); /* the failures with the other one are forgotten */
        assert_int_equal(idle_time(t), 500 * MSEC);
}

static void a_failed_freeze_is_repeated_after_a_pause_that_does_not_delay_the_rejoin(void **state)
{
        struct trio *t = *state;

        see(WITH(a_standby, free_lease(t, 3)));
        assert_int_equal(current_step(botch(t, FAILOVER_STEP_FREEZE)), FAILOVER_STEP_NONE);
        grant(t, 3);
        *t->db3 = primary(t->view.epoch, 5000);
        assert_true(rejoins(t));
}

static void a_hint_that_was_wrong_does_not_leave_a_standby_half_frozen(void **state)
{
        struct trio *t = *state;

        botch(WITH(rejoining, AS_IT_IS), FAILOVER_STEP_REJOIN);
        doubt_master(t);
        assert_int_equal(step_after_look(t), FAILOVER_STEP_FREEZE);
        t->view.doubted = false;
        assert_true(rejoins(t));
}

static usec_t limit_after_failure(struct trio *t, usec_t took)
{
        t->view.now = instant_after(t->view.now, took);
        (void)idle_time(botch(t, FAILOVER_STEP_REJOIN));
        return time_left(t, FAILOVER_STEP_REJOIN);
}

static void a_custom_agent_gets_twice_the_time_of_its_longest_failed_rejoin(void **state)
{
        struct trio *t = *state;

        assert_int_equal(time_left(WITH(rejoining, AS_IT_IS), FAILOVER_STEP_REJOIN), 600 * SEC);
        assert_int_equal(limit_after_failure(t, SEC), 600 * SEC);
        assert_int_equal(limit_after_failure(t, 600 * SEC), 1200 * SEC);
        assert_int_equal(limit_after_failure(t, SEC), 1200 * SEC);
        assert_int_equal(limit_after_failure(t, SEC * 3600 * 20), SEC * 3600 * 24);
}

static void watched(struct trio *t)
{
        a_standby(t);
        t->config.watches_progress = true;
}

static void what_a_change_of_master_waits_for_has_a_limit_even_while_it_advances(void **state)
{
        struct trio *t = *state;

        assert_int_equal(time_left(see(WITH(watched, doubt_master(t))), FAILOVER_STEP_FREEZE),
                         2 * SEC);
        assert_int_equal(time_left(see(WITH(watched, await_position(t))), FAILOVER_STEP_POSITION),
                         2 * SEC);
        assert_int_equal(
                time_left(see(WITH(watched, open_behind_our_back(t))), FAILOVER_STEP_DEMOTE),
                60 * SEC);
        assert_int_equal(
                time_left(see(WITH(watched, t->own->facts.outdated =
                                                    t->config.options.upgrade_restart = true)),
                          FAILOVER_STEP_DEMOTE),
                STEP_UNLIMITED);
}

static bool is_stale_after(struct trio *t, enum failover_step step, const char *error)
{
        t->view.stale = node_set_of(1);
        t->view.stale_epoch = t->view.epoch - 1;
        tell(t, step == FAILOVER_STEP_CLONE ? FAILOVER_EVENT_CLONE : FAILOVER_EVENT_VIEW);
        return failover_is_stale(end_with(t, step, error)->f, &t->view);
}

static void stale_data_stay_so_until_a_rejoin_or_a_clone_has_succeeded(void **state)
{
        struct trio *t = *state;

        assert_true(is_stale_after(WITH(new_process, AS_IT_IS), FAILOVER_STEP_REJOIN, "failed"));
        assert_true(is_stale_after(WITH(new_process, AS_IT_IS), FAILOVER_STEP_CLONE, "failed"));
        assert_false(is_stale_after(WITH(new_process, AS_IT_IS), FAILOVER_STEP_REJOIN, NULL));
        assert_false(is_stale_after(WITH(new_process, AS_IT_IS), FAILOVER_STEP_CLONE, NULL));
}

static void name_transactions(struct failover_report *r, uint64_t n)
{
        gtid_add(&r->position.gtids, GTID_MYSQL, &(struct gtid_range){ .first = 1, .last = n });
}

static void errant_transactions_are_owed_one_rejoin_that_succeeds(void **state)
{
        struct trio *t = *state;

        WITH(a_standby, name_transactions(t->own, 8), name_transactions(t->db2, 7));
        for (unsigned i = 0; i < 3; i++)
                let_pass(t, 2 * SEC);
        assert_true(runs(t, FAILOVER_STEP_REJOIN));

        t->view.doubted = true; /* a freeze takes its place */
        finish(see(t), FAILOVER_STEP_FREEZE);
        t->view.doubted = false;
        assert_int_equal(idle_time(finish(see(t), FAILOVER_STEP_REJOIN)), NEVER);
}

static void starting_for_a_free_lease(struct trio *t)
{
        a_standby(t);
        free_lease(t, NODE_NOBODY);
        lose(t, 3);
        stop_database(t->own, FAILOVER_DATABASE_DOWN);
        see(t);
        t->own->database = FAILOVER_DATABASE_STARTING;
}

/* It may need WAL that only the master has. */
static void a_start_gives_way_to_a_rejoin_only_when_there_is_a_master_to_follow(void **state)
{
        struct trio *t = *state;

        assert_int_equal(idle_time(WITH(starting_for_a_free_lease, AS_IT_IS)), NEVER);
        assert_true(runs(see(WITH(starting_for_a_free_lease, grant(t, 2))), FAILOVER_STEP_START));
        assert_true(
                runs(see(WITH(starting_for_a_free_lease, *t->db2 = primary(t->view.epoch, 5000))),
                     FAILOVER_STEP_START));
        assert_true(rejoins(WITH(starting_for_a_free_lease, grant(t, 2),
                                 *t->db2 = primary(t->view.epoch, 5000))));
        assert_int_equal(idle_time(t), NEVER); /* which is not given up in turn */
}

/* The others wait for a last master that has no fault. */
static void only_a_last_master_whose_database_does_not_start_says_that_it_has_failed(void **state)
{
        struct trio *t = *state;

        botch(WITH(starting_for_a_free_lease, t->view.holder = 1), FAILOVER_STEP_START);
        assert_int_equal(failover_yielded(t->f), FAILOVER_CAUSE_UNHEALTHY);
        botch(WITH(starting_for_a_free_lease, AS_IT_IS), FAILOVER_STEP_START);
        assert_int_equal(failover_yielded(t->f), FAILOVER_CAUSE_NONE);
        botch(see(WITH(a_standby, free_lease(t, 3), t->view.holder = 1)), FAILOVER_STEP_FREEZE);
        assert_int_equal(failover_yielded(t->f), FAILOVER_CAUSE_NONE);
}

static void outdated(struct trio *t)
{
        a_standby(t);
        t->own->facts.outdated = t->config.options.upgrade_restart = true;
}

static void a_standby_is_restarted_for_new_programs_only_when_nobody_misses_it(void **state)
{
        struct trio *t = *state;

        assert_int_equal(step_after_look(WITH(outdated, AS_IT_IS)), FAILOVER_STEP_DEMOTE);
        assert_non_null(t->last[FAILOVER_NOTE].history_kind);
        assert_int_equal(step_after_look(WITH(outdated, t->config.options.upgrade_restart = false)),
                         FAILOVER_STEP_NONE);
        assert_int_equal(step_after_look(WITH(outdated, lose(t, 2))), FAILOVER_STEP_NONE);
        assert_int_equal(step_after_look(WITH(outdated, t->view.upgrade.stage = UPGRADE_UNDONE)),
                         FAILOVER_STEP_NONE);
}

/* --- A primary without the lease */

static void an_intruder_is_closed_at_once_and_only_a_failed_shutdown_is_repeated_later(void **state)
{
        struct trio *t = *state;

        botch(WITH(rejoining, AS_IT_IS), FAILOVER_STEP_REJOIN);
        open_behind_our_back(t);
        assert_int_equal(step_after_look(t), FAILOVER_STEP_DEMOTE);
        assert_int_equal(idle_time(botch(t, FAILOVER_STEP_DEMOTE)), 500 * MSEC);
        assert_int_equal(current_step(t), FAILOVER_STEP_DEMOTE);
}

static struct trio *close_intruder(struct trio *t)
{
        open_behind_our_back(t);
        see(t);
        stop_database(t->own, FAILOVER_DATABASE_DOWN);
        return finish(t, FAILOVER_STEP_DEMOTE);
}

static void a_database_that_had_to_be_closed_twice_is_started_after_a_pause(void **state)
{
        struct trio *t = *state;

        assert_true(rejoins(close_intruder(WITH(a_standby, AS_IT_IS))));
        assert_int_equal(idle_time(close_intruder(t)), 500 * MSEC);
        assert_true(runs(t, FAILOVER_STEP_REJOIN));

        *close_intruder(t)->own = standby(NODE_NOBODY, 5000); /* somebody else has started it */
        assert_true(rejoins(t));
}

/* --- A master that has lost data */

static void with_more_than_the_master(struct trio *t)
{
        new_process(t);
        t->view.has_recorded = true;
        t->view.recorded = t->db2->position;
        t->own->position.lsn += 100;
}

/* The master goes on recording its position. */
static bool is_found_ahead(struct trio *t)
{
        for (unsigned i = 0; i < 12; i++) {
                t->view.recorded_at = t->view.now;
                let_pass(t, SEC);
        }
        return failover_is_ahead(t->f);
}

static void a_standby_is_ahead_only_by_a_fair_comparison_with_a_master_that_serves(void **state)
{
        struct trio *t = *state;

        assert_true(is_found_ahead(WITH(with_more_than_the_master, AS_IT_IS)));
        assert_true(runs(t, FAILOVER_STEP_REJOIN));

        assert_false(is_found_ahead(WITH(with_more_than_the_master, t->view.has_recorded = false)));
        assert_false(is_found_ahead(WITH(with_more_than_the_master, t->view.follows = true)));
        assert_false(
                is_found_ahead(WITH(with_more_than_the_master, t->own->role = FAILOVER_ROLE_NONE)));
        assert_false(is_found_ahead(WITH(with_more_than_the_master, t->db2->writable = false)));
        assert_false(
                is_found_ahead(WITH(with_more_than_the_master, t->view.lease = FAILOVER_LEASE_FREE,
                                    t->view.paused = true)));
        /* This node no longer hears from the store. */
        assert_false(failover_is_ahead(
                let_pass(WITH(with_more_than_the_master, t->view.recorded_at = t->view.now),
                         12 * SEC)
                        ->f));
}

static void that_finding_outlasts_the_master_but_not_the_timeline(void **state)
{
        struct trio *t = *state;

        assert_true(is_found_ahead(WITH(with_more_than_the_master, AS_IT_IS)));
        lose(t, 2);
        assert_true(is_found_ahead(t));
        t->view.recorded.timeline++;
        assert_false(failover_is_ahead(see(t)->f));
}

static bool is_ahead_right_after(struct trio *t, bool *interruption)
{
        t->view.recorded_at = t->view.now;
        see(t);
        *interruption = !*interruption;
        let_pass(t, 10 * SEC);
        *interruption = !*interruption;
        t->view.recorded_at = t->view.now;
        return failover_is_ahead(see(t)->f);
}

static void an_interrupted_comparison_begins_again(void **state)
{
        struct trio *t = *state;

        assert_false(is_ahead_right_after(WITH(with_more_than_the_master, AS_IT_IS),
                                          &t->view.reports[2].healthy));
        assert_false(is_ahead_right_after(WITH(with_more_than_the_master, AS_IT_IS),
                                          &t->view.has_recorded));
}

/* --- Commits that no position shows */

/* The master is back after its lease has expired, and its database is starting. */
static bool waits_for_last_master(struct trio *t)
{
        t->silent = 0;
        free_lease(t, NODE_NOBODY);
        t->view.expired = true;
        return failover_waits(run_all(t)->f)[0] != '\0';
}

static void a_candidate_waits_for_a_master_that_may_have_served_unheard(void **state)
{
        struct trio *t = *state;

        assert_false(waits_for_last_master(WITH(a_standby, AS_IT_IS)));
        assert_true(waits_for_last_master(WITH(a_standby, lose(t, 2), see(t))));
        assert_false(
                waits_for_last_master(WITH(a_standby, lose(t, 2), see(t), t->silent = 0, see(t))));
        assert_true(waits_for_last_master(WITH(new_process, AS_IT_IS)));
        /* A report that arrives after the end of the lease is no sign that this process has listened. */
        assert_true(
                waits_for_last_master(WITH(new_process, t->view.lease = FAILOVER_LEASE_FREE,
                                           t->view.paused = true, see(t), t->view.paused = false)));
}

/* --- What people are told */

static bool is_rejoining(struct trio *t)
{
        return failover_is_rejoining(see(t)->f, &t->view);
}

/* Monitoring keeps quiet about a node that is rejoining. */
static void a_standby_counts_as_rejoining_only_briefly_and_while_that_can_succeed(void **state)
{
        struct trio *t = *state;

        assert_true(is_rejoining(let_pass(WITH(rejoining, AS_IT_IS), 9 * SEC)));
        assert_false(is_rejoining(let_pass(t, SEC)));
        assert_true(is_rejoining(WITH(a_standby, t->own->healthy = false)));
        assert_true(is_rejoining(WITH(a_standby, t->own->upstream = 3)));

        assert_false(is_rejoining(WITH(rejoining, t->view.paused = true)));
        assert_false(is_rejoining(WITH(rejoining, t->config.has_database = false)));
        assert_false(is_rejoining(WITH(rejoining, t->own->database = FAILOVER_DATABASE_ABSENT)));
        assert_false(is_rejoining(WITH(rejoining, open_behind_our_back(t))));

        /* The time without a master does not count. */
        let_pass(WITH(rejoining, t->config.options.automatic = false, free_lease(t, NODE_NOBODY)),
                 20 * SEC);
        grant(t, 3);
        assert_true(is_rejoining(t));
}

static void failing_to_rejoin(struct trio *t)
{
        rejoining(t);
        (void)idle_time(botch(t, FAILOVER_STEP_REJOIN));
        botch(let_pass(t, 10 * SEC), FAILOVER_STEP_REJOIN);
}

static bool rejoin_fails(struct trio *t)
{
        return failover_rejoin_fails(see(t)->f, &t->view);
}

static void a_rejoin_is_said_to_fail_only_while_it_is_being_tried(void **state)
{
        struct trio *t = *state;

        assert_true(rejoin_fails(WITH(failing_to_rejoin, AS_IT_IS)));
        assert_false(rejoin_fails(WITH(failing_to_rejoin, t->view.paused = true)));
        assert_false(rejoin_fails(WITH(failing_to_rejoin, t->own->facts.needs_rewind = true,
                                       t->config.options.automatic = false,
                                       t->view.lease = FAILOVER_LEASE_FREE)));
        assert_false(rejoin_fails(
                WITH(failing_to_rejoin, await_position(t), botch(see(t), FAILOVER_STEP_POSITION))));
}

/* --- The operator's work */

static enum failover_step ordered_work(struct trio *t)
{
        return failover_ordered_work(t->f, &t->view);
}

static void a_clone_replaces_a_rejoin_and_can_be_cancelled(void **state)
{
        struct trio *t = *state;

        tell(WITH(rejoining, t->config.watches_progress = true), FAILOVER_EVENT_CLONE);
        assert_false(runs(t, FAILOVER_STEP_REJOIN));
        assert_int_equal(ordered_work(t), FAILOVER_STEP_CLONE);
        tell(t, FAILOVER_EVENT_CANCEL);
        assert_int_equal(t->last[FAILOVER_CANCEL].id, step_of(t, FAILOVER_STEP_CLONE)->id);

        /* One that an earlier process has begun is no step of this one. */
        tell(WITH(rejoining, t->own->facts.cloning = t->config.watches_progress = true),
             FAILOVER_EVENT_CANCEL);
        assert_int_equal(t->last[FAILOVER_CANCEL].step, FAILOVER_STEP_CLONE);
        assert_int_equal(t->last[FAILOVER_CANCEL].id, 0);

        assert_false(
                failover_may_cancel(WITH(a_standby, tell(t, FAILOVER_EVENT_CLONE))->f, &t->view));
}

static void a_clone_waits_for_the_shutdown_before_it_and_for_a_master(void **state)
{
        struct trio *t = *state;

        tell(see(WITH(watched, open_behind_our_back(t))), FAILOVER_EVENT_CLONE);
        assert_int_equal(ordered_work(t), FAILOVER_STEP_CLONE);
        assert_false(failover_may_cancel(t->f, &t->view));

        t->view.paused = true;
        free_lease(t, NODE_NOBODY);
        stop_database(t->own, FAILOVER_DATABASE_DOWN);
        assert_int_equal(current_step(finish(t, FAILOVER_STEP_DEMOTE)), FAILOVER_STEP_NONE);
        grant(t, 3);
        assert_int_equal(step_of(see(t), FAILOVER_STEP_CLONE)->peer, 3);
}

static void a_bootstrap_is_ordered_work_from_the_command_until_the_grant(void **state)
{
        struct trio *t = *state;

        WITH(starting_for_a_free_lease, t->view.paused = true, tell(t, FAILOVER_EVENT_BOOTSTRAP));
        assert_int_equal(ordered_work(t), FAILOVER_STEP_BOOTSTRAP);
        assert_int_equal(ordered_work(finish(t, FAILOVER_STEP_START)), FAILOVER_STEP_BOOTSTRAP);
        assert_int_equal(ordered_work(finish(t, FAILOVER_STEP_BOOTSTRAP)), FAILOVER_STEP_BOOTSTRAP);
        grant(t, 3);
        assert_int_equal(ordered_work(t), FAILOVER_STEP_NONE);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                TRIO_TEST(a_freeze_counts_only_if_nothing_can_have_been_received_since),
                TRIO_TEST(only_news_of_this_mastership_makes_a_running_standby_freeze),
                TRIO_TEST(
                        a_hint_interrupts_a_rejoin_only_after_the_standby_has_streamed_from_that_master),
                TRIO_TEST(a_standby_tells_its_position_only_to_the_master_that_waits_for_it),
                TRIO_TEST(a_rejoin_needs_a_master_that_serves_and_a_database_that_can_be_worked_on),
                TRIO_TEST(a_rejoin_turns_to_a_master_that_has_changed_meanwhile),
                TRIO_TEST(a_failed_freeze_is_repeated_after_a_pause_that_does_not_delay_the_rejoin),
                TRIO_TEST(a_hint_that_was_wrong_does_not_leave_a_standby_half_frozen),
                TRIO_TEST(a_custom_agent_gets_twice_the_time_of_its_longest_failed_rejoin),
                TRIO_TEST(what_a_change_of_master_waits_for_has_a_limit_even_while_it_advances),
                TRIO_TEST(stale_data_stay_so_until_a_rejoin_or_a_clone_has_succeeded),
                TRIO_TEST(errant_transactions_are_owed_one_rejoin_that_succeeds),
                TRIO_TEST(a_start_gives_way_to_a_rejoin_only_when_there_is_a_master_to_follow),
                TRIO_TEST(only_a_last_master_whose_database_does_not_start_says_that_it_has_failed),
                TRIO_TEST(a_standby_is_restarted_for_new_programs_only_when_nobody_misses_it),
                TRIO_TEST(
                        an_intruder_is_closed_at_once_and_only_a_failed_shutdown_is_repeated_later),
                TRIO_TEST(a_database_that_had_to_be_closed_twice_is_started_after_a_pause),
                TRIO_TEST(a_standby_is_ahead_only_by_a_fair_comparison_with_a_master_that_serves),
                TRIO_TEST(that_finding_outlasts_the_master_but_not_the_timeline),
                TRIO_TEST(an_interrupted_comparison_begins_again),
                TRIO_TEST(a_candidate_waits_for_a_master_that_may_have_served_unheard),
                TRIO_TEST(a_standby_counts_as_rejoining_only_briefly_and_while_that_can_succeed),
                TRIO_TEST(a_rejoin_is_said_to_fail_only_while_it_is_being_tried),
                TRIO_TEST(a_clone_replaces_a_rejoin_and_can_be_cancelled),
                TRIO_TEST(a_clone_waits_for_the_shutdown_before_it_and_for_a_master),
                TRIO_TEST(a_bootstrap_is_ordered_work_from_the_command_until_the_grant),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
