/* How a new master comes to rule out a loss, or to name its doubt. */
#include <string.h>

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

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(a_confirmed_synchronous_standby_rules_out_a_loss),
                cmocka_unit_test(a_standby_that_has_restarted_since_does_not),
                cmocka_unit_test(a_bypass_counts_although_the_crashed_master_reports_none),
                cmocka_unit_test(a_bypass_that_has_ended_counts_until_its_commits_have_arrived),
                cmocka_unit_test(a_master_that_has_not_examined_its_settings_promises_nothing),
                cmocka_unit_test(unflushed_commits_survive_only_a_clean_shutdown),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
