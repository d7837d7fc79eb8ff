/* A master does without a standby while etcd is away: rules P1 to P4 of docs/design/leases.md. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "tests/lib/etcd-rig.h"

static const struct node_service *service_at(const struct etcd_bench *e, node_id node)
{
        return &e->b.machines[node].node->services->services[0];
}

static bool master_relies_on_a_pledge(const struct etcd_bench *e)
{
        return service_pledges_aside(service_at(e, 1)) != 0;
}

static void begin_to_stop(struct etcd_bench *e, node_id node)
{
        const struct node_order stop = { .type = NODE_ORDER_DRAIN,
                                         .drain = FAILOVER_DRAIN_STOP,
                                         .length = 10 * BENCH_TTL };

        bench_feed(&e->b, node,
                   (struct node_event){
                           .type = NODE_ORDER, .request = ++e->b.request, .order = stop });
        etcd_bench_wait(e, BENCH_TTL);
}

/* Node 2 gives it. */
static void start_with_pledge(struct etcd_bench *e, unsigned n_nodes, enum sync_mode mode)
{
        etcd_bench_start(e, n_nodes, mode);
        etcd_bench_fail(e);
        begin_to_stop(e, 2);
        assert_true(master_relies_on_a_pledge(e));
}

static void pledge_is_on_disk_before_the_master_hears_it(void **state)
{
        struct etcd_bench *e = *state;

        etcd_bench_start(e, 2, SYNC_ASYNC);
        etcd_bench_fail(e);
        e->members[2].memo_hangs = true;
        begin_to_stop(e, 2);
        assert_false(master_relies_on_a_pledge(e));
        e->members[2].memo_hangs = false;
        etcd_bench_wait(e, BENCH_TTL);
        assert_true(master_relies_on_a_pledge(e));
}

static void return_with_etcd(struct etcd_bench *e)
{
        e->members[2].link = ETCD_BENCH_WORKS;
        etcd_bench_restart(e, 2);
        etcd_bench_wait(e, 4 * BENCH_TTL);
}

static void member_that_has_pledged_expires_nothing_after_a_restart(void **state)
{
        struct etcd_bench *e = *state;

        start_with_pledge(e, 2, SYNC_ASYNC);
        bench_isolate(&e->b, 1, true);
        return_with_etcd(e);
        assert_true(bench_view(&e->b, 1).holds);
        assert_int_equal(bench_view(&e->b, 2).lease, FAILOVER_LEASE_THEIRS);
}

static void no_lease_is_taken_from_a_log_that_ends_before_the_pledge(void **state)
{
        struct etcd_bench *e = *state;

        etcd_bench_start(e, 2, SYNC_ASYNC);
        bench_stop(&e->b, 1);
        service_pledge_recall(e->b.machines[2].node->services, 0,
                              (struct service_pledge){ .epoch = UINT32_MAX });
        etcd_bench_wait(e, 3 * BENCH_TTL);
        assert_int_equal(bench_view(&e->b, 2).lease, FAILOVER_LEASE_FREE);
}

static void standby_that_has_pledged_does_not_trust_the_record(void **state)
{
        struct etcd_bench *e = *state;

        start_with_pledge(e, 2, SYNC_SYNC);
        bench_stop(&e->b, 1);
        e->b.machines[2].status.streaming = false;
        return_with_etcd(e);
        (void)bench_order(&e->b, 2, NODE_ORDER_MASTER_IS_OFF, NODE_NOBODY);
        etcd_bench_wait(e, 3 * BENCH_TTL);
        assert_int_equal(bench_view(&e->b, 2).lease, FAILOVER_LEASE_FREE);
        assert_int_equal(service_at(e, 2)->sync_stored.copies, 1);
        assert_int_equal(service_at(e, 2)->view.sync.copies, 0);
}

static void pledge_that_arrives_after_the_lease_does_not_count(void **state)
{
        struct service_statement late = { .from = 2, .stance = SERVICE_STANDS_ASIDE };
        struct etcd_bench *e = *state;

        etcd_bench_start(e, 2, SYNC_ASYNC);
        late.epoch = bench_lease(&e->b, 1)->epoch;
        late.stamp = e->b.now;
        bench_isolate(&e->b, 1, true);
        etcd_bench_fail(e);
        assert_false(service_pledge_heard(e->b.machines[1].node->services, 0, &late));
        assert_false(master_relies_on_a_pledge(e));
}

/* The new process may be of a version that reads no memo. */
static void pledge_is_forgotten_unless_the_next_process_repeats_it(void **state)
{
        struct etcd_bench *e = *state;

        start_with_pledge(e, 2, SYNC_ASYNC);
        e->members[2].memo[0] = '\0';
        etcd_bench_restart(e, 2);
        bench_feed(&e->b, 1,
                   (struct node_event){ .type = NODE_GREETED, .from = 2, .milestone.number = 1 });
        etcd_bench_wait(e, BENCH_TTL);
        assert_false(master_relies_on_a_pledge(e));
}

static void call_stop_off(struct etcd_bench *e)
{
        (void)bench_order(&e->b, 2, NODE_ORDER_DRAIN, NODE_NOBODY);
        etcd_bench_wait(e, BENCH_TTL);
}

static void master_needs_a_released_member_again(void **state)
{
        struct etcd_bench *e = *state;

        start_with_pledge(e, 2, SYNC_ASYNC);
        call_stop_off(e);
        assert_int_equal(service_at(e, 2)->pledge.given.epoch, 0);
        bench_isolate(&e->b, 1, true);
        etcd_bench_wait(e, BENCH_TTL);
        assert_false(bench_view(&e->b, 1).holds);
}

/* Keeps the message with which node 2 asks to be released, and cuts the link. */
static bool delays_return(struct bench *b, node_id from, node_id to, const uint8_t *bytes, size_t n)
{
        (void)to;
        if (from != 2 || !memmem(bytes, n, "service0", strlen("service0")) ||
            bytes[n - 1] != SERVICE_RETURNS)
                return false;
        buffer_put(b->catcher, bytes, n);
        bench_isolate(b, 1, true);
        b->catches = NULL;
        return true;
}

static void release_counts_as_a_renewal(void **state)
{
        struct etcd_bench *e = *state;
        struct buffer request = { 0 };

        start_with_pledge(e, 2, SYNC_ASYNC);
        e->b.catcher = &request;
        e->b.catches = delays_return;
        call_stop_off(e);
        assert_true(master_relies_on_a_pledge(e));
        bench_isolate(&e->b, 1, false);
        bench_message(&e->b, 2, 1, request.bytes, request.n);
        buffer_done(&request);
        assert_int_equal(service_at(e, 2)->pledge.given.epoch, 0);
        assert_int_equal(bench_lease(&e->b, 2)->noted.usec, e->b.now.usec);
}

static void master_commits_alone_only_when_all_standbys_have_pledged(void **state)
{
        struct etcd_bench *e = *state;

        start_with_pledge(e, 3, SYNC_SYNC);
        assert_int_equal(e->b.machines[1].status.sync.number, 1);
        begin_to_stop(e, 3);
        assert_int_equal(e->b.machines[1].status.sync.number, 0);
}

/* Node 3 is ahead of the synchronous standby, which proves nothing once the master has done without that. */
static void standby_that_has_pledged_vouches_for_no_other_one(void **state)
{
        struct etcd_bench *e = *state;

        etcd_bench_start(e, 3, SYNC_SYNC);
        e->b.services[0].failover.options.sync.any = false;
        bench_feed(&e->b, 1,
                   (struct node_event){
                           .type = NODE_CONFIGURED,
                           .config = &(struct node_config){ .services = e->b.services } });
        etcd_bench_wait(e, BENCH_TTL);
        assert_int_equal(service_at(e, 3)->sync_stored.members, node_set_of(1) | node_set_of(2));
        etcd_bench_fail(e);
        begin_to_stop(e, 2);
        call_stop_off(e);
        assert_int_equal(e->b.machines[1].status.sync.number, 0);
        e->b.machines[1].status.position.lsn += 2;
        e->b.machines[3].status.position.lsn += 1;
        etcd_bench_wait(e, BENCH_TTL);

        bench_stop(&e->b, 1);
        e->members[2].link = e->members[3].link = ETCD_BENCH_WORKS;
        etcd_bench_wait(e, 10 * BENCH_TTL);
        assert_int_equal(bench_view(&e->b, 3).lease, FAILOVER_LEASE_FREE);
}

static void standby_is_released_only_when_the_record_is_true(void **state)
{
        struct etcd_bench *e = *state;

        start_with_pledge(e, 2, SYNC_SYNC);
        return_with_etcd(e);
        assert_true(service_at(e, 2)->pledge.given.gives_up_sync);
        e->members[1].link = ETCD_BENCH_WORKS;
        etcd_bench_wait(e, BENCH_TTL);
        assert_false(service_at(e, 2)->pledge.given.gives_up_sync);
}

static void stop_receiving(struct etcd_bench *e)
{
        e->b.machines[2].endless = FAILOVER_STEP_REJOIN;
        e->b.machines[2].status.streaming = false;
        etcd_bench_wait(e, BENCH_TTL);
}

static void standby_that_receives_nothing_lets_the_master_commit_alone(void **state)
{
        struct etcd_bench *e = *state;

        etcd_bench_start(e, 2, SYNC_SYNC);
        etcd_bench_fail(e);
        assert_false(master_relies_on_a_pledge(e));
        stop_receiving(e);
        assert_int_equal(e->b.machines[1].status.sync.number, 0);

        /* The first thing that the master does with etcd is to make the record true. */
        e->members[1].link = ETCD_BENCH_WORKS;
        etcd_bench_wait(e, BENCH_TTL);
        assert_int_equal(service_at(e, 1)->sync_stored.copies, 0);
        assert_int_equal(service_at(e, 1)->sync_stored.members, node_set_of(1));
}

static void strict_master_never_commits_alone(void **state)
{
        struct etcd_bench *e = *state;

        etcd_bench_start(e, 2, SYNC_STRICT);
        e->b.services[0].failover.options.sync.mode = SYNC_SYNC; /* only in the standby's file */
        bench_feed(&e->b, 2,
                   (struct node_event){
                           .type = NODE_CONFIGURED,
                           .config = &(struct node_config){ .services = e->b.services } });
        etcd_bench_fail(e);
        stop_receiving(e);
        assert_true(master_relies_on_a_pledge(e));
        assert_int_equal(e->b.machines[1].status.sync.number, 1);
}

static void late_messages_change_no_pledge(void **state)
{
        struct service_statement back = { .from = 2, .stance = SERVICE_RETURNS };
        struct etcd_bench *e = *state;
        struct service_node *master, *member;
        uint64_t epoch;

        start_with_pledge(e, 2, SYNC_ASYNC);
        master = e->b.machines[1].node->services;
        member = e->b.machines[2].node->services;
        back.epoch = epoch = bench_lease(&e->b, 1)->epoch;
        back.stamp = service_at(e, 1)->pledges.stamps[2];
        assert_false(service_pledge_heard(master, 0, &back));
        back.stamp.usec++;
        back.epoch--;
        assert_false(service_pledge_heard(master, 0, &back));
        assert_true(master_relies_on_a_pledge(e));

        /* A release counts only as the answer to the newest request for one. */
        assert_false(service_pledge_released(member, 0, epoch, back.stamp));
        bench_isolate(&e->b, 1, true);
        (void)bench_order(&e->b, 2, NODE_ORDER_DRAIN, NODE_NOBODY);
        assert_int_equal(service_pledge_answer(member, 0, epoch, back.stamp), SERVICE_RETURNS);
        assert_false(service_pledge_released(member, 0, epoch, instant_before(back.stamp, 1)));
        assert_false(service_pledge_released(member, 0, epoch - 1, back.stamp));
        assert_true(service_pledge_released(member, 0, epoch, back.stamp));
}

#define TEST(f) cmocka_unit_test_setup_teardown(f, etcd_bench_setup, etcd_bench_teardown)

int main(void)
{
        const struct CMUnitTest tests[] = {
                TEST(pledge_is_on_disk_before_the_master_hears_it),
                TEST(member_that_has_pledged_expires_nothing_after_a_restart),
                TEST(no_lease_is_taken_from_a_log_that_ends_before_the_pledge),
                TEST(standby_that_has_pledged_does_not_trust_the_record),
                TEST(pledge_that_arrives_after_the_lease_does_not_count),
                TEST(pledge_is_forgotten_unless_the_next_process_repeats_it),
                TEST(master_needs_a_released_member_again),
                TEST(release_counts_as_a_renewal),
                TEST(master_commits_alone_only_when_all_standbys_have_pledged),
                TEST(standby_that_has_pledged_vouches_for_no_other_one),
                TEST(standby_is_released_only_when_the_record_is_true),
                TEST(standby_that_receives_nothing_lets_the_master_commit_alone),
                TEST(strict_master_never_commits_alone),
                TEST(late_messages_change_no_pledge),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
