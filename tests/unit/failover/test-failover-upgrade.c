/* A major upgrade, one decision at a time. The test plays the store, the agent and the other nodes. */
#include "tests/unit/failover/upgrade-stages.h"

static void record_keeps_the_version_the_origin_and_the_pause(void **state)
{
        struct world w;
        const struct upgrade_record *r = &w.view.upgrade;

        (void)state;
        run_to_end(&w);
        assert_int_equal(upgrade_in_force(r), 18);
        assert_int_equal(r->last.system_id, 7);
        assert_int_equal(r->last.lsn, OLD_END.lsn);
        assert_int_equal(r->lineage.origin.system_id, NEW_START.system_id);
        assert_int_equal(r->standbys, node_set_of(2) | node_set_of(3));
        assert_true(r->has_ended);
        assert_int_equal(r->pause, USEC_PER_SEC);
        assert_false(failover_is_upgrading(w.f, &w.view));

        put(&w, upgrade_undone(failover_order_upgrade(&w.view, 19, false), "no"));
        assert_int_equal(r->id, 2);
        assert_int_equal(r->lineage.id, 1);
        assert_int_equal(r->lineage.versions.list[0], 15);
        assert_int_equal(upgrade_in_force(r), 18);
        failover_free(w.f);
}

static void hook_that_fails_undoes_it_and_clients_are_resumed(void **state)
{
        struct world w;

        (void)state;
        run_until_hook(&w);
        end_step(&w, FAILOVER_STEP_BEFORE_RESTART, false, 0);
        assert_int_equal(failover_state(w.f), FAILOVER_MASTER);
        assert_non_null(find_step(&w, FAILOVER_STEP_AFTER_PROMOTE));
        assert_null(find(&w, FAILOVER_RESTARTED));
        store(&w, UPGRADE_UNDONE);
        store(&w, UPGRADE_UNDONE);
        assert_true(w.view.upgrade.has_ended);
        assert_int_equal(w.view.upgrade.pause, 0);
        failover_free(w.f);
}

static void cancelled_upgrade_lets_the_shutdown_end_first(void **state)
{
        struct world w;
        uint64_t id = run_until_stop(&w);

        (void)state;
        put(&w, upgrade_undone(w.view.upgrade, "cancelled"));
        assert_null(find_step(&w, FAILOVER_STEP_UPGRADE));
        mark(&w, 1, "stop");
        finish(&w, id, OLD_END);
        assert_false(expect_phase(&w, FAILOVER_PHASE_CONCLUDE).arguments.is_committed);
        open_as(&w, 15);
        failover_free(w.f);
}

static void standby_that_hangs_is_left_behind_within_seconds(void **state)
{
        struct world w;

        (void)state;
        run_until_converted(&w);
        mark(&w, 2, "link");
        go_by(&w, 4 * USEC_PER_SEC);
        assert_null(find(&w, FAILOVER_UPGRADE_RECORD));
        assert_true(failover_is_upgrading(w.f, &w.view));
        go_by(&w, USEC_PER_SEC);
        store(&w, UPGRADE_COMMITTED);
        assert_int_equal(w.view.upgrade.standbys, node_set_of(2));
        assert_true(node_set_has(w.view.upgrade.lineage.stragglers, 3));
        failover_free(w.f);
}

static void commits_wait_for_a_linked_standby_before_it_is_committed(void **state)
{
        const struct failover_effect *e;
        struct world w;

        (void)state;
        run_until_converted(&w);
        w.view.reports[2].upgrade.left = 1;
        mark(&w, 3, "link");
        go_by(&w, USEC_PER_SEC);
        assert_null(find(&w, FAILOVER_UPGRADE_RECORD));
        e = find(&w, FAILOVER_RECORD);
        assert_non_null(e);
        assert_int_equal(e->record.order.standbys, node_set_of(3));
        assert_int_equal(e->record.members, node_set_of(1) | node_set_of(3));
        assert_int_equal(e->record.copies, 1);
        w.view.sync = e->record;
        look(&w);
        store(&w, UPGRADE_COMMITTED);
        failover_free(w.f);
}

static void without_a_linked_standby_it_goes_back_once_the_store_says_so(void **state)
{
        struct world w;

        (void)state;
        run_until_converted(&w);
        go_by(&w, 20 * USEC_PER_SEC);
        go_by(&w, 600 * USEC_PER_SEC);
        assert_null(find_step(&w, FAILOVER_STEP_UPGRADE));
        assert_false(failover_is_upgrading(w.f, &w.view)); /* this is no planned outage any more */
        store(&w, UPGRADE_UNDONE);
        assert_non_null(strstr(w.view.upgrade.text, "too few have linked"));
        open_as(&w, 15);
        failover_free(w.f);
}

static void commit_that_lands_late_wins_over_a_drain(void **state)
{
        struct upgrade_record committed;
        struct world w;

        (void)state;
        run_until_converted(&w);
        mark(&w, 2, "link");
        mark(&w, 3, "link");
        go_by(&w, USEC_PER_SEC);
        committed = find(&w, FAILOVER_UPGRADE_RECORD)->upgrade;
        drain(&w, FAILOVER_DRAIN_MOVE);
        go_by(&w, USEC_PER_SEC);
        assert_int_equal(find(&w, FAILOVER_UPGRADE_RECORD)->upgrade.stage, UPGRADE_UNDONE);
        put(&w, committed);
        assert_true(expect_phase(&w, FAILOVER_PHASE_CONCLUDE).arguments.is_committed);
        failover_free(w.f);
}

static void new_process_ends_the_pause_under_the_same_lease(void **state)
{
        struct failover_config c = three();
        struct world w;

        (void)state;
        run_until_converted(&w);
        failover_free(w.f);
        w.f = failover_new(&c, w.view.now);
        look(&w);
        assert_int_equal(failover_state(w.f), FAILOVER_RESTARTING);
        assert_null(find(&w, FAILOVER_RUN));
        store(&w, UPGRADE_UNDONE);
        open_as(&w, 15);
        failover_free(w.f);
}

static void check_that_the_pause_has_turned_red_gets_time(void **state)
{
        struct world w;

        (void)state;
        run_to_end(&w);
        w.view.reports[2] = w.view.reports[3] = of_version(standby(1, 0), 18);
        w.view.reports[1].checks.color = FAILOVER_RED;
        go_by(&w, 30 * USEC_PER_SEC);
        assert_int_equal(failover_state(w.f), FAILOVER_MASTER);
        go_by(&w, 30 * USEC_PER_SEC);
        assert_int_equal(failover_state(w.f), FAILOVER_SWITCHING);
        failover_free(w.f);
}

static void sync_stays_on_while_a_linked_standby_starts(void **state)
{
        struct world w;

        (void)state;
        run_to_end(&w);
        w.view.reports[2].conditions = CONDITION_UPGRADE;
        for (unsigned i = 0; i < 10; i++) {
                go_by(&w, USEC_PER_SEC);
                assert_null(find(&w, FAILOVER_RECORD));
        }
        go_by(&w, 10 * USEC_PER_SEC);
        assert_non_null(find(&w, FAILOVER_RECORD));
        failover_free(w.f);
}

static void order_is_refused_where_it_cannot_work(void **state)
{
        struct failover_config c = three();
        char why[FAILOVER_REASON_SIZE];
        struct failover_view fine;
        struct world w;
        bool *flags[] = { &w.view.paused, &w.view.follows, &w.view.deposed };

        (void)state;
        serve(&w);
        w.view.reports[3] = (struct failover_report){ 0 }; /* a node may be away */
        fine = w.view;
        assert_false(failover_objects_to_upgrade(&c, &w.view, 18, why));
        assert_true(failover_objects_to_upgrade(&c, &w.view, 15, why));
        for (size_t i = 0; i < sizeof(flags) / sizeof(flags[0]); i++) {
                *flags[i] = true;
                assert_true(failover_objects_to_upgrade(&c, &w.view, 18, why));
                w.view = fine;
        }
        w.view.reports[3] = standby(1, 5000);
        assert_true(failover_objects_to_upgrade(&c, &w.view, 18, why));
        assert_non_null(strstr(why, "db3 runs an agent that cannot"));
        w.view = fine;
        w.view.upgrade = failover_order_upgrade(&w.view, 18, false);
        w.view.upgrade.version = 1;
        assert_true(failover_objects_to_upgrade(&c, &w.view, 18, why));
        failover_free(w.f);
}

static void report_from_before_the_commit_starts_no_upgrade(void **state)
{
        struct failover_config c = three();
        char why[FAILOVER_REASON_SIZE];
        struct world w;

        (void)state;
        run_to_end(&w);
        assert_false(failover_objects_to_upgrade(&c, &w.view, 19, why));
        w.view.reports[1] = of_version(primary(20, 5000), 15);
        assert_true(failover_objects_to_upgrade(&c, &w.view, 19, why));
        failover_free(w.f);
}

/* --- db1 was away while db2 upgraded the database */

static void old_version_is_put_aside_and_cloned(void **state)
{
        struct upgrade_arguments a;
        struct world w;

        (void)state;
        come_back(&w, FAILOVER_LEASE_THEIRS);
        w.view.closed_by = INSTANT_FOREVER;
        w.view.reports[2] = of_version(primary(20, 0), 18);
        look(&w);
        a = expect_phase(&w, FAILOVER_PHASE_CONCLUDE).arguments;
        assert_true(a.is_committed && !a.is_linked);
        w.view.reports[1] = (struct failover_report){ .database = FAILOVER_DATABASE_ABSENT };
        end_step(&w, FAILOVER_STEP_UPGRADE, true, 0);
        go_by(&w, USEC_PER_SEC);
        w.view.reports[1] = of_version(standby(2, 0), 18);
        end_step(&w, FAILOVER_STEP_CLONE, true, 0);
        store(&w, UPGRADE_DONE);

        /* From then on, a data directory that is missing is the operator's business again. */
        w.view.reports[1] = (struct failover_report){ .database = FAILOVER_DATABASE_ABSENT };
        go_by(&w, USEC_PER_SEC);
        assert_null(find(&w, FAILOVER_RUN));
        failover_free(w.f);
}

static void node_without_data_learns_the_version_before_it_clones(void **state)
{
        struct world w;

        (void)state;
        come_back(&w, FAILOVER_LEASE_THEIRS);
        w.view.reports[1] = (struct failover_report){ .database = FAILOVER_DATABASE_ABSENT,
                                                      .facts.upgrades = true };
        w.view.reports[2] = of_version(primary(20, 0), 18);
        look(&w);
        assert_true(expect_phase(&w, FAILOVER_PHASE_CONCLUDE).arguments.is_committed);
        end_step(&w, FAILOVER_STEP_UPGRADE, true, 0);
        go_by(&w, USEC_PER_SEC);
        assert_non_null(find_step(&w, FAILOVER_STEP_CLONE));
        failover_free(w.f);
}

static void old_version_cannot_be_forced_to_take_over(void **state)
{
        struct world w;

        (void)state;
        come_back(&w, FAILOVER_LEASE_FREE);
        w.view.paused = true;
        w.view.has_recorded = false;
        w.view.order = (struct failover_order){ FAILOVER_ORDER_FAILOVER, 20, 1, 1, true, false };
        look(&w);
        assert_int_equal(failover_state(w.f), FAILOVER_CANDIDATE);
        go_by(&w, 10 * USEC_PER_SEC);
        assert_non_null(strstr(find(&w, FAILOVER_END_ORDER)->text, "its data have version 15"));
        failover_free(w.f);
}

static void old_version_gives_back_a_lease_that_was_granted_late(void **state)
{
        struct failover_report old;
        struct world w;

        (void)state;
        come_back(&w, FAILOVER_LEASE_FREE);
        old = w.view.reports[1];
        w.view.reports[1] = (struct failover_report){ 0 };
        have_lease(&w);
        w.view.epoch = 30;
        look(&w);
        assert_null(find(&w, FAILOVER_RUN));
        assert_true(failover_wants_lease(w.f)); /* until its agent has spoken */
        w.view.reports[1] = old;
        look(&w);
        assert_int_equal(failover_state(w.f), FAILOVER_DEMOTING);
        failover_free(w.f);
}

static void free_lease_waits_for_the_outcome(void **state)
{
        struct upgrade_record undone;
        struct world w;

        (void)state;
        come_back(&w, FAILOVER_LEASE_FREE);
        w.view.upgrade = (struct upgrade_record){
                .version = 5, .id = 1, .stage = UPGRADE_CONVERTED, .epoch = 20, .master = 2
        };
        look(&w);
        assert_int_equal(failover_state(w.f), FAILOVER_STANDBY);
        undone = find(&w, FAILOVER_UPGRADE_RECORD)->upgrade;
        assert_string_equal(undone.text, "db2 is no longer the master");
        have_lease(&w); /* by a request from long ago */
        w.view.epoch = 30;
        look(&w);
        assert_int_equal(failover_state(w.f), FAILOVER_STANDBY);
        put(&w, undone);
        assert_int_equal(failover_state(w.f), FAILOVER_PROMOTING);
        failover_free(w.f);
}

static void operator_can_adopt_the_old_version_in_a_pause(void **state)
{
        struct world w;

        (void)state;
        come_back(&w, FAILOVER_LEASE_FREE);
        w.view.paused = true;
        look(&w);
        assert_null(find(&w, FAILOVER_RUN));
        failover_step(w.f,
                      &(struct failover_event){ .type = FAILOVER_EVENT_BOOTSTRAP,
                                                .bootstrap = FAILOVER_BOOTSTRAP_ADOPT },
                      &w.view, &w.effects);
        end_step(&w, FAILOVER_STEP_BOOTSTRAP, true, 0);
        assert_null(find(&w, FAILOVER_CAMPAIGN));
        store(&w, UPGRADE_DONE);
        assert_int_equal(upgrade_in_force(&w.view.upgrade), 15);
        assert_non_null(find(&w, FAILOVER_CAMPAIGN));
        have_lease(&w);
        w.view.epoch = 30;
        look(&w);
        assert_non_null(find_step(&w, FAILOVER_STEP_PROMOTE));
        failover_free(w.f);
}

static void order_that_the_master_does_not_take_up_is_undone(void **state)
{
        struct world w;

        (void)state;
        come_back(&w, FAILOVER_LEASE_THEIRS);
        w.view.upgrade = (struct upgrade_record){ 0 };
        w.view.reports[1] = of_version(standby(2, 5000), 15);
        w.view.reports[2] = of_version(primary(20, 5000), 15);
        put(&w, failover_order_upgrade(&w.view, 18, false));
        go_by(&w, 29 * USEC_PER_SEC);
        assert_null(find(&w, FAILOVER_UPGRADE_RECORD));
        go_by(&w, USEC_PER_SEC);
        store(&w, UPGRADE_UNDONE);
        failover_free(w.f);
}

static bool may_order(const struct failover_view *v)
{
        struct failover_config c = three();
        char why[FAILOVER_REASON_SIZE];

        c.self = 2;
        return !failover_objects_to_upgrade(&c, v, 18, why);
}

static void order_needs_a_working_master_that_is_to_stay(void **state)
{
        struct failover_config c = three();
        char why[FAILOVER_REASON_SIZE];
        struct world w;

        (void)state;
        serve(&w);
        w.view.lease = FAILOVER_LEASE_THEIRS;
        w.view.order.epoch = w.view.epoch;
        ASSERT_SPOILS(may_order, w.view, v.order.type = FAILOVER_ORDER_SWITCHOVER);
        ASSERT_SPOILS(may_order, w.view, v.order.type = FAILOVER_ORDER_FAILOVER);
        ASSERT_SPOILS(may_order, w.view, v.lease = FAILOVER_LEASE_FREE);
        ASSERT_SPOILS(may_order, w.view, v.now.usec += 10 * USEC_PER_SEC);
        ASSERT_SPOILS(may_order, w.view, v.reports[1].state = FAILOVER_SWITCHING);
        ASSERT_SPOILS(may_order, w.view, v.reports[1].epoch--);
        ASSERT_SPOILS(may_order, w.view, v.reports[1].writable = false);
        ASSERT_SPOILS(may_order, w.view, v.reports[1].facts.database_version = 0);
        c.is_replaceable = false;
        assert_true(failover_objects_to_upgrade(&c, &w.view, 18, why));
        failover_free(w.f);
}

static bool may_take_over(const struct failover_view *v)
{
        struct failover_verdict verdicts[MEMBERS_MAX];
        struct failover_config c = three();

        c.n_members = 1;
        return failover_rank(&c, v, verdicts) == 1 && verdicts[0].eligible;
}

/* U6 */
static void only_a_marker_or_a_version_from_before_a_commit_bars_a_candidate(void **state)
{
        struct world w;

        (void)state;
        come_back(&w, FAILOVER_LEASE_FREE);
        w.view.reports[1].facts.database_version = 0; /* not known */
        ASSERT_SPOILS(may_take_over, w.view, v.reports[1].facts.database_version = 15);
        w.view.reports[1].facts.database_version = 15;
        w.view.upgrade.lineage.id = 0;
        ASSERT_SPOILS(may_take_over, w.view, v.reports[1].facts.upgrade = 1);
        failover_free(w.f);
}

/* U7 */
static void commit_stands_in_for_a_position_that_was_never_recorded(void **state)
{
        struct failover_view v = { .upgrade.lineage.origin = { 8, 1, 9000 },
                                   .recorded.system_id = 8 };

        (void)state;
        assert_true(failover_correct_recorded(&v));
        assert_true(v.has_recorded);
        assert_int_equal(v.recorded.lsn, 9000);
}

/* Adopts the database here, whose version becomes @version, in a pause. */
static void adopt(struct world *w, unsigned version)
{
        w->view.paused = true;
        look(w);
        happen(w, (struct failover_event){ .type = FAILOVER_EVENT_BOOTSTRAP,
                                           .bootstrap = FAILOVER_BOOTSTRAP_ADOPT });
        w->view.reports[1].facts.database_version = version;
}

/* The old origin would stand in for the position of a database that has another system id. */
static void adopted_database_gets_the_lease_only_when_the_record_fits_it(void **state)
{
        static const struct {
                unsigned version, in_force;
                uint64_t origin, lineage;
        } cases[] = { { 18, 18, 8, 1 }, { 0, 18, 8, 1 }, { 19, 19, 0, 0 } };
        struct world w;

        (void)state;
        for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
                come_back(&w, FAILOVER_LEASE_FREE);
                w.view.upgrade.lineage.origin.system_id = cases[i].origin;
                adopt(&w, cases[i].version);
                end_step(&w, FAILOVER_STEP_BOOTSTRAP, true, 0);
                assert_null(find(&w, FAILOVER_CAMPAIGN));
                store(&w, UPGRADE_DONE);
                assert_int_equal(upgrade_in_force(&w.view.upgrade), cases[i].in_force);
                assert_int_equal(w.view.upgrade.lineage.id, cases[i].lineage);
                assert_non_null(find(&w, FAILOVER_CAMPAIGN));
                failover_free(w.f);
        }
}

/* U3 */
static void adopted_database_waits_for_its_status_and_for_the_outcome(void **state)
{
        struct world w;

        (void)state;
        for (unsigned is_open = 0; is_open <= 1; is_open++) {
                come_back(&w, FAILOVER_LEASE_FREE);
                w.view.upgrade.lineage.origin.system_id = 0;
                adopt(&w, 18);
                if (is_open)
                        w.view.upgrade.stage = UPGRADE_STOPPED;
                else
                        w.view.reports[1].database = FAILOVER_DATABASE_UNKNOWN;
                end_step(&w, FAILOVER_STEP_BOOTSTRAP, true, 0);
                assert_null(find(&w, FAILOVER_CAMPAIGN));
                assert_int_equal(asked_stage(&w), is_open ? UPGRADE_UNDONE : UPGRADE_UNHEARD_OF);
                failover_free(w.f);
        }
}

static void old_data_are_not_put_aside_during_their_adoption(void **state)
{
        struct world w;

        (void)state;
        come_back(&w, FAILOVER_LEASE_FREE);
        adopt(&w, 15);
        assert_non_null(find_step(&w, FAILOVER_STEP_BOOTSTRAP));
        w.view.paused = false;
        look(&w);
        assert_null(find_step(&w, FAILOVER_STEP_UPGRADE));
        failover_free(w.f);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(record_keeps_the_version_the_origin_and_the_pause),
                cmocka_unit_test(hook_that_fails_undoes_it_and_clients_are_resumed),
                cmocka_unit_test(cancelled_upgrade_lets_the_shutdown_end_first),
                cmocka_unit_test(standby_that_hangs_is_left_behind_within_seconds),
                cmocka_unit_test(commits_wait_for_a_linked_standby_before_it_is_committed),
                cmocka_unit_test(without_a_linked_standby_it_goes_back_once_the_store_says_so),
                cmocka_unit_test(commit_that_lands_late_wins_over_a_drain),
                cmocka_unit_test(new_process_ends_the_pause_under_the_same_lease),
                cmocka_unit_test(check_that_the_pause_has_turned_red_gets_time),
                cmocka_unit_test(sync_stays_on_while_a_linked_standby_starts),
                cmocka_unit_test(order_is_refused_where_it_cannot_work),
                cmocka_unit_test(report_from_before_the_commit_starts_no_upgrade),
                cmocka_unit_test(old_version_is_put_aside_and_cloned),
                cmocka_unit_test(node_without_data_learns_the_version_before_it_clones),
                cmocka_unit_test(old_version_cannot_be_forced_to_take_over),
                cmocka_unit_test(old_version_gives_back_a_lease_that_was_granted_late),
                cmocka_unit_test(free_lease_waits_for_the_outcome),
                cmocka_unit_test(operator_can_adopt_the_old_version_in_a_pause),
                cmocka_unit_test(order_that_the_master_does_not_take_up_is_undone),
                cmocka_unit_test(order_needs_a_working_master_that_is_to_stay),
                cmocka_unit_test(only_a_marker_or_a_version_from_before_a_commit_bars_a_candidate),
                cmocka_unit_test(commit_stands_in_for_a_position_that_was_never_recorded),
                cmocka_unit_test(adopted_database_gets_the_lease_only_when_the_record_fits_it),
                cmocka_unit_test(adopted_database_waits_for_its_status_and_for_the_outcome),
                cmocka_unit_test(old_data_are_not_put_aside_during_their_adoption),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
