/* Direct renewals, by the rules D1 to D8. Node 1 is the master, and node 3 leads. */
#include <stdlib.h>

#include "election/base/memory.h"
#include "tests/unit/node/lease-bench.h"

static int start(void **state)
{
        struct bench *b = must_alloc(1, sizeof(*b));

        bench_start(b, &(struct bench_setup){ 0 });
        bench_lead(b, 3);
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

static void stays_master_for(struct bench *b, usec_t length)
{
        uint64_t epoch = bench_view(b, 1).epoch;

        for (usec_t t = 0; t < length; t += BENCH_RENEW) {
                bench_wait(b, BENCH_RENEW);
                assert_int_equal(bench_view(b, 1).state, FAILOVER_MASTER);
                assert_int_equal(bench_view(b, 1).epoch, epoch);
        }
}

static void master_needs_neither_a_disk_nor_a_leader(void **state)
{
        struct bench *b = *state;

        stall_disks(b, true);
        bench_stop(b, 3);
        stays_master_for(b, 5 * BENCH_TTL);
        assert_int_equal(raft_leader(node_raft(node_of(b, 1))), NODE_NOBODY);
}

static void idle_members_write_every_five_seconds(void **state)
{
        struct bench *b = *state;

        stays_master_for(b, 20 * USEC_PER_SEC);
        for (node_id id = 1; id <= 3; id++) {
                assert_in_range(bench_count(b, id, NODE_PERSIST), 3, 4);
                assert_int_equal(count_sent(b, id, NODE_EXTENSION_RELAY), 0);
        }
}

static void hung_disk_is_known_everywhere_and_its_member_stops_leading(void **state)
{
        struct bench *b = *state;

        bench_stall(b, 3, true);
        stays_master_for(b, 12 * USEC_PER_SEC);
        for (node_id id = 1; id <= 3; id++) {
                assert_true(node_disk_hangs(node_of(b, id), 3));
                assert_false(node_disk_hangs(node_of(b, id), 2));
        }
        assert_in_range(raft_leader(node_raft(node_of(b, 1))), 1, 2);
        bench_stall(b, 3, false);
        stays_master_for(b, 2 * USEC_PER_SEC);
        assert_false(node_disk_hangs(node_of(b, 1), 3));
}

static void faults_of_a_witness_are_known_everywhere_until_they_end(void **state)
{
        const struct node_faults each[] = { { .is_config_invalid = true },
                                            { .do_members_differ = true },
                                            { .has_stray_vips = { true } },
                                            { 0 } };
        struct bench *b = *state;

        for (size_t i = 0; i < sizeof(each) / sizeof(each[0]); i++) {
                node_set_faults(b->machines[3].node, &each[i]);
                stays_master_for(b, 2 * USEC_PER_SEC);
                for (node_id id = 1; id <= 2; id++) {
                        const struct node_faults *known = node_faults_of(node_of(b, id), 3);

                        assert_int_equal(known->is_config_invalid, each[i].is_config_invalid);
                        assert_int_equal(known->do_members_differ, each[i].do_members_differ);
                        assert_memory_equal(known->has_stray_vips, each[i].has_stray_vips,
                                            sizeof(known->has_stray_vips));
                }
        }
}

static void new_position_is_known_without_the_log_and_logged_once(void **state)
{
        struct node_database_status status = { .role = FAILOVER_ROLE_PRIMARY,
                                               .healthy = true,
                                               .position = { 7, 1, 4096, { 0 } } };
        struct bench *b = *state;
        uint64_t last = raft_index_last(node_raft(node_of(b, 3)));
        struct failover_position known;

        stall_disks(b, true);
        bench_feed(b, 1, (struct node_event){ .type = NODE_HANDS_STATUS, .status = &status });
        bench_wait(b, 3 * BENCH_RENEW);
        assert_int_equal(bench_lease(b, 2)->n_position, 0);
        assert_true(service_lease_position(node_of(b, 2)->services, bench_lease(b, 2), &known));
        assert_int_equal(known.lsn, 4096);
        assert_int_equal(raft_index_last(node_raft(node_of(b, 3))), last + 1);
        bench_stall(b, 2, false);
        bench_stall(b, 3, false);
        assert_int_equal(bench_lease(b, 2)->n_position, POSITION_BYTES);
}

static bool hides_extensions_of_2(struct bench *b, node_id from, node_id to, const uint8_t *bytes,
                                  size_t n)
{
        (void)b;
        return (from == 2 || to == 2) && is_extension(bytes, n);
}

static void renewals_are_logged_while_a_member_has_not_announced_itself(void **state)
{
        struct bench *b = *state;

        b->catches = hides_extensions_of_2;
        bench_feed(b, 1,
                   (struct node_event){
                           .type = NODE_GREETED, .from = 2, .milestone = { .number = 9 } });
        stays_master_for(b, 10 * BENCH_RENEW);
        assert_false(node_renews_directly(node_of(b, 1)));
        assert_int_equal(count_sent(b, 1, NODE_EXTENSION_RENEW), 0);
        assert_int_equal(bench_count(b, 2, NODE_PERSIST), 10);
        b->catches = NULL;
        stays_master_for(b, USEC_PER_SEC);
        stall_disks(b, true);
        stays_master_for(b, 2 * BENCH_TTL);
}

static void master_is_not_kept_while_a_member_has_not_announced_itself(void **state)
{
        struct bench *b = *state;
        const struct bench_seen *answer;

        b->catches = hides_extensions_of_2;
        bench_feed(b, 3,
                   (struct node_event){
                           .type = NODE_GREETED, .from = 2, .milestone = { .number = 9 } });
        answer = bench_answer(b, bench_order(b, 3, NODE_ORDER_KEEP_MASTER, NODE_NOBODY));
        assert_int_equal(answer->effect.outcome, NODE_REFUSED);
        assert_non_null(strstr(answer->text, "never been heard"));
        assert_false(bench_view(b, 1).paused);
        b->catches = NULL;
        bench_wait(b, USEC_PER_SEC);
        answer = bench_answer(b, bench_order(b, 3, NODE_ORDER_KEEP_MASTER, NODE_NOBODY));
        assert_int_equal(answer->effect.outcome, NODE_OK);
}

static void leader_that_cannot_reach_the_master_hands_over(void **state)
{
        struct bench *b = *state;

        b->cut[1][3] = b->cut[3][1] = true;
        stays_master_for(b, 2 * BENCH_TTL);
        assert_int_equal(raft_leader(node_raft(node_of(b, 1))), 2);
        assert_true(instant_until(b->now, bench_lease(b, 3)->noted) < BENCH_TTL / 4);
}

/* It could otherwise take the master for dead, and stop replicating. */
static void member_that_hears_only_the_leader_learns_of_renewals(void **state)
{
        struct bench *b = *state;

        stall_disks(b, true);
        b->cut[1][2] = b->cut[2][1] = b->cut[2][3] = true;
        stays_master_for(b, 2 * BENCH_TTL);
        assert_int_equal(raft_leader(node_raft(node_of(b, 2))), 3);
        assert_true(instant_until(b->now, bench_lease(b, 2)->noted) < BENCH_TTL / 4);
}

static void renewal_that_ends_a_silence_is_passed_on_at_once(void **state)
{
        struct bench *b = *state;
        uint64_t epoch = bench_lease(b, 3)->epoch;

        assert_true(confirms(b, 2, epoch));
        assert_int_equal(count_sent(b, 2, NODE_EXTENSION_RELAY), 0);
        bench_isolate(b, 1, true);
        bench_wait(b, BENCH_TTL / 2);
        assert_true(confirms(b, 2, epoch));
        assert_int_equal(bench_lease(b, 3)->noted.usec, bench_lease(b, 2)->noted.usec);
}

/* Rule D2. */
static void member_with_an_expiry_in_its_log_confirms_nothing(void **state)
{
        struct bench *b = *state;
        uint64_t epoch = bench_lease(b, 3)->epoch;

        bench_isolate(b, 1, true);
        assert_true(confirms(b, 2, epoch));
        stall_disks(b, true);
        bench_wait(b, 2 * BENCH_TTL);
        assert_int_equal(bench_lease(b, 2)->state, STORE_LEASE_HELD);
        assert_false(confirms(b, 2, epoch));
        assert_false(confirms(b, 3, epoch));
        bench_stall(b, 2, false);
        bench_stall(b, 3, false);
        bench_master(b, 2);
        assert_false(confirms(b, 3, epoch));
}

/* Rules D3 and D7. */
static void promise_delays_an_expiry_that_is_on_its_way_by_one_ttl(void **state)
{
        struct bench *b = *state;
        uint64_t epoch = bench_lease(b, 3)->epoch;

        bench_isolate(b, 1, true);
        b->catches = drops_entries;
        bench_wait(b, BENCH_TTL + BENCH_RENEW);
        assert_true(node_expiry_is_pending(node_of(b, 3), epoch, 0));
        assert_true(confirms(b, 2, epoch));
        b->catches = NULL;
        for (usec_t t = BENCH_RENEW; t < BENCH_TTL; t += BENCH_RENEW) {
                bench_wait(b, BENCH_RENEW);
                assert_false(node_expiry_is_pending(node_of(b, 2), epoch, 0));
                assert_int_equal(bench_lease(b, 3)->epoch, epoch);
                assert_false(confirms(b, 2, epoch));
        }
        bench_wait(b, 2 * BENCH_RENEW);
        assert_int_equal(bench_lease(b, 3)->holder, 2);
}

/* Rule D5. */
static void answer_counts_only_under_the_same_voters(void **state)
{
        struct bench *b = *state;

        bench_isolate(b, 1, true);
        bench_wait(b, 2 * BENCH_RENEW);
        for (unsigned is_same = 0; is_same <= 1; is_same++) {
                struct buffer m = { 0 };

                put_extension(&m, NODE_EXTENSION_CONFIRM);
                buffer_put_u64(&m, node_of(b, 1)->voters_digest + !is_same);
                buffer_put_u64(&m, bench_lease(b, 1)->epoch);
                buffer_put_u64(&m, b->now.usec);
                bench_message(b, 2, 1, m.bytes, m.n);
                buffer_done(&m);
                assert_int_equal(bench_count(b, 1, NODE_HOLD), is_same);
        }
}

/* Rule D6. */
static void change_of_the_voters_restarts_the_ttl(void **state)
{
        struct bench *b = *state;
        struct node_change add = { .type = NODE_CHANGE_ADD,
                                   .name = "n4",
                                   .peer = bench_endpoint(4),
                                   .api = bench_endpoint(4) };
        struct node_change removal = { .type = NODE_CHANGE_REMOVE, .name = "n2" };
        struct instant noted = bench_lease(b, 3)->noted;

        bench_isolate(b, 1, true);
        bench_wait(b, BENCH_TTL / 2);
        assert_int_equal(bench_answer(b, bench_change(b, 3, &add))->effect.outcome, NODE_OK);
        assert_int_equal(bench_lease(b, 3)->noted.usec, noted.usec); /* a learner does not vote */
        bench_isolate(b, 1, false);
        bench_wait(b, BENCH_RENEW + 1);
        assert_true(bench_lease(b, 3)->noted.usec < b->now.usec);
        assert_int_equal(bench_answer(b, bench_change(b, 3, &removal))->effect.outcome, NODE_OK);
        assert_int_equal(bench_lease(b, 3)->noted.usec, b->now.usec);
}

/* Rule D8. Node 2 has missed renewals that node 3 confirmed, and the clock of node 3 races. */
static void one_fast_clock_does_not_end_the_lease(void **state)
{
        struct bench *b = *state;
        uint64_t epoch = bench_lease(b, 3)->epoch;

        b->cut[1][2] = b->cut[2][1] = b->drop_proposals = true;
        b->catches = hides_extensions_of_2;
        stays_master_for(b, 2 * BENCH_TTL);
        bench_isolate(b, 1, true);
        for (usec_t t = 0; t < BENCH_TTL / 2; t += BENCH_HEARTBEAT / 2) {
                b->machines[3].skew += (int64_t)BENCH_HEARTBEAT;
                bench_wait(b, BENCH_HEARTBEAT / 2);
                assert_int_equal(bench_lease(b, 3)->epoch, epoch);
                assert_int_equal(bench_lease(b, 3)->state, STORE_LEASE_HELD);
        }
}

/* Nobody hears of a renewal but from the holder. The leader's last question to node 2 is kept. */
static bool delays_inquiry(struct bench *b, node_id from, node_id to, const uint8_t *bytes,
                           size_t n)
{
        (void)from;
        if (bytes[0] == NODE_MESSAGE_ATTEST && to == 2) {
                buffer_clear(b->catcher);
                buffer_put(b->catcher, bytes, n);
        }
        return (bytes[0] == NODE_MESSAGE_ATTEST && to != 4) ||
               (is_extension(bytes, n) && bytes[EXTENSION_AT] == NODE_EXTENSION_RELAY);
}

/*
 * Rule D8. A crash can bring back an EXPIRE that a member has dropped, so none may be written while
 * the lease is valid. Here three of five members find it expired, one after the other, while
 * changing majorities keep it valid.
 */
static void expiry_that_a_crash_could_bring_back_is_never_written(void **state)
{
        struct buffer inquiry = { 0 };
        const usec_t gap = BENCH_HEARTBEAT / 5;
        struct bench b;
        uint64_t epoch;

        (void)state;
        bench_start(&b, &(struct bench_setup){ .n_nodes = 5 });
        bench_lead(&b, 3);
        bench_master(&b, 1);
        bench_wait(&b, BENCH_TTL + BENCH_RENEW + 1);
        epoch = bench_lease(&b, 3)->epoch;
        bench_isolate(&b, 1, true);
        b.catches = delays_inquiry;
        b.catcher = &inquiry;
        bench_wait(&b, gap);
        assert_true(confirms(&b, 2, epoch) && confirms(&b, 3, epoch) && confirms(&b, 4, epoch));
        bench_wait(&b, 2 * gap);
        assert_true(confirms(&b, 2, epoch) && confirms(&b, 5, epoch));
        bench_wait(&b, BENCH_TTL - gap);
        assert_true(inquiry.n > 0); /* nodes 3 and 4 agree */
        assert_true(confirms(&b, 4, epoch) && confirms(&b, 5, epoch));
        bench_wait(&b, 2 * gap);
        bench_message(&b, 3, 2, inquiry.bytes, inquiry.n);
        assert_false(node_expiry_is_pending(node_of(&b, 3), epoch, 0));
        assert_int_equal(bench_lease(&b, 3)->state, STORE_LEASE_HELD);
        buffer_done(&inquiry);
        bench_done(&b);
}

static void first_hold_of_a_new_master_allows_a_suspension(void **state)
{
        struct bench b;
        const struct node_hold *hold;

        (void)state;
        bench_start(&b, &(struct bench_setup){ .suspend_timeout = BENCH_TTL });
        bench_lead(&b, 3);
        bench_master(&b, 1);
        bench_wait(&b, BENCH_TTL);
        b.machines[2].mute_hands = true;
        bench_stop(&b, 1);
        while (bench_view(&b, 2).state != FAILOVER_PROMOTING)
                bench_wait(&b, BENCH_HEARTBEAT);
        assert_int_equal(bench_last(&b, 2, NODE_HOLD)->effect.hold.suspend_until.usec, 0);
        bench_isolate(&b, 2, true);
        bench_feed(&b, 2,
                   (struct node_event){ .type = NODE_HANDS_DONE,
                                        .id = bench_last(&b, 2, NODE_RUN)->effect.run.id,
                                        .ok = true });
        assert_int_equal(bench_view(&b, 2).state, FAILOVER_MASTER);
        hold = &bench_last(&b, 2, NODE_HOLD)->effect.hold;
        assert_int_equal(hold->suspend_until.usec, hold->demote_at.usec + BENCH_TTL);
        bench_done(&b);
}

static void malformed_extensions_are_noted_and_unknown_ones_ignored(void **state)
{
        struct bench *b = *state;

        for (unsigned extension = NODE_EXTENSION_RENEW; extension <= NODE_EXTENSIONS; extension++) {
                struct buffer m = { 0 };

                put_extension(&m, extension);
                buffer_put_u8(&m, 1);
                bench_forget(b);
                bench_message(b, 2, 1, m.bytes, m.n);
                buffer_done(&m);
                assert_int_equal(bench_count_notes(b, 1, NODE_NOTE_BAD_MESSAGE),
                                 extension < NODE_EXTENSIONS &&
                                         extension != NODE_EXTENSION_GOSSIP_KEYS);
        }
}

/* Rule D6. */
static void members_do_not_change_while_an_expiry_is_on_its_way(void **state)
{
        struct bench *b = *state;
        struct node_change add = { .type = NODE_CHANGE_ADD,
                                   .name = "n4",
                                   .peer = bench_endpoint(4),
                                   .api = bench_endpoint(4) };

        bench_isolate(b, 1, true);
        b->catches = drops_entries;
        bench_wait(b, BENCH_TTL + BENCH_RENEW);
        assert_true(node_expiry_is_pending(node_of(b, 3), 0, 0));
        (void)bench_change(b, 3, &add);
        assert_int_equal(node_of(b, 3)->members.n, 3);
        b->catches = NULL;
        bench_wait(b, BENCH_TTL / 2);
        assert_int_equal(node_of(b, 3)->members.n, 4);
}

#define TEST(f) cmocka_unit_test_setup_teardown(f, start, stop)

int main(void)
{
        const struct CMUnitTest tests[] = {
                TEST(master_needs_neither_a_disk_nor_a_leader),
                TEST(idle_members_write_every_five_seconds),
                TEST(hung_disk_is_known_everywhere_and_its_member_stops_leading),
                TEST(faults_of_a_witness_are_known_everywhere_until_they_end),
                TEST(new_position_is_known_without_the_log_and_logged_once),
                TEST(renewals_are_logged_while_a_member_has_not_announced_itself),
                TEST(master_is_not_kept_while_a_member_has_not_announced_itself),
                TEST(leader_that_cannot_reach_the_master_hands_over),
                TEST(renewal_that_ends_a_silence_is_passed_on_at_once),
                TEST(member_that_hears_only_the_leader_learns_of_renewals),
                TEST(member_with_an_expiry_in_its_log_confirms_nothing),
                TEST(promise_delays_an_expiry_that_is_on_its_way_by_one_ttl),
                TEST(answer_counts_only_under_the_same_voters),
                TEST(change_of_the_voters_restarts_the_ttl),
                TEST(one_fast_clock_does_not_end_the_lease),
                cmocka_unit_test(expiry_that_a_crash_could_bring_back_is_never_written),
                cmocka_unit_test(first_hold_of_a_new_master_allows_a_suspension),
                TEST(malformed_extensions_are_noted_and_unknown_ones_ignored),
                TEST(members_do_not_change_while_an_expiry_is_on_its_way),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
