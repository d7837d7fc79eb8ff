/* Full disks: what is left on them is kept for leases, and whoever has room leads. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "tests/lib/node-rig.h"

static void tell_space(struct bench *b, node_id node, bool has_room)
{
        bench_feed(b, node, (struct node_event){ .type = NODE_SPACE, .ok = has_room });
}

/* What becomes of a write through @node. */
static enum node_outcome write(struct bench *b, node_id node)
{
        const struct store_key_command key = { .action = STORE_SET, .path = "/a", .value = "x" };
        uint64_t request = bench_write(b, node, &key);

        for (int i = 0; i < 100 && !bench_answer(b, request); i++)
                bench_wait(b, BENCH_HEARTBEAT);
        assert_non_null(bench_answer(b, request));
        return bench_answer(b, request)->effect.outcome;
}

static node_id leader_of(const struct bench *b)
{
        for (node_id id = 1; id <= BENCH_NODES_MAX; id++)
                if (b->machines[id].node &&
                    raft_role(node_raft(b->machines[id].node)) == RAFT_LEADER)
                        return id;
        return NODE_NOBODY;
}

static void start(struct bench *b, unsigned n_nodes)
{
        bench_start(b, &(struct bench_setup){ .n_nodes = n_nodes });
        bench_lead(b, 1);
}

static void full_majority_stops_writes_but_no_lease(void **state)
{
        struct bench b;
        uint64_t epoch;

        (void)state;
        start(&b, 3);
        bench_master(&b, 1);
        epoch = bench_lease(&b, 1)->epoch;
        tell_space(&b, 2, false);
        tell_space(&b, 3, false);
        bench_wait(&b, 2 * BENCH_HEARTBEAT);
        assert_int_equal(write(&b, 1), NODE_FULL);
        assert_int_equal(write(&b, 2), NODE_FULL);

        bench_wait(&b, 3 * BENCH_TTL);
        assert_int_equal(leader_of(&b), 1);
        assert_true(bench_view(&b, 1).holds);
        assert_int_equal(bench_lease(&b, 1)->epoch, epoch);

        tell_space(&b, 3, true);
        bench_wait(&b, 2 * BENCH_HEARTBEAT);
        assert_int_equal(write(&b, 1), NODE_OK);
        bench_done(&b);
}

static void orders_are_taken_on_full_disks(void **state)
{
        struct bench b;
        uint64_t request;

        (void)state;
        start(&b, 3);
        bench_master(&b, 1);
        for (node_id id = 1; id <= 3; id++)
                tell_space(&b, id, false);
        bench_wait(&b, 2 * BENCH_HEARTBEAT);
        assert_int_equal(write(&b, 3), NODE_FULL);
        request = bench_order(&b, 3, NODE_ORDER_SWITCHOVER, 2);
        bench_wait(&b, 2 * BENCH_HEARTBEAT);
        assert_int_equal(bench_answer(&b, request)->effect.outcome, NODE_OK);
        bench_master(&b, 2);
        bench_done(&b);
}

static void lease_of_a_dead_master_ends_on_full_disks(void **state)
{
        struct bench b;

        (void)state;
        start(&b, 3);
        bench_master(&b, 1);
        for (node_id id = 1; id <= 3; id++)
                tell_space(&b, id, false);
        bench_stop(&b, 1);
        bench_master(&b, 2);
        bench_done(&b);
}

static void full_member_stops_writes_only_when_it_is_needed(void **state)
{
        struct bench b;

        (void)state;
        start(&b, 3);
        tell_space(&b, 2, false);
        bench_wait(&b, 2 * BENCH_HEARTBEAT);
        assert_int_equal(write(&b, 1), NODE_OK);
        bench_stop(&b, 3);
        bench_wait(&b, 2 * BENCH_ELECTION);
        assert_int_equal(write(&b, 1), NODE_FULL);
        bench_run(&b, 3, false);
        bench_wait(&b, 2 * BENCH_HEARTBEAT);
        assert_int_equal(write(&b, 1), NODE_OK);
        bench_done(&b);
}

static void full_leader_hands_over_to_who_has_room(void **state)
{
        struct bench b;

        (void)state;
        start(&b, 5);
        for (node_id id = 2; id <= 4; id++)
                tell_space(&b, id, false);
        bench_wait(&b, 2 * BENCH_HEARTBEAT);
        tell_space(&b, 1, false);
        bench_wait(&b, BENCH_ELECTION);
        assert_int_equal(leader_of(&b), 5);
        assert_int_equal(write(&b, 5), NODE_FULL); /* it alone is no majority */
        tell_space(&b, 2, true);
        tell_space(&b, 3, true);
        bench_wait(&b, 2 * BENCH_HEARTBEAT);
        assert_int_equal(write(&b, 4), NODE_OK);
        bench_done(&b);
}

static void leader_stays_where_nobody_has_room(void **state)
{
        struct bench b;
        uint64_t term;

        (void)state;
        start(&b, 3);
        tell_space(&b, 2, false);
        tell_space(&b, 3, false);
        bench_wait(&b, 2 * BENCH_HEARTBEAT);
        tell_space(&b, 1, false);
        term = raft_term(node_raft(b.machines[1].node));
        bench_wait(&b, 20 * USEC_PER_SEC);
        assert_int_equal(leader_of(&b), 1);
        assert_int_equal(raft_term(node_raft(b.machines[1].node)), term);
        /* As soon as one has room, it leads. */
        tell_space(&b, 3, true);
        bench_wait(&b, BENCH_ELECTION);
        assert_int_equal(leader_of(&b), 3);
        bench_done(&b);
}

/* How often leadership was handed on since the start. */
static unsigned count_transfers(const struct bench *b)
{
        unsigned n = 0;

        for (size_t i = 0; i < b->n_seen; i++)
                n += b->seen[i].effect.type == NODE_NOTE &&
                     b->seen[i].effect.note.type == NODE_NOTE_RAFT &&
                     b->seen[i].effect.note.raft == RAFT_NOTE_TRANSFER_STARTED;
        return n;
}

/* A new leader hears from one before the other: what the second will say is not known yet. */
static void leadership_does_not_go_round_among_full_disks(void **state)
{
        struct bench b;

        (void)state;
        bench_start(&b, &(struct bench_setup){ .n_nodes = 5 });
        for (node_id id = 1; id <= 5; id++)
                tell_space(&b, id, false);
        bench_wait(&b, 10 * BENCH_ELECTION);
        assert_int_not_equal(leader_of(&b), NODE_NOBODY);
        assert_int_equal(count_transfers(&b), 0);
        bench_done(&b);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(full_majority_stops_writes_but_no_lease),
                cmocka_unit_test(orders_are_taken_on_full_disks),
                cmocka_unit_test(lease_of_a_dead_master_ends_on_full_disks),
                cmocka_unit_test(full_member_stops_writes_only_when_it_is_needed),
                cmocka_unit_test(full_leader_hands_over_to_who_has_room),
                cmocka_unit_test(leader_stays_where_nobody_has_room),
                cmocka_unit_test(leadership_does_not_go_round_among_full_disks),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
