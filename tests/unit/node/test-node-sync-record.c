/* The record of synchronous replication on its way into the store, to the database, and into the history. */
#include "tests/unit/node/service-records.h"

#define TICK (100 * USEC_PER_MSEC)

enum agent { OBEYS, SEES_AN_UNKNOWN_CLIENT, IS_MUTE };

static void run(struct bench *b, usec_t length, enum agent agent)
{
        for (usec_t t = 0; t < length; t += TICK) {
                const struct bench_seen *told = bench_last(b, 1, NODE_SYNC);
                struct node_database_status *master = &b->machines[1].status;

                if (told && agent != IS_MUTE)
                        master->sync = (struct sync_answer){ told->effect.sync.id,
                                                             told->effect.sync.number,
                                                             master->position.lsn };
                if (agent == SEES_AN_UNKNOWN_CLIENT)
                        master->sync.number = 0;
                for (node_id id = 1; id <= 2; id++)
                        bench_feed(b, id, (struct node_event){ .type = NODE_HANDS_STATUS });
                bench_wait(b, TICK);
        }
}

static const struct sync_record *stored(const struct bench *b)
{
        return &service_at(b, 3)->view.sync;
}

static void set_policy(struct bench *b, struct sync_policy policy)
{
        b->services[0].failover.options.sync = policy;
        reload(b, 1);
}

/* Node 1 is adopted, and its commits wait for node 2. */
static void start(struct bench *b)
{
        bench_start(b, &(struct bench_setup){ .has_database = true });
        set_policy(b, (struct sync_policy){ SYNC_SYNC, .number = 1 });
        b->machines[1].status = b->machines[2].status = (struct node_database_status){
                .state = FAILOVER_DATABASE_RUNNING,
                .role = FAILOVER_ROLE_STANDBY,
                .healthy = true,
                .position = { .system_id = 7, .timeline = 1, .lsn = 5000 },
        };
        bench_lead(b, 1);
        run(b, TICK, OBEYS);
        bench_forget(b);
        bench_feed(b, 1,
                   (struct node_event){ .type = NODE_ORDER,
                                        .request = ++b->request,
                                        .order = { .type = NODE_ORDER_BOOTSTRAP,
                                                   .bootstrap = FAILOVER_BOOTSTRAP_ADOPT } });
        run(b, BENCH_TTL, OBEYS);
        assert_int_equal(stored(b)->copies, 1);
}

static void assert_spans(const struct bench *b, unsigned n_unprotected, unsigned n_protected)
{
        assert_int_equal(told_of(b, "unprotected").n, n_unprotected);
        assert_int_equal(told_of(b, "protected").n, n_protected);
}

static void the_history_has_each_time_without_a_standby_once_and_with_its_length(void **state)
{
        struct bench b;

        (void)state;
        start(&b);
        for (unsigned n = 1; n <= 2; n++) {
                uint64_t lost = b.now.usec;

                assert_spans(&b, n, n);
                b.machines[2].status.state = FAILOVER_DATABASE_HUNG;
                run(&b, 2 * BENCH_TTL, OBEYS);
                assert_spans(&b, n + 1, n);
                assert_in_range(told_of(&b, "unprotected").wall, lost, b.now.usec);
                b.machines[2].status.state = FAILOVER_DATABASE_RUNNING;
                run(&b, BENCH_TTL, OBEYS);
                assert_int_equal(told_of(&b, "protected").took,
                                 stored(&b)->since - told_of(&b, "unprotected").wall);
                run(&b, 3 * BENCH_TTL, OBEYS); /* or the standby would flap */
        }
        assert_string_equal(told_of(&b, "unprotected").details, "");
        bench_done(&b);
}

static void a_new_order_or_a_new_process_is_no_new_promise(void **state)
{
        struct bench b;
        uint64_t since;

        (void)state;
        start(&b);
        since = stored(&b)->since;
        set_policy(&b, (struct sync_policy){ SYNC_STRICT, .number = 2 });
        run(&b, BENCH_TTL, OBEYS);
        assert_int_equal(stored(&b)->order.number, 2);
        bench_stop(&b, 1);
        bench_run(&b, 1, true);
        run(&b, BENCH_TTL, OBEYS);
        assert_int_equal(stored(&b)->since, since);
        assert_spans(&b, 1, 1);
        bench_done(&b);
}

static void an_unknown_client_that_can_acknowledge_ends_the_protection(void **state)
{
        struct bench b;

        (void)state;
        start(&b);
        run(&b, BENCH_TTL, SEES_AN_UNKNOWN_CLIENT);
        assert_spans(&b, 2, 1);
        assert_string_equal(told_of(&b, "unprotected").details, "{\"foreign_acks\":true}");
        bench_done(&b);
}

static void the_database_is_told_at_once_and_then_until_it_answers(void **state)
{
        struct bench b;

        (void)state;
        start(&b);
        for (size_t i = 0; i < b.n_seen;
             i++) /* but never the nomination, under which commits wait for nobody */
                if (b.seen[i].effect.type == NODE_SYNC)
                        assert_int_not_equal(b.seen[i].effect.epoch, 0);
        bench_forget(&b);
        run(&b, BENCH_TTL, OBEYS);
        assert_int_equal(bench_count(&b, 1, NODE_SYNC), 0);
        for (unsigned number = 2; number <= 3; number++) {
                set_policy(&b, (struct sync_policy){ SYNC_STRICT, .number = number });
                assert_int_equal(bench_last(&b, 1, NODE_SYNC)->effect.sync.number, number);
        }
        bench_forget(&b);
        run(&b, BENCH_TTL, IS_MUTE);
        assert_in_range(bench_count(&b, 1, NODE_SYNC), 3, 6);
        bench_done(&b);
}

static void write_as_master(struct bench *b, struct sync_record record)
{
        service_sync_write(b->machines[1].node->services, service_at(b, 1), record);
        bench_wait(b, TICK);
}

static void a_write_that_comes_late_changes_nothing(void **state)
{
        struct sync_record late;
        struct bench b;
        uint64_t version;

        (void)state;
        start(&b);
        late = sync_alone(*stored(&b));
        version = late.order.id--;
        write_as_master(&b, late);
        late.order.id = 0; /* from before there was one */
        write_as_master(&b, late);
        assert_int_equal(stored(&b)->order.id, version);
        bench_done(&b);
}

/* Rule P4. The core sees an amended record then, under a version that the store does not have. */
static void a_master_that_commits_alone_on_a_pledge_can_store_nothing_else(void **state)
{
        struct sync_record next;
        struct bench b;

        (void)state;
        start(&b);
        next = *stored(&b);
        next.order.id++;
        service_at(&b, 1)->pledges.is_alone = true;
        service_at(&b, 1)->pledges.is_record_true = true; /* so that this is the only write */
        write_as_master(&b, next);
        assert_int_equal(stored(&b)->copies, 0);
        bench_done(&b);
}

static void a_record_that_cannot_be_read_promises_nothing(void **state)
{
        struct bench b;

        (void)state;
        start(&b);
        bench_stop(&b, 1);
        bench_wait(&b, 4 * BENCH_ELECTION);
        overwrite(&b, SERVICE_KEY_SYNC, "service0", "?");
        b.machines[2].status.streaming = false;
        bench_feed(&b, 2, (struct node_event){ .type = NODE_HANDS_STATUS });
        bench_wait(&b, 3 * BENCH_TTL);
        assert_true(sync_exists(stored(&b)) && stored(&b)->members == 0);
        assert_int_equal(bench_view(&b, 2).lease, FAILOVER_LEASE_FREE);
        bench_done(&b);
}

static void asynchronous_replication_leaves_no_record_and_the_next_one_begins_unprotected(
        void **state)
{
        struct bench b;

        (void)state;
        start(&b);
        set_policy(&b, (struct sync_policy){ .mode = SYNC_ASYNC });
        run(&b, BENCH_TTL, OBEYS);
        assert_false(sync_exists(stored(&b)));
        assert_spans(&b, 2, 1);
        set_policy(&b, (struct sync_policy){ SYNC_SYNC, .number = 1 });
        run(&b, BENCH_TTL, OBEYS);
        assert_spans(&b, 3, 2);
        bench_done(&b);
}

/* The time without a standby may have begun on another machine. */
static void a_clock_that_is_behind_makes_up_no_length(void **state)
{
        char value[SERVICE_KEY_VALUE_SIZE];
        struct sync_record r;
        struct bench b;

        (void)state;
        start(&b);
        r = *stored(&b);
        r.copies = 0;
        r.since = b.now.usec + USEC_PER_SEC;
        service_sync_print(&r, value);
        overwrite(&b, SERVICE_KEY_SYNC, "service0", value);
        run(&b, TICK * 2, OBEYS);
        assert_spans(&b, 2, 2);
        assert_int_equal(told_of(&b, "protected").took, 0);
        bench_done(&b);
}

static void run_until(struct bench *b, node_id node, enum failover_state state)
{
        for (usec_t waited = 0; bench_view(b, node).state != state; waited += TICK) {
                assert_true(waited < 10 * BENCH_TTL);
                bench_forget(b);
                bench_feed(b, node, (struct node_event){ .type = NODE_HANDS_STATUS });
                bench_wait(b, TICK);
        }
}

/* The account of a takeover is only in the memory of @node until it has been promoted. */
static enum failover_certainty reboot_during_promotion(struct bench *b, node_id node)
{
        struct service_change change;

        b->machines[node].endless = FAILOVER_STEP_PROMOTE;
        run_until(b, node, FAILOVER_PROMOTING);
        bench_stop(b, node);
        b->machines[node].endless = FAILOVER_STEP_NONE;
        bench_run(b, node, false);
        run_until(b, node, FAILOVER_MASTER);
        assert_true(service_change_parse(service_at(b, node)->changes.pending, &change));
        return change.account.certainty;
}

static void a_reboot_of_the_successor_does_not_hide_commits_that_skipped_it(void **state)
{
        struct bench b;

        (void)state;
        start(&b);
        (void)snprintf(b.machines[1].status.escape, sizeof(b.machines[1].status.escape),
                       "a setting skips the standby");
        run(&b, BENCH_TTL, OBEYS);
        bench_stop(&b, 1);
        assert_int_equal(reboot_during_promotion(&b, 2), CERTAINTY_NONE);
        bench_done(&b);
}

static void a_master_that_reboots_twice_raises_no_doubt(void **state)
{
        struct bench b;

        (void)state;
        start(&b);
        bench_stop(&b, 2);
        bench_stop(&b, 1);
        bench_run(&b, 1, false);
        assert_int_equal(reboot_during_promotion(&b, 1), CERTAINTY_SAME_NODE);
        bench_done(&b);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(
                        the_history_has_each_time_without_a_standby_once_and_with_its_length),
                cmocka_unit_test(a_new_order_or_a_new_process_is_no_new_promise),
                cmocka_unit_test(an_unknown_client_that_can_acknowledge_ends_the_protection),
                cmocka_unit_test(the_database_is_told_at_once_and_then_until_it_answers),
                cmocka_unit_test(a_write_that_comes_late_changes_nothing),
                cmocka_unit_test(a_master_that_commits_alone_on_a_pledge_can_store_nothing_else),
                cmocka_unit_test(a_record_that_cannot_be_read_promises_nothing),
                cmocka_unit_test(
                        asynchronous_replication_leaves_no_record_and_the_next_one_begins_unprotected),
                cmocka_unit_test(a_clock_that_is_behind_makes_up_no_length),
                cmocka_unit_test(a_reboot_of_the_successor_does_not_hide_commits_that_skipped_it),
                cmocka_unit_test(a_master_that_reboots_twice_raises_no_doubt),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
