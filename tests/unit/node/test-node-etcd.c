/* What a member that uses an etcd makes of its own disk, and of a log that differs from it. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

#include <cmocka.h>

#include "tests/lib/etcd-rig.h"

/* Only node 1 runs. */
static void start_with_etcd(struct bench *b)
{
        bench_start(b, &(struct bench_setup){ .n_nodes = 2, .n_services = 1, .n_candidates = 2 });
        bench_stop(b, 1);
        bench_stop(b, 2);
        b->config.has_etcd = true;
        bench_run(b, 1, false);
}

/* etcd's log ends with an entry of node 2 that follows @before. Its head names no disk. */
static void read_entry_of_node_2(struct bench *b, struct etcd_mark before)
{
        struct buffer list = { 0 }, batch = { 0 }, text = { 0 };
        struct etcd_head head = { .term = etcd_term_after(b->machines[1].term, 2, 1),
                                  .version = 1 };
        struct etcd_pair pairs[2] = { { .key = ETCD_KEY_HEAD, .revision = 1, .version = 1 } };
        const struct etcd_answer answer = {
                .outcome = ETCD_CONFLICT, .place = 1, .pairs = pairs, .n_pairs = 2
        };

        etcd_entry_put(&list, RAFT_ENTRY_NOOP, NULL, 0);
        head.index = etcd_batch_encode(before, head.term, reader_of(list.bytes, list.n), &batch);
        etcd_head_encode(&head, &text);
        pairs[0].value = text.bytes;
        pairs[0].n = text.n;
        etcd_log_key(head.index, pairs[1].key);
        pairs[1].value = batch.bytes;
        pairs[1].n = batch.n;
        bench_feed(b, 1, (struct node_event){ .type = NODE_ETCD_ANSWERED, .answer = &answer });
        buffer_done(&list);
        buffer_done(&batch);
        buffer_done(&text);
}

static void take_entry_of_node_2(struct bench *b)
{
        struct node *n = b->machines[1].node;
        struct etcd_mark end = node_log_end(n);

        n->presences[2].place = 1; /* node 2 has arrived too */
        read_entry_of_node_2(b, end);
        assert_int_equal(node_log_end(n).index, end.index + 1);
}

static void change_of_the_store_waits_for_the_others_across_a_restart(void **state)
{
        struct bench b;

        (void)state;
        start_with_etcd(&b);
        bench_stop(&b, 1);
        bench_run(&b, 1, false);
        assert_false(b.machines[1].node->etcd.has_settled);
        bench_done(&b);
}

static void entry_lost_in_a_crash_is_no_change_of_the_store(void **state)
{
        struct bench b;
        struct bench_machine *m = &b.machines[1];

        (void)state;
        start_with_etcd(&b);
        take_entry_of_node_2(&b);
        bench_stop(&b, 1);
        free((void *)m->entries[--m->n_entries].bytes);
        bench_run(&b, 1, false);
        assert_true(m->node->etcd.has_settled);
        bench_done(&b);
}

static void removed_member_leaves_a_shorter_log_alone(void **state)
{
        struct bench b;

        (void)state;
        start_with_etcd(&b);
        take_entry_of_node_2(&b);
        take_entry_of_node_2(&b);
        read_entry_of_node_2(&b, (struct etcd_mark){ 0 });
        assert_int_equal(node_etcd_view(b.machines[1].node).state, NODE_ETCD_FOREIGN);
        bench_done(&b);
}

static bool writes_after_answer(struct bench *b, usec_t delay)
{
        struct node *n = b->machines[1].node;

        for (int msec = 0; msec < 10000 && !n->etcd.is_asking; msec++)
                bench_wait(b, USEC_PER_MSEC);
        assert_true(n->etcd.is_asking);
        bench_wait(b, delay);
        take_entry_of_node_2(b);
        return node_writes_to_etcd(n, 1);
}

static void member_with_a_slow_etcd_is_no_successor(void **state)
{
        struct bench b;

        (void)state;
        start_with_etcd(&b);
        assert_true(writes_after_answer(&b, 0));
        for (int i = 0; i < 3; i++)
                assert_true(writes_after_answer(&b, BENCH_TTL / 6));
        assert_true(writes_after_answer(&b, BENCH_TTL / 4));
        assert_true(writes_after_answer(&b, BENCH_TTL / 4));
        assert_false(writes_after_answer(&b, BENCH_TTL / 4));
        assert_true(node_etcd_view(b.machines[1].node).is_slow);
        assert_true(writes_after_answer(&b, 0));
        bench_done(&b);
}

static const struct store_key_command key = { .action = STORE_SET, .path = "/k", .value = "v" };

/* Node 2 writes before each transaction of @node, until that asks for room. */
static void outrun(struct etcd_bench *e, node_id node)
{
        for (int i = 0; i < 10 && !node_etcd_is_starved(e->b.machines[node].node); i++) {
                e->members[node].link = ETCD_BENCH_HANGS;
                (void)bench_write(&e->b, node, &key);
                (void)bench_write(&e->b, 2, &key);
                etcd_bench_wait(e, 20 * USEC_PER_MSEC);
                e->members[node].link = ETCD_BENCH_WORKS;
                etcd_bench_wait(e, 10 * USEC_PER_MSEC);
        }
        e->members[node].link = ETCD_BENCH_HANGS;
        etcd_bench_wait(e, 20 * USEC_PER_MSEC);
        assert_true(node_etcd_is_starved(e->b.machines[node].node));
}

static void assert_holder_gets_room_after(struct etcd_bench *e, node_id first)
{
        uint64_t request;

        etcd_bench_start(e, 3, SYNC_ASYNC);
        outrun(e, first);
        e->members[first].link = ETCD_BENCH_WORKS;
        etcd_bench_wait(e, 50 * USEC_PER_MSEC);
        outrun(e, 1);
        request = bench_write(&e->b, 2, &key);
        etcd_bench_wait(e, 100 * USEC_PER_MSEC);
        assert_null(bench_answer(&e->b, request));
        e->members[1].link = ETCD_BENCH_WORKS;
        etcd_bench_wait(e, 100 * USEC_PER_MSEC);
        assert_non_null(bench_answer(&e->b, request));
}

static void holder_gets_room_right_after_another_member(void **state)
{
        assert_holder_gets_room_after(*state, 3);
}

static void holder_gets_room_twice_in_a_row(void **state)
{
        assert_holder_gets_room_after(*state, 1);
}

/* Node 1 writes all the time. Node 2 cannot ask for room, and its transactions take 200 ms. */
static void holders_that_are_cut_off_from_each_other_keep_their_leases(void **state)
{
        struct etcd_bench *e = *state;
        struct node_service_view second;

        bench_start(&e->b,
                    &(struct bench_setup){ .n_nodes = 2, .n_candidates = 2, .n_services = 2 });
        etcd_bench_restart(e, 1);
        etcd_bench_restart(e, 2);
        etcd_bench_wait(e, 4 * BENCH_TTL);
        (void)bench_order(&e->b, 1, NODE_ORDER_SWITCHOVER, 2);
        etcd_bench_wait(e, BENCH_TTL);
        bench_isolate(&e->b, 2, true);
        for (int i = 0; i < 50; i++) {
                const struct node *near = e->b.machines[1].node;

                e->members[2].link = ETCD_BENCH_HANGS;
                (void)bench_write(&e->b, 1, &key);
                etcd_bench_wait(e, 190 * USEC_PER_MSEC);
                e->members[2].link = ETCD_BENCH_WORKS;
                etcd_bench_wait(e, 10 * USEC_PER_MSEC);
                node_service_view(near, 1, near->now, &second);
                assert_true(second.holds);
                assert_true(bench_view(&e->b, 2).holds);
        }
}

/* A member that does not hear the holder pauses only a third of the TTL after its last renewal. */
static void room_for_a_holder_lasts_until_all_can_have_joined_in(void **state)
{
        struct etcd_bench *e = *state;
        uint64_t revision;

        etcd_bench_start(e, 3, SYNC_ASYNC);
        outrun(e, 1);
        revision = e->keys.revision;
        (void)bench_write(&e->b, 2, &key);
        etcd_bench_wait(e, BENCH_TTL * 2 / 5);
        assert_int_equal(e->keys.revision, revision);
        etcd_bench_wait(e, BENCH_TTL / 5);
        assert_true(e->keys.revision > revision);
}

/* Node 2 hears of a longer log while its first write after a move is under way, and records the move again. */
static void move_that_is_recorded_again_comes_to_an_end(void **state)
{
        struct etcd_bench *e = *state;
        struct node *n;

        etcd_bench_start(e, 2, SYNC_ASYNC);
        n = e->b.machines[2].node;
        n->etcd.has_settled = false;
        n->presences[1].log_end.index++;
        bench_feed(&e->b, 2, (struct node_event){ .type = NODE_TIMEOUT });
        assert_false(node_etcd_was_last_store(n));
        etcd_bench_wait(e, BENCH_TTL);
        assert_true(node_etcd_was_last_store(n));
}

static node_id foreseen_at(const struct etcd_bench *e, node_id node)
{
        const struct node *n = e->b.machines[node].node;
        struct failover_prospect readiness;

        node_foresee(n, 0, n->now, &(struct failover_voters){ 0 }, &readiness);
        return readiness.successor;
}

/* The master passes the reports of node 2 on, but they do not say that it has lost etcd. */
static void no_failover_is_promised_on_an_old_word_about_etcd(void **state)
{
        struct etcd_bench *e = *state;

        etcd_bench_start(e, 3, SYNC_ASYNC);
        assert_int_equal(foreseen_at(e, 3), 2);
        e->b.cut[2][3] = e->b.cut[3][2] = true;
        e->members[2].link = ETCD_BENCH_DOWN;
        etcd_bench_wait(e, 3 * BENCH_TTL);
        assert_int_equal(foreseen_at(e, 3), 3);
}

#define ETCD_TEST(f) cmocka_unit_test_setup_teardown(f, etcd_bench_setup, etcd_bench_teardown)

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(change_of_the_store_waits_for_the_others_across_a_restart),
                cmocka_unit_test(entry_lost_in_a_crash_is_no_change_of_the_store),
                cmocka_unit_test(removed_member_leaves_a_shorter_log_alone),
                cmocka_unit_test(member_with_a_slow_etcd_is_no_successor),
                ETCD_TEST(holder_gets_room_right_after_another_member),
                ETCD_TEST(holder_gets_room_twice_in_a_row),
                ETCD_TEST(holders_that_are_cut_off_from_each_other_keep_their_leases),
                ETCD_TEST(room_for_a_holder_lasts_until_all_can_have_joined_in),
                ETCD_TEST(move_that_is_recorded_again_comes_to_an_end),
                ETCD_TEST(no_failover_is_promised_on_an_old_word_about_etcd),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
