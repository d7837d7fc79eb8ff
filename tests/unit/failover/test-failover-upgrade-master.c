/* The master's part in a major upgrade, when something goes wrong. docs/design/upgrade.md has the rules. */
#include "tests/unit/failover/upgrade-stages.h"

#define BOTH (node_set_of(2) | node_set_of(3))

/* Returns the id of the phase "ready". */
static uint64_t order(struct world *w)
{
        put(w, failover_order_upgrade(&w->view, 18, false));
        assert_non_null(find(w, FAILOVER_REPORT));
        return expect_phase(w, FAILOVER_PHASE_READY).id;
}

/* From the phase "ready" to the phase "stop", if the master goes so far. */
static void prepare(struct world *w, uint64_t id)
{
        finish(w, id, (struct failover_position){ 0 });
        end_step(w, FAILOVER_STEP_CHECKPOINT, true, 0);
        end_step(w, FAILOVER_STEP_BEFORE_RESTART, true, 0);
        end_step(w, FAILOVER_STEP_CHECKPOINT, true, 0);
}

/* Returns the id of the phase "convert". */
static uint64_t stop(struct world *w)
{
        uint64_t id = expect_phase(w, FAILOVER_PHASE_STOP).id;

        mark(w, 1, "stop");
        finish(w, id, OLD_END);
        id = expect_phase(w, FAILOVER_PHASE_CONVERT).id;
        store(w, UPGRADE_STOPPED);
        return id;
}

static uint64_t run_until_convert(struct world *w)
{
        (void)run_until_stop(w);
        return stop(w);
}

static void expect_undone(struct world *w)
{
        assert_null(find_step(w, FAILOVER_STEP_UPGRADE));
        assert_null(find_step(w, FAILOVER_STEP_CHECKPOINT)); /* which would lead to a restart */
        store(w, UPGRADE_UNDONE);
        assert_int_equal(w->view.upgrade.standbys, 0);
}

/* --- While clients are served */

#define ASSERT_CALLS_OFF(change)                                                                   \
        do {                                                                                       \
                serve(&w);                                                                         \
                id = order(&w);                                                                    \
                (change);                                                                          \
                look(&w);                                                                          \
                assert_true(cancels(&w, id));                                                      \
                assert_int_equal(failover_state(w.f), FAILOVER_MASTER);                            \
                expect_undone(&w);                                                                 \
                failover_free(w.f);                                                                \
        } while (0)

static void each_hindrance_undoes_it_before_clients_are_turned_away(void **state)
{
        struct world w;
        struct failover_report *r = w.view.reports;
        uint64_t id;

        (void)state;
        ASSERT_CALLS_OFF(w.view.paused = true);
        ASSERT_CALLS_OFF(r[1].database = FAILOVER_DATABASE_STARTING);
        ASSERT_CALLS_OFF(r[1].position.system_id = 0);
        ASSERT_CALLS_OFF(r[1].facts.database_version = 16);
        ASSERT_CALLS_OFF((w.view.drain = FAILOVER_DRAIN_MOVE, r[2].healthy = r[3].healthy = false));
}

/* U2 */
static void only_a_fresh_order_for_a_master_that_is_to_stay_is_begun(void **state)
{
        enum { IS_OF_EARLIER_EPOCH, WAS_BEGUN_BEFORE, MEETS_HAND_OVER };
        struct upgrade_record r;
        struct world w;

        (void)state;
        for (unsigned how = IS_OF_EARLIER_EPOCH; how <= MEETS_HAND_OVER; how++) {
                serve(&w);
                if (how == MEETS_HAND_OVER)
                        drain(&w, FAILOVER_DRAIN_MOVE);
                w.view.drain = FAILOVER_DRAIN_NONE;
                r = failover_order_upgrade(&w.view, 18, false);
                r.epoch -= how == IS_OF_EARLIER_EPOCH;
                r.stage = how == WAS_BEGUN_BEFORE ? UPGRADE_STOPPED : UPGRADE_ORDERED;
                put(&w, r);
                expect_undone(&w);
                failover_free(w.f);
        }
}

/* The hook may pause a pooler, which a check then misses. */
static void red_check_moves_nothing_during_the_preparation(void **state)
{
        struct world w;

        (void)state;
        run_until_hook(&w);
        w.view.reports[1].checks.color = FAILOVER_RED;
        go_by(&w, 100 * USEC_PER_MSEC);
        assert_int_equal(failover_state(w.f), FAILOVER_MASTER);
        failover_free(w.f);
}

static void restart_of_the_operator_goes_on_and_the_upgrade_yields(void **state)
{
        uint64_t checkpoint;
        struct world w;

        (void)state;
        serve(&w);
        happen(&w, (struct failover_event){ .type = FAILOVER_EVENT_RESTART });
        checkpoint = find_step(&w, FAILOVER_STEP_CHECKPOINT)->id;
        finish(&w, order(&w), OLD_END);
        assert_false(cancels(&w, checkpoint));
        expect_undone(&w);
        assert_int_equal(failover_ordered_work(w.f, &w.view), FAILOVER_STEP_RESTART);
        failover_free(w.f);
}

static void master_does_not_stop_if_it_could_not_start_or_commit_again(void **state)
{
        struct world w;
        uint64_t id;

        (void)state;
        serve(&w);
        id = order(&w);
        w.view.reports[1].disk = FAILOVER_DISK_REFUSES;
        w.view.reports[2].healthy = w.view.reports[3].healthy = false; /* so it stays the master */
        finish(&w, id, OLD_END);
        expect_undone(&w);
        failover_free(w.f);

        run_until_hook(&w);
        end_step(&w, FAILOVER_STEP_BEFORE_RESTART, true, 0);
        w.view.reports[2].facts.delay = w.view.reports[3].facts.delay = USEC_PER_SEC;
        end_step(&w, FAILOVER_STEP_CHECKPOINT, true, 0);
        assert_int_equal(failover_state(w.f), FAILOVER_MASTER);
        expect_undone(&w);
        failover_free(w.f);
}

static void refusal_of_the_agent_is_the_reason_and_stays_it(void **state)
{
        struct world w;

        (void)state;
        serve(&w);
        happen(&w, (struct failover_event){ .type = FAILOVER_EVENT_STEP_FAILED,
                                            .id = order(&w),
                                            .text = ERROR_REFUSAL_PREFIX "no space" });
        go_by(&w, USEC_PER_SEC);
        expect_undone(&w);
        assert_string_equal(w.view.upgrade.text, "no space");
        failover_free(w.f);
}

/* After @change to db3's report "r", the master asks these standbys to keep their files. */
#define ASSERT_ASKS(set, change)                                                                   \
        do {                                                                                       \
                serve(&w);                                                                         \
                go_by(&w, 10 * USEC_PER_SEC);                                                      \
                (change);                                                                          \
                prepare(&w, order(&w));                                                            \
                (void)stop(&w);                                                                    \
                assert_int_equal(w.view.upgrade.standbys, set);                                    \
                failover_free(w.f);                                                                \
        } while (0)

static void only_standbys_that_can_reach_the_last_checkpoint_keep_their_files(void **state)
{
        struct world w;
        struct failover_report *r = &w.view.reports[3];

        (void)state;
        ASSERT_ASKS(BOTH, r->heard.usec -= 2 * USEC_PER_SEC);
        ASSERT_ASKS(BOTH, (r->heard.usec -= 4 * USEC_PER_SEC, w.view.slack = 5 * USEC_PER_SEC));
        ASSERT_ASKS(node_set_of(2), r->heard.usec -= 4 * USEC_PER_SEC);
        ASSERT_ASKS(node_set_of(2), r->streaming = false);
        ASSERT_ASKS(node_set_of(2), r->upstream = 2);
        ASSERT_ASKS(node_set_of(2), r->facts.delay = USEC_PER_SEC);
        ASSERT_ASKS(node_set_of(2), r->facts.upgrade = 7);
        ASSERT_ASKS(node_set_of(2), r->facts.database_version = 14);
}

static void nothing_is_prepared_while_all_standbys_that_commits_need_are_late(void **state)
{
        struct world w;
        uint64_t id;

        (void)state;
        serve(&w);
        go_by(&w, 10 * USEC_PER_SEC);
        id = order(&w);
        w.view.reports[2].heard.usec -= 2 * USEC_PER_SEC;
        w.view.reports[3].heard.usec -= 2 * USEC_PER_SEC;
        finish(&w, id, (struct failover_position){ 0 });
        assert_null(find(&w, FAILOVER_RUN));
        w.view.reports[2].heard = w.view.reports[3].heard = w.view.now;
        go_by(&w, USEC_PER_SEC);
        end_step(&w, FAILOVER_STEP_CHECKPOINT, true, 0);
        failover_free(w.f);
}

/* --- The pause */

/* Standbys are tested against the one, and successors against the other. */
static void phase_that_does_not_name_its_checkpoint_has_failed(void **state)
{
        static const struct failover_position results[] = {
                { .system_id = 8, .timeline = 1 },
                { .system_id = 8, .lsn = 9000 },
                { .timeline = 1, .lsn = 9000 },
                { .system_id = 7, .timeline = 1, .lsn = 9000 },
        };
        struct world w;

        (void)state;
        for (size_t i = 0; i < sizeof(results) / sizeof(results[0]); i++) {
                finish(&w, run_until_convert(&w), results[i]);
                expect_undone(&w);
                failover_free(w.f);
        }
        happen(&w, (struct failover_event){ .type = FAILOVER_EVENT_STEP_FAILED,
                                            .id = run_until_convert(&w),
                                            .reported = NEW_START });
        expect_undone(&w);
        failover_free(w.f);
}

static void conversion_is_given_up_as_soon_as_it_cannot_be_committed(void **state)
{
        struct world w;

        (void)state;
        for (unsigned is_paused = 0; is_paused <= 1; is_paused++) {
                uint64_t id = run_until_convert(&w);

                w.view.paused = is_paused;
                w.view.reports[2].upgrade.left = w.view.reports[3].upgrade.left = !is_paused;
                look(&w);
                expect_undone(&w);
                assert_true(cancels(&w, id));
                assert_false(expect_phase(&w, FAILOVER_PHASE_CONCLUDE).arguments.is_committed);
                failover_free(w.f);
        }
}

static void end_of_a_phase_that_was_given_up_opens_nothing(void **state)
{
        struct world w;
        uint64_t id = run_until_convert(&w);

        (void)state;
        w.view.paused = true;
        look(&w);
        w.view.paused = false;
        finish(&w, id, NEW_START);
        assert_null(find(&w, FAILOVER_RUN)); /* U3 */
        go_by(&w, USEC_PER_SEC);
        expect_undone(&w);
        failover_free(w.f);
}

static void record_of_a_later_upgrade_is_not_carried_on_with_the_files_of_this_one(void **state)
{
        struct world w;
        uint64_t id = run_until_convert(&w);
        struct upgrade_record later = w.view.upgrade;

        (void)state;
        later.id++;
        put(&w, later);
        assert_true(cancels(&w, id));
        assert_int_equal(expect_phase(&w, FAILOVER_PHASE_CONCLUDE).arguments.id, 1);
        failover_free(w.f);
}

/* U2 */
static void master_that_loses_its_lease_cancels_the_phase_and_asks_for_no_commit(void **state)
{
        struct world w;
        uint64_t id = run_until_convert(&w);

        (void)state;
        w.view.lease = FAILOVER_LEASE_EARLIER;
        look(&w);
        assert_true(cancels(&w, id));
        expect_undone(&w);
        failover_free(w.f);
}

/* U4 and U5 */
static void commit_needs_a_living_standby_that_has_linked_for_this_upgrade(void **state)
{
        struct world w;

        (void)state;
        run_until_converted(&w);
        mark(&w, 2, "link");
        w.view.reports[2].facts.upgrade = 7;
        mark(&w, 3, "link");
        pass(&w, 20 * USEC_PER_SEC); /* db3 has fallen silent */
        assert_null(find(&w, FAILOVER_RECORD));
        assert_int_equal(asked_stage(&w), UPGRADE_UNDONE);

        mark(&w, 2, "link"); /* too late: it has given up */
        go_by(&w, USEC_PER_SEC);
        expect_undone(&w);
        failover_free(w.f);

        run_until_converted(&w);
        mark(&w, 2, "link");
        w.view.reports[2].upgrade.left = w.view.reports[3].upgrade.left = 1;
        look(&w); /* the agent's word counts, even if the answer to its step was lost */
        store(&w, UPGRADE_COMMITTED);
        failover_free(w.f);
}

static void standbys_get_more_time_after_a_long_conversion_and_if_commits_need_them(void **state)
{
        struct world w;

        (void)state;
        for (unsigned is_needed = 0; is_needed <= 1; is_needed++) {
                uint64_t id = run_until_convert(&w);
                usec_t wait = (is_needed ? 20 + 100 : 5 + 100 / 2) * USEC_PER_SEC;

                mark(&w, 2, is_needed ? "settle" : "link");
                go_by(&w, 100 * USEC_PER_SEC);
                finish(&w, id, NEW_START);
                store(&w, UPGRADE_CONVERTED);
                go_by(&w, wait - 1);
                assert_int_equal(asked_stage(&w), UPGRADE_UNHEARD_OF);
                assert_int_equal(next_look_in(&w), 1);
                go_by(&w, 1);
                store(&w, is_needed ? UPGRADE_UNDONE : UPGRADE_COMMITTED);
                failover_free(w.f);
        }
}

/* --- After the outcome */

static void fail_to_conclude(struct world *w)
{
        (void)expect_phase(w, FAILOVER_PHASE_CONCLUDE);
        end_step(w, FAILOVER_STEP_UPGRADE, false, 0);
        assert_null(find_step(w, FAILOVER_STEP_UPGRADE));
        assert_null(find_step(w, FAILOVER_STEP_RESTART));
        assert_false(failover_is_upgrading(w->f, &w->view)); /* somebody should look at it */
}

static void master_that_cannot_conclude_three_times_gives_another_node_its_chance(void **state)
{
        struct world w;

        (void)state;
        run_until_converted(&w);
        put(&w, upgrade_undone(w.view.upgrade, "cancelled"));
        for (unsigned i = 0; i < 2; i++) {
                fail_to_conclude(&w);
                go_by(&w, USEC_PER_SEC - 1);
                assert_int_equal(next_look_in(&w), 1);
                go_by(&w, 1);
        }
        fail_to_conclude(&w);
        assert_int_equal(failover_state(w.f), FAILOVER_DEMOTING);
        failover_free(w.f);
}

static void second_attempt_inherits_nothing_from_the_first(void **state)
{
        struct world w;

        (void)state;
        run_until_converted(&w);
        put(&w, upgrade_undone(w.view.upgrade, "cancelled"));
        fail_to_conclude(&w);
        go_by(&w, 60 * USEC_PER_SEC);
        w.view.reports[2] = w.view.reports[3] = of_version(standby(1, 6000), 15);
        w.view.reports[2].heard = w.view.reports[3].heard = w.view.now;
        open_as(&w, 15);
        end_step(&w, FAILOVER_STEP_AFTER_PROMOTE, true, 0);
        go_by(&w, USEC_PER_SEC);
        store(&w, UPGRADE_UNDONE);

        prepare(&w, order(&w));
        finish(&w, stop(&w), NEW_START);
        store(&w, UPGRADE_CONVERTED);
        assert_int_equal(asked_stage(&w), UPGRADE_UNHEARD_OF);
        assert_true(failover_is_upgrading(w.f, &w.view));
        failover_free(w.f);
}

static void half_a_shutdown_is_ended_before_the_database_starts_again(void **state)
{
        static const enum failover_database_state states[] = { FAILOVER_DATABASE_STOPPING,
                                                               FAILOVER_DATABASE_HUNG };
        struct world w;

        (void)state;
        for (size_t i = 0; i < sizeof(states) / sizeof(states[0]); i++) {
                (void)run_until_stop(&w);
                w.view.reports[1].database = states[i];
                end_step(&w, FAILOVER_STEP_UPGRADE, false, 0);
                expect_undone(&w);
                end_step(&w, FAILOVER_STEP_UPGRADE, true, 0);
                assert_non_null(find_step(&w, FAILOVER_STEP_DEMOTE));
                failover_free(w.f);
        }
}

/* The new version counts from its own start, and no standby below the floor may take over. */
static void floor_of_the_promise_is_lowered_to_the_new_start_before_the_commit(void **state)
{
        struct world w;

        (void)state;
        run_until_converted(&w);
        w.view.sync.floor = NEW_START.lsn + 1;
        mark(&w, 2, "link");
        mark(&w, 3, "link");
        go_by(&w, USEC_PER_SEC);
        assert_int_equal(asked_stage(&w), UPGRADE_UNHEARD_OF);
        assert_non_null(find(&w, FAILOVER_RECORD));
        assert_int_equal(find(&w, FAILOVER_RECORD)->record.floor, NEW_START.lsn);
        failover_free(w.f);
}

static void oldest_version_makes_room_in_a_full_record(void **state)
{
        struct world w;
        struct upgrade_versions *versions = &w.view.upgrade.lineage.versions;

        (void)state;
        run_until_converted(&w);
        for (versions->n = 0; versions->n < UPGRADE_VERSIONS_MAX; versions->n++)
                versions->list[versions->n] = (uint16_t)versions->n;
        mark(&w, 2, "link");
        mark(&w, 3, "link");
        look(&w);
        store(&w, UPGRADE_COMMITTED);
        assert_int_equal(versions->n, UPGRADE_VERSIONS_MAX);
        assert_int_equal(versions->list[0], 1);
        assert_int_equal(upgrade_in_force(&w.view.upgrade), 18);
        failover_free(w.f);
}

/* --- A new process on the master */

/* U2: it finds @stage, and its database after @change. Does it go through the rest of a pause? */
#define ASSERT_PAUSES(pauses, found, change)                                                       \
        do {                                                                                       \
                serve(&w);                                                                         \
                w.view.upgrade = failover_order_upgrade(&w.view, 18, false);                       \
                w.view.upgrade.stage = (found);                                                    \
                (change);                                                                          \
                restart_process(&w);                                                               \
                look(&w);                                                                          \
                assert_int_equal(failover_state(w.f),                                              \
                                 (pauses) ? FAILOVER_RESTARTING : FAILOVER_PROMOTING);             \
                failover_free(w.f);                                                                \
        } while (0)

static void new_process_concludes_first_if_the_database_may_have_been_stopped(void **state)
{
        struct world w;
        struct failover_report *own = &w.view.reports[1];

        (void)state;
        ASSERT_PAUSES(false, UPGRADE_ORDERED, (void)0);
        ASSERT_PAUSES(true, UPGRADE_ORDERED, own->facts.upgrade = 1);
        ASSERT_PAUSES(true, UPGRADE_ORDERED, mark(&w, 1, NULL));
        ASSERT_PAUSES(true, UPGRADE_STOPPED, (void)0); /* the status may be old */
        ASSERT_PAUSES(true, UPGRADE_CONVERTED, (void)0);
        ASSERT_PAUSES(false, UPGRADE_UNDONE, (mark(&w, 1, NULL), w.view.upgrade.has_ended = true));
        ASSERT_PAUSES(false, UPGRADE_UNDONE, (mark(&w, 1, NULL), w.view.upgrade.epoch--));
}

/* Upgrade 1 has brought version 18. The agent must not take the end of upgrade 2 for a commit. */
static void master_without_a_marker_is_told_the_outcome_of_the_last_upgrade(void **state)
{
        struct upgrade_arguments a;
        struct world w;

        (void)state;
        for (unsigned is_second = 0; is_second <= 1; is_second++) {
                run_to_end(&w);
                w.view.upgrade.has_ended = false;
                w.view.upgrade.stage = is_second ? UPGRADE_UNDONE : UPGRADE_COMMITTED;
                w.view.upgrade.id += is_second;
                mark(&w, 1, NULL);
                restart_process(&w);
                look(&w);
                a = expect_phase(&w, FAILOVER_PHASE_CONCLUDE).arguments;
                assert_int_equal(a.id, w.view.upgrade.id);
                assert_int_equal(a.is_committed, !is_second);
                assert_int_equal(a.is_linked, !is_second);
                failover_free(w.f);
        }
}

static void new_process_keeps_the_lease_for_a_minute_while_its_agent_is_silent(void **state)
{
        struct world w;

        (void)state;
        run_until_converted(&w);
        restart_process(&w);
        w.view.reports[1] = (struct failover_report){ 0 };
        w.view.lease = FAILOVER_LEASE_THEIRS;
        look(&w);
        assert_false(failover_wants_lease(w.f));
        w.view.lease = FAILOVER_LEASE_OURS;
        go_by(&w, 59 * USEC_PER_SEC);
        assert_int_equal(failover_state(w.f), FAILOVER_STANDBY);
        assert_true(failover_wants_lease(w.f));
        go_by(&w, USEC_PER_SEC);
        assert_false(failover_wants_lease(w.f));
        failover_free(w.f);
}

/* --- The record */

static void write_is_repeated_and_a_pause_that_waits_for_it_is_excused_for_ten_seconds(void **state)
{
        struct world w;
        uint64_t id = run_until_convert(&w);

        (void)state;
        go_by(&w, 60 * USEC_PER_SEC);
        finish(&w, id, NEW_START);
        look(&w);
        assert_int_equal(asked_stage(&w), UPGRADE_UNHEARD_OF);
        go_by(&w, next_look_in(&w));
        assert_int_equal(asked_stage(&w), UPGRADE_CONVERTED);
        go_by(&w, 9700 * USEC_PER_MSEC);
        assert_true(failover_is_upgrading(w.f, &w.view));
        go_by(&w, 100 * USEC_PER_MSEC);
        assert_false(failover_is_upgrading(w.f, &w.view));
        failover_free(w.f);
}

static void pause_ends_with_the_first_commit_and_has_no_length_without_one(void **state)
{
        struct world w;

        (void)state;
        for (unsigned commits = 0; commits <= 1; commits++) {
                uint64_t id = run_until_stop(&w);

                put(&w, upgrade_undone(w.view.upgrade, "cancelled"));
                finish(&w, id, OLD_END);
                end_step(&w, FAILOVER_STEP_UPGRADE, true, 0);
                w.view.reports[1].facts.awaits_commit = true;
                end_step(&w, FAILOVER_STEP_RESTART, true, 0);
                end_step(&w, FAILOVER_STEP_ADDRESS_ADD, true, 0);
                assert_int_equal(asked_stage(&w), UPGRADE_UNHEARD_OF);
                w.view.reports[1].facts.awaits_commit = !commits;
                go_by(&w, 10 * USEC_PER_SEC);
                store(&w, UPGRADE_UNDONE);
                assert_int_equal(w.view.upgrade.pause, commits ? 10 * USEC_PER_SEC : 0);
                failover_free(w.f);
        }
}

static void upgrade_that_never_stopped_the_database_claims_no_earlier_pause(void **state)
{
        struct world w;

        (void)state;
        run_to_end(&w);
        put(&w, upgrade_undone(failover_order_upgrade(&w.view, 19, false), "cancelled"));
        store(&w, UPGRADE_UNDONE);
        assert_int_equal(w.view.upgrade.pause, 0);
        failover_free(w.f);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(each_hindrance_undoes_it_before_clients_are_turned_away),
                cmocka_unit_test(only_a_fresh_order_for_a_master_that_is_to_stay_is_begun),
                cmocka_unit_test(red_check_moves_nothing_during_the_preparation),
                cmocka_unit_test(restart_of_the_operator_goes_on_and_the_upgrade_yields),
                cmocka_unit_test(master_does_not_stop_if_it_could_not_start_or_commit_again),
                cmocka_unit_test(refusal_of_the_agent_is_the_reason_and_stays_it),
                cmocka_unit_test(only_standbys_that_can_reach_the_last_checkpoint_keep_their_files),
                cmocka_unit_test(nothing_is_prepared_while_all_standbys_that_commits_need_are_late),
                cmocka_unit_test(phase_that_does_not_name_its_checkpoint_has_failed),
                cmocka_unit_test(conversion_is_given_up_as_soon_as_it_cannot_be_committed),
                cmocka_unit_test(end_of_a_phase_that_was_given_up_opens_nothing),
                cmocka_unit_test(
                        record_of_a_later_upgrade_is_not_carried_on_with_the_files_of_this_one),
                cmocka_unit_test(
                        master_that_loses_its_lease_cancels_the_phase_and_asks_for_no_commit),
                cmocka_unit_test(commit_needs_a_living_standby_that_has_linked_for_this_upgrade),
                cmocka_unit_test(
                        standbys_get_more_time_after_a_long_conversion_and_if_commits_need_them),
                cmocka_unit_test(
                        master_that_cannot_conclude_three_times_gives_another_node_its_chance),
                cmocka_unit_test(second_attempt_inherits_nothing_from_the_first),
                cmocka_unit_test(half_a_shutdown_is_ended_before_the_database_starts_again),
                cmocka_unit_test(
                        floor_of_the_promise_is_lowered_to_the_new_start_before_the_commit),
                cmocka_unit_test(oldest_version_makes_room_in_a_full_record),
                cmocka_unit_test(new_process_concludes_first_if_the_database_may_have_been_stopped),
                cmocka_unit_test(master_without_a_marker_is_told_the_outcome_of_the_last_upgrade),
                cmocka_unit_test(
                        new_process_keeps_the_lease_for_a_minute_while_its_agent_is_silent),
                cmocka_unit_test(
                        write_is_repeated_and_a_pause_that_waits_for_it_is_excused_for_ten_seconds),
                cmocka_unit_test(pause_ends_with_the_first_commit_and_has_no_length_without_one),
                cmocka_unit_test(upgrade_that_never_stopped_the_database_claims_no_earlier_pause),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
