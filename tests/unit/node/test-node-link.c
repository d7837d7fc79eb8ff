/* Broken links: who knows of them, and who leads in spite of them. Node 1 is the master. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "election/base/memory.h"
#include "tests/lib/node-rig.h"

#define NOTICED (12 * USEC_PER_SEC) /* two probes */
#define ONE_WAY (20 * USEC_PER_MSEC)

enum { MILESTONE_BYTES = 17 }; /* the kind of an extension follows */

static int start(void **state)
{
        struct bench *b = must_alloc(1, sizeof(*b));

        bench_start(b, &(struct bench_setup){ .suspend_timeout = 60 * USEC_PER_SEC });
        bench_lead(b, 2);
        bench_master(b, 1);
        bench_wait(b, BENCH_TTL);
        bench_forget(b);
        *state = b;
        return 0;
}

static int stop(void **state)
{
        bench_done(*state);
        free(*state);
        return 0;
}

static enum node_link_state link_at(const struct bench *b, node_id at, node_id one, node_id other)
{
        return node_link_view(b->machines[at].node, one, other).state;
}

static struct failover_prospect readiness_at(const struct bench *b, node_id at)
{
        const struct failover_voters voters = { .quorum = 2, .is_up = { false, true, true, true } };
        struct failover_prospect readiness;

        node_foresee(b->machines[at].node, 0, bench_clock(b, at), &voters, &readiness);
        return readiness;
}

static void link_that_works_one_way_is_down_and_bars_a_failover(void **state)
{
        struct bench *b = *state;

        assert_int_equal(link_at(b, 1, 2, 3), NODE_LINK_UP);
        assert_int_equal(readiness_at(b, 1).successor, 2);

        b->cut[3][2] = true;
        bench_wait(b, NOTICED);
        for (node_id at = 1; at <= 3; at++)
                assert_int_equal(link_at(b, at, 2, 3), NODE_LINK_DOWN);
        assert_int_equal(readiness_at(b, 1).successor, NODE_NOBODY);
        assert_non_null(strstr(readiness_at(b, 1).reason, "cannot reach each other"));

        b->cut[3][2] = false;
        bench_wait(b, BENCH_TTL);
        assert_int_equal(readiness_at(b, 1).successor, 2);
}

static bool is_large_for_the_witness(struct bench *b, node_id from, node_id to,
                                     const uint8_t *bytes, size_t n)
{
        (void)b;
        (void)bytes;
        return from == 2 && to == 3 && n > PACKET_BYTES_MAX;
}

static void link_that_drops_large_packets_bars_a_failover(void **state)
{
        struct bench *b = *state;

        b->catches = is_large_for_the_witness;
        bench_wait(b, NOTICED);
        assert_int_equal(link_at(b, 1, 2, 3), NODE_LINK_DROPS_LARGE);
        assert_non_null(strstr(readiness_at(b, 1).reason, "MTU"));

        b->catches = NULL;
        bench_wait(b, BENCH_TTL);
        assert_int_equal(readiness_at(b, 1).successor, 2);
}

static void member_that_reaches_everybody_gets_the_lead(void **state)
{
        struct bench *b = *state;
        uint64_t epoch = bench_view(b, 1).epoch;

        b->cut[1][2] = b->cut[2][1] = true;
        bench_wait(b, NOTICED);
        assert_true(node_is_leader(b->machines[3].node));
        assert_int_equal(bench_view(b, 1).state, FAILOVER_MASTER);
        assert_int_equal(bench_view(b, 1).epoch, epoch);
}

static void await_leader(struct bench *b, node_id id, usec_t limit)
{
        for (usec_t waited = 0; !node_is_leader(b->machines[id].node); waited += BENCH_HEARTBEAT) {
                assert_true(waited < limit);
                bench_wait(b, BENCH_HEARTBEAT);
        }
}

static void leader_that_is_elected_again_gives_way_before_the_lease_ends(void **state)
{
        struct bench *b = *state;

        b->cut[1][2] = b->cut[2][1] = true;
        await_leader(b, 3, NOTICED);

        bench_stop(b, 3);
        bench_wait(b, 2 * BENCH_ELECTION);
        b->cut[1][3] = true;
        bench_run(b, 3, false);
        await_leader(b, 2, USEC_PER_SEC);
        b->cut[1][3] = false;
        await_leader(b, 3, BENCH_TTL);
}

static void hub_of_a_star_is_elected_although_its_log_is_behind(void **state)
{
        struct bench *b = must_alloc(1, sizeof(*b));

        *state = b;
        bench_start(b, &(struct bench_setup){ .n_nodes = 5 });
        bench_lead(b, 1);
        bench_master(b, 1);
        bench_isolate(b, 3, true);
        bench_wait(b, NOTICED);
        assert_true(raft_index_last(b->machines[3].node->raft) <
                    raft_index_last(b->machines[2].node->raft));

        bench_stop(b, 1);
        bench_stop(b, 5);
        bench_isolate(b, 3, false);
        b->cut[2][4] = b->cut[4][2] = true;
        bench_wait(b, NOTICED);
        assert_true(node_is_leader(b->machines[3].node));
        assert_int_equal(bench_view(b, 2).state, FAILOVER_MASTER);
}

/* Messages that are under way on links with a long round trip. */
struct distance {
        struct buffer letters;
        node_set unmeasured; /* these talk, but their announcements to each other are lost */
};

static bool takes_time(struct bench *b, node_id from, node_id to, const uint8_t *bytes, size_t n)
{
        struct distance *d = b->catcher;

        if (node_set_has(d->unmeasured, from) && node_set_has(d->unmeasured, to) &&
            n > MILESTONE_BYTES && bytes[0] == NODE_MESSAGE_MILESTONE &&
            bytes[MILESTONE_BYTES] == NODE_EXTENSION_PRESENCE)
                return true;
        buffer_put_u8(&d->letters, from);
        buffer_put_u8(&d->letters, to);
        buffer_put_blob(&d->letters, bytes, n);
        return true;
}

static void wait_at_a_distance(struct bench *b, struct distance *d, usec_t length)
{
        b->catches = takes_time;
        b->catcher = d;
        for (usec_t waited = 0; waited < length; waited += ONE_WAY) {
                struct buffer letters = d->letters;

                d->letters = (struct buffer){ 0 };
                bench_wait(b, ONE_WAY);
                for (struct reader r = reader_of(letters.bytes, letters.n); r.n > 0;) {
                        node_id from = reader_get_u8(&r), to = reader_get_u8(&r);
                        size_t n;
                        const uint8_t *bytes = reader_get_blob(&r, &n);

                        bench_message(b, from, to, bytes, n);
                }
                buffer_done(&letters);
                bench_forget(b);
        }
}

static void link_without_a_measurement_does_not_count_as_short(void **state)
{
        struct bench *b = *state;
        struct distance d = { 0 };
        node_id leader, restarted, third;
        uint64_t term;

        wait_at_a_distance(b, &d, NOTICED);
        leader = raft_leader(b->machines[1].node->raft);
        term = raft_term(b->machines[1].node->raft);
        restarted = leader == 3 ? 2 : 3;
        third = leader == 1 ? 2 : 1;

        d.unmeasured = node_set_of(restarted) | node_set_of(third);
        bench_stop(b, restarted);
        bench_run(b, restarted, false);
        node_presence_restarted(b->machines[third].node, restarted);
        wait_at_a_distance(b, &d, NOTICED);
        buffer_done(&d.letters);
        assert_true(node_link_works(b->machines[leader].node, third, restarted));
        assert_int_equal(node_link_view(b->machines[leader].node, third, restarted).round_trip, 0);
        assert_int_equal(raft_term(b->machines[leader].node->raft), term);
}

#define TEST(f) cmocka_unit_test_setup_teardown(f, start, stop)

int main(void)
{
        const struct CMUnitTest tests[] = {
                TEST(link_that_works_one_way_is_down_and_bars_a_failover),
                TEST(link_that_drops_large_packets_bars_a_failover),
                TEST(member_that_reaches_everybody_gets_the_lead),
                TEST(leader_that_is_elected_again_gives_way_before_the_lease_ends),
                TEST(link_without_a_measurement_does_not_count_as_short),
                cmocka_unit_test_teardown(hub_of_a_star_is_elected_although_its_log_is_behind,
                                          stop),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
