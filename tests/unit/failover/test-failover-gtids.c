/* Candidates whose databases name their transactions. */
#include "tests/lib/failover-rig.h"

#include <stdio.h>

enum { SELF = 1, OTHER, THIRD };

static const struct failover_config config = { .self = SELF,
                                               .members = { SELF, OTHER, THIRD },
                                               .n_members = 3,
                                               .names = { NULL, "db1", "db2", "db3" },
                                               .has_database = true,
                                               .options.automatic = true,
                                               .options.max_loss = 1,
                                               .options.max_lost_transactions = 10,
                                               .ttl = 3 * USEC_PER_SEC,
                                               .report_interval = USEC_PER_SEC / 4 };

static struct failover_position with(uint64_t timeline, const char *gtids)
{
        struct failover_position p = { .system_id = 7, .timeline = timeline };
        char error[GTID_ERROR_SIZE];

        assert_int_equal(gtid_parse(gtids, &p.gtids, error), 0);
        p.lsn = gtid_count(&p.gtids);
        return p;
}

/* The lease is free, and the last master had @gtids. */
static struct failover_view free_lease_behind(const char *gtids)
{
        struct failover_view v = { .now = { USEC_PER_SEC },
                                   .lease = FAILOVER_LEASE_FREE,
                                   .has_recorded = true };

        v.recorded = with(2, gtids);
        for (unsigned id = SELF; id <= THIRD; id++)
                v.reports[id] = standby(NODE_NOBODY, 0);
        return v;
}

static const struct failover_verdict *verdict_of(const struct failover_verdict *list, node_id node)
{
        while (list->node != node)
                list++;
        return list;
}

static void loss_is_counted_in_transactions(void **state)
{
        struct failover_view v = free_lease_behind("0-1-100");
        struct failover_verdict verdicts[MEMBERS_MAX];

        (void)state;
        v.reports[SELF].position = with(2, "0-1-89");
        v.reports[OTHER].position = with(2, "0-1-90");
        v.reports[THIRD].position = with(2, "0-1-93");
        assert_int_equal(failover_rank(&config, &v, verdicts), 3);
        assert_int_equal(verdicts[0].node, THIRD);
        assert_string_equal(verdicts[0].reason, "the best candidate");
        assert_int_equal(verdicts[1].node, OTHER);
        assert_string_equal(verdicts[1].reason, "fit, but 3 transactions behind the best");
        assert_false(verdicts[2].eligible);
        assert_string_equal(verdicts[2].reason,
                            "11 transactions behind the last master, max_lost_transactions is 10");
}

static void options_say_how_far_behind_the_target_of_a_switchover_may_be(void **state)
{
        struct failover_view v = { .now = { USEC_PER_SEC },
                                   .lease = FAILOVER_LEASE_OURS,
                                   .holder = SELF };
        struct failover_order wish = { .type = FAILOVER_ORDER_SWITCHOVER, .target = OTHER };
        struct failover_config c = config;
        char why[FAILOVER_REASON_SIZE];

        (void)state;
        v.reports[SELF] = standby(NODE_NOBODY, 5000);
        v.reports[OTHER] = standby(SELF, 4000);
        c.options.max_switchover_lag = 1000;
        assert_true(failover_would_switch(&c, &v, &wish, why));
        c.options.max_switchover_lag = 999;
        wish.is_forced = true;
        assert_true(failover_would_switch(&c, &v, &wish, why));
        wish.is_forced = false;
        assert_false(failover_would_switch(&c, &v, &wish, why));

        v.reports[SELF].position = with(2, "0-1-20100");
        v.reports[OTHER].position = with(2, "0-1-100");
        assert_false(failover_would_switch(&c, &v, &wish, why));
        assert_string_equal(why, "db2 is 20000 transactions behind");
        c.options.max_switchover_transactions = 20000;
        assert_true(failover_would_switch(&c, &v, &wish, why));
}

/* It has as many as the last master, but 20 of them are others. */
static void other_transactions_make_up_for_nothing(void **state)
{
        struct failover_view v = free_lease_behind("0-1-100");
        struct failover_verdict verdicts[MEMBERS_MAX];

        (void)state;
        v.reports[SELF].position = with(2, "0-1-80,0-2-100");
        v.reports[OTHER].position = with(1, "0-1-99,0-2-105");
        v.reports[THIRD].position = with(3, "0-1-80,0-3-85");
        (void)failover_rank(&config, &v, verdicts);
        assert_string_equal(verdict_of(verdicts, SELF)->reason,
                            "20 transactions behind the last master, max_lost_transactions is 10");
        /* Of an older history, */
        assert_string_equal(
                verdict_of(verdicts, OTHER)->reason,
                "lacks 1 transaction of the last master, and has 6 transactions that the last master did not have");
        /* and of a later one. */
        assert_true(verdict_of(verdicts, THIRD)->eligible);
}

static void standby_that_has_not_heard_of_the_last_master_is_only_behind(void **state)
{
        struct failover_view v = free_lease_behind("0-1-100,0-2-103");
        struct failover_verdict verdicts[MEMBERS_MAX];

        (void)state;
        v.reports[SELF].position = with(1, "0-1-100");
        v.reports[OTHER].database = v.reports[THIRD].database = FAILOVER_DATABASE_DOWN;
        (void)failover_rank(&config, &v, verdicts);
        assert_int_equal(verdicts[0].node, SELF);
        assert_true(verdicts[0].eligible);
}

enum { EPOCH = 4 };

/* OTHER is master, and this node a standby that has looked at its database just now. */
static void follow(struct world *w, const char *own, const char *master)
{
        *w = (struct world){ .view = { .now = { USEC_PER_SEC },
                                       .lease = FAILOVER_LEASE_THEIRS,
                                       .holder = OTHER,
                                       .epoch = EPOCH } };
        w->f = failover_new(&config, w->view.now);
        w->view.reports[SELF] = standby(OTHER, 0);
        w->view.reports[SELF].position = with(2, own);
        w->view.reports[OTHER] = primary(EPOCH, 0);
        w->view.reports[OTHER].position = with(2, master);
        look(w);
}

/* A report of the master arrives that is newer than what was last seen of this database. */
static void hear(struct world *w, const char *master)
{
        w->view.now = instant_after(w->view.now, 5 * USEC_PER_SEC);
        w->view.reports[OTHER].heard = w->view.now;
        w->view.reports[OTHER].position = with(2, master);
        look(w);
}

static void expect_errant(const struct world *w, uint64_t n, const char *expected)
{
        const char *text;

        assert_int_equal(failover_errant(w->f, &text), n);
        assert_string_equal(text, expected);
}

static void transactions_that_the_master_never_had_are_named_when_found_twice(void **state)
{
        struct world w;

        (void)state;
        follow(&w, "0-1-16,0-2-18", "0-1-18");
        expect_errant(&w, 0, "");
        hear(&w, "0-1-18");
        expect_errant(&w, 0, "");
        hear(&w, "0-1-20");
        expect_errant(&w, 2, "has 2 transactions that the master does not have: 0-2-17..18");
        assert_int_equal(w.effects.n, 2);
        assert_non_null(find_step(&w, FAILOVER_STEP_REJOIN));
        assert_string_equal(
                w.effects.list[0].text,
                "the database here has 2 transactions that the master does not have: 0-2-17..18");
        hear(&w, "0-1-20"); /* said once */
        assert_int_equal(w.effects.n, 0);
        /* It stays true without a master, and ends when somebody has removed them. */
        w.view.lease = FAILOVER_LEASE_FREE;
        look(&w);
        expect_errant(&w, 2, "has 2 transactions that the master does not have: 0-2-17..18");
        w.view.lease = FAILOVER_LEASE_THEIRS;
        w.view.reports[SELF].position = with(2, "0-1-20");
        hear(&w, "0-1-20");
        hear(&w, "0-1-20");
        expect_errant(&w, 0, "");
        failover_free(w.f);
}

/* Such as after an empty transaction with the errant GTID on the master. */
static void a_standby_that_was_repaired_by_hand_is_compared_again(void **state)
{
        struct world w;

        (void)state;
        follow(&w, "0-1-18", "0-1-18");
        hear(&w, "0-1-18");
        assert_null(find_step(&w, FAILOVER_STEP_REJOIN));
        w.view.reports[SELF].facts.needs_rewind = true;
        hear(&w, "0-1-18");
        assert_non_null(find_step(&w, FAILOVER_STEP_REJOIN));
        failover_free(w.f);
}

/* MariaDB without gtid_strict_mode: the master's numbers go on behind what somebody wrote here. */
static void transactions_are_found_when_the_master_has_passed_their_numbers(void **state)
{
        struct world w;

        (void)state;
        follow(&w, "0-1-25", "0-1-25");
        w.view.reports[SELF].position = with(2, "0-1-1000,0-2-27");
        for (unsigned i = 0; i < 3; i++) {
                expect_errant(&w, 0, "");
                hear(&w, "0-1-1000");
        }
        expect_errant(&w, 1, "has at least 1 transaction that the master does not have: 0-2-27");
        hear(&w, "0-1-1000");
        expect_errant(&w, 1, "has at least 1 transaction that the master does not have: 0-2-27");
        w.view.reports[SELF].position = with(2, "0-1-1000"); /* a new copy */
        hear(&w, "0-1-1000");
        hear(&w, "0-1-1000");
        expect_errant(&w, 0, "");
        failover_free(w.f);
}

/* Server 2 was the master once, and the one of today is a copy from later. */
static void master_need_not_know_who_wrote_before_it_was_copied(void **state)
{
        struct world w;

        (void)state;
        follow(&w, "0-1-100,0-2-50", "0-1-100");
        for (unsigned i = 0; i < 5; i++) {
                hear(&w, "0-1-120,0-3-150");
                w.view.reports[SELF].position = with(2, "0-1-120,0-2-50,0-3-150");
                expect_errant(&w, 0, "");
        }
        failover_free(w.f);
}

/* What has just arrived here is not yet in the set that a busy master told a moment ago. */
static void standby_that_is_newer_than_the_report_of_its_master_has_nothing_more(void **state)
{
        struct world w;

        (void)state;
        follow(&w, "0-1-100", "0-1-90");
        for (unsigned i = 0; i < 100; i++) {
                char own[32], master[32];

                (void)snprintf(own, sizeof(own), "0-1-%u", 110 + 10 * i);
                (void)snprintf(master, sizeof(master), "0-1-%u", 100 + 10 * i);
                w.view.now = instant_after(w.view.now, USEC_PER_SEC / 4);
                w.view.reports[SELF].position = with(2, own);
                w.view.reports[OTHER].heard = w.view.now;
                w.view.reports[OTHER].position = with(2, master);
                look(&w);
                expect_errant(&w, 0, "");
        }
        failover_free(w.f);
}

static void standby_with_transactions_of_its_own_comes_behind_all_others(void **state)
{
        struct failover_view v = free_lease_behind("0-1-100");
        struct failover_verdict verdicts[MEMBERS_MAX];

        (void)state;
        v.reports[SELF].position = with(2, "0-1-95");
        v.reports[OTHER].position = with(2, "0-1-100,0-2-102");
        v.reports[OTHER].n_errant = 2;
        (void)snprintf(v.reports[OTHER].reason, FAILOVER_REASON_SIZE,
                       "has 2 transactions that the master does not have: 0-2-101..102");
        v.reports[THIRD].position = with(2, "0-1-94");
        assert_int_equal(failover_rank(&config, &v, verdicts), 3);
        assert_int_equal(verdicts[0].node, SELF);
        assert_int_equal(verdicts[1].node, THIRD);
        assert_int_equal(verdicts[2].node, OTHER);
        assert_true(verdicts[2].eligible);
        assert_string_equal(
                verdicts[2].reason,
                "fit, but has 2 transactions that the master does not have: 0-2-101..102");
}

/* As many transactions as the last master had are not enough, if they are others: it is waited for. */
static void last_master_with_other_transactions_is_waited_for(void **state)
{
        struct world w = { .view = free_lease_behind("0-1-100") };

        (void)state;
        w.f = failover_new(&config, w.view.now);
        w.view.holder = OTHER;
        w.view.epoch = EPOCH;
        w.view.freed = 9;
        w.view.reports[SELF].position = with(2, "0-1-98,0-2-100");
        w.view.reports[OTHER].database = w.view.reports[THIRD].database = FAILOVER_DATABASE_DOWN;
        look(&w);
        assert_string_equal(failover_waits(w.f),
                            "waits for db2, the last master, which has more data");
        failover_free(w.f);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(loss_is_counted_in_transactions),
                cmocka_unit_test(options_say_how_far_behind_the_target_of_a_switchover_may_be),
                cmocka_unit_test(other_transactions_make_up_for_nothing),
                cmocka_unit_test(standby_that_has_not_heard_of_the_last_master_is_only_behind),
                cmocka_unit_test(transactions_that_the_master_never_had_are_named_when_found_twice),
                cmocka_unit_test(a_standby_that_was_repaired_by_hand_is_compared_again),
                cmocka_unit_test(transactions_are_found_when_the_master_has_passed_their_numbers),
                cmocka_unit_test(master_need_not_know_who_wrote_before_it_was_copied),
                cmocka_unit_test(
                        standby_that_is_newer_than_the_report_of_its_master_has_nothing_more),
                cmocka_unit_test(standby_with_transactions_of_its_own_comes_behind_all_others),
                cmocka_unit_test(last_master_with_other_transactions_is_waited_for),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
