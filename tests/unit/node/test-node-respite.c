/* A master that announces a restart of failoverd gets more time, and still never shares its lease. */
#include <inttypes.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "election/base/words.h"
#include "tests/lib/node-rig.h"

static void start(struct bench *b)
{
        bench_start(b, &(struct bench_setup){ 0 });
        bench_lead(b, 3);
        bench_master(b, 1);
        bench_wait(b, BENCH_TTL);
}

static void announce_with(struct bench *b, struct instant stamp)
{
        char path[SERVICE_KEY_PATH_SIZE], value[SERVICE_KEY_VALUE_SIZE];

        service_key_path(SERVICE_KEY_RESTARTING,
                         service_member_name(b->machines[1].node->services, 1), path);
        words_print(value, sizeof(value), "%" PRIu64, stamp.usec);
        (void)bench_write(
                b, 1,
                &(struct store_key_command){
                        .action = STORE_SET, .path = path, .value = value, .system = true });
        bench_wait(b, BENCH_HEARTBEAT);
}

static void announce(struct bench *b)
{
        announce_with(b, bench_clock(b, 1));
}

static void stop_with_respite(struct bench *b)
{
        announce(b);
        assert_true(bench_view(b, 1).is_restart_secured);
        assert_true(bench_view(b, 1).restart_margin > LEASE_RESPITE);
        assert_true(bench_view(b, 3).has_respite && !bench_view(b, 3).is_kept);
        bench_stop(b, 1);
}

static void assert_replaced_just_after(struct bench *b, struct instant close_by)
{
        bench_wait(b, instant_until(close_by, bench_clock(b, 1)));
        assert_int_equal(bench_lease(b, 3)->state, STORE_LEASE_HELD);
        assert_int_equal(bench_lease(b, 3)->holder, 1);
        bench_wait(b, USEC_PER_SEC);
        assert_int_equal(bench_lease(b, 3)->holder, 2);
}

static void slow_restarts_move_nothing_and_the_ttl_applies_again_afterwards(void **state)
{
        struct bench b;
        uint64_t epoch;

        (void)state;
        start(&b);
        epoch = bench_lease(&b, 3)->epoch;
        for (unsigned terms = 5; terms > 0; terms--) {
                stop_with_respite(&b);
                bench_wait(&b, terms * BENCH_TTL);
                bench_run(&b, 1, true);
                bench_wait(&b, BENCH_TTL / 2);
                assert_true(bench_view(&b, 1).holds && bench_lease(&b, 3)->epoch == epoch);
                bench_forget(&b);
        }
        bench_wait(&b, BENCH_TTL);
        assert_false(bench_view(&b, 3).has_respite);
        assert_true(instant_until(b.machines[1].holds[0].close_by, b.now) < BENCH_TTL);
        bench_stop(&b, 1);
        assert_replaced_just_after(&b, b.machines[1].holds[0].close_by);
        bench_done(&b);
}

static void master_that_does_not_return_is_replaced_when_its_hold_has_ended(void **state)
{
        struct bench b;

        (void)state;
        start(&b);
        stop_with_respite(&b);
        /* By so much the kernel can be late in removing a virtual IP. */
        assert_replaced_just_after(
                &b, instant_after(b.machines[1].holds[0].close_by, LEASE_RESPITE / 8));
        bench_done(&b);
}

static void lease_is_spared_until_the_hands_confirm_the_shorter_hold(void **state)
{
        struct instant close_by;
        struct bench b;

        (void)state;
        start(&b);
        stop_with_respite(&b);
        close_by = b.machines[1].holds[0].close_by;
        b.machines[1].no_acks = true;
        bench_run(&b, 1, true);
        bench_wait(&b, USEC_PER_SEC);
        b.machines[1].mute_hands = true;
        assert_replaced_just_after(&b, close_by);
        bench_done(&b);
}

static void master_without_the_log_gets_no_more_time(void **state)
{
        struct bench b;

        (void)state;
        start(&b);
        bench_isolate(&b, 1, true);
        announce(&b);
        assert_false(bench_view(&b, 1).is_restart_secured);
        assert_int_equal(bench_view(&b, 1).restart_margin,
                         b.services[0].chain.demote - BENCH_RENEW);
        bench_done(&b);
}

static void respite_puts_no_end_to_a_kept_master(void **state)
{
        struct bench b;

        (void)state;
        start(&b);
        announce(&b);
        (void)bench_order(&b, 3, NODE_ORDER_KEEP_MASTER, NODE_NOBODY);
        bench_wait(&b, BENCH_TTL);
        announce(&b);
        assert_true(lease_lasts(b.machines[1].holds[0].close_by, b.now));
        b.machines[1].no_acks = b.machines[1].mute_hands = true;
        (void)bench_order(&b, 3, NODE_ORDER_RESUME, NODE_NOBODY);
        announce(&b);
        bench_stop(&b, 1);
        bench_wait(&b, 2 * LEASE_RESPITE);
        assert_true(bench_view(&b, 3).is_kept && bench_lease(&b, 3)->holder == 1);
        bench_done(&b);
}

static bool drops_proposals_after_the_key(struct bench *b, node_id from, node_id to,
                                          const uint8_t *bytes, size_t n)
{
        (void)to, (void)n;
        return from == 1 && bytes[0] == NODE_MESSAGE_PROPOSE &&
               b->machines[1].node->services->services[0].pause.epoch_own != 0;
}

/* Until then, an expiry that a leader has proposed before it knew the key could still take effect. */
static void assert_hold_grows_only_after_a_logged_renewal(struct bench *b)
{
        bench_wait(b, 3 * BENCH_RENEW);
        assert_true(service_pause_spares(b->machines[1].node->services, b->services[0].name,
                                         bench_lease(b, 1)->epoch));
        assert_true(instant_until(b->machines[1].holds[0].close_by, b->now) < BENCH_TTL);
        b->catches = NULL;
        bench_wait(b, 3 * BENCH_RENEW);
        assert_true(instant_until(b->machines[1].holds[0].close_by, b->now) > BENCH_TTL);
}

/* Rule K2. */
static void lasting_hold_needs_a_renewal_behind_its_key(void **state)
{
        struct bench b;

        (void)state;
        start(&b);
        b.catches = drops_proposals_after_the_key;
        (void)bench_order(&b, 3, NODE_ORDER_KEEP_MASTER, NODE_NOBODY);
        assert_hold_grows_only_after_a_logged_renewal(&b);
        bench_done(&b);
}

/* Rule K7. */
static void respite_needs_a_renewal_behind_its_key(void **state)
{
        struct bench b;

        (void)state;
        start(&b);
        b.catches = drops_proposals_after_the_key;
        announce(&b);
        assert_hold_grows_only_after_a_logged_renewal(&b);
        bench_done(&b);
}

static void request_of_an_earlier_boot_does_not_come_due(void **state)
{
        struct bench b;

        (void)state;
        start(&b);
        announce_with(&b, instant_after(bench_clock(&b, 1), BENCH_TTL));
        bench_wait(&b, 2 * BENCH_TTL);
        assert_false(bench_view(&b, 3).has_respite);
        stop_with_respite(&b);
        bench_done(&b);
}

/* Restarts the master with the memo that it has asked to write, while member 3 is down. */
static void restart_without_a_member(struct bench *b, bool keeps_memo)
{
        char memo[BENCH_TEXT_SIZE];

        start(b);
        bench_lead(b, 2);
        bench_feed(b, 1, (struct node_event){ .type = NODE_MEMO_STORED, .ok = true });
        words_print(memo, sizeof(memo), "%s",
                    (const char *)b->machines[1].node->memo.written.bytes);
        bench_stop(b, 3);
        bench_stop(b, 1);
        b->config.memo = keeps_memo ? memo : NULL;
        bench_run(b, 1, true);
        b->config.memo = NULL;
        bench_wait(b, BENCH_TTL);
        assert_true(bench_view(b, 1).holds);
        announce(b);
}

static void member_that_is_down_is_remembered_to_spare_the_lease(void **state)
{
        struct bench b;

        (void)state;
        restart_without_a_member(&b, true);
        assert_true(bench_view(&b, 1).is_restart_secured);
        bench_done(&b);
}

/* It may run a version that would expire the lease. */
static void member_that_was_never_heard_prevents_a_respite(void **state)
{
        struct bench b;

        (void)state;
        restart_without_a_member(&b, false);
        assert_false(bench_view(&b, 1).is_restart_secured);
        bench_done(&b);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(slow_restarts_move_nothing_and_the_ttl_applies_again_afterwards),
                cmocka_unit_test(master_that_does_not_return_is_replaced_when_its_hold_has_ended),
                cmocka_unit_test(lease_is_spared_until_the_hands_confirm_the_shorter_hold),
                cmocka_unit_test(master_without_the_log_gets_no_more_time),
                cmocka_unit_test(respite_puts_no_end_to_a_kept_master),
                cmocka_unit_test(lasting_hold_needs_a_renewal_behind_its_key),
                cmocka_unit_test(respite_needs_a_renewal_behind_its_key),
                cmocka_unit_test(request_of_an_earlier_boot_does_not_come_due),
                cmocka_unit_test(member_that_is_down_is_remembered_to_spare_the_lease),
                cmocka_unit_test(member_that_was_never_heard_prevents_a_respite),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
