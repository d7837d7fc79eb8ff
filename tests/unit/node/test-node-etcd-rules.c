/* When a member must not write to etcd, or take a lease there. The rules are in docs/design/etcd.md. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "tests/lib/etcd-rig.h"

static void write_key(struct etcd_bench *e, node_id node)
{
        (void)bench_write(&e->b, node,
                          &(struct store_key_command){
                                  .action = STORE_SET, .path = "/key", .value = "value" });
        etcd_bench_wait(e, BENCH_RENEW);
}

/* Rule E6. etcd loses an entry that only node 1 has seen. */
static void member_does_not_continue_a_log_that_another_has_more_of(void **state)
{
        struct etcd_bench *e = *state;
        struct etcd_bench_keys backup;

        etcd_bench_start(e, 2, SYNC_ASYNC);
        backup = e->keys;
        e->members[2].link = ETCD_BENCH_HANGS;
        write_key(e, 1);
        assert_true(e->keys.revision > backup.revision);
        e->keys = backup;
        e->members[1].link = ETCD_BENCH_HANGS;
        e->members[2].link = ETCD_BENCH_WORKS;
        write_key(e, 2);
        assert_int_equal(e->keys.revision, backup.revision);
}

/* Node 2 remembers a later grant from a log that etcd has lost, and that node 1 has outgrown. */
static void grant_in_a_lost_log_does_not_end_confirmations(void **state)
{
        struct etcd_bench *e = *state;
        struct node *standby;
        struct store_renewal lost;

        etcd_bench_start(e, 2, SYNC_ASYNC);
        standby = e->b.machines[2].node;
        lost = standby->promises.list[0].renewal;
        lost.epoch = standby->index_applied + 1;
        node_promise_recall(standby, &lost, lost.epoch);
        write_key(e, 1);
        etcd_bench_fail(e);
        etcd_bench_wait(e, BENCH_TTL);
        assert_true(bench_view(&e->b, 1).holds);
}

/* Node 2 reads a renewal from before the outage only after the master's death. max_loss needs the later position. */
static void late_entry_does_not_replace_a_newer_position(void **state)
{
        struct etcd_bench *e = *state;
        struct failover_position *position = &e->b.machines[1].status.position, known;

        etcd_bench_start(e, 2, SYNC_SYNC);
        e->members[1].link = ETCD_BENCH_HANGS;
        position->lsn++;
        e->members[2].link = ETCD_BENCH_DOWN;
        etcd_bench_wait(e, BENCH_TTL);
        e->members[1].link = ETCD_BENCH_WORKS;
        etcd_bench_wait(e, 10 * USEC_PER_MSEC); /* the transaction with the renewals begins */
        e->members[1].link = ETCD_BENCH_HANGS;
        position->lsn += 1000;
        etcd_bench_wait(e, BENCH_TTL);
        bench_isolate(&e->b, 1, true);
        e->members[1].link = ETCD_BENCH_WORKS;
        etcd_bench_wait(e, 10 * USEC_PER_MSEC);
        e->members[1].link = ETCD_BENCH_DOWN;
        etcd_bench_wait(e, BENCH_TTL);
        e->members[2].link = ETCD_BENCH_WORKS;
        etcd_bench_wait(e, BENCH_TTL * 2 / 3);
        assert_true(service_lease_position(e->b.machines[2].node->services, bench_lease(&e->b, 2),
                                           &known));
        assert_int_equal(known.lsn, position->lsn);
        assert_non_null(strstr(e->members[2].memo, "position "));
}

static void start_with_raft(struct etcd_bench *e)
{
        bench_start(&e->b, &(struct bench_setup){ 0 });
        bench_lead(&e->b, 3);
        bench_master(&e->b, 1);
        bench_wait(&e->b, BENCH_TTL);
}

/* Rule E8. */
static void etcd_is_not_asked_before_the_move_is_on_disk(void **state)
{
        struct etcd_bench *e = *state;

        start_with_raft(e);
        bench_stall(&e->b, 2, true);
        etcd_bench_restart(e, 2);
        etcd_bench_wait(e, BENCH_TTL);
        assert_false(e->members[2].is_connected);
        bench_stall(&e->b, 2, false);
        etcd_bench_wait(e, BENCH_TTL);
        assert_true(e->members[2].is_connected);
}

/* Rule E8. */
static void etcd_stays_empty_until_a_majority_has_left_raft(void **state)
{
        struct etcd_bench *e = *state;

        start_with_raft(e);
        etcd_bench_restart(e, 2);
        etcd_bench_wait(e, 2 * BENCH_TTL);
        assert_int_equal(e->keys.n, 0);
        etcd_bench_restart(e, 3);
        etcd_bench_wait(e, 2 * BENCH_TTL);
        assert_int_not_equal(e->keys.n, 0);
}

/* Rule E8. */
static void master_with_another_store_gets_no_confirmation(void **state)
{
        struct etcd_bench *e = *state;

        start_with_raft(e);
        etcd_bench_restart(e, 2);
        etcd_bench_restart(e, 3);
        etcd_bench_wait(e, BENCH_TTL);
        assert_false(bench_view(&e->b, 1).holds);
}

/* Rule E10. */
static void nothing_expires_while_the_tally_is_in_the_local_state(void **state)
{
        struct etcd_bench *e = *state;

        etcd_bench_start(e, 2, SYNC_ASYNC);
        etcd_bench_fail(e);
        bench_stop(&e->b, 1);
        e->members[2].local_state_hangs = true;
        e->members[2].link = ETCD_BENCH_WORKS;
        etcd_bench_wait(e, 3 * BENCH_TTL);
        assert_int_equal(bench_view(&e->b, 2).lease, FAILOVER_LEASE_THEIRS);
        e->members[2].local_state_hangs = false;
        etcd_bench_wait(e, BENCH_TTL);
        assert_true(bench_view(&e->b, 2).holds);
}

/* Rule E10: the next process takes the tally over only if the local state names the last milestone. */
static void local_state_follows_a_milestone_at_once(void **state)
{
        struct etcd_bench *e = *state;
        const struct node *n;

        etcd_bench_start(e, 2, SYNC_ASYNC);
        etcd_bench_fail(e);
        n = e->b.machines[2].node;
        assert_false(n->memo.is_writing);
        bench_feed(&e->b, 2,
                   (struct node_event){ .type = NODE_PERSISTED,
                                        .generation = n->writes.generation,
                                        .milestone.number = n->disks[2].last.number + 1 });
        assert_true(n->memo.is_writing);
}

/* An entry does not show who has written it, so node 2 can stand in for a process that is not on the bench. */
static void let_arrive(struct etcd_bench *e, const struct store_command *command)
{
        node_propose(e->b.machines[2].node, command);
        bench_feed(&e->b, 2, (struct node_event){ .type = NODE_TIMEOUT });
        etcd_bench_wait(e, BENCH_RENEW);
}

/* Rule E11. */
static void late_release_by_an_earlier_process_gives_no_second_master(void **state)
{
        struct store_command release = { .type = STORE_RELEASE, .service = "service0" };
        struct etcd_bench *e = *state;

        etcd_bench_start(e, 2, SYNC_ASYNC);
        release.origin = node_origin(e->b.machines[1].node);
        release.epoch = bench_lease(&e->b, 1)->epoch;
        e->members[1].link = ETCD_BENCH_DOWN;
        etcd_bench_restart(e, 1);
        etcd_bench_wait(e, 2 * BENCH_TTL);
        bench_isolate(&e->b, 1, true);
        let_arrive(e, &release);
        etcd_bench_wait(e, BENCH_TTL / 2);
        assert_true(bench_view(&e->b, 1).holds);
        assert_int_equal(bench_view(&e->b, 2).lease, FAILOVER_LEASE_FREE);
        etcd_bench_wait(e, BENCH_TTL);
        assert_true(bench_view(&e->b, 2).holds);
}

/* Rule E12. */
static void empty_etcd_is_filled_only_when_all_members_use_it(void **state)
{
        struct etcd_bench *e = *state;

        etcd_bench_start(e, 2, SYNC_ASYNC);
        bench_stop(&e->b, 1);
        e->keys.n = 0;
        etcd_bench_restart(e, 2);
        etcd_bench_wait(e, 3 * BENCH_TTL);
        assert_int_equal(e->keys.n, 0);
        etcd_bench_restart(e, 1);
        etcd_bench_wait(e, BENCH_TTL);
        assert_int_not_equal(e->keys.n, 0);
}

/* Rule T3. Node 1 becomes a copy that reaches only etcd. */
static void copy_keeps_out_when_it_sees_the_renewals_of_its_original(void **state)
{
        struct store_renewal renewal = { .service = "service0" };
        struct store_command renew = { .type = STORE_RENEW, .renewals = &renewal, .n = 1 };
        struct etcd_bench *e = *state;
        struct bench_machine *copy = &e->b.machines[1];

        etcd_bench_start(e, 2, SYNC_ASYNC);
        renew.origin = node_origin(copy->node);
        renewal.epoch = bench_lease(&e->b, 1)->epoch;
        bench_isolate(&e->b, 1, true);
        copy->incarnation += boot_incarnation(1, 0);
        copy->held[0] = false;
        etcd_bench_restart(e, 1);
        for (usec_t t = 0; t < 2 * BENCH_TTL; t += BENCH_RENEW) {
                renewal.sequence = ++renew.origin.sequence;
                let_arrive(e, &renew);
        }
        assert_true(node_is_kept_out(copy->node));
}

#define TEST(f) cmocka_unit_test_setup_teardown(f, etcd_bench_setup, etcd_bench_teardown)

int main(void)
{
        const struct CMUnitTest tests[] = {
                TEST(member_does_not_continue_a_log_that_another_has_more_of),
                TEST(grant_in_a_lost_log_does_not_end_confirmations),
                TEST(late_entry_does_not_replace_a_newer_position),
                TEST(etcd_is_not_asked_before_the_move_is_on_disk),
                TEST(etcd_stays_empty_until_a_majority_has_left_raft),
                TEST(master_with_another_store_gets_no_confirmation),
                TEST(nothing_expires_while_the_tally_is_in_the_local_state),
                TEST(local_state_follows_a_milestone_at_once),
                TEST(late_release_by_an_earlier_process_gives_no_second_master),
                TEST(empty_etcd_is_filled_only_when_all_members_use_it),
                TEST(copy_keeps_out_when_it_sees_the_renewals_of_its_original),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
