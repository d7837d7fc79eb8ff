/* Getting the end of the last master's log to its successor. This node is db1, and db2 is the other one. */
#include <string.h>

#include "tests/lib/failover-pair.h"

enum { LIMIT = 30 };

static void free_lease(struct world *w, node_id holder)
{
        w->view.lease = FAILOVER_LEASE_FREE;
        w->view.holder = holder;
        w->view.freed = 30;
        w->view.reports[1].facts.transfers_tail = w->view.reports[2].facts.transfers_tail = true;
}

static struct failover_report crashed(void)
{
        return (struct failover_report){ .known = true,
                                         .heard = { USEC_PER_SEC },
                                         .epoch = 10,
                                         .database = FAILOVER_DATABASE_CRASHED,
                                         .yielded = FAILOVER_CAUSE_UNHEALTHY };
}

/* db2 has served, its database has crashed, and it has released the lease. Our freeze has begun. */
static void lose_master(struct world *w)
{
        setup(w);
        w->view.lease = FAILOVER_LEASE_THEIRS;
        w->view.holder = 2;
        w->view.reports[1] = standby(2, 5000);
        w->view.reports[2] = primary(10, 5000);
        look(w);
        w->view.reports[1].streaming = false;
        w->view.reports[2] = crashed();
        free_lease(w, 2);
        look(w);
}

static void freeze(struct world *w)
{
        w->view.reports[1].frozen = true;
        w->view.reports[1].round = w->view.freed;
        end_step(w, FAILOVER_STEP_FREEZE, true, 5000);
}

static void offer(struct world *w)
{
        memcpy(w->view.reports[2].facts.tail_secret, "secret", sizeof("secret"));
}

static void force(struct world *w, node_id target)
{
        w->view.order = (struct failover_order){
                .type = FAILOVER_ORDER_FAILOVER, .epoch = w->view.epoch, .target = target, .id = 1
        };
}

static int seconds_until_it_campaigns(struct world *w)
{
        int tenths = 0;

        for (; failover_state(w->f) != FAILOVER_CAMPAIGNING && tenths < 20 * LIMIT; tenths++)
                pass(w, USEC_PER_SEC / 10);
        return tenths / 10;
}

static void a_candidate_freezes_then_fetches_and_only_then_campaigns(void **state)
{
        struct world w;

        (void)state;
        lose_master(&w);
        offer(&w);
        assert_null(find_step(&w, FAILOVER_STEP_FETCH_TAIL));
        freeze(&w);
        assert_int_equal(failover_state(w.f), FAILOVER_CANDIDATE);
        assert_int_equal(failover_frozen_round(w.f, &w.view), 0);
        assert_int_equal(find_step(&w, FAILOVER_STEP_FETCH_TAIL)->peer, 2);
        end_step(&w, FAILOVER_STEP_FETCH_TAIL, true, 5100);
        assert_int_equal(failover_state(w.f), FAILOVER_CAMPAIGNING);
        assert_int_equal(failover_frozen_round(w.f, &w.view), w.view.freed);
        failover_free(w.f);
}

static void a_standby_that_still_receives_fetches_nothing(void **state)
{
        struct world w;

        (void)state;
        lose_master(&w);
        offer(&w);
        end_step(&w, FAILOVER_STEP_FREEZE, false, 0);
        assert_null(find_step(&w, FAILOVER_STEP_FETCH_TAIL));
        failover_free(w.f);
}

static void a_failed_transfer_waits_for_the_recovery_up_to_the_limit(void **state)
{
        struct world w;

        (void)state;
        lose_master(&w);
        offer(&w);
        freeze(&w);
        end_step(&w, FAILOVER_STEP_FETCH_TAIL, false, 5000);
        assert_null(find_step(&w, FAILOVER_STEP_FETCH_TAIL));
        assert_non_null(strstr(failover_waits(w.f), "to recover"));
        assert_int_equal(seconds_until_it_campaigns(&w), LIMIT);
        failover_free(w.f);
}

static void a_forced_failover_waits_for_the_transfer_but_for_no_recovery(void **state)
{
        struct world w;

        (void)state;
        lose_master(&w);
        force(&w, 1);
        offer(&w);
        freeze(&w);
        assert_int_equal(failover_state(w.f), FAILOVER_CANDIDATE);
        end_step(&w, FAILOVER_STEP_FETCH_TAIL, false, 5000);
        assert_int_equal(failover_state(w.f), FAILOVER_CAMPAIGNING);
        failover_free(w.f);
}

static void an_offer_that_never_comes_is_a_failed_transfer(void **state)
{
        struct world w;

        (void)state;
        lose_master(&w);
        freeze(&w);
        assert_int_equal(seconds_until_it_campaigns(&w), LIMIT);
        failover_free(w.f);
}

static void nobody_waits_for_a_machine_that_has_gone_silent(void **state)
{
        struct world w;

        (void)state;
        lose_master(&w);
        offer(&w);
        freeze(&w);
        end_step(&w, FAILOVER_STEP_FETCH_TAIL, false, 5000);
        w.view.now = instant_after(w.view.now, 2 * USEC_PER_SEC);
        look(&w);
        assert_int_equal(failover_state(w.f), FAILOVER_CAMPAIGNING);
        failover_free(w.f);
}

static void nothing_is_awaited_where_nothing_can_come(void **state)
{
        enum { DEAD, CLEAN, OTHER_AGENT, NO_DATA, CASES };

        (void)state;
        for (int i = 0; i < CASES; i++) {
                struct failover_report *last;
                struct world w;

                lose_master(&w);
                last = &w.view.reports[2];
                if (i == DEAD)
                        *last = primary(10, 5000);
                w.view.expired = i == DEAD;
                last->position = w.view.recorded;
                last->facts.clean = i == CLEAN;
                last->facts.transfers_tail = i != OTHER_AGENT;
                last->database = i == NO_DATA ? FAILOVER_DATABASE_ABSENT : last->database;
                freeze(&w);
                assert_int_equal(seconds_until_it_campaigns(&w), 0);
                failover_free(w.f);
        }
}

/* All nodes were stopped, db2 last. It is back after 40 s, and has yet to start its database. */
static void a_sound_master_that_returns_does_not_lose_its_place_by_its_offer(void **state)
{
        (void)state;
        for (int is_leaving = 0; is_leaving < 2; is_leaving++) {
                struct world w;

                setup(&w);
                w.view.reports[1] = standby(NODE_NOBODY, 4900);
                free_lease(&w, 2);
                look(&w);
                freeze(&w);
                w.view.reports[2] = crashed();
                w.view.reports[2].yielded = FAILOVER_CAUSE_NONE;
                w.view.reports[2].drained = is_leaving;
                free_lease(&w, 2);
                offer(&w);
                pass(&w, 40 * USEC_PER_SEC);
                w.view.reports[1].position.lsn = 5000;
                end_step(&w, FAILOVER_STEP_FETCH_TAIL, true, 5000);
                assert_int_equal(seconds_until_it_campaigns(&w), is_leaving ? 0 : 20);
                failover_free(w.f);
        }
}

static enum failover_certainty certainty_after(bool ok, const char *unflushed)
{
        enum failover_certainty certainty;
        struct world w;

        lose_master(&w);
        force(&w, 1);
        offer(&w);
        memcpy(w.view.reports[2].facts.unflushed, unflushed, strlen(unflushed));
        freeze(&w);
        end_step(&w, FAILOVER_STEP_FETCH_TAIL, ok, 5000);
        have_lease(&w);
        look(&w);
        end_step(&w, FAILOVER_STEP_PROMOTE, true, 0);
        w.view.reports[1] = primary(20, 5000);
        end_step(&w, FAILOVER_STEP_ADDRESS_ADD, true, 0);
        certainty = find(&w, FAILOVER_HISTORY)->account.certainty;
        failover_free(w.f);
        return certainty;
}

static void only_a_whole_log_of_flushed_commits_rules_out_a_loss(void **state)
{
        (void)state;
        assert_int_equal(certainty_after(true, ""), CERTAINTY_HANDOVER);
        assert_int_equal(certainty_after(false, ""), CERTAINTY_NONE);
        assert_int_equal(certainty_after(true, "fsync = off"), CERTAINTY_NONE);
}

/* We were the master, and have released the lease. */
static void give_way(struct world *w, struct failover_report own)
{
        setup(w);
        w->view.reports[1] = own;
        w->view.reports[2] = standby(NODE_NOBODY, 5000);
        free_lease(w, 1);
}

static void the_last_master_offers_once_and_then_recovers(void **state)
{
        struct world w;

        (void)state;
        give_way(&w, crashed());
        look(&w);
        end_step(&w, FAILOVER_STEP_SEND_TAIL, true, 0);
        assert_null(find_step(&w, FAILOVER_STEP_SEND_TAIL));
        pass(&w, 2 * USEC_PER_SEC);
        assert_non_null(find_step(&w, FAILOVER_STEP_START));
        failover_free(w.f);
}

static void the_offer_ends_when_the_lease_is_taken(void **state)
{
        struct world w;
        uint64_t id;

        (void)state;
        give_way(&w, crashed());
        look(&w);
        id = find_step(&w, FAILOVER_STEP_SEND_TAIL)->id;
        w.view.lease = FAILOVER_LEASE_THEIRS;
        w.view.holder = 2;
        look(&w);
        assert_int_equal(find(&w, FAILOVER_CANCEL)->id, id);
        failover_free(w.f);
}

static void a_server_that_runs_again_is_stopped_only_for_a_forced_failover(void **state)
{
        struct failover_report own = crashed();
        struct world w;

        (void)state;
        own.database = FAILOVER_DATABASE_STARTING;
        give_way(&w, own);
        look(&w);
        assert_null(find(&w, FAILOVER_RUN));
        force(&w, 2);
        look(&w);
        assert_null(find_step(&w, FAILOVER_STEP_SEND_TAIL));
        w.view.reports[1].database = FAILOVER_DATABASE_DOWN;
        end_step(&w, FAILOVER_STEP_DEMOTE, true, 0);
        assert_non_null(find_step(&w, FAILOVER_STEP_SEND_TAIL));
        failover_free(w.f);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(a_candidate_freezes_then_fetches_and_only_then_campaigns),
                cmocka_unit_test(a_standby_that_still_receives_fetches_nothing),
                cmocka_unit_test(a_failed_transfer_waits_for_the_recovery_up_to_the_limit),
                cmocka_unit_test(a_forced_failover_waits_for_the_transfer_but_for_no_recovery),
                cmocka_unit_test(an_offer_that_never_comes_is_a_failed_transfer),
                cmocka_unit_test(nobody_waits_for_a_machine_that_has_gone_silent),
                cmocka_unit_test(nothing_is_awaited_where_nothing_can_come),
                cmocka_unit_test(a_sound_master_that_returns_does_not_lose_its_place_by_its_offer),
                cmocka_unit_test(only_a_whole_log_of_flushed_commits_rules_out_a_loss),
                cmocka_unit_test(the_last_master_offers_once_and_then_recovers),
                cmocka_unit_test(the_offer_ends_when_the_lease_is_taken),
                cmocka_unit_test(a_server_that_runs_again_is_stopped_only_for_a_forced_failover),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
