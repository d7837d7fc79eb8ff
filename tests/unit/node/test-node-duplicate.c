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
        assert_true(node_has_duplicate(b.machines[3].node, 2));
        assert_true(node_has_duplicate(b.machines[1].node, 2));
        assert_int_equal(call(&b, SECOND), TWIN_CERTAIN);
        bench_wait(&b, SECONDS(65));
        assert_false(node_has_duplicate(b.machines[3].node, 2));
        assert_false(node_has_duplicate(b.machines[1].node, 2));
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
        assert_true(node_has_duplicate(b.machines[3].node, 2));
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
        assert_false(node_has_duplicate(b.machines[2].node, 2));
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

static void hang_up(struct bench *b, node_id node, node_id from)
{
        bench_feed(b, node, (struct node_event){ .type = NODE_HUNG_UP, .from = from });
}

static void all_members_learn_at_once_that_a_boot_has_hung_up(void **state)
{
        struct bench b;

        (void)state;
        start(&b);
        greet(&b, 1, 2, FIRST);
        greet(&b, 3, 2, FIRST);
        bench_wait(&b, SECONDS(2));
        bench_stop(&b, 2);
        hang_up(&b, 3, 2);
        assert_int_equal(call(&b, SECOND), TWIN_POSSIBLE);
        hang_up(&b, 1, 2);
        bench_wait(&b, BENCH_HEARTBEAT);
        assert_int_equal(call(&b, SECOND), TWIN_NONE);
        bench_done(&b);
}

/* The other members go on naming the dead boot, but that is no sign of its life. */
static void quick_reboot_that_calls_only_once_raises_no_alarm(void **state)
{
        struct bench b;

        (void)state;
        start(&b);
        greet(&b, 1, 2, FIRST);
        greet(&b, 3, 2, FIRST);
        bench_wait(&b, SECONDS(2));
        bench_stop(&b, 2);
        assert_int_equal(call(&b, SECOND), TWIN_POSSIBLE);
        bench_wait(&b, SECONDS(10));
        assert_int_equal(bench_count_notes(&b, 3, NODE_NOTE_TWIN), 0);
        bench_done(&b);
}

/* Member 3 hears nobody, so it knows only what the test tells it. */
static struct node *start_alone(struct bench *b)
{
        bench_start(b, &(struct bench_setup){ .n_nodes = 4 });
        bench_isolate(b, 3, true);
        return b->machines[3].node;
}

struct sighting {
        node_id by, of;
        uint32_t boot, lives;
        size_t n_missing; /* bytes at the end of the message */
};

static void tell(struct bench *bench, struct sighting s)
{
        struct buffer b = { 0 };
        struct reader r;

        buffer_put_u8(&b, 1);
        buffer_put_u8(&b, s.of);
        buffer_put_u32(&b, s.boot);
        buffer_put_u32(&b, s.lives);
        buffer_put_u8(&b, false);
        r = reader_of(b.bytes, b.n - s.n_missing);
        bench_feed(bench, 3, (struct node_event){ .type = NODE_TIMEOUT }); /* it learns the time */
        node_duplicate_get(bench->machines[3].node, s.by, &r);
        buffer_done(&b);
}

/* Rule T1. */
static void boot_is_refused_for_as_long_as_any_member_hears_another(void **state)
{
        static const struct {
                struct sighting told[2];
                unsigned seconds_refused;
        } cases[] = {
                { { { 1, 2, FIRST, SECONDS(2), 0 }, { 4, 2, FIRST, SECONDS(1), 0 } }, 2 },
                { { { 1, 2, FIRST, SECONDS(1), 0 }, { 4, 2, THIRD, SECONDS(2), 0 } }, 2 },
                { { { 1, 2, FIRST, SECONDS(1), 0 }, { 4, 2, SECOND, SECONDS(3), 0 } }, 1 },
                { { { 1, 2, FIRST, SECONDS(1), 0 }, { 4, 2, BOOT_UNKNOWN, SECONDS(3), 0 } }, 1 },
                { { { 1, 2, FIRST, SECONDS(3), 0 }, { 1, 2, FIRST, 0, 0 } }, 0 },
                /* No message keeps a member out for long, and a damaged one changes nothing. */
                { { { 1, 2, FIRST, UINT32_MAX, 0 }, { 4, 1, FIRST, SECONDS(1), 0 } }, 3 },
                { { { 1, 2, FIRST, SECONDS(2), 0 }, { 1, 2, SECOND, SECONDS(2), 1 } }, 2 },
                { { { 1, 0, FIRST, SECONDS(2), 0 }, { 1, UINT8_MAX, FIRST, SECONDS(2), 0 } }, 0 },
        };

        (void)state;
        for (size_t i = 0; i < sizeof(cases) / sizeof(*cases); i++) {
                struct bench b;

                (void)start_alone(&b);
                tell(&b, cases[i].told[0]);
                tell(&b, cases[i].told[1]);
                for (unsigned second = 0; second <= 3; second++) {
                        assert_int_equal(call(&b, SECOND) != TWIN_NONE,
                                         second < cases[i].seconds_refused);
                        bench_wait(&b, SECONDS(1));
                }
                bench_done(&b);
        }
}

/* Otherwise a copy that one member has admitted would drive the original from all others. */
static void boot_that_is_admitted_here_stays_so(void **state)
{
        struct bench b;

        (void)state;
        (void)start_alone(&b);
        greet(&b, 3, 2, FIRST);
        tell(&b, (struct sighting){ 1, 2, SECOND, SECONDS(3), 0 });
        assert_int_equal(call(&b, FIRST), TWIN_NONE);
        assert_int_equal(call(&b, SECOND), TWIN_POSSIBLE);
        bench_done(&b);
}

/* Rule T1. In each second, member 1 says which boot it hears, and some machines call member 3. */
static void proof_needs_the_same_boot_to_live_on_for_two_seconds_after_a_call(void **state)
{
        enum { N_SECONDS = 8 };
        static const struct {
                const char *heard; /* by its number, or nobody */
                const char *second, *third; /* the verdict: none, possible, certain; or no call */
        } stories[] = {
                { "11111111", "ppcccccc", "........" }, { "11......", "ppppnnnn", "........" },
                { "11144444", "ppcppccc", "........" }, /* the boot that it waits for changes */
                { "11111111", "ppcccccc", "pppppppp" }, /* a third machine does not disturb it, */
                { "11111111", "p.......", "pppppccc" }, /* and gets its turn when it is gone */
                { "22211111", "nnnppccc", "........" }, /* only a refused call counts */
        };

        (void)state;
        for (size_t i = 0; i < sizeof(stories) / sizeof(*stories); i++) {
                struct bench b;

                (void)start_alone(&b);
                for (size_t t = 0; t < N_SECONDS; t++) {
                        uint32_t heard = FIRST * (uint32_t)(stories[i].heard[t] - '0');

                        if (stories[i].heard[t] != '.')
                                tell(&b, (struct sighting){ 1, 2, heard, SECONDS(3), 0 });
                        if (stories[i].second[t] != '.')
                                assert_int_equal("npc"[call(&b, SECOND)], stories[i].second[t]);
                        if (stories[i].third[t] != '.')
                                assert_int_equal("npc"[call(&b, THIRD)], stories[i].third[t]);
                        bench_wait(&b, SECONDS(1));
                }
                bench_done(&b);
        }
}

static void proof_outlasts_a_new_connection_of_the_first_boot_but_not_its_replacement(void **state)
{
        struct bench b;
        struct node *n = start_alone(&b);

        (void)state;
        greet(&b, 3, 2, FIRST);
        assert_int_equal(call(&b, SECOND), TWIN_POSSIBLE);
        bench_wait(&b, SECONDS(2));
        assert_int_equal(call(&b, FIRST), TWIN_NONE);
        greet(&b, 3, 2, FIRST);
        assert_int_equal(call(&b, SECOND), TWIN_CERTAIN);
        assert_true(node_has_duplicate(n, 2));

        tell(&b, (struct sighting){ 1, 2, FIRST, SECONDS(3), 0 });
        bench_wait(&b, SECONDS(3));
        assert_int_equal(call(&b, SECOND), TWIN_NONE);
        greet(&b, 3, 2, SECOND);
        assert_false(node_has_duplicate(n, 2));
        bench_done(&b);
}

/* The id is the caller's own claim. */
static void caller_with_our_own_id_or_an_impossible_one_changes_nothing(void **state)
{
        static const node_id ids[] = { 3, NODE_NOBODY, MEMBERS_MAX + 1, UINT8_MAX };
        static const enum node_event_type types[] = { NODE_CALLED, NODE_HUNG_UP, NODE_JUDGED };
        struct bench b;
        struct node *n = start_alone(&b);

        (void)state;
        tell(&b, (struct sighting){ 1, 3, FIRST, SECONDS(3), 0 });
        for (size_t i = 0; i < sizeof(ids) / sizeof(*ids); i++) {
                for (size_t k = 0; k < sizeof(types) / sizeof(*types); k++)
                        bench_feed(&b, 3,
                                   (struct node_event){ .type = types[k],
                                                        .from = ids[i],
                                                        .boot = SECOND,
                                                        .twin = TWIN_CERTAIN });
                assert_int_equal(node_twin_of(n, ids[i], SECOND), TWIN_NONE);
                assert_false(node_has_duplicate(n, ids[i]));
                assert_false(node_is_kept_out(n));
        }
        bench_done(&b);
}

/* Rule T2. */
static void mere_doubt_keeps_a_machine_out_briefly_or_until_its_author_takes_it_back(void **state)
{
        struct bench b;
        const struct node *n;

        (void)state;
        start(&b);
        n = b.machines[2].node;
        judge(&b, 2, TWIN_POSSIBLE);
        bench_feed(&b, 2, (struct node_event){ .type = NODE_JUDGED, .from = 1, .twin = TWIN_NONE });
        assert_true(node_is_kept_out(n));
        judge(&b, 2, TWIN_NONE);
        assert_false(node_is_kept_out(n));

        judge(&b, 2, TWIN_POSSIBLE);
        bench_wait(&b, SECONDS(1));
        assert_true(node_is_kept_out(n));
        bench_wait(&b, SECONDS(2));
        assert_false(node_is_kept_out(n));
        assert_int_equal(bench_count_notes(&b, 2, NODE_NOTE_TWIN), 0);
        bench_done(&b);
}

/* Rules T2 and D4: until then, the other machine may have confirmed renewals in the same name. */
static void second_machine_waits_for_the_longest_ttl_and_then_counts_all_leases_as_renewed(
        void **state)
{
        struct bench b;
        const struct node *n;
        struct instant end;

        (void)state;
        bench_start(&b, &(struct bench_setup){ .n_services = 3 });
        b.services[1].ttl = SECONDS(10);
        reboot(&b, 2);
        n = b.machines[2].node;
        end = instant_after(b.now, SECONDS(10 + 5));
        judge(&b, 2, TWIN_CERTAIN);
        bench_wait(&b, SECONDS(10 + 5) - 1);
        assert_true(node_is_kept_out(n));
        bench_wait(&b, SECONDS(1));
        assert_false(node_is_kept_out(n));
        assert_true(instant_reached(end, node_promise_noted(n, b.services[0].name, 1)));
        bench_done(&b);
}

static const struct node_note *only_duplicate_note(const struct bench *b, node_id node)
{
        const struct bench_seen *s = b->seen;

        assert_int_equal(bench_count_notes(b, node, NODE_NOTE_TWIN), 1);
        while (s->node != node || s->effect.note.type != NODE_NOTE_TWIN)
                s++;
        return &s->effect.note;
}

/* The operator has to know which of the two machines to switch off. */
static void only_the_second_machine_says_that_it_is_the_second(void **state)
{
        struct bench b;

        (void)state;
        start(&b);
        for (node_id id = 1; id <= 2; id++) {
                bench_forget(&b);
                judge(&b, id, TWIN_CERTAIN);
                assert_true(node_has_duplicate(b.machines[id].node, id));
                assert_int_equal(only_duplicate_note(&b, id)->member, id);
                assert_int_equal(only_duplicate_note(&b, id)->is_kept_out,
                                 !bench_view(&b, id).holds);
                assert_false(only_duplicate_note(&b, id)->ok);
        }
        bench_wait(&b, BENCH_TTL);
        bench_forget(&b);
        bench_wait(&b, 3 * BENCH_TTL);
        assert_true(only_duplicate_note(&b, 2)->ok);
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
                cmocka_unit_test(all_members_learn_at_once_that_a_boot_has_hung_up),
                cmocka_unit_test(quick_reboot_that_calls_only_once_raises_no_alarm),
                cmocka_unit_test(boot_is_refused_for_as_long_as_any_member_hears_another),
                cmocka_unit_test(boot_that_is_admitted_here_stays_so),
                cmocka_unit_test(proof_needs_the_same_boot_to_live_on_for_two_seconds_after_a_call),
                cmocka_unit_test(
                        proof_outlasts_a_new_connection_of_the_first_boot_but_not_its_replacement),
                cmocka_unit_test(caller_with_our_own_id_or_an_impossible_one_changes_nothing),
                cmocka_unit_test(
                        mere_doubt_keeps_a_machine_out_briefly_or_until_its_author_takes_it_back),
                cmocka_unit_test(
                        second_machine_waits_for_the_longest_ttl_and_then_counts_all_leases_as_renewed),
                cmocka_unit_test(only_the_second_machine_says_that_it_is_the_second),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
