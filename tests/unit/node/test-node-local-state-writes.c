/* When a member writes its local state, and from when it relies on what it has written. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "tests/lib/etcd-rig.h"

#define SECOND USEC_PER_SEC

static struct node *standby(const struct etcd_bench *e)
{
        return e->b.machines[2].node;
}

static bool local_state_has(const struct etcd_bench *e, const char *word)
{
        return strstr(e->members[2].memo, word) != NULL;
}

static size_t count_writes(const struct etcd_bench *e)
{
        return bench_count(&e->b, 2, NODE_MEMO);
}

/* From here on, only finish_write() ends a write. */
static void take_over_the_disk(struct etcd_bench *e)
{
        assert_false(standby(e)->memo.is_writing);
        e->members[2].local_state_hangs = true;
        bench_forget(&e->b);
}

static void finish_write(struct etcd_bench *e, bool ok)
{
        assert_true(standby(e)->memo.is_writing);
        bench_feed(&e->b, 2, (struct node_event){ .type = NODE_MEMO_STORED, .ok = ok });
}

/* If @is_given, it names an epoch that nothing ends. */
static void pledge(struct etcd_bench *e, bool is_given)
{
        service_pledge_recall(standby(e)->services, 0,
                              (struct service_pledge){ .epoch = is_given ? UINT32_MAX : 0 });
        bench_feed(&e->b, 2, (struct node_event){ .type = NODE_TIMEOUT });
}

static bool may_tell_pledge(const struct etcd_bench *e)
{
        return standby(e)->services->services[0].pledge.is_stored;
}

/* The master commits all the time. */
static void work(struct etcd_bench *e, usec_t length)
{
        for (usec_t t = 0; t < length; t += BENCH_RENEW) {
                e->b.machines[1].status.position.lsn++;
                etcd_bench_wait(e, BENCH_RENEW);
        }
}

static void local_state_is_not_written_while_etcd_works(void **state)
{
        struct etcd_bench *e = *state;

        etcd_bench_start(e, 2, SYNC_SYNC);
        bench_forget(&e->b);
        etcd_bench_restart(e, 2);
        work(e, BENCH_TTL);
        assert_int_equal(count_writes(e), 0);
        assert_false(local_state_has(e, "tally") || local_state_has(e, "position"));
}

/* Rule P1. */
static void pledge_waits_for_a_write_that_has_it_and_succeeds(void **state)
{
        struct etcd_bench *e = *state;

        etcd_bench_start(e, 2, SYNC_ASYNC);
        take_over_the_disk(e);
        e->members[2].link = ETCD_BENCH_DOWN;
        etcd_bench_wait(e, SECOND);
        pledge(e, true);
        etcd_bench_wait(e, SECOND);
        assert_int_equal(count_writes(e), 1); /* of the tally */
        finish_write(e, true);
        assert_false(may_tell_pledge(e));
        finish_write(e, false);
        etcd_bench_wait(e, 2 * SECOND);
        assert_false(may_tell_pledge(e));
        finish_write(e, true);
        assert_true(may_tell_pledge(e));
}

/* The failed write may have reached the disk all the same. */
static void pledge_is_written_again_after_a_failed_attempt_to_erase_it(void **state)
{
        struct etcd_bench *e = *state;

        etcd_bench_start(e, 2, SYNC_ASYNC);
        take_over_the_disk(e);
        for (unsigned round = 0; round < 2; round++) {
                pledge(e, true);
                assert_false(may_tell_pledge(e));
                finish_write(e, true);
                assert_true(may_tell_pledge(e));
                pledge(e, false);
                finish_write(e, false);
        }
}

/* An empty local state needs no space, and a tally that cannot be erased would stop all expiries (rule E10). */
static void full_disk_is_tried_again_after_a_pause_and_gets_an_empty_local_state(void **state)
{
        struct etcd_bench *e = *state;

        etcd_bench_start(e, 2, SYNC_ASYNC);
        assert_true(local_state_has(e, "spares 1"));
        take_over_the_disk(e);
        pledge(e, true);
        finish_write(e, false);
        for (usec_t t = 0; t < 3 * SECOND; t += BENCH_HEARTBEAT) {
                etcd_bench_wait(e, BENCH_HEARTBEAT);
                if (standby(e)->memo.is_writing)
                        finish_write(e, false);
        }
        assert_in_range(count_writes(e), 3, 10);
        e->members[2].local_state_hangs = false;
        pledge(e, false);
        etcd_bench_wait(e, SECOND);
        assert_string_equal(e->members[2].memo, "");
}

/* Rule E10. */
static void tally_stays_in_the_local_state_until_etcd_takes_writes_again(void **state)
{
        struct etcd_bench *e = *state;
        uint64_t tally;

        etcd_bench_start(e, 2, SYNC_ASYNC);
        etcd_bench_fail(e);
        tally = standby(e)->inquiry.tally;
        e->members[2].link = ETCD_BENCH_HANGS;
        for (unsigned i = 0; i < 2; i++) {
                e->b.config.milestone.number++;
                etcd_bench_restart(e, 2);
                etcd_bench_wait(e, SECOND);
                assert_int_equal(standby(e)->inquiry.tally, tally);
        }
        e->members[2].link = ETCD_BENCH_WORKS;
        etcd_bench_wait(e, BENCH_HEARTBEAT);
        assert_false(local_state_has(e, "tally"));

        standby(e)->etcd.is_refused = true; /* as with a full quota */
        e->members[2].link = ETCD_BENCH_HANGS;
        etcd_bench_wait(e, 2 * SECOND);
        assert_true(local_state_has(e, "tally"));
}

/* Rule E10: the next process would vouch for the master, although this one has expired its lease. */
static void nothing_expires_while_the_disk_may_have_the_tally(void **state)
{
        struct etcd_bench *e = *state;

        etcd_bench_start(e, 2, SYNC_ASYNC);
        take_over_the_disk(e);
        etcd_bench_fail(e);
        bench_stop(&e->b, 1);
        e->members[2].link = ETCD_BENCH_WORKS;
        for (unsigned i = 0; i < 2; i++) { /* it is being written, and then being erased */
                etcd_bench_wait(e, 2 * BENCH_TTL);
                assert_int_equal(bench_view(&e->b, 2).lease, FAILOVER_LEASE_THEIRS);
                finish_write(e, i == 1);
        }
        etcd_bench_wait(e, BENCH_TTL);
        assert_true(bench_view(&e->b, 2).holds);
}

/* It would otherwise be taken over after a later move to etcd. */
static void member_with_the_built_in_store_erases_a_tally(void **state)
{
        struct etcd_bench *e = *state;

        bench_start(&e->b, &(struct bench_setup){ 0 });
        bench_stop(&e->b, 2);
        e->b.config.memo = strcpy(e->members[2].memo, "tally 4711 7\n");
        bench_run(&e->b, 2, false);
        etcd_bench_wait(e, SECOND);
        assert_false(local_state_has(e, "tally"));
}

/* max_loss is measured against this position. */
static void position_that_the_log_lacks_is_written_once_a_second_and_survives_a_restart(
        void **state)
{
        struct etcd_bench *e = *state;
        struct failover_position known;

        etcd_bench_start(e, 2, SYNC_SYNC);
        etcd_bench_fail(e);
        work(e, BENCH_TTL);
        bench_forget(&e->b);
        work(e, 3 * SECOND);
        assert_in_range(count_writes(e), 2, 3);
        etcd_bench_wait(e, 2 * SECOND);
        bench_forget(&e->b);
        etcd_bench_wait(e, 2 * SECOND);
        assert_int_equal(count_writes(e), 0);

        bench_isolate(&e->b, 1, true);
        etcd_bench_restart(e, 2);
        etcd_bench_wait(e, SECOND);
        assert_true(service_lease_position(standby(e)->services, bench_lease(&e->b, 2), &known));
        assert_int_equal(known.lsn, e->b.machines[1].status.position.lsn);

        bench_isolate(&e->b, 1, false);
        e->members[1].link = e->members[2].link = ETCD_BENCH_WORKS;
        etcd_bench_wait(e, 2 * BENCH_TTL);
        assert_false(local_state_has(e, "position"));
}

/* On a slow disk, the position is outdated again after each write. */
static void pledge_does_not_wait_for_the_position_to_stand_still(void **state)
{
        struct etcd_bench *e = *state;

        etcd_bench_start(e, 2, SYNC_SYNC);
        etcd_bench_fail(e);
        work(e, BENCH_TTL);
        etcd_bench_wait(e, 2 * SECOND);
        take_over_the_disk(e);
        pledge(e, true);
        work(e, 2 * SECOND);
        finish_write(e, true);
        assert_true(may_tell_pledge(e));
}

#define TEST(f) cmocka_unit_test_setup_teardown(f, etcd_bench_setup, etcd_bench_teardown)

int main(void)
{
        const struct CMUnitTest tests[] = {
                TEST(local_state_is_not_written_while_etcd_works),
                TEST(pledge_waits_for_a_write_that_has_it_and_succeeds),
                TEST(pledge_is_written_again_after_a_failed_attempt_to_erase_it),
                TEST(full_disk_is_tried_again_after_a_pause_and_gets_an_empty_local_state),
                TEST(tally_stays_in_the_local_state_until_etcd_takes_writes_again),
                TEST(nothing_expires_while_the_disk_may_have_the_tally),
                TEST(member_with_the_built_in_store_erases_a_tally),
                TEST(position_that_the_log_lacks_is_written_once_a_second_and_survives_a_restart),
                TEST(pledge_does_not_wait_for_the_position_to_stand_still),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
