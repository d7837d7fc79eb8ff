/* A service from its first master to a hand-over, and what an operator may and may not order. */
#include <inttypes.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "tests/lib/node-rig.h"

#define LSN 5000

static void say_status(struct bench *b, node_id node)
{
        bench_feed(b, node, (struct node_event){ .type = NODE_HANDS_STATUS });
}

/* Two databases, of which node 1 is made the first master. */
static void start_databases(struct bench *b)
{
        bench_start(b, &(struct bench_setup){ .has_database = true });
        bench_lead(b, 3);
        for (node_id id = 1; id <= 2; id++) {
                b->machines[id].status = (struct node_database_status){
                        .state = FAILOVER_DATABASE_RUNNING,
                        .role = FAILOVER_ROLE_STANDBY,
                        .healthy = true,
                        .position = { .system_id = 7, .timeline = 1, .lsn = LSN },
                };
                say_status(b, id);
        }
        (void)bench_order(b, 1, NODE_ORDER_BOOTSTRAP, NODE_NOBODY);
        bench_master(b, 1);
        bench_wait(b, 2 * USEC_PER_SEC);
        assert_true(b->machines[2].status.streaming);
}

static const char *refusal(struct bench *b, node_id node, enum node_order_type order,
                           node_id target)
{
        const struct bench_seen *answer = bench_answer(b, bench_order(b, node, order, target));

        assert_non_null(answer);
        assert_int_equal(answer->effect.outcome, NODE_REFUSED);
        return answer->text;
}

/* The value of a system key of the service as node 3 has it. */
static const char *system_value(struct bench *b, const char *path)
{
        const struct store_node *node;

        if (store_get(node_store(b->machines[3].node), path, &node) != STORE_OK)
                return "";
        return store_node_view(node).value;
}

static void first_master_is_made_by_the_operator_and_followed(void **state)
{
        struct bench b;

        (void)state;
        bench_start(&b, &(struct bench_setup){ .has_database = true });
        bench_lead(&b, 3);
        bench_wait(&b, 2 * BENCH_TTL);
        assert_null(bench_lease(&b, 3));
        bench_done(&b);

        start_databases(&b);
        assert_int_equal(bench_lease(&b, 3)->holder, 1);
        assert_int_equal(b.machines[2].status.upstream, 1);
        bench_done(&b);
}

/* An agent that does not work could not close its database in good order, and it may serve for a long time yet. */
static void unhealthy_master_gives_way_only_if_its_agent_works(void **state)
{
        (void)state;
        for (unsigned i = 0; i < 2; i++) {
                struct bench b;

                start_databases(&b);
                b.machines[1].status.healthy = false;
                b.machines[1].status.facts.unsure = i == 0;
                say_status(&b, 1);
                bench_wait(&b, 20 * USEC_PER_SEC);
                assert_int_equal(bench_lease(&b, 3)->holder, i == 0 ? 1 : 2);
                bench_done(&b);
        }
}

static bool mutes_the_new_master(struct bench *b, node_id from, node_id to, const uint8_t *bytes,
                                 size_t n)
{
        (void)from;
        (void)to;
        (void)bytes;
        (void)n;
        if (bench_view(b, 2).state == FAILOVER_CAMPAIGNING)
                b->machines[2].mute_hands = true;
        return false;
}

static void calls_to_the_old_master_are_no_trouble_of_a_promotion(void **state)
{
        struct node_database_status *status;
        struct bench b;

        (void)state;
        start_databases(&b);
        b.catches = mutes_the_new_master;
        (void)bench_order(&b, 3, NODE_ORDER_SWITCHOVER, 2);
        bench_wait(&b, 500 * USEC_PER_MSEC);
        status = &b.machines[2].status;
        status->position.gtids.kind = GTID_MARIADB;
        status->streaming = false;
        strcpy(status->reason, "trouble");
        for (unsigned i = 0; i < 2; i++) {
                status->frozen = i == 1;
                say_status(&b, 2);
                assert_int_equal(bench_view(&b, 2).state, FAILOVER_PROMOTING);
                assert_string_equal(bench_view(&b, 2).reports[2].reason, i == 1 ? "trouble" : "");
        }
        bench_done(&b);
}

static void switchover_hands_the_lease_over_and_back(void **state)
{
        uint64_t epoch, request;
        struct bench b;

        (void)state;
        start_databases(&b);
        for (node_id target = 2; target > 0; target--) {
                epoch = bench_lease(&b, 3)->epoch;
                bench_forget(&b);
                request = bench_order(&b, 3, NODE_ORDER_SWITCHOVER, target);
                assert_int_equal(bench_answer(&b, request)->effect.outcome, NODE_OK);
                bench_wait(&b, USEC_PER_SEC);
                assert_int_equal(bench_lease(&b, 3)->holder, target);
                assert_true(bench_lease(&b, 3)->epoch > epoch);
                assert_int_equal(bench_view(&b, target).state, FAILOVER_MASTER);
                assert_int_equal(bench_view(&b, (node_id)(3 - target)).state, FAILOVER_STANDBY);
                assert_int_equal(bench_count_notes(&b, 3, NODE_NOTE_LEASE_EXPIRED), 0);
                assert_string_equal(system_value(&b, "/_failoverd/order/service0"), "");
                assert_non_null(
                        strstr(system_value(&b, "/_failoverd/result/service0"), " ok done"));
                bench_wait(&b, 2 * USEC_PER_SEC); /* the old master follows */
        }
        bench_done(&b);
}

/* Options of service 0 as @node reads them anew. */
static void configure(struct bench *b, node_id node, bool automatic)
{
        struct node_service_config service = b->services[0];
        struct node_config config = b->config;

        service.failover.options.automatic = automatic;
        config.services = &service;
        bench_feed(b, node, (struct node_event){ .type = NODE_CONFIGURED, .config = &config });
}

static void mode_that_is_changed_counts_at_once(void **state)
{
        struct bench b;

        (void)state;
        start_databases(&b);
        configure(&b, 2, false);
        bench_stop(&b, 1);
        bench_wait(&b, 3 * BENCH_TTL);
        assert_int_equal(bench_lease(&b, 3)->state, STORE_LEASE_FREE);
        configure(&b, 2, true);
        bench_master(&b, 2);
        bench_done(&b);
}

/* Between the last write of the one and the promotion of the other, the closing is complete. */
static void old_master_has_closed_before_the_new_one_is_promoted(void **state)
{
        bool closed = false, released = false;
        struct bench b;

        (void)state;
        start_databases(&b);
        bench_forget(&b);
        (void)bench_order(&b, 1, NODE_ORDER_SWITCHOVER, 2);
        bench_wait(&b, USEC_PER_SEC);
        for (size_t i = 0; i < b.n_seen; i++) {
                const struct node_effect *e = &b.seen[i].effect;

                if (e->type == NODE_NOTE && e->note.type == NODE_NOTE_STEP_ENDED &&
                    b.seen[i].node == 1 && e->note.step == FAILOVER_STEP_DEMOTE)
                        closed = true;
                if (e->type == NODE_LET_GO && b.seen[i].node == 1) {
                        assert_true(closed);
                        released = true;
                }
                if (e->type == NODE_RUN && b.seen[i].node == 2 &&
                    e->run.step == FAILOVER_STEP_PROMOTE)
                        assert_true(released);
        }
        assert_true(released);
        bench_done(&b);
}

static void orders_that_cannot_be_are_refused_with_their_reason(void **state)
{
        struct bench b;

        (void)state;
        bench_start(&b, &(struct bench_setup){ .has_database = true });
        bench_lead(&b, 3);
        assert_string_equal(refusal(&b, 1, NODE_ORDER_SWITCHOVER, 2),
                            "the service has never had a master: bootstrap it first");
        assert_string_equal(refusal(&b, 1, NODE_ORDER_CLONE, NODE_NOBODY),
                            "no other node is master: there is nothing to clone");
        assert_string_equal(refusal(&b, 3, NODE_ORDER_BOOTSTRAP, NODE_NOBODY),
                            "this node has no database for that service");
        bench_done(&b);

        start_databases(&b);
        assert_string_equal(refusal(&b, 2, NODE_ORDER_BOOTSTRAP, NODE_NOBODY),
                            "the service has already had a master");
        assert_string_equal(refusal(&b, 1, NODE_ORDER_CLONE, NODE_NOBODY),
                            "this node is the master; run this on the standby that is to be replaced");
        assert_string_equal(refusal(&b, 1, NODE_ORDER_SWITCHOVER, 3),
                            "this service has no member of that name");
        assert_string_equal(refusal(&b, 1, NODE_ORDER_FAILOVER, 200),
                            "this service has no member of that name");
        bench_done(&b);
}

static void order_that_the_master_refuses_does_not_stand_in_the_way_of_the_next(void **state)
{
        struct bench b;

        (void)state;
        start_databases(&b);
        b.machines[2].status.healthy = false;
        memcpy(b.machines[2].status.reason, "no answer", sizeof("no answer"));
        say_status(&b, 2);
        (void)bench_order(&b, 1, NODE_ORDER_SWITCHOVER, 2);
        bench_wait(&b, BENCH_RENEW);
        assert_non_null(strstr(system_value(&b, "/_failoverd/result/service0"), "not healthy"));
        assert_string_equal(system_value(&b, "/_failoverd/order/service0"), "");
        b.machines[2].status.reason[0] = '\0';
        b.machines[2].status.healthy = true;
        say_status(&b, 2);
        (void)bench_order(&b, 1, NODE_ORDER_SWITCHOVER, 2);
        bench_wait(&b, USEC_PER_SEC);
        assert_int_equal(bench_lease(&b, 3)->holder, 2);
        bench_done(&b);
}

static void switchover_outlives_a_checkpoint_that_takes_too_long(void **state)
{
        char expected[100];
        struct bench b;

        (void)state;
        start_databases(&b);
        b.machines[1].endless = FAILOVER_STEP_CHECKPOINT;
        (void)snprintf(expected, sizeof(expected), "%" PRIu64 " failed undone: the checkpoint or the wait for the target took too long",
                       bench_lease(&b, 3)->epoch);
        b.cut[3][1] = true; /* the master learns of it a little later */
        (void)bench_order(&b, 3, NODE_ORDER_SWITCHOVER, 2);
        bench_wait(&b, 100 * USEC_PER_MSEC);
        b.cut[3][1] = false;
        bench_wait(&b, 65 * USEC_PER_SEC);
        assert_memory_equal(system_value(&b, "/_failoverd/result/service0"), expected, strlen(expected));
        bench_done(&b);
}

static void end_of_an_order_is_written_again_after_an_outage(void **state)
{
        struct bench b;

        (void)state;
        start_databases(&b);
        b.machines[2].status.healthy = false;
        say_status(&b, 2);
        b.drop_proposals = true;
        (void)bench_order(&b, 3, NODE_ORDER_SWITCHOVER, 2);
        bench_wait(&b, BENCH_REQUEST + USEC_PER_SEC);
        assert_string_not_equal(system_value(&b, "/_failoverd/order/service0"), "");
        b.drop_proposals = false;
        bench_wait(&b, 3 * USEC_PER_SEC);
        assert_string_equal(system_value(&b, "/_failoverd/order/service0"), "");
        assert_non_null(strstr(system_value(&b, "/_failoverd/result/service0"), "not healthy"));
        bench_done(&b);
}

static void dead_master_is_replaced_and_rejoins(void **state)
{
        struct bench b;

        (void)state;
        start_databases(&b);
        bench_isolate(&b, 1, true);
        bench_wait(&b, BENCH_TTL + USEC_PER_SEC);
        assert_int_equal(bench_view(&b, 2).state, FAILOVER_MASTER);
        assert_int_equal(bench_view(&b, 1).state, FAILOVER_RELEASING);
        assert_int_equal(b.machines[1].status.state, FAILOVER_DATABASE_DOWN);
        bench_isolate(&b, 1, false);
        bench_wait(&b, 3 * USEC_PER_SEC);
        assert_int_equal(bench_view(&b, 1).state, FAILOVER_STANDBY);
        assert_true(b.machines[1].status.streaming);
        assert_int_equal(b.machines[1].status.upstream, 2);
        bench_done(&b);
}

/* When @node did something for the takeover first, or NEVER. */
static struct instant when(const struct bench *b, node_id node, enum node_note_type type,
                           enum failover_step step)
{
        for (size_t i = 0; i < b->n_seen; i++) {
                const struct node_effect *e = &b->seen[i].effect;

                if (b->seen[i].node == node && e->type == NODE_NOTE && e->note.type == type &&
                    e->note.step == step)
                        return b->seen[i].at;
        }
        return INSTANT_NEVER;
}

static void hint_has_the_standby_ready_when_the_lease_is_free(void **state)
{
        struct instant frozen, expired, promoted;
        struct bench b;

        (void)state;
        start_databases(&b);
        bench_stop(&b, 1);
        bench_forget(&b);
        bench_feed(
                &b, 2,
                (struct node_event){ .type = NODE_HINT, .from = 1, .evidence = GOSSIP_IS_REFUSED });
        assert_int_equal(bench_count_notes(&b, 2, NODE_NOTE_STEP_STARTED), 0); /* it receives */
        b.machines[2].status.streaming = false;
        say_status(&b, 2);
        bench_master(&b, 2);
        frozen = when(&b, 2, NODE_NOTE_STEP_ENDED, FAILOVER_STEP_FREEZE);
        expired = when(&b, 2, NODE_NOTE_LEASE_EXPIRED, FAILOVER_STEP_NONE);
        promoted = when(&b, 2, NODE_NOTE_STEP_STARTED, FAILOVER_STEP_PROMOTE);
        assert_true(frozen.usec != 0 && frozen.usec + USEC_PER_SEC < expired.usec);
        assert_true(promoted.usec == expired.usec);
        bench_done(&b);
}

static void silence_has_the_standby_ready_once_the_master_has_closed(void **state)
{
        struct instant frozen, expired;
        struct bench b;

        (void)state;
        start_databases(&b);
        bench_feed(&b, 1, (struct node_event){ .type = NODE_HANDS_GATE, .gate = GATE_ON });
        bench_wait(&b, BENCH_TTL);
        bench_stop(&b, 1);
        bench_forget(&b);
        bench_master(&b, 2);
        frozen = when(&b, 2, NODE_NOTE_STEP_STARTED, FAILOVER_STEP_FREEZE);
        expired = when(&b, 2, NODE_NOTE_LEASE_EXPIRED, FAILOVER_STEP_NONE);
        assert_int_equal(expired.usec - frozen.usec, 44 * USEC_PER_MSEC); /* the gate closes at 2956 ms */
        bench_done(&b);
}

static void master_that_has_answered_after_an_outage_gets_no_more_grace(void **state)
{
        const usec_t ttl = 3 * USEC_PER_SEC / 2;
        struct bench b;

        (void)state;
        bench_start(&b, &(struct bench_setup){ .ttl = ttl });
        bench_lead(&b, 3);
        bench_master(&b, 1);
        bench_feed(&b, 1, (struct node_event){ .type = NODE_HANDS_GATE, .gate = GATE_ON });
        bench_wait(&b, ttl);
        for (node_id id = 1; id <= 3; id++)
                bench_isolate(&b, id, true);
        bench_wait(&b, ttl / 2);
        for (node_id id = 1; id <= 3; id++)
                bench_isolate(&b, id, false);
        bench_wait(&b, ttl / 2);
        assert_int_equal(bench_view(&b, 1).state, FAILOVER_MASTER);
        bench_stop(&b, 1);
        bench_wait(&b, ttl + 2 * BENCH_ELECTION);
        assert_int_equal(bench_lease(&b, 3)->holder, 2);
        bench_done(&b);
}

static void paused_service_is_not_taken_over(void **state)
{
        struct bench b;

        (void)state;
        start_databases(&b);
        (void)bench_order(&b, 3, NODE_ORDER_PAUSE, NODE_NOBODY);
        bench_isolate(&b, 1, true);
        bench_wait(&b, 2 * BENCH_TTL);
        assert_int_equal(bench_lease(&b, 3)->state, STORE_LEASE_FREE);
        (void)bench_order(&b, 3, NODE_ORDER_RESUME, NODE_NOBODY);
        bench_wait(&b, BENCH_TTL);
        assert_int_equal(bench_lease(&b, 3)->holder, 2);
        bench_done(&b);
}

static void resume_is_refused_while_the_master_is_restored(void **state)
{
        struct bench b;

        (void)state;
        start_databases(&b);
        (void)bench_order(&b, 3, NODE_ORDER_PAUSE, NODE_NOBODY);
        b.machines[2].status.facts.restoring = true;
        say_status(&b, 2);
        bench_wait(&b, BENCH_TTL);
        assert_int_equal(bench_answer(&b, bench_order(&b, 3, NODE_ORDER_RESUME, NODE_NOBODY))->effect.outcome,
                         NODE_OK);
        (void)bench_order(&b, 3, NODE_ORDER_PAUSE, NODE_NOBODY);
        b.machines[2].status.facts.restoring = false;
        say_status(&b, 2);
        bench_wait(&b, BENCH_TTL);
        b.machines[1].status = (struct node_database_status){ .state = FAILOVER_DATABASE_DOWN,
                                                              .facts.restoring = true };
        say_status(&b, 1);
        bench_wait(&b, BENCH_TTL);
        for (node_id id = 1; id <= 3; id++)
                assert_non_null(strstr(refusal(&b, id, NODE_ORDER_RESUME, NODE_NOBODY), "is being restored"));
        assert_non_null(strstr(refusal(&b, 2, NODE_ORDER_MASTER_IS_OFF, NODE_NOBODY), "is being restored"));
        bench_done(&b);
}

static void switchover_needs_all_failover_slots_on_its_target(void **state)
{
        struct bench b;

        (void)state;
        start_databases(&b);
        b.machines[1].status.facts.failover_slots = 2;
        say_status(&b, 1);
        for (node_id n_ready = 1; n_ready <= 2; n_ready++) {
                b.machines[2].status.facts.failover_slots = n_ready;
                say_status(&b, 2);
                (void)bench_order(&b, 1, NODE_ORDER_SWITCHOVER, 2);
                bench_wait(&b, USEC_PER_SEC);
                assert_int_equal(bench_lease(&b, 3)->holder, n_ready == 2 ? 2 : 1);
        }
        bench_done(&b);
}

static void keep_master_and_cut_it_off(struct bench *b)
{
        start_databases(b);
        bench_wait(b, BENCH_TTL);
        (void)bench_order(b, 3, NODE_ORDER_KEEP_MASTER, NODE_NOBODY);
        bench_wait(b, BENCH_TTL / 2);
        bench_isolate(b, 1, true);
        (void)bench_order(b, 3, NODE_ORDER_RESUME, NODE_NOBODY);
        bench_wait(b, 4 * BENCH_TTL);
        assert_int_equal(bench_lease(b, 3)->state, STORE_LEASE_HELD);
        assert_int_equal(bench_lease(b, 3)->holder, 1);
}

static void kept_master_is_replaced_only_after_it_has_confirmed_the_resume(void **state)
{
        struct bench b;
        uint64_t epoch;

        (void)state;
        keep_master_and_cut_it_off(&b);
        epoch = bench_lease(&b, 3)->epoch;
        bench_isolate(&b, 1, false);
        bench_wait(&b, 3 * BENCH_TTL);
        assert_int_equal(bench_lease(&b, 3)->epoch, epoch);
        bench_isolate(&b, 1, true);
        bench_wait(&b, 3 * BENCH_TTL);
        assert_int_equal(bench_lease(&b, 3)->holder, 2);
        bench_done(&b);
}

static void kept_master_is_replaced_when_it_is_said_to_be_off(void **state)
{
        struct bench b;

        (void)state;
        keep_master_and_cut_it_off(&b);
        assert_non_null(strstr(bench_answer(&b, bench_order(&b, 3, NODE_ORDER_FAILOVER, 2))->text,
                               "--master-is-off"));
        assert_non_null(strstr(refusal(&b, 3, NODE_ORDER_MASTER_IS_OFF, NODE_NOBODY), "still streams"));
        b.machines[2].status.streaming = false;
        say_status(&b, 2);
        bench_wait(&b, BENCH_TTL);
        (void)bench_order(&b, 3, NODE_ORDER_MASTER_IS_OFF, NODE_NOBODY);
        bench_wait(&b, 2 * BENCH_TTL);
        assert_int_equal(bench_lease(&b, 3)->holder, 2);
        bench_done(&b);
}

static void kept_master_stays_kept_after_a_restart_while_a_member_is_off(void **state)
{
        struct bench b;

        (void)state;
        start_databases(&b);
        bench_wait(&b, BENCH_TTL);
        (void)bench_order(&b, 3, NODE_ORDER_KEEP_MASTER, NODE_NOBODY);
        bench_wait(&b, BENCH_TTL / 2);
        bench_stop(&b, 2);
        bench_stop(&b, 1);
        bench_run(&b, 1, true);
        say_status(&b, 1);
        bench_wait(&b, BENCH_TTL);
        assert_true(bench_view(&b, 1).holds && bench_view(&b, 1).is_kept);
        bench_stop(&b, 3);
        bench_wait(&b, 2 * BENCH_TTL);
        assert_true(bench_view(&b, 1).holds);
        bench_done(&b);
}

static bool hands_last(const struct bench *b)
{
        return b->machines[1].held[0] && lease_lasts(b->machines[1].holds[0].close_by, b->now);
}

static void keep_master(struct bench *b)
{
        start_databases(b);
        bench_wait(b, BENCH_TTL);
        (void)bench_order(b, 3, NODE_ORDER_KEEP_MASTER, NODE_NOBODY);
        bench_wait(b, BENCH_TTL / 2);
        assert_true(hands_last(b));
}

static void kept_master_outlasts_a_long_stop_and_a_start_without_a_quorum(void **state)
{
        struct bench b;

        (void)state;
        keep_master(&b);
        bench_stop(&b, 1);
        bench_wait(&b, 5 * BENCH_TTL);
        bench_stop(&b, 2);
        bench_stop(&b, 3);
        bench_run(&b, 1, true);
        bench_wait(&b, 5 * BENCH_TTL);
        assert_true(hands_last(&b) && bench_view(&b, 1).holds);
        assert_int_equal(bench_view(&b, 1).state, FAILOVER_MASTER);
        bench_done(&b);
}

static void lease_is_spared_until_the_hands_confirm_the_end_of_a_lasting_hold(void **state)
{
        struct bench b;

        (void)state;
        keep_master(&b);
        b.machines[1].no_acks = b.machines[1].mute_hands = true;
        (void)bench_order(&b, 3, NODE_ORDER_RESUME, NODE_NOBODY);
        bench_wait(&b, 4 * BENCH_TTL);
        assert_true(bench_view(&b, 3).is_kept);
        assert_int_equal(bench_lease(&b, 3)->holder, 1);
        bench_done(&b);
}

static void lasting_hold_of_a_lease_that_is_gone_is_ended(void **state)
{
        struct bench b;

        (void)state;
        keep_master(&b);
        bench_stop(&b, 1);
        assert_non_null(strstr(refusal(&b, 3, NODE_ORDER_MASTER_IS_OFF, NODE_NOBODY), "still streams"));
        bench_wait(&b, BENCH_TTL);
        bench_feed(&b, 3, (struct node_event){ .type = NODE_ORDER, .request = ++b.request,
                                               .order = { .type = NODE_ORDER_MASTER_IS_OFF, .is_forced = true } });
        bench_wait(&b, 3 * BENCH_TTL);
        assert_int_equal(bench_lease(&b, 3)->holder, 2);
        bench_run(&b, 1, true);
        bench_wait(&b, BENCH_TTL);
        assert_false(b.machines[1].held[0]);
        bench_done(&b);
}

static void master_is_called_kept_only_when_it_needs_no_quorum(void **state)
{
        struct bench b;

        (void)state;
        start_databases(&b);
        bench_wait(&b, BENCH_TTL);
        (void)bench_order(&b, 3, NODE_ORDER_KEEP_MASTER, NODE_NOBODY);
        assert_true(bench_view(&b, 3).is_kept && bench_view(&b, 3).is_keep_pending);
        bench_wait(&b, 2 * BENCH_RENEW);
        assert_true(bench_view(&b, 3).is_kept && !bench_view(&b, 3).is_keep_pending);
        bench_isolate(&b, 1, true);
        bench_wait(&b, 2 * BENCH_TTL);
        assert_true(bench_view(&b, 1).holds);
        bench_done(&b);
}

static void node_does_not_secede_while_its_database_replicates(void **state)
{
        struct bench b;

        (void)state;
        start_databases(&b);
        bench_isolate(&b, 2, true);
        bench_wait(&b, 2 * BENCH_TTL);
        b.machines[2].status.streaming = true;
        b.machines[2].status.upstream = 1;
        say_status(&b, 2);
        assert_non_null(strstr(refusal(&b, 2, NODE_ORDER_SECEDE, NODE_NOBODY), "still replicates"));
        bench_done(&b);
}

static void node_does_not_secede_while_it_hears_the_master(void **state)
{
        struct bench b;

        (void)state;
        start_databases(&b);
        bench_isolate(&b, 2, true);
        b.cut[1][2] = false;
        b.machines[2].mute_hands = true;
        bench_wait(&b, 2 * BENCH_TTL);
        b.machines[2].status.streaming = false;
        say_status(&b, 2);
        assert_non_null(strstr(refusal(&b, 2, NODE_ORDER_SECEDE, NODE_NOBODY), "still answers"));

        bench_isolate(&b, 2, true);
        bench_wait(&b, 4 * USEC_PER_SEC);
        (void)bench_order(&b, 2, NODE_ORDER_SECEDE, NODE_NOBODY);
        assert_int_equal(node_members(b.machines[2].node)->n, 1);
        bench_done(&b);
}

static void manual_service_waits_for_the_operator(void **state)
{
        struct bench b;

        (void)state;
        bench_start(&b, &(struct bench_setup){ .manual = true });
        bench_lead(&b, 3);
        bench_wait(&b, BENCH_TTL);
        assert_null(bench_lease(&b, 3));
        bench_done(&b);
}

static void database_that_fails_moves_within_its_lease(void **state)
{
        struct bench b;

        (void)state;
        start_databases(&b);
        b.machines[1].status.facts.transfers_tail = b.machines[2].status.facts.transfers_tail = true;
        say_status(&b, 2);
        bench_wait(&b, BENCH_RENEW);
        b.machines[1].status.state = FAILOVER_DATABASE_CRASHED;
        b.machines[1].status.writable = false;
        memcpy(b.machines[1].status.facts.tail_secret, "secret", sizeof("secret"));
        say_status(&b, 1);
        bench_wait(&b, BENCH_RENEW);
        assert_int_equal(bench_view(&b, 2).state, FAILOVER_MASTER);
        bench_done(&b);
}

/* Members of earlier versions read so many bytes of it, and have the log also without this service. */
static void recorded_position_fits_into_what_all_members_read(void **state)
{
        struct gtid_set *gtids;
        struct bench b;

        (void)state;
        start_databases(&b);
        assert_int_equal(bench_lease(&b, 3)->n_position, POSITION_BYTES);
        gtids = &b.machines[1].status.position.gtids;
        for (uint32_t server = 1; server <= 40; server++) {
                struct gtid_range r = { .last = 100000 * server };

                gtid_set_mariadb_source(&r, 0, 1000000 * server);
                gtid_add(gtids, GTID_MARIADB, &r);
        }
        say_status(&b, 1);
        bench_wait(&b, 2 * BENCH_RENEW);
        assert_in_range(bench_lease(&b, 3)->n_position, POSITION_BYTES + 80, STORE_POSITION_COMMON_MAX);
        bench_done(&b);
}

static void schedule_switchover(struct bench *b)
{
        bench_feed(b, 3,
                   (struct node_event){ .type = NODE_ORDER,
                                        .request = ++b->request,
                                        .order = { .type = NODE_ORDER_SWITCHOVER,
                                                   .due = b->now.usec + 5 * USEC_PER_SEC } });
        bench_wait(b, USEC_PER_SEC);
        assert_string_not_equal(system_value(b, STORE_SYSTEM_DIRECTORY "/schedule/service0"), "");
}

static void scheduled_switchover_waits_and_ends_only_the_mastership_that_it_names(void **state)
{
        struct bench b;

        (void)state;
        start_databases(&b);
        schedule_switchover(&b);
        bench_wait(&b, 3 * USEC_PER_SEC);
        assert_int_equal(bench_view(&b, 1).state, FAILOVER_MASTER);
        bench_wait(&b, 5 * USEC_PER_SEC);
        assert_int_equal(bench_view(&b, 2).state, FAILOVER_MASTER);

        schedule_switchover(&b);
        (void)bench_order(&b, 3, NODE_ORDER_SWITCHOVER, 1);
        bench_wait(&b, 10 * USEC_PER_SEC);
        assert_int_equal(bench_view(&b, 1).state, FAILOVER_MASTER);
        assert_string_equal(system_value(&b, STORE_SYSTEM_DIRECTORY "/schedule/service0"), "");
        bench_done(&b);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(first_master_is_made_by_the_operator_and_followed),
                cmocka_unit_test(unhealthy_master_gives_way_only_if_its_agent_works),
                cmocka_unit_test(switchover_hands_the_lease_over_and_back),
                cmocka_unit_test(calls_to_the_old_master_are_no_trouble_of_a_promotion),
                cmocka_unit_test(resume_is_refused_while_the_master_is_restored),
                cmocka_unit_test(switchover_needs_all_failover_slots_on_its_target),
                cmocka_unit_test(mode_that_is_changed_counts_at_once),
                cmocka_unit_test(old_master_has_closed_before_the_new_one_is_promoted),
                cmocka_unit_test(orders_that_cannot_be_are_refused_with_their_reason),
                cmocka_unit_test(
                        order_that_the_master_refuses_does_not_stand_in_the_way_of_the_next),
                cmocka_unit_test(switchover_outlives_a_checkpoint_that_takes_too_long),
                cmocka_unit_test(end_of_an_order_is_written_again_after_an_outage),
                cmocka_unit_test(dead_master_is_replaced_and_rejoins),
                cmocka_unit_test(hint_has_the_standby_ready_when_the_lease_is_free),
                cmocka_unit_test(silence_has_the_standby_ready_once_the_master_has_closed),
                cmocka_unit_test(master_that_has_answered_after_an_outage_gets_no_more_grace),
                cmocka_unit_test(paused_service_is_not_taken_over),
                cmocka_unit_test(kept_master_is_replaced_only_after_it_has_confirmed_the_resume),
                cmocka_unit_test(kept_master_is_replaced_when_it_is_said_to_be_off),
                cmocka_unit_test(kept_master_outlasts_a_long_stop_and_a_start_without_a_quorum),
                cmocka_unit_test(lease_is_spared_until_the_hands_confirm_the_end_of_a_lasting_hold),
                cmocka_unit_test(lasting_hold_of_a_lease_that_is_gone_is_ended),
                cmocka_unit_test(master_is_called_kept_only_when_it_needs_no_quorum),
                cmocka_unit_test(kept_master_stays_kept_after_a_restart_while_a_member_is_off),
                cmocka_unit_test(scheduled_switchover_waits_and_ends_only_the_mastership_that_it_names),
                cmocka_unit_test(node_does_not_secede_while_its_database_replicates),
                cmocka_unit_test(node_does_not_secede_while_it_hears_the_master),
                cmocka_unit_test(manual_service_waits_for_the_operator),
                cmocka_unit_test(database_that_fails_moves_within_its_lease),
                cmocka_unit_test(recorded_position_fits_into_what_all_members_read),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
