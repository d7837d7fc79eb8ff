/* Members that the cluster has gone on without, and members that only seem so. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "tests/lib/node-rig.h"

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

static void report_of_2(struct bench *b, bool can_follow)
{
        const struct failover_report report = { .known = true, .can_follow = can_follow };

        service_reported(b->machines[1].node->services, 2, 0, &report);
}

static void version_that_would_promote_a_standby_cluster_is_not_heard(void **state)
{
        const uint8_t nonsense[] = { NODE_MESSAGE_RAFT };
        struct bench b;

        (void)state;
        start(&b);
        bench_stop(&b, 2);
        report_of_2(&b, false);
        assert_false(service_keeps_out(b.machines[1].node->services, 2));

        b.machines[1].node->services->services[0].view.follows = true;
        report_of_2(&b, false);
        assert_non_null(strstr(bench_view(&b, 1).reports[2].reason, "upgrade it"));
        bench_message(&b, 2, 1, nonsense, sizeof(nonsense));
        assert_int_equal(bench_count_notes(&b, 1, NODE_NOTE_BAD_MESSAGE), 0);

        report_of_2(&b, true);
        bench_message(&b, 2, 1, nonsense, sizeof(nonsense));
        assert_int_equal(bench_count_notes(&b, 1, NODE_NOTE_BAD_MESSAGE), 1);
        bench_done(&b);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(master_stops_when_it_hears_of_a_secession),
                cmocka_unit_test(member_that_is_behind_deposes_nobody),
                cmocka_unit_test(version_that_would_promote_a_standby_cluster_is_not_heard),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
