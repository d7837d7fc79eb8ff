/* The copy of a machine that reaches etcd, but no member: rules T3 and T5 of docs/design/data-directory.md. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "tests/lib/etcd-rig.h"

#define LONG_WAIT (BENCH_TTL + NODE_IDLE_LOG_INTERVAL)

/* Node 1 is master. A new process of @node starts, on another boot if @reboots, and hears nobody. */
static void restart_apart(struct etcd_bench *e, node_id node, bool reboots)
{
        bench_isolate(&e->b, node, true);
        e->b.machines[node].incarnation += boot_incarnation(reboots, 0);
        e->b.machines[node].held[0] = false;
        etcd_bench_restart(e, node);
}

/* An entry does not show who has written it, so node 2 stands in for the original of node 1. */
static void renew_as(struct etcd_bench *e, struct store_origin *original)
{
        struct store_renewal renewal = { .service = "service0",
                                         .epoch = bench_lease(&e->b, 2)->epoch,
                                         .sequence = ++original->sequence };
        uint64_t before = bench_lease(&e->b, 2)->renewed;

        node_propose(e->b.machines[2].node, &(struct store_command){ .type = STORE_RENEW,
                                                                     .origin = *original,
                                                                     .renewals = &renewal,
                                                                     .n = 1 });
        bench_feed(&e->b, 2, (struct node_event){ .type = NODE_TIMEOUT });
        etcd_bench_wait(e, BENCH_TTL / 3);
        assert_true(bench_lease(&e->b, 2)->renewed > before);
}

static struct store_origin start_with_copy_of_master(struct etcd_bench *e)
{
        struct store_origin original;

        etcd_bench_start(e, 2, SYNC_ASYNC);
        original = node_origin(e->b.machines[1].node);
        restart_apart(e, 1, true);
        return original;
}

/* Rule T3. What the last boot has sent may arrive late, and be read much later still. */
static void renewals_prove_a_copy_only_after_two_seconds_in_step_with_etcd(void **state)
{
        struct etcd_bench *e = *state;
        struct store_origin original = start_with_copy_of_master(e);
        const struct node *copy = e->b.machines[1].node;

        renew_as(e, &original);
        assert_false(node_is_kept_out(copy));
        e->members[1].link = ETCD_BENCH_DOWN;
        for (unsigned i = 0; i < 4; i++)
                renew_as(e, &original);
        e->members[1].link = ETCD_BENCH_WORKS;
        etcd_bench_wait(e, BENCH_TTL / 3);
        assert_int_equal(bench_lease(&e->b, 1)->renewed, bench_lease(&e->b, 2)->renewed);
        renew_as(e, &original);
        assert_false(node_is_kept_out(copy));
        renew_as(e, &original);
        renew_as(e, &original);
        assert_true(node_is_kept_out(copy));
}

/* Rules T3 and T5. Node 2 is down, so nobody else can expire the lease. */
static void master_that_has_rebooted_is_no_copy_and_expires_its_lease_late(void **state)
{
        struct etcd_bench *e = *state;
        uint64_t epoch;

        (void)start_with_copy_of_master(e);
        epoch = bench_lease(&e->b, 2)->epoch;
        bench_stop(&e->b, 2);
        etcd_bench_wait(e, LONG_WAIT - BENCH_RENEW);
        assert_false(node_is_kept_out(e->b.machines[1].node));
        assert_int_equal(bench_lease(&e->b, 1)->state, STORE_LEASE_HELD);
        assert_int_equal(bench_lease(&e->b, 1)->epoch, epoch);
        etcd_bench_wait(e, BENCH_TTL);
        assert_true(bench_view(&e->b, 1).holds);
}

/* Rule T5. */
static void takeover_waits_longer_only_if_the_process_has_never_heard_the_holder(void **state)
{
        struct etcd_bench *e = *state;

        etcd_bench_start(e, 2, SYNC_ASYNC);
        assert_false(node_twin_spares(e->b.machines[1].node, "service0"));
        assert_false(node_twin_spares(e->b.machines[2].node, "service0"));
        bench_stop(&e->b, 1);
        restart_apart(e, 2, false);
        etcd_bench_wait(e, LONG_WAIT - BENCH_RENEW);
        assert_int_equal(bench_view(&e->b, 2).lease, FAILOVER_LEASE_THEIRS);
        etcd_bench_wait(e, BENCH_TTL);
        assert_true(bench_view(&e->b, 2).holds);
}

/* A copy cannot expire a lease on its own there. */
static void takeover_with_the_built_in_store_never_waits_longer(void **state)
{
        struct bench *b = &((struct etcd_bench *)*state)->b;

        bench_start(b, &(struct bench_setup){ 0 });
        bench_master(b, 1);
        for (node_id id = 1; id <= 3; id++)
                bench_stop(b, id);
        bench_run(b, 2, false);
        bench_run(b, 3, false);
        bench_wait(b, LONG_WAIT - BENCH_RENEW);
        assert_true(bench_view(b, 2).holds);
}

#define TEST(f) cmocka_unit_test_setup_teardown(f, etcd_bench_setup, etcd_bench_teardown)

int main(void)
{
        const struct CMUnitTest tests[] = {
                TEST(renewals_prove_a_copy_only_after_two_seconds_in_step_with_etcd),
                TEST(master_that_has_rebooted_is_no_copy_and_expires_its_lease_late),
                TEST(takeover_waits_longer_only_if_the_process_has_never_heard_the_holder),
                TEST(takeover_with_the_built_in_store_never_waits_longer),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
