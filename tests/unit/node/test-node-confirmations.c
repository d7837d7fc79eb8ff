/*
 * Whose confirmations extend a lease, and when a renewal goes into the log too. The rules are in
 * docs/design/renewals.md.
 */
#include "tests/unit/node/lease-bench.h"

static bool counts_from(struct bench *b, struct instant stamp)
{
        return bench_view(b, MASTER).valid_until.usec ==
               stamp.usec + b->services[0].chain.holder_valid;
}

static bool drops_confirmations(struct bench *b, node_id from, node_id to, const uint8_t *bytes,
                                size_t n)
{
        (void)b, (void)from, (void)to;
        return is_of_kind(bytes, n, NODE_EXTENSION_CONFIRM);
}

/* Only the test's confirmations extend the lease. */
static struct bench *start_five_unanswered(void **state)
{
        struct bench *b = start_cluster(state, (struct bench_setup){ .n_nodes = 5 });

        b->catches = drops_confirmations;
        b->drop_proposals = true;
        bench_wait(b, BENCH_RENEW);
        return b;
}

/* Rule D1. */
static void lease_counts_from_the_newest_stamp_that_a_majority_has_reached(void **state)
{
        struct bench *b = start_five_unanswered(state);
        struct instant earlier = instant_before(b->now, 1);

        assert_true(confirm(b, 2, b->now) && confirm(b, 2, b->now));
        assert_false(counts_from(b, b->now));
        assert_true(confirm(b, 4, earlier) && counts_from(b, earlier));
        assert_true(confirm(b, 5, b->now) && counts_from(b, b->now));
        /* The master is part of that majority, so it has made the promise too. */
        assert_int_equal(bench_lease(b, MASTER)->noted.usec, b->now.usec);
}

static void change_members(struct bench *b, node_id at, enum node_change_type type, node_id id)
{
        const struct node_change change = { .type = type,
                                            .name = { 'n', (char)('0' + id) },
                                            .peer = bench_endpoint(id),
                                            .api = bench_endpoint(id) };

        (void)bench_change(b, at, &change);
}

/* Rule D5. A learner does not vote. */
static void confirmations_under_different_voters_do_not_add_up(void **state)
{
        for (unsigned changes_voters = 0; changes_voters <= 1; changes_voters++) {
                struct bench *b = start_five_unanswered(state);

                assert_true(confirm(b, 2, b->now));
                if (changes_voters)
                        change_members(b, LEADER, NODE_CHANGE_REMOVE, 5);
                else
                        change_members(b, LEADER, NODE_CHANGE_ADD, 6);
                assert_int_not_equal(node_of(b, MASTER)->members.n, 5);
                assert_true(confirm(b, 4, b->now));
                assert_int_equal(counts_from(b, b->now), !changes_voters);
        }
}

/* Rule D5. */
static void master_that_has_missed_a_change_of_the_voters_is_not_confirmed(void **state)
{
        struct bench *b = start_five_unanswered(state);

        bench_isolate(b, MASTER, true);
        change_members(b, LEADER, NODE_CHANGE_REMOVE, 5);
        assert_true(confirm(b, 2, b->now) && confirm(b, 4, b->now));
        assert_false(counts_from(b, b->now));
}

/* Rules L1 and L2. */
static void stamp_that_this_process_cannot_have_taken_extends_nothing(void **state)
{
        struct bench *b = start_cluster(state, (struct bench_setup){ 0 });
        struct instant before_start;

        bench_isolate(b, MASTER, true);
        bench_wait(b, BENCH_RENEW);
        before_start = instant_before(b->now, 1);
        restart(b, MASTER);
        assert_true(confirm(b, STANDBY, before_start));
        assert_false(confirm(b, STANDBY, instant_after(b->now, 1)));
        assert_true(bench_view(b, MASTER).valid_until.usec <
                    before_start.usec + b->services[0].chain.end);
}

static void lone_voter_keeps_its_lease_while_its_disk_hangs(void **state)
{
        struct bench *b = bench_of(state);

        bench_start(b, &(struct bench_setup){ .n_nodes = 1, .n_candidates = 1 });
        bench_master(b, MASTER);
        bench_stall(b, MASTER, true);
        bench_wait(b, 2 * BENCH_TTL);
        assert_true(bench_view(b, MASTER).holds);
}

/* Rule E7. */
static void without_etcd_a_master_needs_each_candidate_but_no_witness(void **state)
{
        struct etcd_bench *e = *state;
        struct bench *b = &e->b;

        bench_start(b, &(struct bench_setup){ .n_nodes = 4, .n_candidates = 3 });
        b->config.members.list[3].kind = MEMBER_WITNESS;
        begin_with_etcd(e);
        bench_stop(b, 4);
        etcd_bench_fail(e);
        assert_true(bench_view(b, MASTER).holds);
        bench_stop(b, 3);
        etcd_bench_wait(e, BENCH_TTL);
        assert_false(bench_view(b, MASTER).holds);
}

/* Rule T5. */
static void etcd_gets_a_renewal_every_five_seconds_whatever_else_is_written(void **state)
{
        struct bench *b = start_cluster_with_etcd(state, (struct bench_setup){ .n_nodes = 2 });
        unsigned n_logged = 0;

        for (unsigned second = 0; second < 11; second++) {
                uint64_t before = bench_lease(b, STANDBY)->renewed;

                (void)bench_write(b, MASTER, &(struct store_key_command){ .path = "/key" });
                etcd_bench_wait(*state, USEC_PER_SEC);
                n_logged += bench_lease(b, STANDBY)->renewed != before;
        }
        assert_in_range(n_logged, 2, 3);
}

/* Rule E7: a new member waits for that. */
static void etcd_gets_a_renewal_right_after_a_new_member_list(void **state)
{
        struct bench *b = start_cluster_with_etcd(state, (struct bench_setup){ .n_nodes = 2 });
        const struct node_change move = { .type = NODE_CHANGE_UPDATE,
                                          .name = "n2",
                                          .peer = bench_endpoint(7),
                                          .api = bench_endpoint(7) };
        const struct members *members = node_members(node_of(b, MASTER));
        uint64_t before = members->index;

        (void)bench_change(b, MASTER, &move);
        etcd_bench_wait(*state, BENCH_RENEW + BENCH_HEARTBEAT);
        assert_true(members->index > before);
        assert_true(bench_lease(b, MASTER)->renewed > members->index);
}

/* It may be of a version that learns of renewals only from the log. */
static void member_that_has_not_announced_itself_gets_one_entry_for_all_renewals(void **state)
{
        struct bench *b = start_cluster(state, (struct bench_setup){ .n_services = 2 });
        uint64_t before;

        restart(b, MASTER); /* both leases are due together from now on */
        bench_wait(b, 2 * BENCH_TTL);
        change_members(b, LEADER, NODE_CHANGE_ADD, 4);
        before = raft_index_last(node_of(b, LEADER)->raft);
        bench_wait(b, 5 * BENCH_RENEW);
        assert_true(node_renews_directly(node_of(b, MASTER)));
        assert_int_equal(raft_index_last(node_of(b, LEADER)->raft), before + 5);
}

static bool forbids_soliloquy(struct bench *b, node_id from, node_id to, const uint8_t *bytes,
                              size_t n)
{
        (void)b, (void)bytes, (void)n;
        assert_int_not_equal(from, to);
        return false;
}

/* The daemon has no connection for such a message. */
static void no_member_sends_to_itself(void **state)
{
        struct bench *b = start_cluster(state, (struct bench_setup){ 0 });

        b->catches = forbids_soliloquy;
        bench_isolate(b, MASTER, true);
        bench_wait(b, BENCH_TTL / 2);
        bench_isolate(b, MASTER, false);
        bench_wait(b, BENCH_RENEW);
        bench_stop(b, MASTER);
        bench_master(b, STANDBY);
}

/* Rule D2. */
static void master_with_its_own_expiry_on_the_way_is_no_part_of_the_majority(void **state)
{
        struct bench *b = start_cluster(state, (struct bench_setup){ 0 });
        struct store_expiry e = { .name = "service0", .epoch = bench_lease(b, MASTER)->epoch };

        bench_isolate(b, MASTER, true);
        bench_wait(b, BENCH_RENEW);
        e.renewed = bench_lease(b, MASTER)->renewed;
        node_propose(node_of(b, MASTER),
                     &(struct store_command){ .type = STORE_EXPIRE,
                                              .origin = node_origin(node_of(b, MASTER)),
                                              .expiries = &e,
                                              .n = 1 });
        assert_true(confirm(b, STANDBY, b->now));
        assert_false(counts_from(b, b->now));
}

/* Rule L10: the store would refuse the adopted lease without the name of its earlier process. */
static void entry_with_adopted_and_own_leases_names_the_earlier_process_once(void **state)
{
        static const uint64_t orders[][2] = { { 7, 0 }, { 0, 7 }, { 7, 7 } };
        struct node *n = node_of(start_cluster(state, (struct bench_setup){ .n_services = 2 }),
                                 MASTER);

        for (size_t c = 0; c < sizeof(orders) / sizeof(orders[0]); c++) {
                uint64_t requests[2];

                for (size_t i = 0; i < 2; i++) {
                        struct service_renewal r = { .service = i,
                                                     .old_incarnation = orders[c][i],
                                                     .must_store = true };

                        service_lease_renewal(n->services, i, &r.record);
                        requests[i] = node_renewal_add(n, &r);
                }
                assert_int_equal(requests[0], requests[1]);
                assert_int_equal(n->renewals.entry.old_incarnation, 7);
                node_renewal_look(n);
                assert_int_equal(n->renewals.entry.old_incarnation, 0);
        }
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                BENCH_TEST(lease_counts_from_the_newest_stamp_that_a_majority_has_reached),
                BENCH_TEST(confirmations_under_different_voters_do_not_add_up),
                BENCH_TEST(master_that_has_missed_a_change_of_the_voters_is_not_confirmed),
                BENCH_TEST(stamp_that_this_process_cannot_have_taken_extends_nothing),
                BENCH_TEST(lone_voter_keeps_its_lease_while_its_disk_hangs),
                BENCH_TEST(without_etcd_a_master_needs_each_candidate_but_no_witness),
                BENCH_TEST(etcd_gets_a_renewal_every_five_seconds_whatever_else_is_written),
                BENCH_TEST(etcd_gets_a_renewal_right_after_a_new_member_list),
                BENCH_TEST(member_that_has_not_announced_itself_gets_one_entry_for_all_renewals),
                BENCH_TEST(no_member_sends_to_itself),
                BENCH_TEST(master_with_its_own_expiry_on_the_way_is_no_part_of_the_majority),
                BENCH_TEST(entry_with_adopted_and_own_leases_names_the_earlier_process_once),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
