/* Each change of master reaches the history once, whatever interrupts its recording. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "tests/lib/node-rig.h"

#define LONG_ENOUGH (70 * USEC_PER_SEC) /* for the master's next look at the history */

enum { LEADER = 3 };

static const struct store_node *first_change(struct bench *b)
{
        const struct store_node *directory;
        char path[SERVICE_KEY_PATH_SIZE];

        service_key_path(SERVICE_KEY_HISTORY, b->services[0].name, path);
        if (store_get(node_store(b->machines[LEADER].node), path, &directory) != STORE_OK)
                return NULL;
        return store_node_first(directory);
}

static unsigned count_changes(struct bench *b, node_id master, enum failover_cause cause)
{
        const char *name = service_member_name(b->machines[LEADER].node->services, master);
        unsigned n = 0;

        for (const struct store_node *c = first_change(b); c; c = store_node_next(c)) {
                struct service_change change;

                assert_true(service_change_parse(store_node_view(c).value, &change));
                n += strcmp(change.node, name) == 0 && change.cause == cause;
        }
        return n;
}

static void wait_long(struct bench *b)
{
        for (usec_t waited = 0; waited < LONG_ENOUGH; waited += USEC_PER_SEC) {
                bench_forget(b);
                bench_wait(b, USEC_PER_SEC);
        }
}

/* As after 30 days without a change. */
static void expire_history(struct bench *b)
{
        while (first_change(b)) {
                (void)bench_write(
                        b, LEADER,
                        &(struct store_key_command){ .action = STORE_DELETE,
                                                     .path = store_node_view(first_change(b)).path,
                                                     .system = true });
                bench_wait(b, BENCH_HEARTBEAT);
        }
}

static void start(struct bench *b)
{
        bench_start(b, &(struct bench_setup){ 0 });
        bench_lead(b, LEADER);
        bench_master(b, 1);
        bench_wait(b, BENCH_TTL);
}

static void restart(struct bench *b, node_id node)
{
        bench_stop(b, node);
        bench_run(b, node, true);
        bench_wait(b, BENCH_TTL / 2);
        assert_int_equal(bench_view(b, node).state, FAILOVER_MASTER);
}

static void kill_master_until_2_is(struct bench *b, enum failover_state state)
{
        bench_stop(b, 1);
        for (usec_t waited = 0; bench_view(b, 2).state != state; waited += USEC_PER_MSEC) {
                assert_true(waited < 2 * BENCH_TTL);
                bench_wait(b, USEC_PER_MSEC);
        }
}

static void assert_interrupted_promotion_is_recorded(struct bench *b)
{
        b->machines[2].endless = FAILOVER_STEP_ADDRESS_ADD;
        kill_master_until_2_is(b, FAILOVER_PROMOTING);
        b->machines[2].endless = b->machines[1].endless;
        restart(b, 2);
        assert_int_equal(count_changes(b, 2, FAILOVER_CAUSE_UNKNOWN), 1);
        restart(b, 2);
        wait_long(b);
        assert_int_equal(count_changes(b, 2, FAILOVER_CAUSE_UNKNOWN), 1);
}

static void promotion_that_a_restart_interrupts_is_recorded(void **state)
{
        struct bench b;

        (void)state;
        start(&b);
        assert_interrupted_promotion_is_recorded(&b);
        bench_done(&b);
}

static void it_is_recorded_after_all_earlier_changes_have_expired(void **state)
{
        struct bench b;

        (void)state;
        start(&b);
        wait_long(&b);
        expire_history(&b);
        wait_long(&b);
        assert_interrupted_promotion_is_recorded(&b);
        bench_done(&b);
}

static void expired_change_is_not_recorded_again(void **state)
{
        struct bench b;

        (void)state;
        start(&b);
        wait_long(&b);
        expire_history(&b);
        restart(&b, 1);
        wait_long(&b);
        assert_null(first_change(&b));
        kill_master_until_2_is(&b, FAILOVER_MASTER);
        wait_long(&b);
        assert_int_equal(count_changes(&b, 2, FAILOVER_CAUSE_EXPIRED), 1);
        expire_history(&b);
        restart(&b, 2);
        wait_long(&b);
        assert_null(first_change(&b));
        bench_done(&b);
}

static bool catch_change(struct bench *b, node_id from, node_id to, const uint8_t *bytes, size_t n)
{
        static const char path[] = "/history/";

        (void)b;
        return from == 2 && to == LEADER && memmem(bytes, n, path, sizeof(path) - 1);
}

static void lost_write_is_repeated_with_its_cause(void **state)
{
        struct bench b;

        (void)state;
        start(&b);
        b.catches = catch_change;
        kill_master_until_2_is(&b, FAILOVER_MASTER);
        bench_wait(&b, BENCH_REQUEST + BENCH_HEARTBEAT);
        assert_int_equal(count_changes(&b, 2, FAILOVER_CAUSE_EXPIRED), 0);
        b.catches = NULL;
        wait_long(&b);
        assert_int_equal(count_changes(&b, 2, FAILOVER_CAUSE_EXPIRED), 1);
        assert_int_equal(count_changes(&b, 2, FAILOVER_CAUSE_UNKNOWN), 0);
        bench_done(&b);
}

static void append_change(struct bench *b, const char *value)
{
        char path[SERVICE_KEY_PATH_SIZE];

        service_key_path(SERVICE_KEY_HISTORY, b->services[0].name, path);
        (void)bench_write(
                b, LEADER,
                &(struct store_key_command){
                        .action = STORE_CREATE, .path = path, .value = value, .system = true });
}

/* A former master's write has arrived late, or this master is about to learn that it was replaced. */
static void change_of_another_epoch_does_not_make_the_master_record_itself_again(void **state)
{
        const uint64_t epochs[] = { 1, UINT32_MAX };
        char value[SERVICE_KEY_VALUE_SIZE];
        struct bench b;

        (void)state;
        start(&b);
        for (size_t i = 0; i < sizeof(epochs) / sizeof(epochs[0]); i++) {
                service_change_print(&(struct service_change){ .epoch = epochs[i],
                                                               .node = "n2",
                                                               .text = "text" },
                                     value);
                append_change(&b, value);
                wait_long(&b);
                assert_int_equal(count_changes(&b, 1, FAILOVER_CAUSE_UNKNOWN), 0);
        }
        bench_done(&b);
}

/* Its copy of the store lacks a change that the others have stored. */
static void master_does_not_repeat_a_change_before_it_has_caught_up(void **state)
{
        struct service_node *n;
        struct bench b;

        (void)state;
        start(&b);
        n = b.machines[1].node->services;
        bench_isolate(&b, 1, true);
        bench_wait(&b, BENCH_TTL / 3);
        n->services[0].changes = (struct node_changes){ .pending = "a change" };
        bench_wait(&b, BENCH_RENEW);
        assert_int_equal(b.machines[1].node->n_requests, 0);
        bench_done(&b);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(promotion_that_a_restart_interrupts_is_recorded),
                cmocka_unit_test(it_is_recorded_after_all_earlier_changes_have_expired),
                cmocka_unit_test(expired_change_is_not_recorded_again),
                cmocka_unit_test(lost_write_is_repeated_with_its_cause),
                cmocka_unit_test(
                        change_of_another_epoch_does_not_make_the_master_record_itself_again),
                cmocka_unit_test(master_does_not_repeat_a_change_before_it_has_caught_up),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
