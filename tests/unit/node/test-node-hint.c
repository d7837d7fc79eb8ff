/* Hints among whole members: what evidence shortens, and that lies, however many, end nothing. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "tests/lib/node-rig.h"

static void hint(struct bench *b, node_id node, node_id about, enum gossip_evidence evidence)
{
        bench_feed(b, node,
                   (struct node_event){ .type = NODE_HINT, .from = about, .evidence = evidence });
}

static enum raft_role role(const struct bench *b, node_id node)
{
        return raft_role(node_raft(b->machines[node].node));
}

static void weak_hints_are_no_reason_to_ask_for_votes(void **state)
{
        struct bench b;

        (void)state;
        bench_start(&b, &(struct bench_setup){ 0 });
        bench_lead(&b, 3);
        bench_isolate(&b, 1, true);
        for (unsigned e = 0; e < GOSSIP_IS_CONFIRMED; e++)
                hint(&b, 1, 3, e);
        assert_int_equal(role(&b, 1), RAFT_FOLLOWER);
        hint(&b, 1, 2, GOSSIP_IS_DEAD);
        assert_int_equal(role(&b, 1), RAFT_FOLLOWER);
        hint(&b, 1, 3, GOSSIP_IS_CONFIRMED);
        assert_int_equal(role(&b, 1), RAFT_PRE_CANDIDATE);
        bench_done(&b);
}

static void leader_that_died_is_replaced_without_a_time_out(void **state)
{
        struct bench b;

        (void)state;
        bench_start(&b, &(struct bench_setup){ 0 });
        bench_lead(&b, 3);
        bench_stop(&b, 3);
        hint(&b, 1, 3, GOSSIP_IS_REFUSED);
        hint(&b, 2, 3, GOSSIP_IS_REFUSED);
        bench_wait(&b, BENCH_HEARTBEAT); /* the first one asks again */
        assert_true(role(&b, 1) == RAFT_LEADER || role(&b, 2) == RAFT_LEADER);
        bench_done(&b);
}

/* Whether node 1 believes that the leader, node 3, is gone; a moment later it has heard it again. */
static bool believes(struct bench *b)
{
        bool ret;

        hint(b, 1, 3, GOSSIP_IS_REFUSED);
        ret = role(b, 1) == RAFT_PRE_CANDIDATE;
        bench_wait(b, 3 * BENCH_HEARTBEAT);
        assert_int_equal(raft_leader(node_raft(b->machines[1].node)), 3);
        return ret;
}

static void liars_are_believed_some_times_and_then_seldom(void **state)
{
        unsigned n = 0;
        struct bench b;

        (void)state;
        bench_start(&b, &(struct bench_setup){ 0 });
        bench_lead(&b, 3);
        while (believes(&b))
                assert_true(++n < 20);
        assert_true(n >= 4); /* who dies twice is not believed to live */
        bench_wait(&b, 8 * BENCH_ELECTION); /* the attempts took the rest of the ten */
        assert_true(believes(&b));
        assert_false(believes(&b));
        bench_done(&b);
}

static void storm_of_lies_ends_no_lease(void **state)
{
        uint64_t epoch;
        struct bench b;

        (void)state;
        bench_start(&b, &(struct bench_setup){ 0 });
        bench_lead(&b, 1);
        bench_master(&b, 1);
        epoch = bench_lease(&b, 3)->epoch;
        bench_forget(&b);
        for (unsigned i = 0; i < 2000; i++) {
                for (node_id id = 1; id <= 3; id++)
                        for (node_id about = 1; about <= 3; about++)
                                hint(&b, id, about, i % GOSSIP_EVIDENCES);
                bench_wait(&b, 10 * USEC_PER_MSEC);
                assert_true(bench_view(&b, 1).holds);
        }
        assert_int_equal(bench_lease(&b, 3)->epoch, epoch);
        for (node_id id = 1; id <= 3; id++)
                assert_int_equal(bench_count_notes(&b, id, NODE_NOTE_MOVED), 0);
        bench_done(&b);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(weak_hints_are_no_reason_to_ask_for_votes),
                cmocka_unit_test(leader_that_died_is_replaced_without_a_time_out),
                cmocka_unit_test(liars_are_believed_some_times_and_then_seldom),
                cmocka_unit_test(storm_of_lies_ends_no_lease),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
