/* The table of rules: complete by choice, safe by shape, and what it does in the moments that count. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "election/failover/failover-internal.h"
#include "tests/lib/failover-pair.h"

#define MISSING_RULES "tests/unit/failover/failover-pairs-without-a-rule.txt"

static const char *const event_names[MASTER_EVENTS] = {
        [MASTER_LEASE_FREE] = "lease_free",
        [MASTER_LEASE_OURS] = "lease_ours",
        [MASTER_LEASE_EARLIER] = "lease_earlier",
        [MASTER_LEASE_THEIRS] = "lease_theirs",
        [MASTER_LEASE_ENDED] = "lease_ended",
        [MASTER_LEASE_LATE] = "lease_late",
        [MASTER_CHOSEN] = "chosen",
        [MASTER_STEPS_DONE] = "steps_done",
        [MASTER_STEPS_FAILED] = "steps_failed",
        [MASTER_DATABASE_LOST] = "database_lost",
        [MASTER_NOT_PRIMARY] = "not_primary",
        [MASTER_RECOVERY_LONG] = "recovery_long",
        [MASTER_DATABASE_READ_ONLY] = "database_read_only",
        [MASTER_DATABASE_RESTARTABLE] = "database_restartable",
        [MASTER_ORDERED] = "ordered",
        [MASTER_DRAINED] = "drained",
        [MASTER_STOPPED] = "stopped",
        [MASTER_RESTART_ORDERED] = "restart_ordered",
        [MASTER_RESTART_DUE] = "restart_due",
        [MASTER_UPGRADE_READY] = "upgrade_ready",
        [MASTER_UPGRADE_FOUND] = "upgrade_found",
        [MASTER_OUTDATED] = "outdated",
        [MASTER_OUTRANKED] = "outranked",
        [MASTER_PROMOTED] = "promoted",
        [MASTER_UNADDRESSED] = "unaddressed",
        [MASTER_UNHEALTHY] = "unhealthy",
        [MASTER_TARGET_LOST] = "target_lost",
        [MASTER_REFUSED] = "refused",
        [MASTER_VETOED] = "vetoed",
        [MASTER_CALLED_OFF] = "called_off",
        [MASTER_TARGET_READY] = "target_ready",
        [MASTER_HOOK_LATE] = "hook_late",
        [MASTER_CLOSE_INCOMPLETE] = "close_incomplete",
        [MASTER_CLOSED] = "closed",
        [MASTER_UNPROVED] = "unproved",
        [MASTER_UNVERIFIED] = "unverified",
        [MASTER_TIMED_OUT] = "timed_out",
};

static bool may_serve_writes(enum failover_state s)
{
        return s == FAILOVER_PROMOTING || s == FAILOVER_MASTER || s == FAILOVER_SWITCHING ||
               s == FAILOVER_RESTARTING;
}

static void no_pair_has_two_rules(void **state)
{
        const struct master_rule *a, *b;

        (void)state;
        for (size_t i = 0; (a = master_rule_at(i)); i++) {
                for (size_t j = i + 1; (b = master_rule_at(j)); j++)
                        assert_false(a->state == b->state && a->event == b->event);
        }
}

/* Leaving a pair out is a choice that somebody has to make visible in the file. */
static void pairs_without_a_rule_are_listed(void **state)
{
        char expected[64], line[64];
        FILE *file = fopen(MISSING_RULES, "re");

        (void)state;
        assert_non_null(file);
        for (unsigned s = 0; s < FAILOVER_STATES; s++) {
                for (unsigned e = 0; e < MASTER_EVENTS; e++) {
                        if (master_rule_for(s, e))
                                continue;
                        (void)snprintf(expected, sizeof(expected), "%s %s\n",
                                       failover_state_name(s), event_names[e]);
                        assert_non_null(fgets(line, sizeof(line), file));
                        assert_string_equal(line, expected);
                }
        }
        assert_null(fgets(line, sizeof(line), file));
        (void)fclose(file);
}

static void every_state_is_reached(void **state)
{
        bool reached[FAILOVER_STATES] = { [FAILOVER_STANDBY] = true };
        const struct master_rule *rule;

        (void)state;
        for (unsigned round = 0; round < FAILOVER_STATES; round++) {
                for (size_t i = 0; (rule = master_rule_at(i)); i++)
                        reached[rule->next] |= reached[rule->state];
        }
        for (unsigned s = 0; s < FAILOVER_STATES; s++)
                assert_true(reached[s]);
}

static void states_that_may_write_obey_a_lost_lease_and_the_hands(void **state)
{
        (void)state;
        for (unsigned s = 0; s < FAILOVER_STATES; s++) {
                if (!may_serve_writes(s))
                        continue;
                assert_non_null(master_rule_for(s, MASTER_LEASE_ENDED));
                assert_int_equal(master_rule_for(s, MASTER_LEASE_ENDED)->next, FAILOVER_DEMOTING);
                assert_int_equal(master_rule_for(s, MASTER_CLOSED)->next, FAILOVER_RELEASING);
                assert_int_equal(master_rule_for(s, MASTER_UNPROVED)->next, FAILOVER_FENCED);
        }
}

static void lease_is_given_back_only_from_what_is_closed(void **state)
{
        const struct master_rule *rule;

        (void)state;
        for (size_t i = 0; (rule = master_rule_at(i)); i++) {
                if (rule->next != FAILOVER_RELEASING)
                        continue;
                assert_true(rule->event == MASTER_CLOSED || rule->event == MASTER_STEPS_DONE ||
                            rule->event == MASTER_TARGET_READY ||
                            rule->state == FAILOVER_RELEASING);
        }
}

static void no_state_is_without_an_exit(void **state)
{
        (void)state;
        for (unsigned s = 0; s < FAILOVER_STATES; s++) {
                const struct master_rule *rule;
                bool left = false;

                for (size_t i = 0; (rule = master_rule_at(i)); i++)
                        left |= rule->state == s && rule->next != s;
                assert_true(left);
        }
}

static void address_comes_after_the_database(void **state)
{
        struct world w;

        (void)state;
        setup(&w);
        w.view.reports[1] = standby(2, 5000);
        have_lease(&w);
        look(&w);
        assert_int_equal(failover_state(w.f), FAILOVER_PROMOTING);
        assert_non_null(find_step(&w, FAILOVER_STEP_PROMOTE));
        assert_null(find_step(&w, FAILOVER_STEP_ADDRESS_ADD));
        end_step(&w, FAILOVER_STEP_PROMOTE, true, 0);
        assert_non_null(find_step(&w, FAILOVER_STEP_ADDRESS_ADD));
        failover_free(w.f);
}

/* Node 2 is master, and this one follows it or not. */
static void follow(struct world *w, bool streaming)
{
        setup(w);
        w->view.reports[1] = standby(streaming ? 2 : NODE_NOBODY, 4900);
        w->view.reports[2] = primary(10, 5000);
        w->view.lease = FAILOVER_LEASE_THEIRS;
        w->view.holder = 2;
        w->view.closed_by = instant_after(w->view.now, USEC_PER_SEC);
}

static void free_lease_is_campaigned_for_only_when_frozen(void **state)
{
        struct world w;

        (void)state;
        follow(&w, true);
        look(&w);
        w.view.lease = FAILOVER_LEASE_FREE;
        w.view.reports[2].known = false;
        w.view.freed = 15;
        look(&w);
        assert_int_equal(failover_state(w.f), FAILOVER_CANDIDATE);
        assert_null(find(&w, FAILOVER_CAMPAIGN));
        w.view.reports[1].frozen = true;
        w.view.reports[1].round = 15;
        w.view.reports[1].streaming = false;
        end_step(&w, FAILOVER_STEP_FREEZE, true, 4900);
        assert_non_null(find(&w, FAILOVER_CAMPAIGN));
        assert_int_equal(failover_state(w.f), FAILOVER_CAMPAIGNING);
        failover_free(w.f);
}

static void free_lease_of_the_master(struct world *w)
{
        w->view.lease = FAILOVER_LEASE_FREE;
        w->view.freed = 15;
        look(w);
}

static void standby_freezes_early_when_the_master_seems_gone(void **state)
{
        struct world w;

        (void)state;
        follow(&w, false);
        w.view.doubted = true;
        look(&w);
        end_step(&w, FAILOVER_STEP_FREEZE, true, 4900);
        assert_non_null(find(&w, FAILOVER_REPORT));
        assert_int_equal(failover_state(w.f), FAILOVER_STANDBY);
        assert_int_equal(failover_frozen_round(w.f, &w.view), 0);
        look(&w);
        assert_int_equal(w.effects.n, 0);
        free_lease_of_the_master(&w);
        assert_null(find_step(&w, FAILOVER_STEP_FREEZE));
        assert_int_equal(failover_frozen_round(w.f, &w.view), 15);
        failover_free(w.f);
}

/* What the master still sends, though it seems gone, is needed. */
static void standby_that_receives_freezes_when_the_master_must_have_closed(void **state)
{
        struct world w;

        (void)state;
        follow(&w, true);
        w.view.doubted = true;
        look(&w);
        assert_int_equal(w.effects.n, 0);
        assert_int_equal(failover_deadline(w.f).usec, w.view.closed_by.usec);
        w.view.now = w.view.closed_by;
        look(&w);
        assert_non_null(find_step(&w, FAILOVER_STEP_FREEZE));
        failover_free(w.f);
}

static void standby_that_froze_too_early_follows_again(void **state)
{
        struct world w;

        (void)state;
        follow(&w, false);
        w.view.doubted = true;
        look(&w);
        end_step(&w, FAILOVER_STEP_FREEZE, true, 4900);
        w.view.doubted = false;
        w.view.reports[2].known = false; /* its renewals are enough */
        look(&w);
        assert_non_null(find_step(&w, FAILOVER_STEP_REJOIN));
        /* From here on it may have received: the freeze stands for nothing any more. */
        free_lease_of_the_master(&w);
        assert_int_equal(failover_frozen_round(w.f, &w.view), 0);
        assert_non_null(find_step(&w, FAILOVER_STEP_FREEZE));
        failover_free(w.f);
}

static void standby_that_receives_is_not_frozen_whoever_made_it_do_so(void **state)
{
        struct world w;

        (void)state;
        follow(&w, false);
        w.view.doubted = true;
        look(&w);
        end_step(&w, FAILOVER_STEP_FREEZE, true, 4900);
        w.view.reports[1].streaming = true;
        look(&w);
        w.view.reports[1].streaming = false;
        free_lease_of_the_master(&w);
        assert_int_equal(failover_frozen_round(w.f, &w.view), 0);
        assert_non_null(find_step(&w, FAILOVER_STEP_FREEZE));
        failover_free(w.f);
}

static void standby_freezes_for_a_master_that_closes_but_not_for_a_switchover(void **state)
{
        struct world w;

        (void)state;
        follow(&w, false);
        w.view.reports[2].state = FAILOVER_RELEASING;
        w.view.order = (struct failover_order){ FAILOVER_ORDER_SWITCHOVER, 10, 1, 100, false, false };
        look(&w);
        assert_null(find_step(&w, FAILOVER_STEP_FREEZE));
        w.view.order = (struct failover_order){ 0 };
        look(&w);
        assert_non_null(find_step(&w, FAILOVER_STEP_FREEZE));
        failover_free(w.f);
}

static void candidate_that_would_lose_too_much_does_not_campaign(void **state)
{
        struct failover_verdict verdicts[MEMBERS_MAX];
        struct failover_config c = config();
        struct world w;

        (void)state;
        setup(&w);
        w.view.reports[1] = standby(2, 3000);
        w.view.reports[1].frozen = true;
        w.view.reports[1].round = 15;
        w.view.lease = FAILOVER_LEASE_FREE;
        w.view.freed = 15;
        look(&w);
        w.view.now.usec += 10 * USEC_PER_SEC;
        look(&w);
        assert_int_equal(failover_state(w.f), FAILOVER_CANDIDATE);
        assert_int_equal(failover_rank(&c, &w.view, verdicts), 2);
        assert_false(verdicts[0].eligible);
        assert_string_equal(verdicts[0].reason,
                            "2000 bytes behind the last master, max_loss is 1000");
        failover_free(w.f);
}

static void operator_may_take_what_would_lose_too_much(void **state)
{
        struct world w;

        (void)state;
        setup(&w);
        w.view.reports[1] = standby(2, 3000);
        w.view.lease = FAILOVER_LEASE_FREE;
        w.view.freed = 15;
        w.view.order = (struct failover_order){ FAILOVER_ORDER_FAILOVER, 10, 1, 100, false, false };
        look(&w);
        assert_int_equal(failover_state(w.f), FAILOVER_CAMPAIGNING);
        failover_free(w.f);
}

static void worse_candidate_leaves_the_better_one_a_turn(void **state)
{
        struct world w;

        (void)state;
        setup(&w);
        w.view.reports[1] = standby(NODE_NOBODY, 4900);
        w.view.reports[2] = standby(NODE_NOBODY, 5000);
        w.view.reports[1].frozen = w.view.reports[2].frozen = true;
        w.view.reports[1].round = w.view.reports[2].round = 15;
        w.view.lease = FAILOVER_LEASE_FREE;
        w.view.freed = 15;
        look(&w);
        assert_int_equal(failover_state(w.f), FAILOVER_CANDIDATE);
        w.view.now.usec += 700 * USEC_PER_MSEC;
        w.view.reports[2].heard = w.view.now;
        look(&w);
        assert_int_equal(failover_state(w.f), FAILOVER_CAMPAIGNING);
        failover_free(w.f);
}

static void lost_lease_closes_address_first(void **state)
{
        struct world w;

        (void)state;
        make_master(&w);
        w.view.lease = FAILOVER_LEASE_THEIRS;
        look(&w);
        assert_int_equal(failover_state(w.f), FAILOVER_DEMOTING);
        assert_non_null(find_step(&w, FAILOVER_STEP_ADDRESS_REMOVE));
        end_step(&w, FAILOVER_STEP_ADDRESS_REMOVE, true, 0);
        assert_non_null(find_step(&w, FAILOVER_STEP_DEMOTE));
        assert_int_equal(find_step(&w, FAILOVER_STEP_DEMOTE)->mode, FAILOVER_MODE_IMMEDIATE);
        failover_free(w.f);
}

static void demotion_begins_at_its_deadline_though_the_lease_still_lives(void **state)
{
        struct world w;

        (void)state;
        make_master(&w);
        w.view.now = w.view.demote_at;
        look(&w);
        assert_int_equal(failover_state(w.f), FAILOVER_DEMOTING);
        failover_free(w.f);
}

static void crashed_database_moves_when_another_can_take_over(void **state)
{
        struct world w;

        (void)state;
        make_master(&w);
        let_logs_follow(&w.view);
        w.view.reports[1].database = FAILOVER_DATABASE_CRASHED;
        look(&w);
        assert_int_equal(failover_state(w.f), FAILOVER_DEMOTING);
        failover_free(w.f);
}

static void crashed_database_restarts_when_nobody_else_can_take_over(void **state)
{
        struct world w;

        (void)state;
        make_master(&w);
        w.view.reports[1].database = FAILOVER_DATABASE_CRASHED;
        w.view.reports[2].database = FAILOVER_DATABASE_DOWN;
        look(&w);
        assert_int_equal(failover_state(w.f), FAILOVER_RESTARTING);
        assert_non_null(find_step(&w, FAILOVER_STEP_RESTART));
        failover_free(w.f);
}

static void crashed_database_waits_for_a_test_of_the_store(void **state)
{
        struct world w;

        (void)state;
        for (int works = 0; works < 2; works++) {
                make_master(&w);
                w.view.is_store_doubted = true;
                let_logs_follow(&w.view);
                w.view.reports[1].database = FAILOVER_DATABASE_CRASHED;
                look(&w);
                assert_int_equal(failover_state(w.f), FAILOVER_MASTER);
                assert_non_null(find(&w, FAILOVER_TEST_STORE));
                w.view.is_store_doubted = !works;
                w.view.may_acquire_at[2] = works ? INSTANT_NEVER : INSTANT_FOREVER;
                look(&w);
                assert_int_equal(failover_state(w.f), works ? FAILOVER_DEMOTING : FAILOVER_RESTARTING);
                failover_free(w.f);
        }
}

static void hang_without_etcd(struct world *w)
{
        make_master(w);
        w->view.may_acquire_at[2] = INSTANT_FOREVER;
        w->view.reports[1].database = FAILOVER_DATABASE_HUNG;
        look(w);
        assert_int_equal(failover_state(w->f), FAILOVER_RESTARTING);
}

static void failed_restart_is_repeated_while_nobody_can_take_the_lease(void **state)
{
        struct world w;

        (void)state;
        hang_without_etcd(&w);
        end_step(&w, FAILOVER_STEP_RESTART, false, 0);
        w.view.now = failover_deadline(w.f);
        look(&w);
        assert_int_equal(find_step(&w, FAILOVER_STEP_DEMOTE)->mode, FAILOVER_MODE_KILL);
        w.view.reports[1] = primary(20, 5000);
        end_step(&w, FAILOVER_STEP_DEMOTE, true, 0);
        end_step(&w, FAILOVER_STEP_RESTART, true, 0);
        end_step(&w, FAILOVER_STEP_ADDRESS_ADD, true, 0);
        assert_int_equal(failover_state(w.f), FAILOVER_MASTER);
        failover_free(w.f);
}

static void hung_database_gives_way_as_soon_as_another_can_take_over(void **state)
{
        struct world w;

        (void)state;
        hang_without_etcd(&w);
        w.view.may_acquire_at[2] = INSTANT_NEVER;
        look(&w);
        assert_int_equal(failover_state(w.f), FAILOVER_DEMOTING);
        failover_free(w.f);
}

/* A new process has the lease of the one before it, and finds that the server hangs. */
static void resume_with_a_hung_server(struct world *w, bool is_paused, bool has_standby)
{
        setup(w);
        w->view.paused = is_paused;
        w->view.reports[1] = primary(20, 5000);
        w->view.reports[2] = standby(1, 5000);
        if (!has_standby)
                w->view.reports[2].database = FAILOVER_DATABASE_DOWN;
        w->view.reports[1].database = FAILOVER_DATABASE_HUNG;
        have_lease(w);
        look(w);
}

static void resumed_master_that_hangs_gives_way_to_a_standby(void **state)
{
        struct world w;

        (void)state;
        resume_with_a_hung_server(&w, false, true);
        assert_int_equal(failover_state(w.f), FAILOVER_DEMOTING);
        failover_free(w.f);
}

static void resumed_master_that_hangs_gets_its_time_without_a_standby(void **state)
{
        struct world w;

        (void)state;
        resume_with_a_hung_server(&w, false, false);
        assert_int_equal(failover_state(w.f), FAILOVER_PROMOTING);
        end_step(&w, FAILOVER_STEP_PROMOTE, false, 0);
        assert_int_equal(failover_state(w.f), FAILOVER_DEMOTING);
        failover_free(w.f);
}

static void resumed_master_that_hangs_is_left_alone_in_a_pause(void **state)
{
        struct world w;

        (void)state;
        resume_with_a_hung_server(&w, true, true);
        end_step(&w, FAILOVER_STEP_PROMOTE, false, 0);
        assert_int_equal(failover_state(w.f), FAILOVER_PROMOTING);
        assert_non_null(find_step(&w, FAILOVER_STEP_PROMOTE));
        failover_free(w.f);
}

static void database_whose_disk_hangs_is_killed_when_another_has_all_of_it(void **state)
{
        struct world w;

        (void)state;
        make_master(&w);
        w.view.reports[1].disk = FAILOVER_DISK_HANGS;
        w.view.reports[2].streaming = true;
        w.view.reports[1].position.lsn = w.view.reports[2].position.lsn + 1;
        look(&w);
        assert_int_equal(failover_state(w.f), FAILOVER_MASTER);
        w.view.reports[2].position.lsn++;
        look(&w);
        assert_int_equal(failover_state(w.f), FAILOVER_DEMOTING);
        end_step(&w, FAILOVER_STEP_ADDRESS_REMOVE, true, 0);
        assert_int_equal(find_step(&w, FAILOVER_STEP_DEMOTE)->mode, FAILOVER_MODE_KILL);
        failover_free(w.f);
}

static void full_disk_restarts_nothing_until_there_is_room(void **state)
{
        struct world w;

        (void)state;
        make_master(&w);
        w.view.reports[2].healthy = false;
        w.view.reports[1].disk = FAILOVER_DISK_REFUSES;
        look(&w);
        assert_int_equal(failover_state(w.f), FAILOVER_MASTER);
        w.view.reports[1].database = FAILOVER_DATABASE_CRASHED;
        look(&w);
        assert_int_equal(failover_state(w.f), FAILOVER_MASTER);
        w.view.reports[1].disk = FAILOVER_DISK_WELL;
        look(&w);
        assert_int_equal(failover_state(w.f), FAILOVER_RESTARTING);
        failover_free(w.f);
}

static void paused_master_is_left_alone_but_for_its_lease(void **state)
{
        struct world w;

        (void)state;
        make_master(&w);
        w.view.paused = true;
        w.view.reports[1].database = FAILOVER_DATABASE_DOWN;
        look(&w);
        assert_int_equal(failover_state(w.f), FAILOVER_MASTER);
        w.view.lease = FAILOVER_LEASE_EARLIER;
        look(&w);
        assert_int_equal(failover_state(w.f), FAILOVER_DEMOTING);
        failover_free(w.f);
}

static void database_that_was_restarted_in_a_pause_has_a_moment_to_be_seen(void **state)
{
        struct world w;

        (void)state;
        make_master(&w);
        w.view.paused = true;
        let_logs_follow(&w.view);
        w.view.reports[1].database = FAILOVER_DATABASE_DOWN;
        look(&w);
        w.view.now.usec += 10 * USEC_PER_SEC;
        w.view.demote_at.usec += 20 * USEC_PER_SEC;
        w.view.valid_until.usec += 20 * USEC_PER_SEC;
        for (unsigned i = 1; i <= 3; i++)
                w.view.reports[i].heard.usec += 10 * USEC_PER_SEC;
        w.view.paused = false;
        look(&w);
        assert_int_equal(failover_state(w.f), FAILOVER_MASTER);
        w.view.now.usec += USEC_PER_SEC;
        look(&w);
        assert_int_equal(failover_state(w.f), FAILOVER_DEMOTING);
        failover_free(w.f);
}

static void switchover_gives_the_lease_only_when_the_target_has_everything(void **state)
{
        struct world w;

        (void)state;
        make_master(&w);
        w.view.order = (struct failover_order){ FAILOVER_ORDER_SWITCHOVER, 20, 2, 100, false, false };
        look(&w);
        end_step(&w, FAILOVER_STEP_CHECKPOINT, true, 0);
        end_step(&w, FAILOVER_STEP_ADDRESS_REMOVE, true, 0);
        end_step(&w, FAILOVER_STEP_DEMOTE, true, 6000);
        assert_int_equal(failover_state(w.f), FAILOVER_SWITCHING);
        w.view.reports[2].position.lsn = 6000;
        look(&w);
        assert_int_equal(failover_state(w.f), FAILOVER_RELEASING);
        assert_int_equal(find(&w, FAILOVER_RELEASE)->peer, 2);
        failover_free(w.f);
}

static void switchover_is_undone_when_the_store_has_just_failed(void **state)
{
        struct world w;

        (void)state;
        make_master(&w);
        w.view.is_store_doubted = true;
        w.view.order = (struct failover_order){ FAILOVER_ORDER_SWITCHOVER, 20, 2, 100, false, false };
        look(&w);
        end_step(&w, FAILOVER_STEP_CHECKPOINT, true, 0);
        end_step(&w, FAILOVER_STEP_ADDRESS_REMOVE, true, 0);
        end_step(&w, FAILOVER_STEP_DEMOTE, true, 5000);
        assert_int_equal(failover_state(w.f), FAILOVER_SWITCHING);
        assert_non_null(find(&w, FAILOVER_TEST_STORE));
        w.view.may_acquire_at[2] = INSTANT_FOREVER;
        look(&w);
        assert_int_equal(failover_state(w.f), FAILOVER_RESTARTING);
        failover_free(w.f);
}

static void switchover_to_a_node_without_its_hook_is_refused(void **state)
{
        struct world w;

        (void)state;
        make_master(&w);
        w.view.reports[2].conditions = CONDITION_PROMOTION_WOULD_FAIL;
        strcpy(w.view.reports[2].checks.problem, "no hook");
        w.view.order = (struct failover_order){ FAILOVER_ORDER_SWITCHOVER, 20, 2, 100, false, false };
        look(&w);
        assert_int_equal(failover_state(w.f), FAILOVER_MASTER);
        assert_string_equal(find(&w, FAILOVER_END_ORDER)->text,
                            "refused: db2 cannot take over: no hook");
        failover_free(w.f);
}

static void switchover_is_undone_when_the_target_stays_behind(void **state)
{
        struct world w;

        (void)state;
        make_master(&w);
        w.view.order = (struct failover_order){ FAILOVER_ORDER_SWITCHOVER, 20, 2, 100, false, false };
        look(&w);
        end_step(&w, FAILOVER_STEP_CHECKPOINT, true, 0);
        end_step(&w, FAILOVER_STEP_ADDRESS_REMOVE, true, 0);
        end_step(&w, FAILOVER_STEP_DEMOTE, true, 6000);
        w.view.now.usec += 11 * USEC_PER_SEC;
        w.view.demote_at.usec += 11 * USEC_PER_SEC;
        w.view.reports[2].heard = w.view.now;
        look(&w);
        assert_int_equal(failover_state(w.f), FAILOVER_RESTARTING);
        assert_false(find(&w, FAILOVER_END_ORDER)->ok);
        end_step(&w, FAILOVER_STEP_DEMOTE, true, 0);
        assert_non_null(find_step(&w, FAILOVER_STEP_RESTART));
        failover_free(w.f);
}

static void switchover_whose_target_is_lost_early_closes_nothing(void **state)
{
        struct world w;

        (void)state;
        make_master(&w);
        w.view.order = (struct failover_order){ FAILOVER_ORDER_SWITCHOVER, 20, 2, 100, false, false };
        look(&w);
        w.view.now.usec += 100 * USEC_PER_MSEC;
        w.view.reports[2].heard = w.view.now;
        w.view.reports[2].database = FAILOVER_DATABASE_CRASHED;
        look(&w);
        assert_int_equal(failover_state(w.f), FAILOVER_MASTER);
        assert_string_equal(find(&w, FAILOVER_END_ORDER)->text,
                            "undone: the target failed before anything was shut down: its database "
                            "is not running");
        failover_free(w.f);
}

/* A clean stop waits for a standby that will never answer: it must be cut short. */
static void switchover_whose_target_is_lost_while_closing_is_undone_at_once(void **state)
{
        struct world w;

        (void)state;
        make_master(&w);
        w.view.order = (struct failover_order){ FAILOVER_ORDER_SWITCHOVER, 20, 2, 100, false, false };
        look(&w);
        end_step(&w, FAILOVER_STEP_CHECKPOINT, true, 0);
        end_step(&w, FAILOVER_STEP_ADDRESS_REMOVE, true, 0);
        w.view.now.usec += 2 * USEC_PER_SEC;
        w.view.demote_at.usec += 2 * USEC_PER_SEC;
        look(&w);
        assert_int_equal(failover_state(w.f), FAILOVER_RESTARTING);
        assert_int_equal(find_step(&w, FAILOVER_STEP_DEMOTE)->mode, FAILOVER_MODE_IMMEDIATE);
        failover_free(w.f);
}

static void switchover_counts_as_planned_until_it_hangs_or_fails(void **state)
{
        struct world w;

        (void)state;
        make_master(&w);
        w.view.order = (struct failover_order){ FAILOVER_ORDER_SWITCHOVER, 20, 2, 100, false, false };
        look(&w);
        assert_int_equal(failover_planned(w.f, &w.view), 0); /* nothing needs an excuse yet */
        w.view.now = instant_after(w.view.now, 10 * USEC_PER_SEC);
        w.view.demote_at = instant_after(w.view.now, USEC_PER_SEC);
        w.view.reports[1].heard = w.view.reports[2].heard = w.view.now;
        end_step(&w, FAILOVER_STEP_CHECKPOINT, true, 0);
        assert_int_equal(failover_state(w.f), FAILOVER_SWITCHING);
        assert_int_equal(failover_planned(w.f, &w.view), CONDITION_SWITCHOVER);

        end_step(&w, FAILOVER_STEP_ADDRESS_REMOVE, true, 0);
        w.view.reports[1].writable = false;
        assert_int_equal(failover_planned(w.f, &w.view), CONDITION_SWITCHOVER);
        w.view.reports[2].database = FAILOVER_DATABASE_CRASHED;
        pass(&w, 2 * USEC_PER_SEC);
        assert_int_equal(failover_state(w.f), FAILOVER_RESTARTING);
        assert_int_equal(failover_planned(w.f, &w.view), 0);
        failover_free(w.f);
}

static void restart_counts_as_planned_until_it_hangs_or_fails(void **state)
{
        struct failover_view later;
        struct world w;

        (void)state;
        make_master(&w);
        failover_step(w.f, &(struct failover_event){ .type = FAILOVER_EVENT_RESTART }, &w.view, &w.effects);
        end_step(&w, FAILOVER_STEP_CHECKPOINT, true, 0);
        assert_int_equal(failover_planned(w.f, &w.view), CONDITION_RESTART);
        later = w.view;
        later.now = instant_after(w.view.now, 10 * USEC_PER_SEC);
        assert_int_equal(failover_planned(w.f, &later), 0);
        w.view.lease = FAILOVER_LEASE_FREE;
        look(&w);
        assert_int_equal(failover_planned(w.f, &w.view), 0);
        failover_free(w.f);
}

/* The database of node 1 recovers, with its WAL up to @lsn. */
static void make_recovering_master(struct world *w, uint64_t lsn)
{
        make_master(w);
        w->view.recorded.lsn = lsn;
        w->view.reports[1] = primary(20, lsn);
        w->view.reports[1].database = FAILOVER_DATABASE_STARTING;
        w->view.reports[1].healthy = w->view.reports[1].writable = false;
        look(w);
        assert_int_equal(failover_state(w->f), FAILOVER_MASTER);
}

static void long_recovery_gives_way_to_one_that_has_everything(void **state)
{
        struct world w;

        (void)state;
        make_recovering_master(&w, 5000);
        let_logs_follow(&w.view);
        w.view.reports[1].facts.crashed_at = 1;
        look(&w);
        assert_int_equal(failover_state(w.f), FAILOVER_DEMOTING);
        end_step(&w, FAILOVER_STEP_ADDRESS_REMOVE, true, 0);
        assert_int_equal(find_step(&w, FAILOVER_STEP_DEMOTE)->mode, FAILOVER_MODE_KILL);
        failover_free(w.f);
}

static void long_recovery_waits_longer_for_what_would_be_lost(void **state)
{
        struct world w;

        (void)state;
        make_recovering_master(&w, 5900);
        pass(&w, 29 * USEC_PER_SEC);
        assert_int_equal(failover_state(w.f), FAILOVER_MASTER);
        pass(&w, USEC_PER_SEC);
        assert_int_equal(failover_state(w.f), FAILOVER_DEMOTING);
        failover_free(w.f);
}

static void long_recovery_goes_on_when_too_much_would_be_lost(void **state)
{
        struct world w;

        (void)state;
        make_recovering_master(&w, 6001);
        for (unsigned i = 0; i < 100; i++)
                pass(&w, 100 * USEC_PER_SEC);
        assert_int_equal(failover_state(w.f), FAILOVER_MASTER);
        failover_free(w.f);
}

/* The target is there and well: it is not to blame. */
static void switchover_whose_close_takes_too_long_says_so(void **state)
{
        struct world w;

        (void)state;
        make_master(&w);
        w.view.order = (struct failover_order){ FAILOVER_ORDER_SWITCHOVER, 20, 2, 100, false, false };
        look(&w);
        end_step(&w, FAILOVER_STEP_CHECKPOINT, true, 0);
        end_step(&w, FAILOVER_STEP_ADDRESS_REMOVE, true, 0);
        assert_int_equal(find_step(&w, FAILOVER_STEP_DEMOTE)->peer, 2);
        w.view.now = failover_deadline(w.f);
        w.view.now = instant_after(w.view.now, 20 * USEC_PER_SEC);
        w.view.demote_at = instant_after(w.view.now, USEC_PER_SEC);
        w.view.reports[2].heard = w.view.now;
        look(&w);
        assert_int_equal(failover_state(w.f), FAILOVER_RESTARTING);
        assert_string_equal(find(&w, FAILOVER_END_ORDER)->text, "undone: the database did not complete its shutdown: it took too long");
        failover_free(w.f);
}

/* With so much to write the stop behind it would take as long, with nobody served. */
static void switchover_with_a_late_checkpoint_closes_nothing(void **state)
{
        struct world w;

        (void)state;
        make_master(&w);
        w.view.order = (struct failover_order){ FAILOVER_ORDER_SWITCHOVER, 20, 2, 100, false, false };
        look(&w);
        w.view.now = find_step(&w, FAILOVER_STEP_CHECKPOINT)->deadline;
        w.view.demote_at = instant_after(w.view.now, USEC_PER_SEC);
        w.view.reports[2].heard = w.view.now;
        end_step(&w, FAILOVER_STEP_CHECKPOINT, false, 0);
        assert_int_equal(failover_state(w.f), FAILOVER_MASTER);
        assert_string_equal(find(&w, FAILOVER_END_ORDER)->text,
                            "undone: the checkpoint or the wait for the target took too long, and nothing was shut down");
        failover_free(w.f);
}

static void fail_checkpoint(struct world *w, const char *error)
{
        struct failover_event event = { .type = FAILOVER_EVENT_STEP_FAILED, .text = error };

        make_master(w);
        w->view.order = (struct failover_order){ FAILOVER_ORDER_SWITCHOVER, 20, 2, 100, false, false };
        look(w);
        event.id = find_step(w, FAILOVER_STEP_CHECKPOINT)->id;
        failover_step(w->f, &event, &w->view, &w->effects);
}

static void switchover_whose_target_the_agent_refuses_closes_nothing(void **state)
{
        struct world w;

        (void)state;
        fail_checkpoint(&w, "refused: db2 does not accept the password");
        assert_int_equal(failover_state(w.f), FAILOVER_MASTER);
        assert_null(find_step(&w, FAILOVER_STEP_ADDRESS_REMOVE));
        assert_string_equal(find(&w, FAILOVER_END_ORDER)->text,
                            "undone: nothing was shut down: db2 does not "
                            "accept the password");
        failover_free(w.f);
}

static void switchover_goes_on_after_another_error_of_its_checkpoint(void **state)
{
        struct world w;

        (void)state;
        fail_checkpoint(&w, "the connection was refused: try again");
        assert_int_equal(failover_state(w.f), FAILOVER_SWITCHING);
        assert_non_null(find_step(&w, FAILOVER_STEP_ADDRESS_REMOVE));
        failover_free(w.f);
}

/* As long as its own reports come, @length later. */
static void wait_for_target(struct world *w, usec_t length)
{
        w->view.now.usec += length;
        w->view.demote_at.usec += length;
        w->view.reports[2].heard = w->view.now;
}

static void stop_waits_briefly_for_a_node_to_reconnect_to_etcd(void **state)
{
        struct world w;

        (void)state;
        for (int reconnects = 0; reconnects < 2; reconnects++) {
                make_master(&w);
                w.view.may_acquire_at[2] = INSTANT_FOREVER;
                drain(&w, FAILOVER_DRAIN_STOP);
                assert_int_equal(failover_state(w.f), FAILOVER_MASTER);
                assert_string_equal(failover_stays(w.f), "");
                wait_for_target(&w, 5 * USEC_PER_SEC);
                w.view.may_acquire_at[2] = reconnects ? INSTANT_NEVER : INSTANT_FOREVER;
                look(&w);
                assert_int_equal(find_step(&w, FAILOVER_STEP_CHECKPOINT)->peer, reconnects ? 2 : 0);
                failover_free(w.f);
        }
}

static void switchover_serves_clients_until_the_target_has_caught_up(void **state)
{
        struct world w;

        (void)state;
        for (int receives = 0; receives < 2; receives++) {
                make_master(&w);
                w.view.reports[1].position.lsn += 100;
                w.view.order = (struct failover_order){ FAILOVER_ORDER_SWITCHOVER, 20, 2, 100, false, false };
                look(&w);
                end_step(&w, FAILOVER_STEP_CHECKPOINT, true, 0);
                assert_null(find_step(&w, FAILOVER_STEP_ADDRESS_REMOVE));
                wait_for_target(&w, 10 * USEC_PER_SEC);
                w.view.reports[1].position.lsn += 100;
                w.view.reports[2].position.lsn += receives ? 100 : 99;
                look(&w);
                assert_int_equal(find_step(&w, FAILOVER_STEP_ADDRESS_REMOVE) != NULL, receives);
                assert_int_equal(failover_state(w.f), receives ? FAILOVER_SWITCHING : FAILOVER_MASTER);
                failover_free(w.f);
        }
}

static void crash_ends_the_wait_for_the_target(void **state)
{
        struct world w;

        (void)state;
        make_master(&w);
        w.view.reports[1].position.lsn += 100;
        w.view.order = (struct failover_order){ FAILOVER_ORDER_SWITCHOVER, 20, 2, 100, false, false };
        look(&w);
        end_step(&w, FAILOVER_STEP_CHECKPOINT, true, 0);
        let_logs_follow(&w.view);
        w.view.reports[1].database = FAILOVER_DATABASE_CRASHED;
        look(&w);
        assert_int_equal(failover_state(w.f), FAILOVER_DEMOTING);
        assert_non_null(strstr(find(&w, FAILOVER_END_ORDER)->text, "failed: the database failed"));
        failover_free(w.f);
}

static void only_a_drain_hands_over_to_a_node_that_must_still_wait(void **state)
{
        struct world w;

        (void)state;
        make_master(&w);
        w.view.may_acquire_at[2] = instant_after(w.view.now, USEC_PER_SEC);
        w.view.order = (struct failover_order){ FAILOVER_ORDER_SWITCHOVER, 20, 2, 100, false, false };
        look(&w);
        assert_non_null(strstr(find(&w, FAILOVER_END_ORDER)->text, "only just reconnected"));
        drain(&w, FAILOVER_DRAIN_STOP);
        assert_int_equal(failover_state(w.f), FAILOVER_MASTER);
        assert_string_equal(failover_stays(w.f), "");
        w.view.drain_until = w.view.may_acquire_at[2]; /* no time to wait */
        look(&w);
        end_step(&w, FAILOVER_STEP_CHECKPOINT, true, 0);
        end_step(&w, FAILOVER_STEP_ADDRESS_REMOVE, true, 0);
        end_step(&w, FAILOVER_STEP_DEMOTE, true, 5000);
        assert_int_equal(find(&w, FAILOVER_RELEASE)->peer, 2);
        failover_free(w.f);
}

static void drain_that_was_undone_is_tried_once(void **state)
{
        struct world w;

        (void)state;
        make_master(&w);
        drain(&w, FAILOVER_DRAIN_MOVE);
        end_step(&w, FAILOVER_STEP_CHECKPOINT, true, 0);
        end_step(&w, FAILOVER_STEP_ADDRESS_REMOVE, true, 0);
        end_step(&w, FAILOVER_STEP_DEMOTE, true, 6000);
        wait_for_target(&w, 11 * USEC_PER_SEC);
        look(&w);
        assert_int_equal(failover_state(w.f), FAILOVER_RESTARTING);
        assert_null(find(&w, FAILOVER_END_ORDER));
        end_step(&w, FAILOVER_STEP_DEMOTE, true, 0);
        end_step(&w, FAILOVER_STEP_RESTART, true, 0);
        end_step(&w, FAILOVER_STEP_ADDRESS_ADD, true, 0);
        assert_int_equal(failover_state(w.f), FAILOVER_MASTER);
        assert_string_equal(failover_stays(w.f),
                            "undone: the target did not receive all data in time");
        drain(&w, FAILOVER_DRAIN_MOVE);
        assert_non_null(find_step(&w, FAILOVER_STEP_CHECKPOINT));
        failover_free(w.f);
}

static void master_that_nobody_reaches_is_handed_over_after_a_moment(void **state)
{
        struct world w;

        (void)state;
        make_master(&w);
        w.view.unaddressed = true;
        look(&w);
        wait_for_target(&w, USEC_PER_SEC);
        look(&w);
        assert_int_equal(failover_state(w.f), FAILOVER_MASTER);
        assert_in_range(failover_deadline(w.f).usec, w.view.now.usec, w.view.now.usec + USEC_PER_SEC);
        wait_for_target(&w, USEC_PER_SEC);
        look(&w);
        assert_int_equal(failover_state(w.f), FAILOVER_SWITCHING);
        /* A checkpoint would only prolong it. */
        end_step(&w, FAILOVER_STEP_ADDRESS_REMOVE, true, 0);
        w.view.reports[2].position.lsn = 6000;
        end_step(&w, FAILOVER_STEP_DEMOTE, true, 6000);
        assert_int_equal(find(&w, FAILOVER_RELEASE)->peer, 2);
        failover_free(w.f);
}

static void master_that_nobody_reaches_stays_where_nobody_else_can_serve(void **state)
{
        struct world w;

        (void)state;
        make_master(&w);
        w.view.unaddressed = true;
        w.view.reports[2].drained = true;
        (void)strcpy(w.view.reports[2].reason, "address 10.0.0.100: eth0 is down");
        look(&w);
        wait_for_target(&w, 100 * USEC_PER_SEC);
        look(&w);
        assert_int_equal(failover_state(w.f), FAILOVER_MASTER);
        w.view.reports[2].drained = false;
        look(&w);
        assert_int_equal(failover_state(w.f), FAILOVER_SWITCHING);
        failover_free(w.f);
}

static void handover_for_the_addresses_that_was_undone_comes_later_each_time(void **state)
{
        static const unsigned waits[] = { 2, 4, 8, 16, 32, 60, 60 };
        struct world w;

        (void)state;
        make_master(&w);
        w.view.unaddressed = true;
        look(&w);
        for (unsigned i = 0; i < sizeof(waits) / sizeof(waits[0]); i++) {
                unsigned seconds = 0;

                for (; failover_state(w.f) == FAILOVER_MASTER; seconds++) {
                        wait_for_target(&w, USEC_PER_SEC);
                        look(&w);
                }
                assert_int_equal(seconds, waits[i]);
                end_step(&w, FAILOVER_STEP_ADDRESS_REMOVE, true, 0);
                w.view.reports[2].database = FAILOVER_DATABASE_CRASHED;
                end_step(&w, FAILOVER_STEP_DEMOTE, true, 6000);
                assert_int_equal(failover_state(w.f), FAILOVER_RESTARTING);
                end_step(&w, FAILOVER_STEP_DEMOTE, true, 0);
                end_step(&w, FAILOVER_STEP_RESTART, true, 0);
                w.view.reports[2].database = FAILOVER_DATABASE_RUNNING;
                w.view.has_address_problem = true;
                end_step(&w, FAILOVER_STEP_ADDRESS_ADD, false, 0);
                assert_int_equal(failover_state(w.f), FAILOVER_MASTER);
        }
        failover_free(w.f);
}

/* The hands go on with what they could not do, and not with what they have refused. */
static void database_is_not_closed_for_an_address_that_is_tried_again(void **state)
{
        (void)state;
        for (int tries = 0; tries <= 1; tries++) {
                struct world w;

                setup(&w);
                w.view.reports[1] = standby(2, 5000);
                have_lease(&w);
                look(&w);
                end_step(&w, FAILOVER_STEP_PROMOTE, true, 0);
                w.view.reports[1] = primary(20, 5000);
                w.view.has_address_problem = tries;
                end_step(&w, FAILOVER_STEP_ADDRESS_ADD, false, 0);
                assert_int_equal(failover_state(w.f), tries ? FAILOVER_MASTER : FAILOVER_DEMOTING);
                failover_free(w.f);
        }
}

static void address_that_does_not_come_by_itself_is_asked_for_again(void **state)
{
        struct world w;

        (void)state;
        setup(&w);
        w.view.reports[1] = standby(2, 5000);
        have_lease(&w);
        look(&w);
        end_step(&w, FAILOVER_STEP_PROMOTE, true, 0);
        w.view.reports[1] = primary(20, 5000);
        w.view.has_address_problem = true;
        end_step(&w, FAILOVER_STEP_ADDRESS_ADD, false, 0);
        wait_for_target(&w, 2 * USEC_PER_SEC);
        look(&w);
        assert_null(find_step(&w, FAILOVER_STEP_ADDRESS_ADD));
        w.view.has_address_problem = false;
        for (int ok = 0; ok <= 1; ok++) {
                look(&w);
                end_step(&w, FAILOVER_STEP_ADDRESS_ADD, ok, 0);
                assert_null(find_step(&w, FAILOVER_STEP_ADDRESS_ADD));
                wait_for_target(&w, 2 * USEC_PER_SEC);
        }
        look(&w);
        assert_null(find_step(&w, FAILOVER_STEP_ADDRESS_ADD));
        assert_int_equal(failover_state(w.f), FAILOVER_MASTER);
        failover_free(w.f);
}

static void stop_closes_for_whoever_comes_next_when_the_target_is_lost(void **state)
{
        struct world w;

        (void)state;
        make_master(&w);
        drain(&w, FAILOVER_DRAIN_STOP);
        end_step(&w, FAILOVER_STEP_CHECKPOINT, true, 0);
        end_step(&w, FAILOVER_STEP_ADDRESS_REMOVE, true, 0);
        assert_int_equal(find_step(&w, FAILOVER_STEP_DEMOTE)->deadline.usec,
                         w.view.drain_until.usec);
        wait_for_target(&w, 100 * USEC_PER_MSEC);
        w.view.reports[2].database = FAILOVER_DATABASE_CRASHED;
        end_step(&w, FAILOVER_STEP_DEMOTE, true, 6000);
        assert_non_null(strstr(failover_stays(w.f), " was to take over: its database is not running"));
        assert_int_equal(failover_state(w.f), FAILOVER_RELEASING);
        assert_int_equal(find(&w, FAILOVER_RELEASE)->peer, NODE_NOBODY);
        failover_free(w.f);
}

static struct failover_config watching(void)
{
        struct failover_config c = config();

        c.watches_progress = true;
        return c;
}

static bool is_unlimited(const struct world *w, enum failover_step step)
{
        assert_non_null(find_step(w, step));
        return instant_until(find_step(w, step)->deadline, w->view.now) == STEP_UNLIMITED;
}

static void only_an_agent_that_watches_progress_rejoins_without_a_limit(void **state)
{
        struct world w;

        (void)state;
        for (int watches = 0; watches <= 1; watches++) {
                setup_with(&w, watches ? watching() : config());
                w.view.lease = FAILOVER_LEASE_THEIRS;
                w.view.holder = 2;
                w.view.reports[1] = standby(NODE_NOBODY, 5000);
                w.view.reports[2] = primary(w.view.epoch, 5000);
                look(&w);
                assert_int_equal(is_unlimited(&w, FAILOVER_STEP_REJOIN), watches);
                failover_free(w.f);
        }
}

static void patient_stop_waits_for_the_shutdown_but_not_beyond_the_lease(void **state)
{
        struct world w;

        (void)state;
        make_master_with(&w, watching());
        w.view.drain_is_patient = true;
        drain(&w, FAILOVER_DRAIN_STOP);
        assert_true(is_unlimited(&w, FAILOVER_STEP_CHECKPOINT));
        end_step(&w, FAILOVER_STEP_CHECKPOINT, true, 0);
        end_step(&w, FAILOVER_STEP_ADDRESS_REMOVE, true, 0);
        assert_true(is_unlimited(&w, FAILOVER_STEP_DEMOTE));
        wait_for_target(&w, 3600 * USEC_PER_SEC);
        look(&w);
        assert_true(failover_is_flushing(w.f));
        w.view.now = w.view.demote_at;
        look(&w);
        end_step(&w, FAILOVER_STEP_ADDRESS_REMOVE, true, 0);
        assert_false(is_unlimited(&w, FAILOVER_STEP_DEMOTE) || failover_is_flushing(w.f));
        failover_free(w.f);
}

static void recovery_of_the_only_server_outlasts_failed_steps(void **state)
{
        struct world w;

        (void)state;
        make_master_with(&w, watching());
        w.view.reports[1].database = w.view.reports[2].database = FAILOVER_DATABASE_CRASHED;
        look(&w);
        w.view.reports[1].database = FAILOVER_DATABASE_STARTING;
        for (int i = 0; i < 3; i++) {
                end_step(&w, FAILOVER_STEP_RESTART, false, 0);
                assert_null(find_step(&w, FAILOVER_STEP_RESTART));
                wait_for_target(&w, 2 * USEC_PER_SEC);
                look(&w);
                assert_int_equal(failover_state(w.f), FAILOVER_RESTARTING);
        }
        w.view.reports[1].database = FAILOVER_DATABASE_CRASHED;
        end_step(&w, FAILOVER_STEP_RESTART, false, 0);
        assert_int_equal(failover_state(w.f), FAILOVER_DEMOTING);
        failover_free(w.f);
}

/* The server was killed in the end: a target that seems to have everything may lack what was written last. */
static void stop_whose_end_is_not_known_gives_the_lease_to_nobody(void **state)
{
        struct world w;

        (void)state;
        make_master(&w);
        drain(&w, FAILOVER_DRAIN_STOP);
        end_step(&w, FAILOVER_STEP_CHECKPOINT, true, 0);
        end_step(&w, FAILOVER_STEP_ADDRESS_REMOVE, true, 0);
        end_step(&w, FAILOVER_STEP_DEMOTE, true, 0);
        assert_non_null(strstr(failover_stays(w.f), "this node's final position is not known"));
        assert_int_equal(failover_state(w.f), FAILOVER_RELEASING);
        assert_int_equal(find(&w, FAILOVER_RELEASE)->peer, NODE_NOBODY);
        failover_free(w.f);
}

/* A switchover is undone while failoverd is being stopped, which leaves a clean shutdown much time. */
static void hard_shutdown_has_little_time_also_during_a_stop(void **state)
{
        const struct failover_effect *demote;
        struct world w;

        (void)state;
        make_master(&w);
        w.view.order = (struct failover_order){ FAILOVER_ORDER_SWITCHOVER, 20, 2, 100, false, false };
        look(&w);
        end_step(&w, FAILOVER_STEP_CHECKPOINT, true, 0);
        end_step(&w, FAILOVER_STEP_ADDRESS_REMOVE, true, 0);
        w.view.reports[2].database = FAILOVER_DATABASE_CRASHED;
        drain(&w, FAILOVER_DRAIN_STOP);
        assert_int_equal(failover_state(w.f), FAILOVER_RESTARTING);
        demote = find_step(&w, FAILOVER_STEP_DEMOTE);
        assert_int_equal(demote->mode, FAILOVER_MODE_IMMEDIATE);
        assert_int_equal(instant_until(demote->deadline, w.view.now), 10 * USEC_PER_SEC);
        failover_free(w.f);
}

static void stop_does_not_wait_for_a_checkpoint_beyond_half_of_its_time(void **state)
{
        struct world w;

        (void)state;
        make_master(&w);
        drain(&w, FAILOVER_DRAIN_STOP);
        wait_for_target(&w, 30 * USEC_PER_SEC);
        look(&w);
        assert_int_equal(failover_state(w.f), FAILOVER_SWITCHING);
        assert_non_null(find_step(&w, FAILOVER_STEP_ADDRESS_REMOVE));
        failover_free(w.f);
}

static void stop_moves_no_service_that_only_people_move(void **state)
{
        struct failover_config c = config();
        struct world w;

        (void)state;
        make_master(&w);
        c.options.automatic = false;
        failover_free(w.f);
        w.f = failover_new(&c, w.view.now);
        look(&w);
        end_step(&w, FAILOVER_STEP_PROMOTE, true, 0);
        end_step(&w, FAILOVER_STEP_ADDRESS_ADD, true, 0);
        drain(&w, FAILOVER_DRAIN_STOP);
        assert_string_equal(failover_stays(w.f), "the service is in manual mode");
        end_step(&w, FAILOVER_STEP_CHECKPOINT, true, 0);
        end_step(&w, FAILOVER_STEP_ADDRESS_REMOVE, true, 0);
        end_step(&w, FAILOVER_STEP_DEMOTE, true, 6000);
        assert_int_equal(failover_state(w.f), FAILOVER_RELEASING);
        assert_int_equal(find(&w, FAILOVER_RELEASE)->peer, NODE_NOBODY);
        failover_free(w.f);
}

static struct failover_report stopped(void)
{
        struct failover_report r = standby(NODE_NOBODY, 5000);

        r.database = FAILOVER_DATABASE_DOWN;
        r.role = FAILOVER_ROLE_NONE;
        return r;
}

/* After a power failure of all, the first database that runs is not the best one. */
static void cold_start_waits_for_the_other_databases(void **state)
{
        struct world w;

        (void)state;
        setup(&w);
        w.view.lease = FAILOVER_LEASE_FREE;
        w.view.freed = 15;
        w.view.reports[1] = stopped();
        w.view.reports[2] = stopped();
        look(&w);
        w.view.reports[1] = standby(NODE_NOBODY, 4500);
        w.view.reports[1].frozen = true;
        w.view.reports[1].round = 15;
        end_step(&w, FAILOVER_STEP_START, true, 0);
        w.view.now.usec += 5 * USEC_PER_SEC;
        w.view.reports[2].heard = w.view.now;
        look(&w);
        assert_int_equal(failover_state(w.f), FAILOVER_CANDIDATE);
        w.view.now.usec += 20 * USEC_PER_SEC;
        w.view.reports[2].heard = w.view.now;
        look(&w);
        assert_int_equal(failover_state(w.f), FAILOVER_CAMPAIGNING);
        failover_free(w.f);
}

/* Whoever has not seen the last master at work asks itself whether that had more. */
static void last_master_that_had_more_is_waited_for(void **state)
{
        struct world w;

        (void)state;
        setup(&w);
        w.view.lease = FAILOVER_LEASE_FREE;
        w.view.holder = 2;
        w.view.freed = 15;
        w.view.reports[1] = standby(NODE_NOBODY, 4900);
        w.view.reports[1].frozen = true;
        w.view.reports[1].round = 15;
        look(&w);
        w.view.now.usec += 50 * USEC_PER_SEC;
        look(&w);
        assert_int_equal(failover_state(w.f), FAILOVER_CANDIDATE);
        assert_string_equal(failover_waits(w.f), "waits for db2, the last master, which has more data");
        w.view.now.usec += 11 * USEC_PER_SEC;
        look(&w);
        w.view.now.usec += USEC_PER_SEC;
        look(&w);
        assert_int_equal(failover_state(w.f), FAILOVER_CAMPAIGNING);
        assert_string_equal(failover_waits(w.f), "");
        failover_free(w.f);
}

/* Otherwise it would take its turn as second best, and our newer data would be lost. */
static void last_master_that_returns_with_less_is_not_waited_for(void **state)
{
        struct world w;

        (void)state;
        setup(&w);
        w.view.lease = FAILOVER_LEASE_FREE;
        w.view.holder = 2;
        w.view.freed = 15;
        for (node_id node = 1; node <= 2; node++) {
                w.view.reports[node] = standby(NODE_NOBODY, node == 1 ? 4900 : 4000);
                w.view.reports[node].frozen = true;
                w.view.reports[node].round = 15;
                w.view.reports[node].heard = w.view.now;
        }
        look(&w);
        assert_string_equal(failover_waits(w.f), "");
        assert_int_equal(failover_state(w.f), FAILOVER_CAMPAIGNING);
        failover_free(w.f);
}

/* The better one has just started: a turn that was long over would be a race with it. */
static void turns_count_from_when_the_better_one_is_there(void **state)
{
        struct world w;

        (void)state;
        setup(&w);
        w.view.lease = FAILOVER_LEASE_FREE;
        w.view.freed = 15;
        w.view.recorded.lsn = 4000;
        w.view.reports[1] = stopped();
        w.view.reports[2] = stopped();
        look(&w);
        w.view.reports[1] = standby(NODE_NOBODY, 4500);
        end_step(&w, FAILOVER_STEP_START, true, 0);
        w.view.now.usec += 5 * USEC_PER_SEC;
        w.view.reports[2] = standby(NODE_NOBODY, 4600);
        w.view.reports[2].heard = w.view.now;
        look(&w);
        assert_int_equal(failover_state(w.f), FAILOVER_CANDIDATE);
        failover_free(w.f);
}

static void switchover_to_a_node_that_does_not_stream_is_refused_once(void **state)
{
        struct world w;

        (void)state;
        make_master(&w);
        w.view.reports[2].streaming = false;
        w.view.order = (struct failover_order){ FAILOVER_ORDER_SWITCHOVER, 20, 2, 100, false, false };
        look(&w);
        assert_int_equal(failover_state(w.f), FAILOVER_MASTER);
        assert_string_equal(find(&w, FAILOVER_END_ORDER)->text,
                            "refused: db2 is not streaming from the master");
        look(&w);
        assert_null(find(&w, FAILOVER_END_ORDER));
        failover_free(w.f);
}

/* Whose data these are, the standby that follows them need not be told. */
static void switchover_needs_no_name_of_the_system(void **state)
{
        struct world w;

        (void)state;
        make_master(&w);
        w.view.order = (struct failover_order){ FAILOVER_ORDER_SWITCHOVER, 20, 2, 100, false, false };
        look(&w);
        end_step(&w, FAILOVER_STEP_CHECKPOINT, true, 0);
        end_step(&w, FAILOVER_STEP_ADDRESS_REMOVE, true, 0);
        end_step_at(&w, FAILOVER_STEP_DEMOTE, true, (struct failover_position){ .timeline = 1, .lsn = 6000 });
        assert_int_equal(failover_state(w.f), FAILOVER_SWITCHING);
        w.view.reports[2].position.lsn = 6000;
        look(&w);
        assert_int_equal(failover_state(w.f), FAILOVER_RELEASING);
        failover_free(w.f);
}

static void second_order_in_the_same_mastership_is_answered_too(void **state)
{
        struct world w;

        (void)state;
        make_master(&w);
        w.view.reports[2].streaming = false;
        w.view.order = (struct failover_order){ FAILOVER_ORDER_SWITCHOVER, 20, 2, 100, false, false };
        look(&w);
        assert_non_null(find(&w, FAILOVER_END_ORDER));
        look(&w);
        assert_null(find(&w, FAILOVER_END_ORDER));
        w.view.reports[2].streaming = true;
        w.view.order.id = 101;
        look(&w);
        assert_non_null(find_step(&w, FAILOVER_STEP_CHECKPOINT));
        failover_free(w.f);
}

/* The end of an order is in sight only when it is committed: until then the order still stands there. */
static void undone_switchover_is_not_begun_again(void **state)
{
        struct world w;

        (void)state;
        make_master(&w);
        w.view.order = (struct failover_order){ FAILOVER_ORDER_SWITCHOVER, 20, 2, 100, false, false };
        look(&w);
        end_step(&w, FAILOVER_STEP_CHECKPOINT, true, 0);
        w.view.now.usec += 11 * USEC_PER_SEC;
        w.view.demote_at.usec += 11 * USEC_PER_SEC;
        w.view.reports[2].heard = w.view.now;
        look(&w);
        assert_int_equal(failover_state(w.f), FAILOVER_RESTARTING);
        end_step(&w, FAILOVER_STEP_DEMOTE, true, 0);
        end_step(&w, FAILOVER_STEP_RESTART, true, 0);
        end_step(&w, FAILOVER_STEP_ADDRESS_ADD, true, 0);
        assert_int_equal(failover_state(w.f), FAILOVER_MASTER);
        look(&w);
        assert_int_equal(failover_state(w.f), FAILOVER_MASTER);
        failover_free(w.f);
}

static void order_is_done_only_if_its_target_became_master(void **state)
{
        const node_id targets[] = { NODE_NOBODY, 1, 2 };

        (void)state;
        for (size_t i = 0; i < 3; i++) {
                struct world w;

                setup(&w);
                w.view.reports[1] = standby(2, 5000);
                w.view.order = (struct failover_order){ FAILOVER_ORDER_SWITCHOVER, 10, targets[i],
                                                        100, false, false };
                have_lease(&w);
                look(&w);
                end_step(&w, FAILOVER_STEP_PROMOTE, true, 0);
                w.view.reports[1] = primary(20, 5000);
                end_step(&w, FAILOVER_STEP_ADDRESS_ADD, true, 0);
                assert_int_equal(find(&w, FAILOVER_END_ORDER)->ok, targets[i] != 2);
                failover_free(w.f);
        }
}

static void master_that_is_taken_up_again_makes_no_history(void **state)
{
        struct world w;

        (void)state;
        setup(&w);
        w.view.reports[1] = primary(20, 5000);
        have_lease(&w);
        look(&w);
        end_step(&w, FAILOVER_STEP_PROMOTE, true, 0);
        end_step(&w, FAILOVER_STEP_ADDRESS_ADD, true, 0);
        assert_int_equal(failover_state(w.f), FAILOVER_MASTER);
        assert_null(find(&w, FAILOVER_HISTORY));
        failover_free(w.f);
}

static void role_that_is_not_known_yet_makes_no_history(void **state)
{
        struct world w;

        (void)state;
        setup(&w);
        w.view.reports[1] = primary(20, 5000);
        w.view.reports[1].role = FAILOVER_ROLE_NONE;
        have_lease(&w);
        look(&w);
        end_step(&w, FAILOVER_STEP_PROMOTE, true, 0);
        w.view.reports[1] = primary(20, 5000);
        end_step(&w, FAILOVER_STEP_ADDRESS_ADD, true, 0);
        assert_int_equal(failover_state(w.f), FAILOVER_MASTER);
        assert_null(find(&w, FAILOVER_HISTORY));
        failover_free(w.f);
}

static void promotion_that_a_restart_interrupted_is_completed_in_the_history(void **state)
{
        struct world w;

        (void)state;
        setup(&w);
        w.view.reports[1] = standby(2, 5000);
        have_lease(&w);
        look(&w);
        end_step(&w, FAILOVER_STEP_PROMOTE, true, 0);
        w.view.reports[1] = primary(20, 5000);
        end_step(&w, FAILOVER_STEP_ADDRESS_ADD, true, 0);
        assert_string_equal(find(&w, FAILOVER_HISTORY)->text, "completed after a restart");
        failover_free(w.f);
}

static void forced_takeover_by_what_stays_unfit_is_refused(void **state)
{
        struct world w;

        (void)state;
        setup(&w);
        w.view.reports[1] = standby(2, 5000);
        w.view.reports[1].database = FAILOVER_DATABASE_DOWN;
        w.view.lease = FAILOVER_LEASE_FREE;
        w.view.freed = 11;
        w.view.order = (struct failover_order){ FAILOVER_ORDER_FAILOVER, 10, 1, 100, false, false };
        look(&w);
        assert_int_equal(failover_state(w.f), FAILOVER_CANDIDATE);
        assert_null(find(&w, FAILOVER_END_ORDER));
        w.view.now = failover_deadline(w.f);
        look(&w);
        assert_string_equal(find(&w, FAILOVER_END_ORDER)->text,
                            "refused: db1 cannot take over: its database is down");
        look(&w);
        assert_null(find(&w, FAILOVER_END_ORDER));
        failover_free(w.f);
}

static void second_best_waits_its_turn_for_the_first_grant(void **state)
{
        struct failover_config c = config();
        struct world w = { .view.now = { USEC_PER_SEC } };

        (void)state;
        c.self = 2;
        c.has_database = false;
        w.f = failover_new(&c, w.view.now);
        w.view.lease = FAILOVER_LEASE_FREE;
        w.view.reports[1] = (struct failover_report){ .known = true, .heard = w.view.now };
        look(&w);
        assert_int_equal(failover_state(w.f), FAILOVER_CANDIDATE);
        w.view.now = failover_deadline(w.f);
        assert_true(w.view.now.usec > USEC_PER_SEC);
        look(&w);
        assert_int_equal(failover_state(w.f), FAILOVER_CAMPAIGNING);
        failover_free(w.f);
}

static void intruding_primary_is_closed(void **state)
{
        struct world w;

        (void)state;
        setup(&w);
        w.view.lease = FAILOVER_LEASE_THEIRS;
        w.view.holder = 2;
        w.view.reports[1] = primary(0, 5000);
        look(&w);
        assert_non_null(find_step(&w, FAILOVER_STEP_DEMOTE));
        failover_free(w.f);
}

static void intruder_is_closed_before_anything_else(void **state)
{
        struct world w;

        (void)state;
        setup(&w);
        w.view.lease = FAILOVER_LEASE_THEIRS;
        w.view.holder = 2;
        w.view.reports[1] = standby(NODE_NOBODY, 5000);
        w.view.reports[2] = primary(10, 5000);
        look(&w);
        assert_non_null(find_step(&w, FAILOVER_STEP_REJOIN));
        /* In the middle of it, and in a pause, somebody promotes the database. */
        w.view.paused = true;
        w.view.reports[1] = primary(0, 5000);
        look(&w);
        assert_non_null(find(&w, FAILOVER_CANCEL));
        assert_non_null(find_step(&w, FAILOVER_STEP_DEMOTE));
        look(&w);
        assert_null(find_step(&w, FAILOVER_STEP_DEMOTE));
        failover_free(w.f);
}

static void clone_can_be_cancelled_until_its_copy_is_complete(void **state)
{
        const struct failover_event cancel = { .type = FAILOVER_EVENT_CANCEL };
        struct failover_config c = config();
        struct world w;

        (void)state;
        c.watches_progress = true;
        setup_with(&w, c);
        w.view.lease = FAILOVER_LEASE_THEIRS;
        w.view.holder = 2;
        w.view.reports[1] = standby(2, 5000);
        w.view.reports[2] = primary(10, 5000);
        failover_step(w.f, &(struct failover_event){ .type = FAILOVER_EVENT_CLONE }, &w.view, &w.effects);
        w.view.reports[1].streaming = false;
        w.view.reports[1].database = FAILOVER_DATABASE_DOWN;
        failover_step(w.f, &cancel, &w.view, &w.effects);
        assert_int_equal(find(&w, FAILOVER_CANCEL)->step, FAILOVER_STEP_CLONE);
        /* The agent has to undo it first, and that takes more than a few seconds. */
        assert_null(find_step(&w, FAILOVER_STEP_REJOIN));
        assert_false(failover_is_rejoining(w.f, &w.view));

        w.view.reports[1].facts.replacing = true;
        assert_non_null(failover_clone_goes_on(w.f, &w.view));
        failover_step(w.f, &cancel, &w.view, &w.effects);
        assert_null(find(&w, FAILOVER_CANCEL));
        failover_free(w.f);
}

static void copy_waits_until_the_old_database_is_closed(void **state)
{
        struct world w;
        const struct failover_event clone = { .type = FAILOVER_EVENT_CLONE };

        (void)state;
        setup(&w);
        w.view.lease = FAILOVER_LEASE_THEIRS;
        w.view.holder = 2;
        w.view.reports[1] = primary(0, 5000);
        w.view.reports[2] = primary(10, 5000);
        look(&w);
        assert_non_null(find_step(&w, FAILOVER_STEP_DEMOTE));
        const struct failover_effect demote = *find_step(&w, FAILOVER_STEP_DEMOTE);

        failover_step(w.f, &clone, &w.view, &w.effects);
        assert_null(find(&w, FAILOVER_CANCEL));
        assert_null(find_step(&w, FAILOVER_STEP_CLONE));
        w.view.reports[1] = standby(NODE_NOBODY, 5000);
        w.view.reports[1].database = FAILOVER_DATABASE_DOWN;
        failover_step(w.f, &(struct failover_event){ .type = FAILOVER_EVENT_STEP_DONE, .id = demote.id }, &w.view,
                      &w.effects);
        assert_non_null(find_step(&w, FAILOVER_STEP_CLONE));
        assert_null(find_step(&w, FAILOVER_STEP_REJOIN));
        failover_free(w.f);
}

static void rejoin_is_no_matter_for_complaint_at_first(void **state)
{
        struct world w;

        (void)state;
        setup(&w);
        w.view.lease = FAILOVER_LEASE_THEIRS;
        w.view.holder = 2;
        w.view.reports[1] = standby(2, 5000);
        w.view.reports[2] = primary(10, 5000);
        look(&w);
        assert_false(failover_is_rejoining(w.f, &w.view));
        w.view.reports[1].streaming = false;
        look(&w);
        assert_true(failover_is_rejoining(w.f, &w.view));
        w.view.reports[2].known = false; /* it is cut off from the master */
        assert_false(failover_is_rejoining(w.f, &w.view));
        w.view.reports[2].known = true;
        end_step(&w, FAILOVER_STEP_REJOIN, false, 0);
        assert_false(failover_is_rejoining(w.f, &w.view));

        w.view.now = w.view.reports[2].heard = instant_after(w.view.now, 10 * USEC_PER_SEC);
        look(&w);
        assert_false(failover_rejoin_fails(w.f, &w.view));
        end_step(&w, FAILOVER_STEP_REJOIN, false, 0);
        assert_true(failover_rejoin_fails(w.f, &w.view));
        w.view.reports[1].streaming = true;
        look(&w);
        assert_false(failover_rejoin_fails(w.f, &w.view));
        failover_free(w.f);
}

static void rejoin_after_a_mastership_is_timed_afresh(void **state)
{
        struct world w;

        (void)state;
        follow(&w, false);
        look(&w);
        have_lease(&w);
        look(&w);
        end_step(&w, FAILOVER_STEP_PROMOTE, true, 0);
        w.view.reports[1] = primary(20, 5000);
        end_step(&w, FAILOVER_STEP_ADDRESS_ADD, true, 0);
        assert_int_equal(failover_state(w.f), FAILOVER_MASTER);

        w.view.now = instant_after(w.view.now, 60 * USEC_PER_SEC);
        w.view.lease = FAILOVER_LEASE_THEIRS;
        w.view.holder = 2;
        look(&w);
        end_step(&w, FAILOVER_STEP_ADDRESS_REMOVE, true, 0);
        w.view.reports[1] = standby(NODE_NOBODY, 5000);
        end_step(&w, FAILOVER_STEP_DEMOTE, true, 0);
        assert_int_equal(failover_state(w.f), FAILOVER_STANDBY);
        w.view.reports[2] = primary(30, 5000);
        w.view.reports[2].heard = w.view.now;
        assert_true(failover_is_rejoining(w.f, &w.view));
        failover_free(w.f);
}

static void node_without_a_place_for_the_address_is_no_candidate(void **state)
{
        struct failover_config c = config();
        struct failover_verdict verdicts[MEMBERS_MAX];
        struct world w;

        (void)state;
        setup(&w);
        w.view.reports[1] = standby(2, 5000);
        w.view.reports[1].drained = true;
        (void)strcpy(w.view.reports[1].reason, "address 10.0.0.100: there is no interface eth7 on this machine");
        w.view.reports[1].conditions = CONDITION_ADDRESS;
        assert_int_equal(failover_rank(&c, &w.view, verdicts), 2);
        assert_false(verdicts[0].eligible);
        assert_string_equal(verdicts[verdicts[0].node == 1 ? 0 : 1].reason, w.view.reports[1].reason);
        failover_free(w.f);
}

static bool alarm_changes(struct failover_intruder *i, struct world *w, node_id node, usec_t heard)
{
        const struct failover_config config = { .report_interval = 500 * USEC_PER_MSEC };

        w->view.reports[node].heard.usec += heard;
        return failover_intruder_look(i, &config, &w->view, node, false);
}

static void second_writable_database_is_certain_when_it_is_said_again(void **state)
{
        struct failover_intruder i = { 0 };
        struct world w;

        (void)state;
        setup(&w);
        w.view.lease = FAILOVER_LEASE_THEIRS;
        w.view.holder = 2;
        w.view.epoch = 7;
        w.view.reports[3] = primary(0, 5000);
        w.view.reports[3].writable = true;
        assert_false(alarm_changes(&i, &w, 3, 0));
        assert_false(alarm_changes(&i, &w, 3, 500 * USEC_PER_MSEC));
        assert_true(alarm_changes(&i, &w, 3, 500 * USEC_PER_MSEC));
        assert_true(i.certain);
        /* Once. And silence does not say that it is closed. */
        assert_false(alarm_changes(&i, &w, 3, USEC_PER_SEC));
        w.view.reports[3].writable = false;
        assert_true(alarm_changes(&i, &w, 3, USEC_PER_SEC));
        assert_false(i.certain);
        failover_free(w.f);
}

static void old_reports_that_come_in_bursts_raise_no_alarm(void **state)
{
        struct failover_intruder i = { 0 };
        struct world w;

        (void)state;
        setup(&w);
        w.view.lease = FAILOVER_LEASE_THEIRS;
        w.view.holder = 2;
        w.view.epoch = 7;
        w.view.reports[3] = primary(6, 5000);
        w.view.reports[3].writable = true;
        for (w.view.reports[3].wall = 5; w.view.reports[3].wall > 0; w.view.reports[3].wall--)
                assert_false(alarm_changes(&i, &w, 3, 500 * USEC_PER_MSEC)); /* overtaken ones */
        for (int burst = 0; burst < 4; burst++) {
                assert_false(alarm_changes(&i, &w, 3, 1100 * USEC_PER_MSEC));
                assert_false(alarm_changes(&i, &w, 3, USEC_PER_MSEC));
        }
        assert_false(alarm_changes(&i, &w, 3, 500 * USEC_PER_MSEC));
        assert_true(alarm_changes(&i, &w, 3, 500 * USEC_PER_MSEC));
        failover_free(w.f);
}

static void hand_over_is_no_second_writable_database(void **state)
{
        struct failover_intruder i = { 0 };
        struct world w;

        (void)state;
        setup(&w);
        /* We have not heard yet that 3 has the lease now. */
        w.view.lease = FAILOVER_LEASE_THEIRS;
        w.view.holder = 2;
        w.view.epoch = 7;
        w.view.reports[3] = primary(0, 5000);
        w.view.reports[3].writable = true;
        w.view.reports[3].epoch = 8;
        assert_false(alarm_changes(&i, &w, 3, 0));
        assert_false(alarm_changes(&i, &w, 3, 2 * USEC_PER_SEC));
        /* We have, and the last words of the old master arrive late, all at once. */
        w.view.holder = 3;
        w.view.epoch = 8;
        w.view.reports[2] = primary(0, 5000);
        w.view.reports[2].writable = true;
        w.view.reports[2].epoch = 7;
        assert_false(alarm_changes(&i, &w, 2, 0));
        assert_false(alarm_changes(&i, &w, 2, USEC_PER_MSEC));
        w.view.reports[2].writable = false;
        assert_false(alarm_changes(&i, &w, 2, USEC_PER_MSEC));
        failover_free(w.f);
}

static void standby_of_the_wrong_node_is_made_to_follow_the_master(void **state)
{
        struct world w;

        (void)state;
        setup(&w);
        w.view.lease = FAILOVER_LEASE_THEIRS;
        w.view.holder = 2;
        w.view.reports[1] = standby(NODE_NOBODY, 5000);
        w.view.reports[2] = primary(10, 5000);
        look(&w);
        assert_non_null(find_step(&w, FAILOVER_STEP_REJOIN));
        assert_int_equal(find_step(&w, FAILOVER_STEP_REJOIN)->peer, 2);
        failover_free(w.f);
}

static void what_cannot_be_closed_is_tried_again_by_force(void **state)
{
        struct world w;

        (void)state;
        make_master(&w);
        failover_step(w.f, &(struct failover_event){ .type = FAILOVER_EVENT_CLOSED, .ok = false },
                      &w.view, &w.effects);
        assert_int_equal(failover_state(w.f), FAILOVER_FENCED);
        assert_false(failover_is_closed(w.f));
        w.view.lease = FAILOVER_LEASE_EARLIER;
        w.view.now.usec += 2 * USEC_PER_SEC;
        look(&w);
        assert_int_equal(failover_state(w.f), FAILOVER_DEMOTING);
        failover_free(w.f);
}

static void a_switchover_waits_for_the_first_health_checks_of_its_target(void **state)
{
        struct world w;

        (void)state;
        make_master(&w);
        w.view.reports[2].healthy = false;
        w.view.order = (struct failover_order){
                .type = FAILOVER_ORDER_SWITCHOVER, .epoch = 20, .target = 2, .id = 9
        };
        look(&w);
        assert_null(find(&w, FAILOVER_END_ORDER));
        assert_null(find_step(&w, FAILOVER_STEP_CHECKPOINT));

        w.view.reports[2] = standby(1, 5000);
        pass(&w, USEC_PER_SEC);
        end_step(&w, FAILOVER_STEP_CHECKPOINT, true, 0);
        assert_int_equal(failover_state(w.f), FAILOVER_SWITCHING);
        failover_free(w.f);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(no_pair_has_two_rules),
                cmocka_unit_test(pairs_without_a_rule_are_listed),
                cmocka_unit_test(every_state_is_reached),
                cmocka_unit_test(states_that_may_write_obey_a_lost_lease_and_the_hands),
                cmocka_unit_test(lease_is_given_back_only_from_what_is_closed),
                cmocka_unit_test(no_state_is_without_an_exit),
                cmocka_unit_test(address_comes_after_the_database),
                cmocka_unit_test(free_lease_is_campaigned_for_only_when_frozen),
                cmocka_unit_test(standby_freezes_early_when_the_master_seems_gone),
                cmocka_unit_test(standby_that_receives_freezes_when_the_master_must_have_closed),
                cmocka_unit_test(standby_that_froze_too_early_follows_again),
                cmocka_unit_test(standby_that_receives_is_not_frozen_whoever_made_it_do_so),
                cmocka_unit_test(standby_freezes_for_a_master_that_closes_but_not_for_a_switchover),
                cmocka_unit_test(candidate_that_would_lose_too_much_does_not_campaign),
                cmocka_unit_test(operator_may_take_what_would_lose_too_much),
                cmocka_unit_test(worse_candidate_leaves_the_better_one_a_turn),
                cmocka_unit_test(lost_lease_closes_address_first),
                cmocka_unit_test(demotion_begins_at_its_deadline_though_the_lease_still_lives),
                cmocka_unit_test(crashed_database_moves_when_another_can_take_over),
                cmocka_unit_test(crashed_database_waits_for_a_test_of_the_store),
                cmocka_unit_test(failed_restart_is_repeated_while_nobody_can_take_the_lease),
                cmocka_unit_test(hung_database_gives_way_as_soon_as_another_can_take_over),
                cmocka_unit_test(crashed_database_restarts_when_nobody_else_can_take_over),
                cmocka_unit_test(resumed_master_that_hangs_gives_way_to_a_standby),
                cmocka_unit_test(resumed_master_that_hangs_gets_its_time_without_a_standby),
                cmocka_unit_test(resumed_master_that_hangs_is_left_alone_in_a_pause),
                cmocka_unit_test(paused_master_is_left_alone_but_for_its_lease),
                cmocka_unit_test(database_that_was_restarted_in_a_pause_has_a_moment_to_be_seen),
                cmocka_unit_test(switchover_gives_the_lease_only_when_the_target_has_everything),
                cmocka_unit_test(switchover_is_undone_when_the_store_has_just_failed),
                cmocka_unit_test(switchover_to_a_node_without_its_hook_is_refused),
                cmocka_unit_test(switchover_is_undone_when_the_target_stays_behind),
                cmocka_unit_test(switchover_whose_target_is_lost_early_closes_nothing),
                cmocka_unit_test(switchover_counts_as_planned_until_it_hangs_or_fails),
                cmocka_unit_test(restart_counts_as_planned_until_it_hangs_or_fails),
                cmocka_unit_test(switchover_whose_target_is_lost_while_closing_is_undone_at_once),
                cmocka_unit_test(long_recovery_gives_way_to_one_that_has_everything),
                cmocka_unit_test(long_recovery_waits_longer_for_what_would_be_lost),
                cmocka_unit_test(long_recovery_goes_on_when_too_much_would_be_lost),
                cmocka_unit_test(switchover_whose_close_takes_too_long_says_so),
                cmocka_unit_test(switchover_with_a_late_checkpoint_closes_nothing),
                cmocka_unit_test(switchover_whose_target_the_agent_refuses_closes_nothing),
                cmocka_unit_test(switchover_goes_on_after_another_error_of_its_checkpoint),
                cmocka_unit_test(stop_waits_briefly_for_a_node_to_reconnect_to_etcd),
                cmocka_unit_test(switchover_serves_clients_until_the_target_has_caught_up),
                cmocka_unit_test(crash_ends_the_wait_for_the_target),
                cmocka_unit_test(only_a_drain_hands_over_to_a_node_that_must_still_wait),
                cmocka_unit_test(drain_that_was_undone_is_tried_once),
                cmocka_unit_test(master_that_nobody_reaches_is_handed_over_after_a_moment),
                cmocka_unit_test(master_that_nobody_reaches_stays_where_nobody_else_can_serve),
                cmocka_unit_test(handover_for_the_addresses_that_was_undone_comes_later_each_time),
                cmocka_unit_test(database_is_not_closed_for_an_address_that_is_tried_again),
                cmocka_unit_test(stop_closes_for_whoever_comes_next_when_the_target_is_lost),
                cmocka_unit_test(only_an_agent_that_watches_progress_rejoins_without_a_limit),
                cmocka_unit_test(patient_stop_waits_for_the_shutdown_but_not_beyond_the_lease),
                cmocka_unit_test(recovery_of_the_only_server_outlasts_failed_steps),
                cmocka_unit_test(stop_whose_end_is_not_known_gives_the_lease_to_nobody),
                cmocka_unit_test(hard_shutdown_has_little_time_also_during_a_stop),
                cmocka_unit_test(stop_does_not_wait_for_a_checkpoint_beyond_half_of_its_time),
                cmocka_unit_test(stop_moves_no_service_that_only_people_move),
                cmocka_unit_test(cold_start_waits_for_the_other_databases),
                cmocka_unit_test(last_master_that_had_more_is_waited_for),
                cmocka_unit_test(last_master_that_returns_with_less_is_not_waited_for),
                cmocka_unit_test(turns_count_from_when_the_better_one_is_there),
                cmocka_unit_test(switchover_to_a_node_that_does_not_stream_is_refused_once),
                cmocka_unit_test(switchover_needs_no_name_of_the_system),
                cmocka_unit_test(second_order_in_the_same_mastership_is_answered_too),
                cmocka_unit_test(undone_switchover_is_not_begun_again),
                cmocka_unit_test(order_is_done_only_if_its_target_became_master),
                cmocka_unit_test(master_that_is_taken_up_again_makes_no_history),
                cmocka_unit_test(role_that_is_not_known_yet_makes_no_history),
                cmocka_unit_test(promotion_that_a_restart_interrupted_is_completed_in_the_history),
                cmocka_unit_test(forced_takeover_by_what_stays_unfit_is_refused),
                cmocka_unit_test(second_best_waits_its_turn_for_the_first_grant),
                cmocka_unit_test(intruding_primary_is_closed),
                cmocka_unit_test(intruder_is_closed_before_anything_else),
                cmocka_unit_test(clone_can_be_cancelled_until_its_copy_is_complete),
                cmocka_unit_test(copy_waits_until_the_old_database_is_closed),
                cmocka_unit_test(rejoin_is_no_matter_for_complaint_at_first),
                cmocka_unit_test(rejoin_after_a_mastership_is_timed_afresh),
                cmocka_unit_test(node_without_a_place_for_the_address_is_no_candidate),
                cmocka_unit_test(second_writable_database_is_certain_when_it_is_said_again),
                cmocka_unit_test(old_reports_that_come_in_bursts_raise_no_alarm),
                cmocka_unit_test(address_that_does_not_come_by_itself_is_asked_for_again),
                cmocka_unit_test(hand_over_is_no_second_writable_database),
                cmocka_unit_test(standby_of_the_wrong_node_is_made_to_follow_the_master),
                cmocka_unit_test(what_cannot_be_closed_is_tried_again_by_force),
                cmocka_unit_test(database_whose_disk_hangs_is_killed_when_another_has_all_of_it),
                cmocka_unit_test(full_disk_restarts_nothing_until_there_is_room),
                cmocka_unit_test(a_switchover_waits_for_the_first_health_checks_of_its_target),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
