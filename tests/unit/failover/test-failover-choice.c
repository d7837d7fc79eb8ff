/* Whose turn it is for a free lease, by which positions; and how patient a standby is with its steps. */
#include "tests/lib/failover-rig.h"

#define INTERVAL (300 * USEC_PER_MSEC)

enum {
        SELF = 1,
        OTHER = 2,
        THIRD = 3,
        FREED = 15, /* by this entry of the log */
        EPOCH = 10,
};

/* A service of three databases. */
static const struct failover_config config = { .self = SELF,
                                               .members = { SELF, OTHER, THIRD },
                                               .n_members = 3,
                                               .names = { NULL, "db1", "db2", "db3" },
                                               .has_database = true,
                                               .options.automatic = true,
                                               .options.max_loss = 1000,
                                               .ttl = 3 * USEC_PER_SEC,
                                               .report_interval = INTERVAL };

static void setup(struct world *w)
{
        *w = (struct world){ .view = { .now = { USEC_PER_SEC }, .epoch = EPOCH } };
        w->f = failover_new(&config, w->view.now);
}

/* The others say again what they said. */
static void pass(struct world *w, usec_t length)
{
        w->view.now = instant_after(w->view.now, length);
        w->view.reports[OTHER].heard = w->view.reports[THIRD].heard = w->view.now;
        look(w);
}

/* All have frozen for a free lease, this node with @lsn and the others with 5000. */
static void compare(struct world *w, uint64_t lsn)
{
        setup(w);
        w->view.lease = FAILOVER_LEASE_FREE;
        w->view.freed = FREED;
        for (unsigned id = SELF; id <= THIRD; id++) {
                w->view.reports[id] = standby(NODE_NOBODY, id == SELF ? lsn : 5000);
                w->view.reports[id].frozen = true;
                w->view.reports[id].round = FREED;
        }
}

static void best_one_goes_first(void **state)
{
        struct world w;

        (void)state;
        compare(&w, 5001);
        look(&w);
        assert_int_equal(failover_state(w.f), FAILOVER_CAMPAIGNING);
        failover_free(w.f);
}

static void position_for_an_earlier_lease_is_not_final(void **state)
{
        struct world w;

        (void)state;
        compare(&w, 5001);
        w.view.reports[OTHER].round = FREED - 1;
        look(&w);
        look(&w);
        assert_int_equal(failover_state(w.f), FAILOVER_CANDIDATE);
        w.view.reports[OTHER].round = FREED;
        look(&w);
        assert_int_equal(failover_state(w.f), FAILOVER_CAMPAIGNING);
        failover_free(w.f);
}

static void third_best_leaves_a_turn_to_each_better_one(void **state)
{
        struct world w;

        (void)state;
        compare(&w, 4999);
        look(&w);
        pass(&w, 3 * INTERVAL - 1);
        assert_int_equal(failover_state(w.f), FAILOVER_CANDIDATE);
        pass(&w, 1);
        assert_int_equal(failover_state(w.f), FAILOVER_CAMPAIGNING);
        failover_free(w.f);
}

/* A server runs for some looks before it counts as healthy. */
static void after_a_cold_start_one_with_more_gets_the_time_to_become_healthy(void **state)
{
        struct world w;

        (void)state;
        compare(&w, 4999);
        w.view.reports[SELF].database = FAILOVER_DATABASE_DOWN;
        w.view.reports[OTHER].healthy = w.view.reports[THIRD].healthy = false;
        look(&w);
        w.view.reports[SELF].database = FAILOVER_DATABASE_RUNNING;
        end_step(&w, FAILOVER_STEP_START, true, 4999);
        assert_int_equal(failover_state(w.f), FAILOVER_CANDIDATE);
        pass(&w, 19 * USEC_PER_SEC);
        assert_int_equal(failover_state(w.f), FAILOVER_CANDIDATE);
        pass(&w, USEC_PER_SEC);
        assert_int_equal(failover_state(w.f), FAILOVER_CAMPAIGNING);
        failover_free(w.f);
}

/* Node 2 is master. */
static void follow(struct world *w, node_id upstream)
{
        setup(w);
        w->view.lease = FAILOVER_LEASE_THEIRS;
        w->view.holder = OTHER;
        w->view.reports[SELF] = standby(upstream, 5000);
        w->view.reports[OTHER] = primary(EPOCH, 5000);
        look(w);
}

/* The master is silent for @silence, and is back without its database when the lease is free. */
static void lose_master(struct world *w, usec_t silence)
{
        follow(w, OTHER);
        w->view.now = instant_after(w->view.now, silence);
        look(w);
        w->view.lease = FAILOVER_LEASE_FREE;
        w->view.freed = FREED;
        w->view.reports[SELF].frozen = true;
        w->view.reports[SELF].round = FREED;
        w->view.reports[OTHER] = standby(NODE_NOBODY, 5000);
        w->view.reports[OTHER].database = FAILOVER_DATABASE_CRASHED;
        pass(w, 0);
}

static void only_a_master_that_was_cut_off_is_waited_for(void **state)
{
        struct world w;

        (void)state;
        lose_master(&w, 0);
        assert_int_equal(failover_state(w.f), FAILOVER_CAMPAIGNING);
        failover_free(w.f);

        lose_master(&w, 30 * USEC_PER_SEC);
        pass(&w, 19 * USEC_PER_SEC);
        assert_int_equal(failover_state(w.f), FAILOVER_CANDIDATE);
        pass(&w, USEC_PER_SEC);
        assert_int_equal(failover_state(w.f), FAILOVER_CAMPAIGNING);
        failover_free(w.f);
}

static void master_that_returns_with_the_same_data_gets_the_time_to_become_healthy(void **state)
{
        struct world w;

        (void)state;
        lose_master(&w, 30 * USEC_PER_SEC);
        w.view.reports[OTHER].database = FAILOVER_DATABASE_RUNNING;
        w.view.reports[OTHER].position = w.view.reports[SELF].position;
        w.view.reports[OTHER].healthy = false;
        pass(&w, USEC_PER_SEC);
        assert_int_equal(failover_state(w.f), FAILOVER_CANDIDATE);
        w.view.reports[OTHER].healthy = true;
        pass(&w, INTERVAL);
        assert_int_equal(failover_state(w.f), FAILOVER_CANDIDATE);
        failover_free(w.f);
}

static void priority_is_given_as_the_reason_before_the_last_master(void **state)
{
        struct failover_verdict verdicts[MEMBERS_MAX];
        struct world w;

        (void)state;
        lose_master(&w, 30 * USEC_PER_SEC);
        w.view.reports[OTHER] = w.view.reports[SELF];
        w.view.reports[OTHER].heard = w.view.now;
        (void)failover_rank(&config, &w.view, verdicts);
        assert_string_equal(verdicts[1].reason, "fit, but the last master is preferred");
        w.view.reports[OTHER].priority++;
        (void)failover_rank(&config, &w.view, verdicts);
        assert_string_equal(verdicts[1].reason, "fit, but with a lower priority than the best");
        failover_free(w.f);
}

static void last_master_whose_database_does_not_start_is_not_waited_for(void **state)
{
        struct world last, w;

        (void)state;
        compare(&last, 5000);
        last.view.holder = SELF;
        last.view.reports[SELF].database = FAILOVER_DATABASE_CRASHED;
        last.view.reports[OTHER].healthy = last.view.reports[THIRD].healthy = false;
        look(&last);
        end_step(&last, FAILOVER_STEP_START, false, 0);

        lose_master(&w, 30 * USEC_PER_SEC);
        w.view.reports[OTHER].yielded = failover_yielded(last.f);
        look(&w);
        assert_int_equal(failover_state(w.f), FAILOVER_CAMPAIGNING);
        failover_free(last.f);
        failover_free(w.f);
}

/* The standby does not stream, and begins a rejoin. Then comes a hint that the master is gone. */
static bool hint_ends_rejoin(node_id upstream_before)
{
        struct world w;
        bool freezes;

        follow(&w, upstream_before);
        if (upstream_before != NODE_NOBODY) {
                w.view.reports[SELF] = standby(NODE_NOBODY, 5000);
                look(&w);
        }
        assert_non_null(find_step(&w, FAILOVER_STEP_REJOIN));
        w.view.doubted = true;
        look(&w);
        freezes = find_step(&w, FAILOVER_STEP_FREEZE) != NULL;
        failover_free(w.f);
        return freezes;
}

static void hint_does_not_interrupt_the_first_rejoin_to_a_master(void **state)
{
        (void)state;
        assert_true(hint_ends_rejoin(OTHER));
        assert_false(hint_ends_rejoin(NODE_NOBODY));
}

static void standby_of_a_former_master_follows_the_new_one(void **state)
{
        struct world w;

        (void)state;
        follow(&w, THIRD);
        assert_non_null(find_step(&w, FAILOVER_STEP_REJOIN));
        assert_int_equal(find_step(&w, FAILOVER_STEP_REJOIN)->peer, OTHER);
        failover_free(w.f);
}

/* How long it is until the next attempt, which begins then. */
static usec_t pause_before_next(struct world *w)
{
        usec_t length = 0;

        while (!find_step(w, FAILOVER_STEP_REJOIN)) {
                assert_true(length < 60 * USEC_PER_SEC);
                length += 10 * USEC_PER_MSEC;
                pass(w, 10 * USEC_PER_MSEC);
        }
        return length;
}

static void pause_grows_with_failures_and_begins_anew_behind_a_success(void **state)
{
        usec_t first, second;
        struct world w;

        (void)state;
        follow(&w, NODE_NOBODY);
        end_step(&w, FAILOVER_STEP_REJOIN, false, 0);
        first = pause_before_next(&w);
        end_step(&w, FAILOVER_STEP_REJOIN, false, 0);
        second = pause_before_next(&w);
        assert_true(second > first);
        end_step(&w, FAILOVER_STEP_REJOIN, true, 0); /* but it does not stream yet */
        (void)pause_before_next(&w);
        end_step(&w, FAILOVER_STEP_REJOIN, false, 0);
        assert_int_equal(pause_before_next(&w), first);
        failover_free(w.f);
}

static usec_t rejoin_limit(struct world *w)
{
        return instant_until(find_step(w, FAILOVER_STEP_REJOIN)->deadline, w->view.now);
}

static void quick_failures_do_not_give_a_rejoin_more_time(void **state)
{
        struct world w;
        usec_t first;

        (void)state;
        follow(&w, NODE_NOBODY);
        first = rejoin_limit(&w);
        for (unsigned n = 0; n < 8; n++) {
                end_step(&w, FAILOVER_STEP_REJOIN, false, 0);
                (void)pause_before_next(&w);
        }
        assert_int_equal(rejoin_limit(&w), first);
        failover_free(w.f);
}

static void a_clone_of_several_hours_finishes_after_a_few_attempts(void **state)
{
        const usec_t needed = USEC_PER_SEC * 3600 * 5;
        struct world w;

        (void)state;
        follow(&w, NODE_NOBODY);
        for (unsigned n = 0; rejoin_limit(&w) < needed; n++) {
                assert_true(n < 5);
                w.view.now = instant_after(w.view.now, rejoin_limit(&w));
                end_step(&w, FAILOVER_STEP_REJOIN, false, 0);
                (void)pause_before_next(&w);
        }
        failover_free(w.f);
}

/* An agent takes its standby for a primary, whenever it runs. Closing that never waits. */
static void standby_that_is_closed_each_time_starts_later_each_time(void **state)
{
        static const usec_t pauses[] = { 0, 500, 1000, 2000, 4000, 8000, 16000, 16000 };
        struct world w;

        (void)state;
        follow(&w, OTHER);
        for (size_t i = 0; i < sizeof(pauses) / sizeof(pauses[0]); i++) {
                w.view.reports[SELF] = primary(0, 5000);
                look(&w);
                assert_non_null(find_step(&w, FAILOVER_STEP_DEMOTE));
                w.view.reports[SELF].database = FAILOVER_DATABASE_DOWN;
                end_step(&w, FAILOVER_STEP_DEMOTE, true, 0);
                assert_int_equal(pause_before_next(&w), pauses[i] * USEC_PER_MSEC);
        }
        /* A minute in which all was well, and it is the first time again. */
        w.view.reports[SELF] = standby(OTHER, 5000);
        end_step(&w, FAILOVER_STEP_REJOIN, true, 0);
        pass(&w, 60 * USEC_PER_SEC);
        w.view.reports[SELF] = primary(0, 5000);
        look(&w);
        w.view.reports[SELF].database = FAILOVER_DATABASE_DOWN;
        end_step(&w, FAILOVER_STEP_DEMOTE, true, 0);
        assert_int_equal(pause_before_next(&w), 0);
        failover_free(w.f);
}

/* The master has closed, and waits until this standby has all. */
static void position_is_asked_for_at_once_and_then_in_turns(void **state)
{
        struct world w;

        (void)state;
        follow(&w, OTHER);
        w.view.reports[OTHER].state = FAILOVER_SWITCHING;
        w.view.reports[OTHER].closed = true;
        look(&w);
        for (unsigned i = 0; i < 3; i++) {
                end_step(&w, FAILOVER_STEP_POSITION, true, 5000);
                assert_null(find_step(&w, FAILOVER_STEP_POSITION));
                assert_int_equal(instant_until(failover_deadline(w.f), w.view.now),
                                 20 * USEC_PER_MSEC);
                pass(&w, 20 * USEC_PER_MSEC);
        }
        assert_non_null(find_step(&w, FAILOVER_STEP_POSITION));
        failover_free(w.f);
}

static void switchover_does_not_wait_for_the_pause_after_a_rejoin(void **state)
{
        struct world w;

        (void)state;
        follow(&w, OTHER);
        w.view.reports[SELF].streaming = false;
        look(&w);
        w.view.reports[SELF].streaming = true;
        end_step(&w, FAILOVER_STEP_REJOIN, true, 0);
        w.view.reports[OTHER].state = FAILOVER_SWITCHING;
        w.view.reports[OTHER].closed = true;
        look(&w);
        assert_non_null(find_step(&w, FAILOVER_STEP_POSITION));
        failover_free(w.f);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(best_one_goes_first),
                cmocka_unit_test(position_for_an_earlier_lease_is_not_final),
                cmocka_unit_test(third_best_leaves_a_turn_to_each_better_one),
                cmocka_unit_test(after_a_cold_start_one_with_more_gets_the_time_to_become_healthy),
                cmocka_unit_test(only_a_master_that_was_cut_off_is_waited_for),
                cmocka_unit_test(
                        master_that_returns_with_the_same_data_gets_the_time_to_become_healthy),
                cmocka_unit_test(priority_is_given_as_the_reason_before_the_last_master),
                cmocka_unit_test(last_master_whose_database_does_not_start_is_not_waited_for),
                cmocka_unit_test(hint_does_not_interrupt_the_first_rejoin_to_a_master),
                cmocka_unit_test(standby_of_a_former_master_follows_the_new_one),
                cmocka_unit_test(quick_failures_do_not_give_a_rejoin_more_time),
                cmocka_unit_test(a_clone_of_several_hours_finishes_after_a_few_attempts),
                cmocka_unit_test(pause_grows_with_failures_and_begins_anew_behind_a_success),
                cmocka_unit_test(standby_that_is_closed_each_time_starts_later_each_time),
                cmocka_unit_test(position_is_asked_for_at_once_and_then_in_turns),
                cmocka_unit_test(switchover_does_not_wait_for_the_pause_after_a_rejoin),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
