/* How a new master comes to rule out a loss, or to name its doubt. */
#include <string.h>

#include "election/failover/failover-internal.h"
#include "tests/lib/failover-pair.h"

static const char setting[] = "synchronous_commit = off";

/* This node is the synchronous standby of node 2, and has caught up with it. */
static void follow(struct world *w)
{
        setup(w);
        w->view.lease = FAILOVER_LEASE_THEIRS;
        w->view.holder = 2;
        w->view.reports[1] = standby(2, 5000);
        w->view.reports[2] = primary(10, 5000);
        promise(w);
        look(w);
        w->view.reports[1].conditions = failover_sync_conditions(w->f);
}

/* Frees @w. */
static struct failover_account account_of(struct world *w)
{
        const struct failover_effect *change = find(w, FAILOVER_HISTORY);
        struct failover_account account;

        assert_non_null(change);
        account = change->account;
        failover_free(w->f);
        return account;
}

static struct failover_account take_over(struct world *w)
{
        struct failover_report *own = &w->view.reports[1];

        w->view.lease = FAILOVER_LEASE_FREE;
        w->view.expired = true;
        w->view.freed = own->round = 15;
        w->view.reports[2].database = FAILOVER_DATABASE_CRASHED;
        w->view.reports[2].escape[0] = '\0';
        own->streaming = false;
        own->frozen = true;
        look(w);
        assert_int_equal(failover_state(w->f), FAILOVER_CAMPAIGNING);
        w->view.sync = (struct sync_record){ 0 };
        have_lease(w);
        look(w);
        end_step(w, FAILOVER_STEP_PROMOTE, true, 0);
        *own = primary(20, own->position.lsn);
        end_step(w, FAILOVER_STEP_ADDRESS_ADD, true, 0);
        return account_of(w);
}

static void assert_doubt(struct failover_account account, const char *words)
{
        assert_int_equal(account.certainty, CERTAINTY_NONE);
        assert_non_null(strstr(account.doubt, words));
}

static void a_confirmed_synchronous_standby_rules_out_a_loss(void **state)
{
        struct world w;

        (void)state;
        follow(&w);
        assert_int_equal(take_over(&w).certainty, CERTAINTY_SYNC);
}

static void a_standby_that_has_restarted_since_does_not(void **state)
{
        struct world w;

        (void)state;
        follow(&w);
        w.view.reports[1].conditions |= CONDITION_UNCONFIRMED;
        assert_doubt(take_over(&w), "restarted");
}

static void a_bypass_counts_although_the_crashed_master_reports_none(void **state)
{
        struct world w;

        (void)state;
        follow(&w);
        memcpy(w.view.reports[2].escape, setting, sizeof(setting));
        look(&w);
        assert_doubt(take_over(&w), setting);
}

static void a_bypass_that_has_ended_counts_until_its_commits_have_arrived(void **state)
{
        (void)state;
        for (uint64_t received = 5000; received <= 5001; received++) {
                struct world w;

                follow(&w);
                memcpy(w.view.reports[2].escape, setting, sizeof(setting));
                look(&w);
                w.view.reports[2].escape[0] = '\0';
                w.view.reports[2].position.lsn = 5001;
                look(&w);
                w.view.reports[1].position.lsn = received;
                assert_int_equal(take_over(&w).certainty,
                                 received == 5001 ? CERTAINTY_SYNC : CERTAINTY_NONE);
        }
}

static void a_master_that_has_not_examined_its_settings_promises_nothing(void **state)
{
        struct world w;

        (void)state;
        setup(&w);
        w.view.lease = FAILOVER_LEASE_THEIRS;
        w.view.holder = 2;
        w.view.reports[1] = standby(2, 5000);
        w.view.reports[2] = primary(10, 5000);
        promise(&w);
        w.view.reports[2].sync_id = 0;
        look(&w);
        assert_doubt(take_over(&w), "not been reported");
}

/* The agent drops its note after a clean shutdown, and finds the setting again on the next server. */
static struct failover_account restart_in_place(bool is_clean)
{
        struct failover_config c = config();
        struct failover_report *own;
        struct world w;

        c.options.crash_restart = true;
        make_master_with(&w, c);
        own = &w.view.reports[1];
        own->database = is_clean ? FAILOVER_DATABASE_DOWN : FAILOVER_DATABASE_CRASHED;
        if (!is_clean)
                memcpy(own->facts.unflushed, setting, sizeof(setting));
        look(&w);
        *own = primary(20, 5000);
        memcpy(own->facts.unflushed, setting, sizeof(setting));
        end_step(&w, FAILOVER_STEP_RESTART, true, 0);
        if (find_step(&w, FAILOVER_STEP_ADDRESS_ADD))
                end_step(&w, FAILOVER_STEP_ADDRESS_ADD, true, 0);
        return account_of(&w);
}

static void unflushed_commits_survive_only_a_clean_shutdown(void **state)
{
        (void)state;
        assert_int_equal(restart_in_place(true).certainty, CERTAINTY_SAME_NODE);
        assert_doubt(restart_in_place(false), setting);
}

/* Node 2 is lost, and this node is its confirmed synchronous standby. */
static struct failover_view after_the_master(void)
{
        struct world w;

        follow(&w);
        failover_free(w.f);
        w.view.lease = FAILOVER_LEASE_FREE;
        w.view.expired = true;
        w.view.freed = 15;
        w.view.freed_at = w.view.now = instant_after(w.view.now, 3 * USEC_PER_SEC);
        return w.view;
}

/* The account with which the standby of follow() asks for the lease in @v. */
static struct failover_account account_in(const struct failover_view *v)
{
        struct failover_account account;
        struct world w;

        follow(&w);
        account_campaign(w.f, v);
        account = w.f->change.account;
        failover_free(w.f);
        return account;
}

static bool rules_out_a_loss(const struct failover_view *v)
{
        return account_in(v).certainty != CERTAINTY_NONE;
}

static const struct failover_order forced = { FAILOVER_ORDER_FAILOVER, .epoch = 10, .target = 1 };

static void each_certainty_needs_all_of_its_grounds(void **state)
{
        struct failover_view sound = after_the_master();

        (void)state;
        ASSERT_SPOILS(rules_out_a_loss, sound, v.sync.copies = 0);
        ASSERT_SPOILS(rules_out_a_loss, sound, v.sync.order.id = 0);
        ASSERT_SPOILS(rules_out_a_loss, sound, v.sync.floor = 5001);
        ASSERT_SPOILS(rules_out_a_loss, sound, v.holder = 3); /* from before a secession */
        ASSERT_SPOILS(rules_out_a_loss, sound, v.reports[2].facts.unflushed[0] = 'x');
        ASSERT_SPOILS(rules_out_a_loss, sound, v.reports[1].escape[0] = 'x');

        /* A promise of no copies is none, even if the last master is back with no more than this node has. */
        sound.reports[2] = standby(NODE_NOBODY, 5000);
        sound.reports[2].heard = sound.now;
        sound.reports[2].frozen = true;
        sound.reports[2].round = sound.freed;
        ASSERT_SPOILS(rules_out_a_loss, sound, v.sync.copies = 0);

        sound.sync = (struct sync_record){ 0 };
        sound.reserved_for = 1;
        assert_int_equal(account_in(&sound).certainty, CERTAINTY_HANDOVER);
        ASSERT_SPOILS(rules_out_a_loss, sound, v.reserved_for = 2);
        ASSERT_SPOILS(rules_out_a_loss, sound, v.order = forced);
        ASSERT_SPOILS(rules_out_a_loss, sound, v.recorded.lsn++);

        sound.reserved_for = NODE_NOBODY;
        sound.holder = 1;
        assert_int_equal(account_in(&sound).certainty, CERTAINTY_SAME_NODE);
        ASSERT_SPOILS(rules_out_a_loss, sound, v.recorded.lsn++);

        sound.holder = 2;
        sound.follows = true;
        assert_int_equal(account_in(&sound).certainty, CERTAINTY_NO_COMMITS);
}

static void the_bound_on_a_loss_goes_by_the_newest_that_is_known_of_the_master(void **state)
{
        struct failover_view v = after_the_master();

        (void)state;
        v.sync = (struct sync_record){ 0 };
        v.reports[2].position.lsn = 5300;
        v.recorded.lsn = 5200;
        assert_int_equal(account_in(&v).behind, 300);
        v.recorded.lsn = 5400;
        assert_int_equal(account_in(&v).behind, 400);
        v.has_recorded = false;
        assert_int_equal(account_in(&v).behind, 300);
        assert_false(account_in(&v).counts_transactions);
        v.reports[1].position.gtids.kind = GTID_MARIADB;
        assert_true(account_in(&v).counts_transactions);

        assert_int_equal(account_in(&v).unseen, 3 * USEC_PER_SEC);
        v.reports[3] = v.reports[2];
        v.reports[2].known = false;
        assert_int_equal(account_in(&v).unseen, 0);
        v.holder = 3;
        assert_int_equal(account_in(&v).unseen, 0);
}

static void the_old_masters_reason_counts_only_if_it_explains_the_change(void **state)
{
        static const struct {
                enum failover_trigger told;
                uint64_t epoch;
                bool expired, is_forced;
                enum failover_trigger wanted;
        } examples[] = {
                { TRIGGER_DRAIN, 10, false, false, TRIGGER_DRAIN },
                { TRIGGER_DRAIN, 9, false, false, TRIGGER_UNKNOWN },
                { TRIGGER_DRAIN, 10, true, false, TRIGGER_SILENCE },
                { TRIGGER_LEASE, 10, true, false, TRIGGER_LEASE },
                { TRIGGER_STOP, 10, true, false, TRIGGER_STOP },
                { TRIGGER_DRAIN, 10, false, true, TRIGGER_FAILOVER },
                { TRIGGER_DRAIN, 10, true, true, TRIGGER_FAILOVER },
        };

        (void)state;
        for (size_t i = 0; i < sizeof(examples) / sizeof(examples[0]); i++) {
                struct failover_view v = after_the_master();

                v.reports[2].departure.trigger = examples[i].told;
                v.reports[2].epoch = examples[i].epoch;
                v.expired = examples[i].expired;
                v.order = examples[i].is_forced ? forced : v.order;
                assert_int_equal(account_in(&v).departure.trigger, examples[i].wanted);
                assert_int_equal(strstr(account_in(&v).departure.detail, "stopped answering") !=
                                         NULL,
                                 examples[i].is_forced && examples[i].expired);
        }
}

/* Otherwise the second attempt would find that this node follows itself, and has lost nothing. */
static void a_failed_promotion_does_not_erase_the_doubt(void **state)
{
        struct failover_view v = after_the_master();
        struct world w;

        (void)state;
        follow(&w);
        v.sync = (struct sync_record){ 0 };
        account_campaign(w.f, &v);
        v.holder = 1;
        account_campaign(w.f, &v);
        assert_string_equal(w.f->change.account.from, "db2");
        assert_int_equal(w.f->change.account.certainty, CERTAINTY_NONE);

        /* The next change has an account of its own. */
        (void)account_close(w.f, &v);
        account_campaign(w.f, &v);
        assert_string_equal(w.f->change.account.from, "db1");
        v.holder = 2;
        account_campaign(w.f, &v);
        assert_string_equal(w.f->change.account.from, "db2");
        failover_free(w.f);
}

static void what_one_master_has_examined_says_nothing_about_the_next(void **state)
{
        struct world w;

        (void)state;
        follow(&w);
        assert_null(account_bypass(w.f, &w.view, 1));
        w.view.holder = 3;
        account_look(w.f, &w.view);
        assert_non_null(account_bypass(w.f, &w.view, 1));

        /* Its agent looks only as a primary whose commits wait for somebody. */
        w.view.reports[3] = w.view.reports[2];
        w.view.sync.copies = 0;
        account_look(w.f, &w.view);
        w.view.sync.copies = 1;
        w.view.reports[3].role = FAILOVER_ROLE_STANDBY;
        account_look(w.f, &w.view);
        assert_non_null(account_bypass(w.f, &w.view, 1));
        failover_free(w.f);
}

/* The account of a promotion that a new process finds under way, with @own as its first sight of the database. */
static struct failover_account resume_with(struct failover_report own, bool is_unflushed)
{
        struct world w;

        setup(&w);
        if (is_unflushed)
                memcpy(own.facts.unflushed, setting, sizeof(setting));
        w.view.reports[1] = own;
        have_lease(&w);
        look(&w);
        w.view.reports[1] = (struct failover_report){ .known = true }; /* the agent restarts too */
        end_step(&w, FAILOVER_STEP_PROMOTE, true, 0);
        w.view.reports[1] = primary(20, 5000);
        end_step(&w, FAILOVER_STEP_ADDRESS_ADD, true, 0);
        return account_of(&w);
}

static void a_new_process_claims_no_certainty_but_passes_a_doubt_on(void **state)
{
        const struct failover_report crashed = { .known = true,
                                                 .database = FAILOVER_DATABASE_CRASHED };

        (void)state;
        assert_int_equal(resume_with(standby(2, 5000), false).certainty, CERTAINTY_NONE);
        assert_doubt(resume_with(crashed, true), setting);
        assert_doubt(resume_with(standby(2, 5000), true), setting);
}

/* That its own data are in doubt must not turn a takeover from another node into a restart. */
static void an_old_crash_here_does_not_hide_from_whom_this_node_takes_over(void **state)
{
        struct world w;

        (void)state;
        follow(&w);
        memcpy(w.view.reports[1].facts.unflushed, setting, sizeof(setting));
        assert_string_equal(take_over(&w).from, "db2");
}

/* The master's database is in @state, and is restarted in place. */
static struct failover_account recover_from(struct world *w, enum failover_database_state state)
{
        struct failover_report *own = &w->view.reports[1];

        memcpy(own->facts.unflushed, setting, sizeof(setting));
        own->database = state;
        own->role = state == FAILOVER_DATABASE_RUNNING ? FAILOVER_ROLE_STANDBY
                                                       : FAILOVER_ROLE_PRIMARY;
        look(w);
        *own = primary(20, 5000);
        end_step(w, FAILOVER_STEP_RESTART, true, 0);
        end_step(w, FAILOVER_STEP_ADDRESS_ADD, true, 0);
        return find(w, FAILOVER_HISTORY)->account;
}

static void each_restart_has_its_own_reason_and_its_own_doubt(void **state)
{
        struct failover_config c = config();
        struct failover_account a;
        struct world w;

        (void)state;
        c.options.crash_restart = true;
        make_master_with(&w, c);
        a = recover_from(&w, FAILOVER_DATABASE_CRASHED);
        assert_doubt(a, setting);
        assert_true(a.departure.trigger == TRIGGER_DATABASE && a.departure.crashed);
        look(&w);
        assert_int_equal(failover_departure(w.f, &w.view).trigger, TRIGGER_UNKNOWN);

        /* A server that only hangs has lost nothing yet. */
        a = recover_from(&w, FAILOVER_DATABASE_HUNG);
        assert_int_equal(a.certainty, CERTAINTY_SAME_NODE);
        assert_false(a.departure.crashed);
        assert_doubt(recover_from(&w, FAILOVER_DATABASE_RUNNING), setting);
        failover_free(w.f);
}

static void a_master_says_what_has_made_it_leave(void **state)
{
        static const struct {
                enum failover_drain drain;
                unsigned conditions;
                enum failover_order_type order;
                enum failover_trigger trigger;
        } cases[] = {
                { FAILOVER_DRAIN_MOVE, .trigger = TRIGGER_DRAIN },
                { FAILOVER_DRAIN_MOVE, CONDITION_MAINTENANCE, .trigger = TRIGGER_MAINTENANCE },
                { FAILOVER_DRAIN_STOP, CONDITION_MAINTENANCE, .trigger = TRIGGER_STOP },
                { .order = FAILOVER_ORDER_SWITCHOVER, .trigger = TRIGGER_SWITCHOVER },
                { .order = FAILOVER_ORDER_FAILOVER, .trigger = TRIGGER_FAILOVER },
        };

        (void)state;
        for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
                struct world w;

                make_master(&w);
                w.view.reports[1].conditions = cases[i].conditions;
                w.view.order = (struct failover_order){ cases[i].order, w.view.epoch, 2, 1,
                                                        false,          false };
                drain(&w, cases[i].drain);
                if (failover_is_preparing(w.f))
                        end_step(&w, FAILOVER_STEP_CHECKPOINT, true, 5000);
                assert_int_equal(failover_departure(w.f, &w.view).trigger, cases[i].trigger);
                w.view.holder = 2;
                assert_int_equal(failover_departure(w.f, &w.view).trigger, TRIGGER_UNKNOWN);
                failover_free(w.f);
        }
}

static void trouble_with_closing_is_not_the_reason_for_it(void **state)
{
        struct world w;

        (void)state;
        make_master(&w);
        let_logs_follow(&w.view);
        w.view.reports[1].database = FAILOVER_DATABASE_DOWN;
        look(&w);
        end_step(&w, FAILOVER_STEP_ADDRESS_REMOVE, false, 0);
        assert_int_equal(failover_state(w.f), FAILOVER_FENCED);
        assert_int_equal(failover_departure(w.f, &w.view).trigger, TRIGGER_DATABASE);
        assert_string_equal(failover_departure(w.f, &w.view).detail, "it was stopped");
        failover_free(w.f);
}

static void no_bound_is_made_up(void **state)
{
        struct failover_view v = after_the_master();
        struct world w;

        (void)state;
        v.reports[2].position.lsn = 9000;
        assert_int_equal(account_in(&v).behind, 0); /* these were never acknowledged */
        v.sync = (struct sync_record){ 0 };
        v.reports[2].facts.upgrade = 1; /* a position in another database */
        assert_int_equal(account_in(&v).behind, 0);

        setup(&w); /* a process that has never seen the master serve */
        account_campaign(w.f, &v);
        assert_int_equal(w.f->change.account.unseen, 0);
        w.f->config.has_database = false;
        account_campaign(w.f, &v);
        assert_int_equal(w.f->change.account.certainty, CERTAINTY_NO_COMMITS);
        failover_free(w.f);
}

static void a_doubt_outlasts_the_agent_of_a_master_that_waits(void **state)
{
        struct world w;

        (void)state;
        make_master(&w);
        w.view.paused = true;
        w.view.reports[1].database = FAILOVER_DATABASE_CRASHED;
        memcpy(w.view.reports[1].facts.unflushed, setting, sizeof(setting));
        look(&w);
        w.view.reports[1] = (struct failover_report){ .known = true };
        look(&w);
        w.f->change.cause_code = FAILOVER_CAUSE_RESTART;
        assert_doubt(account_close(w.f, &w.view), setting);

        /* There is nothing to lose without commits, or without a master before. */
        w.view.follows = true;
        assert_int_equal(account_close(w.f, &w.view).certainty, CERTAINTY_NO_COMMITS);
        w.f->change.cause_code = FAILOVER_CAUSE_FIRST;
        assert_string_equal(account_close(w.f, &w.view).from, "");
        failover_free(w.f);
}

static void a_server_that_we_have_killed_has_not_crashed(void **state)
{
        struct world w;

        (void)state;
        make_master(&w);
        w.view.reports[2].healthy = false;
        w.view.reports[1].database = FAILOVER_DATABASE_HUNG;
        look(&w);
        w.view.reports[1].database = FAILOVER_DATABASE_CRASHED;
        end_step(&w, FAILOVER_STEP_RESTART, false, 0);
        assert_int_equal(failover_departure(w.f, &w.view).trigger, TRIGGER_STEP);
        assert_non_null(strstr(failover_departure(w.f, &w.view).detail, "could not be restarted"));
        assert_false(failover_departure(w.f, &w.view).crashed);
        failover_free(w.f);
}

static void a_lease_from_before_a_restart_is_the_reason_until_the_next_promotion(void **state)
{
        struct world w;

        (void)state;
        setup(&w);
        w.view.lease = FAILOVER_LEASE_EARLIER;
        w.view.holder = 1;
        look(&w);
        assert_int_equal(failover_departure(w.f, &w.view).trigger, TRIGGER_LEASE);
        assert_non_null(strstr(failover_departure(w.f, &w.view).detail, "had restarted"));
        end_step(&w, FAILOVER_STEP_ADDRESS_REMOVE, true, 0);
        end_step(&w, FAILOVER_STEP_DEMOTE, true, 0);
        w.view.lease = FAILOVER_LEASE_FREE;
        look(&w);
        have_lease(&w);
        look(&w);
        assert_int_equal(failover_state(w.f), FAILOVER_PROMOTING);
        assert_int_equal(failover_departure(w.f, &w.view).trigger, TRIGGER_UNKNOWN);
        failover_free(w.f);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(a_confirmed_synchronous_standby_rules_out_a_loss),
                cmocka_unit_test(a_standby_that_has_restarted_since_does_not),
                cmocka_unit_test(a_bypass_counts_although_the_crashed_master_reports_none),
                cmocka_unit_test(a_bypass_that_has_ended_counts_until_its_commits_have_arrived),
                cmocka_unit_test(a_master_that_has_not_examined_its_settings_promises_nothing),
                cmocka_unit_test(unflushed_commits_survive_only_a_clean_shutdown),
                cmocka_unit_test(each_certainty_needs_all_of_its_grounds),
                cmocka_unit_test(
                        the_bound_on_a_loss_goes_by_the_newest_that_is_known_of_the_master),
                cmocka_unit_test(the_old_masters_reason_counts_only_if_it_explains_the_change),
                cmocka_unit_test(a_failed_promotion_does_not_erase_the_doubt),
                cmocka_unit_test(what_one_master_has_examined_says_nothing_about_the_next),
                cmocka_unit_test(a_new_process_claims_no_certainty_but_passes_a_doubt_on),
                cmocka_unit_test(an_old_crash_here_does_not_hide_from_whom_this_node_takes_over),
                cmocka_unit_test(each_restart_has_its_own_reason_and_its_own_doubt),
                cmocka_unit_test(a_master_says_what_has_made_it_leave),
                cmocka_unit_test(trouble_with_closing_is_not_the_reason_for_it),
                cmocka_unit_test(no_bound_is_made_up),
                cmocka_unit_test(a_doubt_outlasts_the_agent_of_a_master_that_waits),
                cmocka_unit_test(a_server_that_we_have_killed_has_not_crashed),
                cmocka_unit_test(
                        a_lease_from_before_a_restart_is_the_reason_until_the_next_promotion),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
