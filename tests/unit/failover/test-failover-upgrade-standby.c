/* A standby's part in a major upgrade of db2's database. docs/design/upgrade.md has the rules. */
#include "tests/unit/failover/upgrade-stages.h"

#define STATUS_DELAY (500 * USEC_PER_MSEC)

/* db1 streams, and commits wait for it. It is confirmed if it has caught up since its start. */
static void follow(struct world *w, bool has_caught_up)
{
        come_back(w, FAILOVER_LEASE_THEIRS);
        w->view.upgrade = (struct upgrade_record){ 0 };
        w->view.closed_by = INSTANT_FOREVER;
        w->view.reports[1] = of_version(standby(2, has_caught_up ? 5000 : 4000), 15);
        w->view.reports[2] = of_version(primary(20, 5000), 15);
        promise(w);
        look(w);
}

/* The master has stopped, and asks db1 to keep its files. */
static void ask(struct world *w, enum upgrade_stage stage)
{
        struct upgrade_record r = w->view.upgrade;

        if (!upgrade_is_open(&r))
                r = failover_order_upgrade(&w->view, 18, false);
        r.stage = stage;
        r.standbys = node_set_of(1);
        w->view.reports[2].state = FAILOVER_RESTARTING;
        put(w, r);
}

static void succeed(struct world *w, enum failover_phase phase)
{
        (void)expect_phase(w, phase);
        mark(w, 1, phase == FAILOVER_PHASE_CONCLUDE ? NULL : failover_phase_name(phase));
        end_step(w, FAILOVER_STEP_UPGRADE, true, 0);
        assert_non_null(find(w, FAILOVER_REPORT));
}

static void settle(struct world *w, bool has_caught_up)
{
        follow(w, has_caught_up);
        ask(w, UPGRADE_STOPPED);
        succeed(w, FAILOVER_PHASE_SETTLE);
}

enum outcome_here { UNDONE, LINKED, LEFT_BEHIND };

static void decide(struct world *w, enum outcome_here outcome)
{
        struct upgrade_record r = w->view.upgrade;

        r.stage = UPGRADE_COMMITTED;
        r.lineage = (struct upgrade_lineage){ .versions = { { 15, 18 }, 2 },
                                              .id = r.id,
                                              .linked = outcome == LINKED ? node_set_of(1) : 0,
                                              .origin = { 8, 1, 9000 } };
        put(w, outcome == UNDONE ? upgrade_undone(w->view.upgrade, "cancelled") : r);
}

static void conclude(struct world *w, enum outcome_here outcome)
{
        decide(w, outcome);
        w->view.reports[1].facts.database_version = outcome == UNDONE   ? 15
                                                    : outcome == LINKED ? 18
                                                                        : 0;
        succeed(w, FAILOVER_PHASE_CONCLUDE);
}

static void expect_no_step(const struct world *w)
{
        assert_null(find(w, FAILOVER_RUN));
}

/* --- Before the outcome */

static void phase_that_fails_is_not_repeated_and_the_master_hears_of_it(void **state)
{
        struct world w;

        (void)state;
        follow(&w, true);
        ask(&w, UPGRADE_STOPPED);
        end_step(&w, FAILOVER_STEP_UPGRADE, false, 0);
        assert_int_equal(failover_upgrade_report(w.f).left, 1);
        assert_int_equal(asked_stage(&w), UPGRADE_UNHEARD_OF); /* it may do without this node */
        go_by(&w, 60 * USEC_PER_SEC);
        expect_no_step(&w);
        ask(&w, UPGRADE_CONVERTED);
        expect_no_step(&w);
        failover_free(w.f);
}

static void each_phase_runs_once_even_if_the_status_lags(void **state)
{
        struct world w;

        (void)state;
        follow(&w, true);
        ask(&w, UPGRADE_CONVERTED);
        for (unsigned i = 0; i < 2; i++) {
                struct failover_effect e = expect_phase(&w, i ? FAILOVER_PHASE_LINK
                                                              : FAILOVER_PHASE_SETTLE);

                assert_true(instant_until(e.deadline, w.view.now) < STEP_UNLIMITED);
                end_step(&w, FAILOVER_STEP_UPGRADE, true, 0);
        }
        expect_no_step(&w);
        failover_free(w.f);
}

static void new_process_goes_on_from_the_marker(void **state)
{
        struct world w;

        (void)state;
        settle(&w, true);
        restart_process(&w);
        w.view.reports[1] = (struct failover_report){ 0 };
        ask(&w, UPGRADE_CONVERTED);
        expect_no_step(&w);
        mark(&w, 1, "settle");
        look(&w);
        succeed(&w, FAILOVER_PHASE_LINK);
        restart_process(&w);
        look(&w);
        expect_no_step(&w);
        failover_free(w.f);
}

static void phase_displaces_a_rejoin_or_a_restart(void **state)
{
        struct world w;

        (void)state;
        for (unsigned restarts = 0; restarts <= 1; restarts++) {
                uint64_t id;

                follow(&w, true);
                w.view.reports[1].streaming = restarts;
                happen(&w, (struct failover_event){ .type = restarts ? FAILOVER_EVENT_RESTART
                                                                     : FAILOVER_EVENT_VIEW });
                id = find(&w, FAILOVER_RUN)->id;
                if (restarts) /* it now waits, without a step, until commits do without it */
                        end_step(&w, FAILOVER_STEP_CHECKPOINT, true, 0);
                ask(&w, UPGRADE_STOPPED);
                assert_true(restarts ? !failover_is_leaving(w.f) : cancels(&w, id));
                (void)expect_phase(&w, FAILOVER_PHASE_SETTLE);
                failover_free(w.f);
        }
}

static void phase_waits_for_a_clone_and_for_the_shutdown_of_a_primary(void **state)
{
        struct world w;

        (void)state;
        for (unsigned clones = 0; clones <= 1; clones++) {
                follow(&w, true);
                w.view.reports[1].role = clones ? FAILOVER_ROLE_STANDBY : FAILOVER_ROLE_PRIMARY;
                happen(&w, (struct failover_event){ .type = clones ? FAILOVER_EVENT_CLONE
                                                                   : FAILOVER_EVENT_VIEW });
                assert_non_null(find_step(&w, clones ? FAILOVER_STEP_CLONE : FAILOVER_STEP_DEMOTE));
                w.view.reports[1].database = FAILOVER_DATABASE_STOPPING;
                ask(&w, UPGRADE_STOPPED);
                assert_null(find(&w, FAILOVER_CANCEL));
                expect_no_step(&w);
                failover_free(w.f);
        }
}

/* U2 */
static void standby_undoes_it_if_its_mastership_has_ended_or_an_earlier_version_appears(
        void **state)
{
        struct world w;

        (void)state;
        settle(&w, true);
        w.view.epoch++;
        ask(&w, UPGRADE_CONVERTED);
        expect_no_step(&w);
        assert_int_equal(asked_stage(&w), UPGRADE_UNDONE);
        failover_free(w.f);

        settle(&w, true);
        w.view.reports[3] = (struct failover_report){ .known = true }; /* its agent is starting */
        go_by(&w, 60 * USEC_PER_SEC);
        assert_int_equal(asked_stage(&w), UPGRADE_UNHEARD_OF);
        w.view.reports[3] = standby(2, 5000);
        look(&w);
        assert_int_equal(asked_stage(&w), UPGRADE_UNDONE);
        failover_free(w.f);
}

static void master_that_has_taken_the_order_up_may_prepare_for_as_long_as_it_needs(void **state)
{
        struct world w;

        (void)state;
        follow(&w, true);
        put(&w, failover_order_upgrade(&w.view, 18, false));
        go_by(&w, 30 * USEC_PER_SEC - 1);
        assert_int_equal(next_look_in(&w), 1);
        w.view.reports[2].upgrade.joined = 1;
        go_by(&w, 600 * USEC_PER_SEC);
        assert_int_equal(asked_stage(&w), UPGRADE_UNHEARD_OF);
        failover_free(w.f);
}

/* --- After it */

static struct upgrade_arguments conclusion(struct world *w)
{
        struct upgrade_arguments a;

        look(w);
        a = expect_phase(w, FAILOVER_PHASE_CONCLUDE).arguments;
        failover_free(w->f);
        return a;
}

/* Upgrade 1 was committed, and upgrade 2 is in the stage @stage. */
static void miss_two(struct world *w, enum upgrade_stage stage, uint64_t marker)
{
        come_back(w, FAILOVER_LEASE_THEIRS);
        w->view.upgrade.id = 2;
        w->view.upgrade.stage = stage;
        w->view.upgrade.lineage.linked |= node_set_of(1);
        mark(w, 1, NULL);
        w->view.reports[1].facts.upgrade = marker;
}

static void node_that_was_away_learns_the_outcome_of_the_upgrade_that_its_files_are_from(
        void **state)
{
        struct upgrade_arguments a;
        struct world w;

        (void)state;
        miss_two(&w, UPGRADE_ORDERED, 1);
        a = conclusion(&w);
        assert_true(a.id == 1 && a.is_committed && a.is_linked);
        miss_two(&w, UPGRADE_UNDONE, 2);
        a = conclusion(&w);
        assert_true(a.id == 2 && !a.is_committed && !a.is_linked);
        miss_two(&w, UPGRADE_UNDONE, 0); /* its old files have come back from a backup */
        a = conclusion(&w);
        assert_true(a.id == 1 && a.is_committed && !a.is_linked);

        miss_two(&w, UPGRADE_UNDONE, 3); /* our copy of the store is behind */
        w.view.reports[2] = of_version(primary(20, 0), 18);
        look(&w);
        expect_no_step(&w);
        failover_free(w.f);
}

static void outcome_ends_a_phase_that_still_runs(void **state)
{
        struct world w;
        uint64_t id;

        (void)state;
        settle(&w, true);
        ask(&w, UPGRADE_CONVERTED);
        id = expect_phase(&w, FAILOVER_PHASE_LINK).id;
        decide(&w, LEFT_BEHIND);
        assert_true(cancels(&w, id));
        assert_false(expect_phase(&w, FAILOVER_PHASE_CONCLUDE).arguments.is_linked);
        failover_free(w.f);
}

static void conclusion_is_repeated_after_a_pause_and_only_if_it_has_failed(void **state)
{
        struct world w;

        (void)state;
        settle(&w, true);
        ask(&w, UPGRADE_CONVERTED);
        end_step(&w, FAILOVER_STEP_UPGRADE, false, 0);
        decide(&w, UNDONE); /* the failure of another phase does not delay it */
        end_step(&w, FAILOVER_STEP_UPGRADE, false, 0);
        expect_no_step(&w);
        assert_in_range(next_look_in(&w), STATUS_DELAY + 1, 2 * USEC_PER_SEC);
        go_by(&w, next_look_in(&w));
        end_step(&w, FAILOVER_STEP_UPGRADE, true, 0); /* the status still has the marker */
        expect_no_step(&w);
        failover_free(w.f);
}

/* Whether it starts without a master that serves, after @change and @outcome. */
#define ASSERT_STARTS(starts, outcome, change)                                                     \
        do {                                                                                       \
                settle(&w, true);                                                                  \
                decide(&w, outcome);                                                               \
                mark(&w, 1, NULL);                                                                 \
                w.view.reports[1].facts.database_version = 18;                                     \
                (change);                                                                          \
                end_step(&w, FAILOVER_STEP_UPGRADE, true, 0);                                      \
                assert_int_equal(find_step(&w, FAILOVER_STEP_START) != NULL, starts);              \
                failover_free(w.f);                                                                \
        } while (0)

/* Commits of the master that is about to open may wait for it. */
static void standby_that_the_upgrade_has_stopped_starts_beside_its_master(void **state)
{
        struct world w;

        (void)state;
        ASSERT_STARTS(true, UNDONE, (void)0);
        ASSERT_STARTS(true, LINKED, (void)0);
        ASSERT_STARTS(false, LEFT_BEHIND, (void)0);
        ASSERT_STARTS(false, LINKED, w.view.epoch++);
        ASSERT_STARTS(true, LINKED, (w.view.epoch++, w.view.paused = true));
        ASSERT_STARTS(false, LINKED, w.view.upgrade.master = 1);
        ASSERT_STARTS(false, LINKED, w.view.reports[1].database = FAILOVER_DATABASE_STARTING);
}

static void start_is_tried_once_and_yields_to_a_rejoin_only_after_a_while(void **state)
{
        struct world w;

        (void)state;
        settle(&w, true);
        conclude(&w, LINKED);
        w.view.reports[1].database = FAILOVER_DATABASE_STARTING;
        w.view.reports[2] = of_version(primary(20, 0), 18);
        go_by(&w, 14 * USEC_PER_SEC);
        expect_no_step(&w);
        go_by(&w, USEC_PER_SEC);
        assert_non_null(find_step(&w, FAILOVER_STEP_REJOIN));
        failover_free(w.f);

        settle(&w, true);
        conclude(&w, LINKED);
        end_step(&w, FAILOVER_STEP_START, false, 0);
        expect_no_step(&w);
        failover_free(w.f);
}

/* The database runs again, and has met no master that serves. */
static bool is_confirmed_on_start(struct world *w)
{
        w->view.reports[1].database = FAILOVER_DATABASE_RUNNING;
        look(w);
        return !(failover_sync_conditions(w->f) & CONDITION_UNCONFIRMED);
}

/* A confirmed standby takes over with the claim that nothing was lost. */
static void upgrade_vouches_only_for_files_that_have_every_acknowledged_commit(void **state)
{
        struct world w;

        (void)state;
        for (enum outcome_here outcome = UNDONE; outcome <= LEFT_BEHIND; outcome++) {
                for (unsigned was_confirmed = 0; was_confirmed <= 1; was_confirmed++) {
                        settle(&w, was_confirmed);
                        conclude(&w, outcome);
                        assert_int_equal(is_confirmed_on_start(&w),
                                         outcome == LINKED || (outcome == UNDONE && was_confirmed));
                        failover_free(w.f);
                }
        }
}

static void upgrade_vouches_only_for_a_first_start_that_follows_at_once(void **state)
{
        enum { STARTS_WELL, FAILS, IS_LATE, STOPS_AGAIN };
        struct world w;

        (void)state;
        for (unsigned how = STARTS_WELL; how <= STOPS_AGAIN; how++) {
                settle(&w, true);
                conclude(&w, LINKED);
                end_step(&w, FAILOVER_STEP_START, how != FAILS, 0);
                if (how == STOPS_AGAIN)
                        assert_true(is_confirmed_on_start(&w));
                mark(&w, 1, NULL);
                go_by(&w, (how == IS_LATE ? 15 : 14) * USEC_PER_SEC);
                assert_int_equal(is_confirmed_on_start(&w), how == STARTS_WELL);
                failover_free(w.f);
        }
}

static void upgrade_does_not_vouch_for_files_with_the_marker_of_another_one(void **state)
{
        struct world w;

        (void)state;
        follow(&w, true);
        w.view.upgrade.id = 1;
        ask(&w, UPGRADE_STOPPED);
        succeed(&w, FAILOVER_PHASE_SETTLE); /* a snapshot from upgrade 1 has taken their place */
        succeed(&w, FAILOVER_PHASE_CONCLUDE);
        assert_false(is_confirmed_on_start(&w));
        failover_free(w.f);
}

/* --- U8 */

static void lack_data(struct world *w)
{
        come_back(w, FAILOVER_LEASE_THEIRS);
        w->view.reports[1] = (struct failover_report){ .database = FAILOVER_DATABASE_ABSENT };
        w->view.reports[2] = of_version(primary(20, 0), 18);
}

#define ASSERT_NO_CLONE(change)                                                                    \
        do {                                                                                       \
                lack_data(&w);                                                                     \
                (change);                                                                          \
                look(&w);                                                                          \
                assert_null(find_step(&w, FAILOVER_STEP_CLONE));                                   \
                failover_free(w.f);                                                                \
        } while (0)

static void straggler_clones_unasked_only_without_data_and_from_a_master_that_serves(void **state)
{
        struct world w;

        (void)state;
        ASSERT_NO_CLONE(w.view.reports[1].database = FAILOVER_DATABASE_DOWN);
        ASSERT_NO_CLONE(w.view.reports[1].facts.cloning = true);
        ASSERT_NO_CLONE(w.view.reports[2].writable = false);
        ASSERT_NO_CLONE(w.view.lease = FAILOVER_LEASE_FREE);
        ASSERT_NO_CLONE(w.view.paused = true);
        ASSERT_NO_CLONE(w.view.drain = FAILOVER_DRAIN_STOP);

        lack_data(&w);
        look(&w);
        end_step(&w, FAILOVER_STEP_CLONE, false, 0);
        expect_no_step(&w);
        go_by(&w, next_look_in(&w));
        end_step(&w, FAILOVER_STEP_CLONE, true, 0); /* the status has yet to show the copy */
        expect_no_step(&w);
        failover_free(w.f);
}

static void node_that_streams_the_old_version_is_still_a_straggler(void **state)
{
        struct world w;

        (void)state;
        come_back(&w, FAILOVER_LEASE_THEIRS);
        w.view.reports[1].streaming = true; /* by a status from before the commit */
        look(&w);
        assert_int_equal(asked_stage(&w), UPGRADE_UNHEARD_OF);
        failover_free(w.f);
}

/* --- What monitoring is told */

static bool is_excused(const struct world *w)
{
        return failover_is_upgrading(w->f, &w->view);
}

static void stopped_standby_is_excused_only_while_the_upgrade_runs_normally(void **state)
{
        struct world w;

        (void)state;
        follow(&w, true);
        assert_false(is_excused(&w));
        ask(&w, UPGRADE_STOPPED);
        assert_true(is_excused(&w));
        succeed(&w, FAILOVER_PHASE_SETTLE);
        assert_true(is_excused(&w));
        w.view.epoch++;
        assert_false(is_excused(&w));
        w.view.epoch--;
        w.view.now.usec += 10 * USEC_PER_SEC; /* the master is silent */
        assert_false(is_excused(&w));
        decide(&w, UNDONE);
        assert_true(is_excused(&w));
        end_step(&w, FAILOVER_STEP_UPGRADE, false, 0);
        assert_false(is_excused(&w));
        failover_free(w.f);

        settle(&w, true);
        ask(&w, UPGRADE_CONVERTED);
        end_step(&w, FAILOVER_STEP_UPGRADE, false, 0);
        conclude(&w, UNDONE);
        assert_false(is_excused(&w));
        failover_free(w.f);
}

static void standby_that_starts_again_is_excused_until_it_is_well_or_late(void **state)
{
        struct world w;
        struct failover_report *own = &w.view.reports[1];

        (void)state;
        settle(&w, true);
        conclude(&w, LINKED);
        for (unsigned i = 0; i < 4; i++) {
                own->streaming = i & 1;
                own->healthy = i & 2;
                assert_int_equal(is_excused(&w), !own->streaming || !own->healthy);
        }
        own->healthy = false;
        go_by(&w, 15 * USEC_PER_SEC);
        assert_false(is_excused(&w));
        failover_free(w.f);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(phase_that_fails_is_not_repeated_and_the_master_hears_of_it),
                cmocka_unit_test(each_phase_runs_once_even_if_the_status_lags),
                cmocka_unit_test(new_process_goes_on_from_the_marker),
                cmocka_unit_test(phase_displaces_a_rejoin_or_a_restart),
                cmocka_unit_test(phase_waits_for_a_clone_and_for_the_shutdown_of_a_primary),
                cmocka_unit_test(
                        standby_undoes_it_if_its_mastership_has_ended_or_an_earlier_version_appears),
                cmocka_unit_test(
                        master_that_has_taken_the_order_up_may_prepare_for_as_long_as_it_needs),
                cmocka_unit_test(
                        node_that_was_away_learns_the_outcome_of_the_upgrade_that_its_files_are_from),
                cmocka_unit_test(outcome_ends_a_phase_that_still_runs),
                cmocka_unit_test(conclusion_is_repeated_after_a_pause_and_only_if_it_has_failed),
                cmocka_unit_test(standby_that_the_upgrade_has_stopped_starts_beside_its_master),
                cmocka_unit_test(start_is_tried_once_and_yields_to_a_rejoin_only_after_a_while),
                cmocka_unit_test(
                        upgrade_vouches_only_for_files_that_have_every_acknowledged_commit),
                cmocka_unit_test(upgrade_vouches_only_for_a_first_start_that_follows_at_once),
                cmocka_unit_test(upgrade_does_not_vouch_for_files_with_the_marker_of_another_one),
                cmocka_unit_test(
                        straggler_clones_unasked_only_without_data_and_from_a_master_that_serves),
                cmocka_unit_test(node_that_streams_the_old_version_is_still_a_straggler),
                cmocka_unit_test(stopped_standby_is_excused_only_while_the_upgrade_runs_normally),
                cmocka_unit_test(standby_that_starts_again_is_excused_until_it_is_well_or_late),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
