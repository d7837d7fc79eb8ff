/* A database accepts writes without a lease: rules R1, R2 and R4 of docs/design/leases.md. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

#include <cmocka.h>

#include "election/base/memory.h"
#include "tests/lib/node-rig.h"

static enum node_outcome order(struct bench *b, node_id node, struct node_order what)
{
        bench_forget(b);
        bench_feed(
                b, node,
                (struct node_event){ .type = NODE_ORDER, .request = ++b->request, .order = what });
        bench_wait(b, BENCH_TTL);
        return bench_answer(b, b->request)->effect.outcome;
}

static const struct node_order bootstrap = { .type = NODE_ORDER_BOOTSTRAP };
static const struct node_order keep = { .type = NODE_ORDER_KEEP_ALONE };
static const struct node_order removal = { .type = NODE_ORDER_REMOVE };
static const struct node_order bootstrap_vouched = { .type = NODE_ORDER_BOOTSTRAP,
                                                     .master_is_off = true };

/* It does not stream. */
static void report_standby(struct bench *b, node_id node)
{
        b->machines[node].status = (struct node_database_status){
                .state = FAILOVER_DATABASE_RUNNING,
                .role = FAILOVER_ROLE_STANDBY,
                .healthy = true,
                .position = { .system_id = 7, .timeline = 1, .lsn = 5000 },
        };
        bench_feed(b, node, (struct node_event){ .type = NODE_HANDS_STATUS });
}

static int start(void **state)
{
        struct bench *b = must_alloc(1, sizeof(*b));

        *state = b;
        bench_start(b, &(struct bench_setup){ .has_database = true });
        bench_lead(b, 3);
        report_standby(b, 1);
        report_standby(b, 2);
        assert_int_equal(order(b, 1, bootstrap), NODE_OK);
        return 0;
}

static int stop(void **state)
{
        bench_done(*state);
        free(*state);
        return 0;
}

static void only_a_kept_master_removes_its_service(void **state)
{
        assert_int_equal(order(*state, 1, removal), NODE_REFUSED);
        assert_int_equal(order(*state, 1, keep), NODE_OK);
        assert_int_equal(order(*state, 2, removal), NODE_REFUSED);
        assert_int_equal(order(*state, 1, removal), NODE_OK);
}

static void removal_needs_a_report_from_each_node_of_the_service(void **state)
{
        assert_int_equal(order(*state, 1, keep), NODE_OK);
        bench_stop(*state, 2);
        bench_stop(*state, 1);
        bench_run(*state, 1, true);
        bench_feed(*state, 1, (struct node_event){ .type = NODE_HANDS_STATUS });
        bench_wait(*state, BENCH_TTL);
        assert_int_equal(order(*state, 1, removal), NODE_REFUSED);
}

/* The database of node 1 goes on without failoverd. */
static void remove_and_leave(struct bench *b)
{
        assert_int_equal(order(b, 1, keep), NODE_OK);
        assert_int_equal(order(b, 1, removal), NODE_OK);
        bench_stop(b, 1);
        bench_wait(b, 3 * BENCH_TTL);
}

static void nobody_takes_the_free_lease_of_a_removed_service(void **state)
{
        struct bench *b = *state;

        remove_and_leave(b);
        assert_true(b->machines[1].status.writable && !b->machines[2].status.writable);
        assert_int_equal(bench_lease(b, 2)->state, STORE_LEASE_FREE);
}

static void node_that_streams_is_never_bootstrapped(void **state)
{
        remove_and_leave(*state);
        assert_int_equal(order(*state, 2, bootstrap_vouched), NODE_REFUSED);
}

static void standby_is_bootstrapped_only_if_the_master_is_said_to_be_off(void **state)
{
        remove_and_leave(*state);
        report_standby(*state, 2);
        assert_int_equal(order(*state, 2, bootstrap), NODE_REFUSED);
        assert_int_equal(order(*state, 2, bootstrap_vouched), NODE_OK);
}

#define TEST(f) cmocka_unit_test_setup_teardown(f, start, stop)

int main(void)
{
        const struct CMUnitTest tests[] = {
                TEST(only_a_kept_master_removes_its_service),
                TEST(removal_needs_a_report_from_each_node_of_the_service),
                TEST(nobody_takes_the_free_lease_of_a_removed_service),
                TEST(node_that_streams_is_never_bootstrapped),
                TEST(standby_is_bootstrapped_only_if_the_master_is_said_to_be_off),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
