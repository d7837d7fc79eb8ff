/* Members that the cluster has gone on without, and members that only seem so. */
#include "tests/unit/node/lease-bench.h"

static void start(struct bench *b)
{
        bench_start(b, &(struct bench_setup){ .has_disks = true });
        bench_lead(b, 1);
        bench_meet(b);
        bench_master(b, 1);
        bench_wait(b, 10 * BENCH_HEARTBEAT);
}

static void dismiss(struct bench *b, node_id node, node_id by, struct node_standing standing)
{
        bench_feed(b, node,
                   (struct node_event){ .type = NODE_DISMISSED, .from = by, .standing = standing });
}

static void master_stops_when_it_hears_of_a_secession(void **state)
{
        struct node_standing standing;
        struct bench b;

        (void)state;
        start(&b);
        assert_false(node_dismisses(b.machines[2].node, 1, &standing));
        bench_isolate(&b, 2, true);
        bench_wait(&b, 3 * BENCH_TTL);
        (void)bench_order(&b, 2, NODE_ORDER_SECEDE, NODE_NOBODY);
        /* The old side goes on too, and has elections. */
        for (unsigned i = 0; i < 3; i++) {
                bench_stop(&b, 3);
                bench_wait(&b, 4 * BENCH_ELECTION);
                bench_run(&b, 3, false);
                bench_wait(&b, 2 * BENCH_TTL);
        }
        assert_int_equal(bench_view(&b, 1).state, FAILOVER_MASTER);

        assert_true(node_dismisses(b.machines[2].node, 1, &standing));
        dismiss(&b, 1, 2, standing);
        assert_int_equal(node_deposed_by(b.machines[1].node), 2);
        assert_int_not_equal(bench_view(&b, 1).state, FAILOVER_MASTER);
        bench_wait(&b, 3 * BENCH_TTL);
        assert_false(bench_view(&b, 1).holds);
        assert_int_equal(raft_leader(node_raft(b.machines[3].node)), NODE_NOBODY);
        bench_done(&b);
}

static void member_that_is_behind_deposes_nobody(void **state)
{
        const struct raft *r;
        struct bench b;

        (void)state;
        start(&b);
        r = node_raft(b.machines[1].node);
        dismiss(&b, 1, 2, (struct node_standing){ raft_term_last(r), raft_index_last(r) - 1 });
        dismiss(&b, 1, 2, (struct node_standing){ raft_term_last(r) - 1, UINT64_MAX });
        dismiss(&b, 1, 9, (struct node_standing){ UINT64_MAX, UINT64_MAX }); /* a stranger */
        assert_int_equal(node_deposed_by(b.machines[1].node), NODE_NOBODY);
        assert_int_equal(bench_view(&b, 1).state, FAILOVER_MASTER);
        bench_done(&b);
}

static void deposed_node_holds_no_lease_and_takes_no_order(void **state)
{
        struct bench *b = start_cluster(state, (struct bench_setup){ 0 });
        const struct node_order failover = { .type = NODE_ORDER_FAILOVER, .target = MASTER };

        assert_true(would_accept(b, MASTER, failover));
        node_depose(node_of(b, MASTER), STANDBY);
        assert_false(bench_view(b, MASTER).holds);
        assert_false(would_accept(b, MASTER, failover));
}

static void report_promotion_elsewhere(struct bench *b, bool is_promoted)
{
        b->machines[MASTER].status.facts.deposed = is_promoted;
        say_status(b, MASTER);
}

static void count_deposed(const struct history_event *event, void *userdata)
{
        *(unsigned *)userdata += strcmp(event->kind, "deposed") == 0;
}

static void master_stops_for_a_promoted_standby_cluster_before_the_store_knows(void **state)
{
        struct bench *b = start_cluster(state, (struct bench_setup){ .has_database = true });

        b->machines[MASTER].endless = b->machines[STANDBY].endless = FAILOVER_STEP_START;
        for (unsigned i = 0; i < 2; i++) {
                unsigned n_events = 0;

                assert_false(bench_view(b, MASTER).deposed);
                b->drop_proposals = true;
                report_promotion_elsewhere(b, true);
                assert_true(bench_view(b, MASTER).deposed && !b->machines[MASTER].status.writable);
                bench_wait(b, USEC_PER_SEC);
                node_history_visit_unwritten(node_of(b, MASTER), count_deposed, &n_events);
                assert_int_equal(n_events, 1);
                b->drop_proposals = false;
                bench_wait(b, 2 * BENCH_TTL);
                assert_true(bench_view(b, STANDBY).deposed && !bench_view(b, STANDBY).holds);

                /* As the operator's bootstrap does. */
                report_promotion_elsewhere(b, false);
                set_key(b, LEADER, SERVICE_KEY_DEPOSED, NULL);
                bench_wait(b, BENCH_TTL);
                assert_in_range(writes_of(b, LEADER, SERVICE_KEY_DEPOSED).n, 2, 2 * (i + 1));
        }
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(master_stops_when_it_hears_of_a_secession),
                cmocka_unit_test(member_that_is_behind_deposes_nobody),
                BENCH_TEST(deposed_node_holds_no_lease_and_takes_no_order),
                BENCH_TEST(master_stops_for_a_promoted_standby_cluster_before_the_store_knows),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
