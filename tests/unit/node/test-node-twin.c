/* Reboots and copies of a machine: whose lease it is, who is admitted, and who keeps out. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "tests/lib/node-rig.h"

enum { FIRST = 11, SECOND = 22, THIRD = 33 }; /* boots */

#define SECONDS(n) ((n) * USEC_PER_SEC)

static void start(struct bench *b)
{
        bench_start(b, &(struct bench_setup){ 0 });
        bench_lead(b, 3);
        bench_master(b, 1);
        bench_wait(b, SECONDS(2));
}

static void reboot(struct bench *b, node_id node)
{
        bench_stop(b, node);
        b->machines[node].incarnation += boot_incarnation(1, 0);
        bench_run(b, node, false);
}

static void greet(struct bench *b, node_id node, node_id from, uint32_t boot)
{
        bench_feed(b, node,
                   (struct node_event){ .type = NODE_GREETED, .from = from, .boot = boot });
}

/* What member 3 says to a machine that calls as member 2. */
static enum twin call(struct bench *b, uint32_t boot)
{
        bench_feed(b, 3, (struct node_event){ .type = NODE_CALLED, .from = 2, .boot = boot });
        return node_twin_of(b->machines[3].node, 2, boot);
}

static void judge(struct bench *b, node_id node, enum twin twin)
{
        bench_feed(b, node, (struct node_event){ .type = NODE_JUDGED, .from = 3, .twin = twin });
}

static void lease_of_another_boot_is_left_to_expire(void **state)
{
        struct bench b;
        uint64_t epoch;

        (void)state;
        start(&b);
        epoch = bench_lease(&b, 3)->epoch;
        bench_forget(&b);
        reboot(&b, 1);
        bench_wait(&b, BENCH_TTL - 2 * BENCH_RENEW);
        assert_int_equal(bench_lease(&b, 3)->state, STORE_LEASE_HELD);
        assert_int_equal(bench_lease(&b, 3)->epoch, epoch);
        bench_wait(&b, BENCH_TTL);
        assert_int_equal(bench_count_notes(&b, 3, NODE_NOTE_LEASE_RELEASED), 0);
        assert_true(bench_lease(&b, 3)->epoch > epoch);
        bench_done(&b);
}

static void boot_that_returns_after_a_downgrade_is_no_copy(void **state)
{
        static const uint32_t boots[] = { 77, BOOT_UNKNOWN, 77 };
        struct bench b;

        (void)state;
        start(&b);
        bench_stop(&b, 2);
        bench_wait(&b, SECONDS(5));
        bench_forget(&b);
        for (size_t i = 0; i < 3; i++) {
                assert_int_equal(call(&b, boots[i]), TWIN_NONE);
                greet(&b, 3, 2, boots[i]);
        }
        bench_wait(&b, SECONDS(1));
        assert_int_equal(bench_count_notes(&b, 3, NODE_NOTE_TWIN), 0);
        bench_done(&b);
}

static void lease_of_the_same_boot_is_released_at_once(void **state)
{
        struct bench b;

        (void)state;
        start(&b);
        bench_forget(&b);
        bench_stop(&b, 1);
        bench_run(&b, 1, false);
        bench_wait(&b, BENCH_TTL / 2);
        assert_int_equal(bench_count_notes(&b, 3, NODE_NOTE_LEASE_RELEASED), 1);
        bench_done(&b);
}

static void only_the_operator_ends_the_lease_of_a_kept_master_after_a_reboot(void **state)
{
        struct bench b;
        uint64_t epoch;

        (void)state;
        start(&b);
        epoch = bench_lease(&b, 3)->epoch;
        (void)bench_order(&b, 3, NODE_ORDER_KEEP_MASTER, NODE_NOBODY);
        bench_wait(&b, SECONDS(2));
        reboot(&b, 1);
        (void)bench_order(&b, 3, NODE_ORDER_RESUME, NODE_NOBODY);
        bench_wait(&b, 4 * BENCH_TTL);
        assert_int_equal(bench_lease(&b, 3)->state, STORE_LEASE_HELD);
        assert_int_equal(bench_lease(&b, 3)->epoch, epoch);
        (void)bench_order(&b, 3, NODE_ORDER_MASTER_IS_OFF, NODE_NOBODY);
        bench_wait(&b, 2 * BENCH_TTL);
        assert_true(bench_lease(&b, 3)->epoch > epoch);
        bench_done(&b);
}

static void quick_reboot_waits_briefly_and_raises_no_alarm(void **state)
{
        struct bench b;

        (void)state;
        start(&b);
        greet(&b, 1, 2, FIRST);
        greet(&b, 3, 2, FIRST);
        bench_wait(&b, SECONDS(2));
        bench_stop(&b, 2);
        assert_int_equal(call(&b, FIRST), TWIN_NONE);
        assert_int_equal(call(&b, BOOT_UNKNOWN), TWIN_NONE);
        assert_int_equal(call(&b, SECOND), TWIN_POSSIBLE);
        bench_wait(&b, SECONDS(3));
        assert_int_equal(call(&b, SECOND), TWIN_NONE);
        assert_int_equal(bench_count_notes(&b, 3, NODE_NOTE_TWIN), 0);
        bench_done(&b);
}

static void boot_that_has_hung_up_is_not_waited_for(void **state)
{
        struct bench b;

        (void)state;
        start(&b);
        greet(&b, 3, 2, FIRST);
        bench_stop(&b, 2);
        bench_feed(&b, 3, (struct node_event){ .type = NODE_HUNG_UP, .from = 2 });
        assert_int_equal(call(&b, SECOND), TWIN_NONE);
        bench_done(&b);
}

static void copy_is_refused_and_reported_while_any_member_hears_the_first(void **state)
{
        struct bench b;

        (void)state;
        start(&b);
        greet(&b, 1, 2, FIRST);
        b.cut[2][3] = b.cut[3][2] = true;
        bench_wait(&b, SECONDS(2));
        assert_int_equal(call(&b, SECOND), TWIN_POSSIBLE);
        assert_int_equal(call(&b, THIRD), TWIN_POSSIBLE);
        bench_wait(&b, SECONDS(6));
        assert_true(node_has_twin(b.machines[3].node, 2));
        assert_true(node_has_twin(b.machines[1].node, 2));
        assert_int_equal(call(&b, SECOND), TWIN_CERTAIN);
        bench_wait(&b, SECONDS(65));
        assert_false(node_has_twin(b.machines[3].node, 2));
        assert_false(node_has_twin(b.machines[1].node, 2));
        bench_done(&b);
}

static void boot_that_returns_is_reported(void **state)
{
        struct bench b;

        (void)state;
        start(&b);
        greet(&b, 3, 2, FIRST);
        bench_feed(&b, 3, (struct node_event){ .type = NODE_HUNG_UP, .from = 2 });
        greet(&b, 3, 2, SECOND);
        assert_int_equal(call(&b, FIRST), TWIN_POSSIBLE);
        assert_true(node_has_twin(b.machines[3].node, 2));
        bench_done(&b);
}

static void second_machine_is_silent_for_longer_than_a_restart_of_the_first(void **state)
{
        struct bench b;

        (void)state;
        start(&b);
        judge(&b, 2, TWIN_CERTAIN);
        judge(&b, 2, TWIN_NONE);
        bench_forget(&b);
        bench_wait(&b, 2 * BENCH_TTL);
        assert_true(node_is_kept_out(b.machines[2].node));
        assert_int_equal(bench_count(&b, 2, NODE_SEND), 0);
        bench_wait(&b, 2 * BENCH_TTL);
        assert_false(node_is_kept_out(b.machines[2].node));
        assert_false(node_has_twin(b.machines[2].node, 2));
        bench_done(&b);
}

static void holder_of_a_lease_is_never_kept_out(void **state)
{
        struct bench b;

        (void)state;
        start(&b);
        judge(&b, 1, TWIN_CERTAIN);
        bench_wait(&b, 2 * BENCH_TTL);
        assert_true(bench_view(&b, 1).holds);
        bench_done(&b);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(lease_of_another_boot_is_left_to_expire),
                cmocka_unit_test(lease_of_the_same_boot_is_released_at_once),
                cmocka_unit_test(boot_that_returns_after_a_downgrade_is_no_copy),
                cmocka_unit_test(only_the_operator_ends_the_lease_of_a_kept_master_after_a_reboot),
                cmocka_unit_test(quick_reboot_waits_briefly_and_raises_no_alarm),
                cmocka_unit_test(boot_that_has_hung_up_is_not_waited_for),
                cmocka_unit_test(copy_is_refused_and_reported_while_any_member_hears_the_first),
                cmocka_unit_test(boot_that_returns_is_reported),
                cmocka_unit_test(second_machine_is_silent_for_longer_than_a_restart_of_the_first),
                cmocka_unit_test(holder_of_a_lease_is_never_kept_out),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
