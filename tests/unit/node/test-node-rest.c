/* An idle cluster saves messages, and any trouble ends that. Node 1 is the master and leads. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

#include <cmocka.h>

#include "election/base/memory.h"
#include "tests/lib/node-rig.h"

enum { ROUNDS = 10 };

static int start(void **state)
{
        struct bench *b = must_alloc(1, sizeof(*b));

        bench_start(b, &(struct bench_setup){ .rests = true });
        bench_lead(b, 1);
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

static const struct raft *raft_of(const struct bench *b, node_id id)
{
        return node_raft(b->machines[id].node);
}

/* At how many different times anybody sends anything to @to. */
static unsigned count_wake_ups(const struct bench *b, node_id to)
{
        struct instant last = INSTANT_NEVER;
        unsigned n = 0;

        assert_true(b->n_seen < BENCH_SEEN_MAX);
        for (const struct bench_seen *s = b->seen; s < b->seen + b->n_seen; s++) {
                if (s->effect.type != NODE_SEND || s->effect.to != to || s->at.usec == last.usec)
                        continue;
                last = s->at;
                n++;
        }
        return n;
}

static uint64_t appends_to_2_within(struct bench *b, usec_t length)
{
        uint64_t before = raft_traffic(raft_of(b, 2)).n_received;

        bench_wait(b, length);
        return raft_traffic(raft_of(b, 2)).n_received - before;
}

static void all_idle_messages_travel_with_the_renewals(void **state)
{
        struct bench *b = *state;

        bench_wait(b, BENCH_RENEW * 4 * ROUNDS);
        for (node_id id = 1; id <= 3; id++) {
                assert_int_equal(count_wake_ups(b, id), 4 * ROUNDS);
                assert_int_equal(bench_count_notes(b, id, NODE_NOTE_ROLE), 0);
        }
}

static void resting_leader_calls_nobody_silent(void **state)
{
        struct bench *b = *state;

        for (usec_t t = 0; t < 2 * BENCH_RENEW; t += USEC_PER_MSEC) {
                bench_wait(b, USEC_PER_MSEC);
                bench_feed(b, 1, (struct node_event){ .type = NODE_TIMEOUT });
                assert_false(raft_peer_view(raft_of(b, 1), 2).is_silent);
                assert_true(raft_peer_view(raft_of(b, 1), 2).caught_up);
        }
}

static void member_that_does_not_answer_ends_the_rest(void **state)
{
        struct bench *b = *state;

        bench_isolate(b, 3, true);
        bench_wait(b, BENCH_RENEW + BENCH_ELECTION);
        assert_true(raft_peer_view(raft_of(b, 1), 3).is_silent);
        assert_true(appends_to_2_within(b, ROUNDS * BENCH_HEARTBEAT) >= ROUNDS);
}

static void member_of_an_earlier_version_ends_the_rest(void **state)
{
        struct bench *b = *state;

        b->config.rests = false;
        bench_stop(b, 3);
        bench_run(b, 3, false);
        bench_wait(b, USEC_PER_SEC);
        assert_true(appends_to_2_within(b, ROUNDS * BENCH_HEARTBEAT) >= ROUNDS);
        assert_int_equal(raft_leader(raft_of(b, 3)), 1);
}

/* Returns how long the others take to miss it. */
static usec_t lose_leader(struct bench *b)
{
        struct instant lost = b->now;

        bench_isolate(b, 1, true);
        while (raft_leader(raft_of(b, 2)) == 1)
                bench_wait(b, USEC_PER_MSEC);
        return instant_until(b->now, lost);
}

static void idle_leader_is_missed_one_pause_later_at_most(void **state)
{
        struct bench *b = *state;

        assert_true(lose_leader(b) <= BENCH_RENEW + 2 * BENCH_ELECTION);
        bench_wait(b, BENCH_RENEW);
        assert_int_not_equal(raft_role(raft_of(b, 1)), RAFT_LEADER);
}

static void busy_leader_is_missed_as_soon_as_ever(void **state)
{
        const struct store_key_command c = { .action = STORE_SET, .path = "/a", .value = "b" };
        struct bench *b = *state;

        for (unsigned i = 0; i < ROUNDS; i++) {
                (void)bench_write(b, 2, &c);
                bench_wait(b, 2 * BENCH_HEARTBEAT);
        }
        assert_true(appends_to_2_within(b, 2 * BENCH_HEARTBEAT) >= 2);
        assert_true(lose_leader(b) <= 2 * BENCH_ELECTION);
}

#define TEST(f) cmocka_unit_test_setup_teardown(f, start, stop)

int main(void)
{
        const struct CMUnitTest tests[] = {
                TEST(all_idle_messages_travel_with_the_renewals),
                TEST(resting_leader_calls_nobody_silent),
                TEST(member_that_does_not_answer_ends_the_rest),
                TEST(member_of_an_earlier_version_ends_the_rest),
                TEST(idle_leader_is_missed_one_pause_later_at_most),
                TEST(busy_leader_is_missed_as_soon_as_ever),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
