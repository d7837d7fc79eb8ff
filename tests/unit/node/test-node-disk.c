/* What members remember of one another's logs, in memory and in the member list. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "tests/lib/node-rig.h"

enum { DISK = 102 }; /* of member 2 */

static struct milestones log_up_to(uint64_t last)
{
        struct milestones m = { 0 };

        for (uint64_t i = 1; i <= last; i++)
                milestones_add(&m, &(struct milestone){ .number = i, .salt = 100 + i });
        return m;
}

static void start(struct bench *b)
{
        bench_start(b, &(struct bench_setup){ .has_disks = true });
        bench_lead(b, 1);
        bench_meet(b);
        bench_wait(b, 10 * BENCH_HEARTBEAT);
}

/* Member 2, whose log has come to @number, connects to @node. */
static void greet(struct bench *b, node_id node, uint64_t number)
{
        bench_feed(b, node,
                   (struct node_event){ .type = NODE_GREETED,
                                        .from = 2,
                                        .incarnation = DISK,
                                        .milestone = { number, 100 + number } });
}

static bool recognises(struct bench *b, node_id node, uint64_t last)
{
        struct milestones m = log_up_to(last);

        return node_recognises(b->machines[node].node, 2, DISK, &m);
}

static uint64_t listed(struct bench *b, node_id node)
{
        return members_by_id(node_members(b->machines[node].node), 2)->milestone.number;
}

static void older_copy_is_not_recognised(void **state)
{
        struct bench b;

        (void)state;
        start(&b);
        assert_true(recognises(&b, 3, 1));
        greet(&b, 3, 5);
        assert_true(recognises(&b, 3, 5));
        assert_true(recognises(&b, 3, 9));
        assert_false(recognises(&b, 3, 4));
        bench_done(&b);
}

static void each_start_is_in_the_member_list_and_outlives_all(void **state)
{
        struct bench b;

        (void)state;
        start(&b);
        greet(&b, 1, 5);
        bench_wait(&b, 10 * BENCH_HEARTBEAT);
        for (node_id id = 1; id <= 3; id++)
                assert_int_equal(listed(&b, id), 5);
        bench_stop(&b, 3);
        bench_run(&b, 3, false);
        assert_false(recognises(&b, 3, 4));
        assert_true(recognises(&b, 3, 5));
        assert_false(recognises(&b, 2, 4)); /* it finds that out by itself */
        bench_done(&b);
}

static void milestones_of_a_running_member_are_told_to_all(void **state)
{
        struct bench b;

        (void)state;
        start(&b);
        greet(&b, 1, 5);
        greet(&b, 3, 5);
        bench_wait(&b, 10 * BENCH_HEARTBEAT);
        bench_feed(&b, 2, (struct node_event){ .type = NODE_PERSISTED, .milestone = { 6, 106 } });
        assert_false(recognises(&b, 1, 5));
        assert_false(recognises(&b, 3, 5));
        bench_wait(&b, 10 * BENCH_HEARTBEAT);
        assert_int_equal(listed(&b, 1), 5); /* the list is not changed for each of them, */
        bench_feed(&b, 2, (struct node_event){ .type = NODE_PERSISTED, .milestone = { 69, 169 } });
        bench_wait(&b, 10 * BENCH_HEARTBEAT);
        assert_int_equal(listed(&b, 3), 69); /* but for many */
        bench_done(&b);
}

static void another_disk_has_its_own_milestones(void **state)
{
        struct milestones m = log_up_to(1);
        struct bench b;

        (void)state;
        start(&b);
        greet(&b, 1, 5);
        bench_wait(&b, 10 * BENCH_HEARTBEAT);
        assert_true(node_recognises(b.machines[1].node, 2, DISK + 1, &m));
        bench_done(&b);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(older_copy_is_not_recognised),
                cmocka_unit_test(each_start_is_in_the_member_list_and_outlives_all),
                cmocka_unit_test(milestones_of_a_running_member_are_told_to_all),
                cmocka_unit_test(another_disk_has_its_own_milestones),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
