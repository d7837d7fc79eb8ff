/* A member that stops or is drained gives the leadership of the log away, if that can work. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "tests/lib/etcd-rig.h"

#define LENGTH (10 * BENCH_TTL)

enum { LEADER = 1, ATTEMPTS = 3 };

/* The leader is master too. */
static struct bench *start_with(void **state, const struct bench_setup *setup)
{
        struct bench *b = &((struct etcd_bench *)*state)->b;

        bench_start(b, setup);
        bench_lead(b, LEADER);
        if (setup->has_database) {
                bench_wait(b, BENCH_TTL);
                (void)bench_order(b, LEADER, NODE_ORDER_BOOTSTRAP, NODE_NOBODY);
        }
        bench_master(b, LEADER);
        bench_wait(b, BENCH_TTL);
        bench_forget(b);
        return b;
}

static struct bench *start(void **state)
{
        return start_with(state, &(struct bench_setup){ 0 });
}

static void drain(struct bench *b, enum failover_drain kind, uint64_t spared)
{
        const struct node_order order = {
                .type = NODE_ORDER_DRAIN, .drain = kind, .spared = spared, .length = LENGTH
        };

        bench_feed(
                b, LEADER,
                (struct node_event){ .type = NODE_ORDER, .request = ++b->request, .order = order });
}

static bool is_settled(const struct bench *b)
{
        return node_drain_view(b->machines[LEADER].node).is_settled;
}

static node_id leader_known_to(const struct bench *b, node_id node)
{
        return raft_leader(node_raft(b->machines[node].node));
}

static size_t count_attempts(const struct bench *b)
{
        size_t n = 0;

        assert_true(b->n_seen < BENCH_SEEN_MAX);
        for (const struct bench_seen *s = b->seen; s < b->seen + b->n_seen; s++)
                n += s->effect.type == NODE_NOTE && s->effect.note.type == NODE_NOTE_RAFT &&
                     s->effect.note.raft == RAFT_NOTE_TRANSFER_STARTED;
        return n;
}

static bool is_call_to_campaign(struct bench *b, node_id from, node_id to, const uint8_t *bytes,
                                size_t n)
{
        struct raft_entry entries[RAFT_APPEND_ENTRIES_MAX];
        struct reader r = reader_of(bytes, n);
        struct raft_message m;

        (void)b, (void)from, (void)to;
        return reader_get_u8(&r) == NODE_MESSAGE_RAFT && raft_message_decode(&r, entries, &m) &&
               m.type == RAFT_TIMEOUT_NOW;
}

static void leader_that_ends_is_replaced_at_once_by_a_member_that_answers(void **state)
{
        struct bench *b = start(state);

        bench_feed(b, 3, (struct node_event){ .type = NODE_RESIGN });
        assert_int_equal(leader_known_to(b, 3), LEADER);
        bench_stop(b, 2);
        bench_wait(b, 4 * BENCH_ELECTION);
        bench_feed(b, LEADER, (struct node_event){ .type = NODE_RESIGN });
        assert_int_equal(leader_known_to(b, 3), 3);
}

/* An election would delay the release and the next grant. */
static void drain_moves_the_services_first_and_the_leadership_last(void **state)
{
        struct bench *b = start(state);
        const struct node_effect *removal;

        b->machines[LEADER].endless = FAILOVER_STEP_ADDRESS_REMOVE;
        drain(b, FAILOVER_DRAIN_STOP, 0);
        bench_wait(b, BENCH_ELECTION);
        assert_int_equal(count_attempts(b), 0);
        assert_false(is_settled(b));
        removal = &bench_last(b, LEADER, NODE_RUN)->effect;
        bench_feed(b, LEADER,
                   (struct node_event){ .type = NODE_HANDS_DONE,
                                        .id = removal->run.id,
                                        .epoch = removal->epoch,
                                        .ok = true });
        bench_master(b, 2);
        bench_wait(b, BENCH_ELECTION);
        assert_int_not_equal(leader_known_to(b, 2), LEADER);
        assert_true(is_settled(b));
}

/* A leader takes no proposals while it hands over. */
static void nothing_is_attempted_if_no_voter_keeps_up(void **state)
{
        struct bench *b = start(state);

        bench_stop(b, 2);
        bench_stall(b, 3, true);
        (void)bench_write(
                b, LEADER,
                &(struct store_key_command){ .action = STORE_SET, .path = "/key", .value = "" });
        bench_wait(b, 4 * BENCH_ELECTION);
        assert_true(raft_is_ready(node_raft(b->machines[LEADER].node)));
        bench_feed(b, LEADER, (struct node_event){ .type = NODE_RESIGN });
        drain(b, FAILOVER_DRAIN_STOP, 1);
        assert_true(is_settled(b));
        assert_int_equal(count_attempts(b), 0);
}

static void each_drain_makes_three_attempts_and_then_ends_anyway(void **state)
{
        struct bench *b = start(state);

        b->catches = is_call_to_campaign;
        for (unsigned round = 0; round < 2; round++) {
                bench_forget(b);
                drain(b, FAILOVER_DRAIN_STOP, 1);
                for (size_t n = 1; n <= ATTEMPTS; n++) {
                        assert_int_equal(count_attempts(b), n);
                        assert_false(is_settled(b));
                        bench_wait(b, node_election_timeout(b->machines[LEADER].node));
                }
                assert_true(is_settled(b));
                bench_wait(b, BENCH_TTL);
                assert_int_equal(count_attempts(b), ATTEMPTS);
        }
}

/* The bench fails a test in which a deadline stays in the past: the daemon would spin. */
static void drain_that_is_called_off_leaves_no_deadline_behind(void **state)
{
        struct bench *b = start(state);

        b->catches = is_call_to_campaign;
        drain(b, FAILOVER_DRAIN_STOP, 1);
        drain(b, FAILOVER_DRAIN_NONE, 0);
        bench_wait(b, BENCH_TTL);
        assert_int_equal(count_attempts(b), 1);
}

/* The master stays for lack of a successor, and so hands over the leadership. Then its database crashes. */
static void attempts_pause_while_a_service_is_busy_again(void **state)
{
        struct bench *b = start_with(state, &(struct bench_setup){ .has_database = true });
        struct node_database_status *status = &b->machines[LEADER].status;

        bench_stop(b, 2);
        bench_wait(b, BENCH_TTL);
        b->catches = is_call_to_campaign;
        drain(b, FAILOVER_DRAIN_MOVE, 0);
        assert_int_equal(count_attempts(b), 1);
        b->machines[LEADER].mute_hands = true;
        status->state = FAILOVER_DATABASE_CRASHED;
        status->healthy = false;
        bench_feed(b, LEADER, (struct node_event){ .type = NODE_HANDS_STATUS, .status = status });
        assert_int_not_equal(bench_view(b, LEADER).state, FAILOVER_MASTER);
        bench_wait(b, 2 * BENCH_ELECTION);
        assert_int_equal(count_attempts(b), 1);
        assert_false(is_settled(b));
}

#define TEST(f) cmocka_unit_test_setup_teardown(f, etcd_bench_setup, etcd_bench_teardown)

int main(void)
{
        const struct CMUnitTest tests[] = {
                TEST(leader_that_ends_is_replaced_at_once_by_a_member_that_answers),
                TEST(drain_moves_the_services_first_and_the_leadership_last),
                TEST(nothing_is_attempted_if_no_voter_keeps_up),
                TEST(each_drain_makes_three_attempts_and_then_ends_anyway),
                TEST(drain_that_is_called_off_leaves_no_deadline_behind),
                TEST(attempts_pause_while_a_service_is_busy_again),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
