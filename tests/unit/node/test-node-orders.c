/* Orders that meet a fault: removals, pauses and schedules. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "tests/lib/node-rig.h"

static void order(struct bench *b, node_id node, enum node_order_type type)
{
        uint64_t request;

        bench_forget(b);
        request = bench_order(b, node, type, NODE_NOBODY);
        bench_wait(b, 2 * BENCH_TTL);
        assert_int_equal(bench_answer(b, request)->effect.outcome, NODE_OK);
}

static void start(struct bench *b)
{
        bench_start(b, &(struct bench_setup){ 0 });
        bench_master(b, 1);
        bench_lead(b, 3);
        bench_wait(b, BENCH_TTL);
}

static void removal_does_not_replace_a_kept_master_until_it_is_said_to_be_off(void **state)
{
        struct bench b;

        (void)state;
        start(&b);
        order(&b, 1, NODE_ORDER_KEEP_MASTER);
        bench_stop(&b, 1);
        order(&b, 2, NODE_ORDER_REMOVE);
        order(&b, 2, NODE_ORDER_RESUME);
        assert_false(bench_view(&b, 2).holds);
        order(&b, 2, NODE_ORDER_REMOVE);
        order(&b, 2, NODE_ORDER_MASTER_IS_OFF);
        assert_true(bench_view(&b, 2).holds);
        bench_done(&b);
}

static void kept_master_releases_a_removed_address(void **state)
{
        struct bench b;

        (void)state;
        start(&b);
        order(&b, 1, NODE_ORDER_KEEP_MASTER);
        order(&b, 2, NODE_ORDER_REMOVE);
        assert_int_equal(bench_view(&b, 1).state, FAILOVER_STANDBY);
        assert_false(bench_view(&b, 2).is_kept);
        bench_stop(&b, 1);
        order(&b, 2, NODE_ORDER_RESUME);
        assert_true(bench_view(&b, 2).holds);
        bench_done(&b);
}

/* The end of the pause would give it a full hold, without any renewal. */
static void standby_expects_no_end_of_a_kept_master(void **state)
{
        struct bench b;

        (void)state;
        start(&b);
        order(&b, 1, NODE_ORDER_KEEP_MASTER);
        bench_isolate(&b, 1, true);
        order(&b, 2, NODE_ORDER_RESUME);
        assert_false(instant_reached(b.machines[2].node->services->services[0].view.closed_by,
                                     bench_clock(&b, 2)));
        bench_done(&b);
}

static void a_later_pause_never_weakens_an_earlier_one(void **state)
{
        struct bench b;

        (void)state;
        start(&b);
        order(&b, 2, NODE_ORDER_PAUSE);
        order(&b, 1, NODE_ORDER_KEEP_MASTER);
        order(&b, 2, NODE_ORDER_PAUSE);
        assert_true(bench_view(&b, 1).lasts);
        order(&b, 1, NODE_ORDER_KEEP_ALONE);
        order(&b, 2, NODE_ORDER_KEEP_MASTER);
        assert_true(b.machines[1].node->services->services[0].pause.is_alone);
        order(&b, 2, NODE_ORDER_RESUME);
        /* Neither member has seen the other's order. */
        (void)bench_order(&b, 3, NODE_ORDER_KEEP_MASTER, NODE_NOBODY);
        order(&b, 2, NODE_ORDER_PAUSE);
        assert_true(bench_view(&b, 1).lasts);
        bench_done(&b);
}

/* Returns the master after the store was out of reach from the scheduled time on for @outage. */
static node_id schedule_into_outage(usec_t outage)
{
        struct bench b;
        node_id master;

        start(&b);
        bench_feed(
                &b, 1,
                (struct node_event){ .type = NODE_ORDER,
                                     .request = ++b.request,
                                     .order = { .type = NODE_ORDER_SWITCHOVER,
                                                .target = 2,
                                                .due = bench_clock(&b, 1).usec + USEC_PER_SEC } });
        b.drop_proposals = true;
        for (usec_t t = 0; t < outage; t += USEC_PER_SEC) {
                bench_wait(&b, USEC_PER_SEC);
                bench_forget(&b);
        }
        b.drop_proposals = false;
        bench_wait(&b, 2 * BENCH_TTL);
        assert_int_equal(b.machines[1].node->services->services[0].deferred.schedule_id, 0);
        master = bench_view(&b, 3).holder;
        bench_done(&b);
        return master;
}

static void scheduled_switchover_outlasts_only_a_short_outage_of_the_store(void **state)
{
        (void)state;
        assert_int_equal(schedule_into_outage(6 * USEC_PER_SEC), 2);
        assert_int_equal(schedule_into_outage(310 * USEC_PER_SEC), 1);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(removal_does_not_replace_a_kept_master_until_it_is_said_to_be_off),
                cmocka_unit_test(kept_master_releases_a_removed_address),
                cmocka_unit_test(a_later_pause_never_weakens_an_earlier_one),
                cmocka_unit_test(standby_expects_no_end_of_a_kept_master),
                cmocka_unit_test(scheduled_switchover_outlasts_only_a_short_outage_of_the_store),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
