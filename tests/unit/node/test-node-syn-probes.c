/* One member's tests from outside, and its verdicts. docs/design/reach.md has the rules. */
#include <ctype.h>

#include "tests/unit/node/lone-node.h"

#define MASTER reach_way_bit(REACH_WAY_MASTER)
#define ADDRESS reach_way_bit(REACH_WAY_ADDRESS)
#define STANDBY reach_way_bit(STANDBY_ID)
#define RESTED (32 * USEC_PER_SEC) /* earlier tries no longer count towards the rate */
#define FAILS_IN (70 * USEC_PER_SEC) /* until the next round, and until its failure is sure */

enum { STANDBY_ID = 5 };
enum { NAME_AT = 4, WAY_AT = 23 }; /* in a message; each way has three bytes */

static struct node *with_tests(void **state)
{
        struct node *n = begin(state);
        struct node_service_config *c = &n->configs[DB];

        c->failover.options.tests_reach = true;
        c->failover.members[c->failover.n_members++] = STANDBY_ID;
        assert_int_equal(address_parse("10.0.0.9", &c->doors.addresses[c->doors.n_addresses++]), 0);
        n->others[STANDBY_ID] = current(standby(2, 5000));
        return n;
}

static struct node *as_tester(void **state)
{
        struct node *n = with_tests(state);

        n->open_ways = n->closed_ways = UINT64_MAX;
        pass(as_standby(n), RESTED);
        return n;
}

static struct reach_test own(const struct node *n, unsigned way)
{
        return n->services->services[DB].reach.members[1].ways[way];
}

/*
 * A message with a letter each for the master, the standby and the address: asked, reached, failing, x for
 * failed, or untried. A capital says that a failure would count. A fourth letter makes them results of an
 * earlier epoch or question.
 */
static struct buffer message(const struct node *n, const char *letters)
{
        static const uint8_t ways[] = { REACH_WAY_MASTER, STANDBY_ID, 0xff };
        static const char results[] = ".arfxu";
        struct buffer b = { 0 };

        buffer_put_string(&b, "db");
        buffer_put_u64(&b, view(n)->epoch - (letters[3] == 'e'));
        buffer_put_u64(&b, view(n)->reach.question - (letters[3] == 'q'));
        buffer_put_u8(&b, LENGTH(ways));
        for (size_t i = 0; i < LENGTH(ways); i++) {
                buffer_put_u8(&b, ways[i]);
                buffer_put_u8(&b,
                              (uint8_t)strcspn(results, (char[]){ (char)tolower(letters[i]), 0 }));
                buffer_put_u8(&b, isupper(letters[i]) != 0);
        }
        buffer_put_blob(&b, &n->configs[DB].doors.addresses[0].v4, 4);
        return b;
}

/* Frees @b. */
static void take(struct node *n, node_id from, struct buffer b)
{
        struct reader r = reader_of(b.bytes, b.n);

        service_reach_told(n->services, from, &r);
        buffer_done(&b);
}

static void receive(struct node *n, node_id from, struct buffer b)
{
        take(n, from, b);
        settle(n);
}

static void tell(struct node *n, node_id from, const char *letters)
{
        receive(n, from, message(n, letters));
}

/* --- Verdicts */

/* Node 1 itself cannot try anything. */
static void verdicts_follow_from_the_results_of_all(void **state)
{
        /* clang-format off */
        static const struct {
                const char *of_master, *of_3, *of_4;
                enum reach_verdict master, standby;
        } cases[] = {
                { "...", "Rr.",  "...", REACH_PASSED,   REACH_PASSED },
                { "...", "xx.",  "...", REACH_UNTESTED, REACH_UNTESTED },
                { "...", "Uu.",  "ff.", REACH_UNTESTED, REACH_UNTESTED },
                { "X..", "...",  "...", REACH_UNTESTED, REACH_UNTESTED },
                { "...", "Xf.",  "f..", REACH_FAILED,   REACH_UNTESTED },
                { "...", "X..",  "F..", REACH_PENDING,  REACH_UNTESTED },
                { "...", "X..",  "a..", REACH_PENDING,  REACH_UNTESTED },
                { "...", "X..",  "R..", REACH_PASSED,   REACH_UNTESTED },
                { "...", "Xr.",  "R..", REACH_DISPUTED, REACH_PASSED },
                { "...", "Fr.",  "R..", REACH_PASSED,   REACH_PASSED },
                { "...", "R.X",  "...", REACH_FAILED,   REACH_UNTESTED },
                { "...", "X.R",  "...", REACH_PASSED,   REACH_UNTESTED },
                { "...", "Rr.q", "...", REACH_PENDING,  REACH_PENDING },
                { "...", "R..e", "...", REACH_PENDING,  REACH_UNTESTED },
                { "...", "...q", "X..", REACH_FAILED,   REACH_UNTESTED },
                { "...", "RF.",  "...", REACH_PASSED,   REACH_PENDING },
                { "...", "RX.",  "Rr.", REACH_PASSED,   REACH_FAILED },
                { "...", "RX.",  "Rf.", REACH_PASSED,   REACH_FAILED },
                { "...", "Rf.",  "RX.", REACH_PASSED,   REACH_FAILED },
                { ".X.", "R..",  "...", REACH_PASSED,   REACH_FAILED },
                { ".X.", "Rr.",  "...", REACH_PASSED,   REACH_PASSED },
                { ".X.", ".a.",  "...", REACH_UNTESTED, REACH_PENDING },
        };
        /* clang-format on */
        struct node *n = as_standby(with_tests(state));

        for (size_t i = 0; i < LENGTH(cases); i++) {
                tell(n, 2, cases[i].of_master);
                tell(n, 3, cases[i].of_3);
                tell(n, 4, cases[i].of_4);
                if (view(n)->reach.master != cases[i].master ||
                    view(n)->reach.standbys[STANDBY_ID] != cases[i].standby)
                        fail_msg("case %zu", i);
        }
        tell(n, 3, "R..");
        tell(n, 4, "..R");
        assert_int_equal(view(n)->reach.finders, node_set_of(4)); /* on the way that decides */
}

static enum reach_verdict verdict_after(struct node *n, usec_t length)
{
        pass(n, length);
        return view(n)->reach.master;
}

static void result_counts_only_while_its_member_is_heard_and_the_master_serves(void **state)
{
        struct node *n = as_standby(with_tests(state));

        tell(n, 3, "X..");
        n->unlinked = node_set_of(3);
        assert_int_equal(verdict_after(n, TICK), REACH_UNTESTED);
        n->unlinked = 0;
        n->others[2].state = FAILOVER_RESTARTING;
        assert_int_equal(verdict_after(n, TICK), REACH_UNTESTED);
        n->others[2].state = FAILOVER_MASTER;
        assert_int_equal(verdict_after(n, 11 * USEC_PER_SEC), REACH_FAILED);
        assert_int_equal(verdict_after(n, USEC_PER_SEC), REACH_UNTESTED);
        tell(n, 3, "X..");
        service_member_forget(n->services, 3);
        assert_int_equal(verdict_after(n, TICK), REACH_UNTESTED);
        tell(n, 3, "X..");
        release(n, DB, NODE_NOBODY);
        assert_int_equal(verdict_after(n, TICK), REACH_UNTESTED);
}

/* The standbys rank each other by what each reports of itself. */
static void standby_that_has_failed_says_so_at_once(void **state)
{
        struct node *n = as_standby(with_tests(state));
        struct buffer b = message(n, "RX.");

        b.bytes[WAY_AT + 3] = 1;
        receive(n, 3, b);
        assert_true(n->report.reach.is_closed);
}

static void master_is_judged_as_a_standby_only_when_it_has_lost_the_lease(void **state)
{
        struct node *n = as_standby(with_tests(state));

        grant(n, DB, STANDBY_ID, 0);
        pass(n, TICK);
        tell(n, 3, "RX.");
        assert_int_equal(view(n)->reach.standbys[STANDBY_ID], REACH_UNTESTED);
        release(n, DB, NODE_NOBODY);
        pass(n, TICK);
        assert_int_equal(view(n)->reach.standbys[STANDBY_ID], REACH_FAILED);
}

/* A switchover waits for it. */
static void core_looks_at_a_new_verdict_without_delay(void **state)
{
        static const char *const results[] = { "R..", "Rr." };
        struct node *n = as_standby(with_tests(state));

        for (size_t i = 0; i < LENGTH(results); i++) {
                take(n, 3, message(n, results[i]));
                service_look(n->services);
                assert_true(instant_reached(service_deadline(n->services), n->now));
                settle(n);
        }
}

static void result_at_an_address_does_not_pass_to_the_one_that_replaces_it(void **state)
{
        struct node *n = as_standby(with_tests(state));
        struct buffer late = message(n, "..X");

        tell(n, 3, "..X");
        service_configure(n->services, n->configs);
        assert_int_equal(verdict_after(n, TICK), REACH_FAILED);
        /* Its first four bytes are those of the old one. */
        assert_int_equal(address_parse("a00:9::", &n->configs[DB].doors.addresses[0]), 0);
        service_configure(n->services, n->configs);
        assert_int_equal(verdict_after(n, TICK), REACH_UNTESTED);

        /* This member's files may be the wrong ones. */
        receive(n, 3, late);
        assert_int_equal(verdict_after(n, TICK), REACH_FAILED);
        assert_non_null(strstr(view(n)->reach.text, "10.0.0.9"));
}

static void message_that_is_damaged_or_from_a_later_version_condemns_nobody(void **state)
{
        struct node *n = as_standby(with_tests(state));
        struct buffer b = message(n, "X..");

        b.n--;
        receive(n, 3, b);
        assert_int_equal(view(n)->reach.master, REACH_UNTESTED);
        b = message(n, "X..");
        b.bytes[WAY_AT + 1] = REACH_RESULTS;
        receive(n, 3, b);
        assert_false(n->services->services[DB].reach.members[3].ways[REACH_WAY_MASTER].counts);
        for (size_t at = 0; at < 2; at++) {
                b = message(n, ".X.");
                b.bytes[at ? WAY_AT + 3 : NAME_AT] = REACH_WAY_ADDRESS;
                b.n -= 11; /* without the last way, which would overwrite the address */
                b.bytes[WAY_AT - 1]--;
                receive(n, 3, b);
                assert_int_equal(view(n)->reach.master, REACH_UNTESTED);
        }
}

/* --- The own tests */

/* The ways of the round that a new question of the master starts. */
static uint64_t ways_tried(struct node *n)
{
        pass(n, TICK);
        n->last[NODE_KNOCK].knock.ways = 0;
        n->others[2].reach.question++;
        pass(n, TICK);
        return n->last[NODE_KNOCK].knock.ways;
}

#define ASSERT_WAYS(ways, change)                                                                  \
        do {                                                                                       \
                struct node *n = as_tester(state);                                                 \
                                                                                                   \
                (change);                                                                          \
                assert_int_equal(ways_tried(n), ways);                                             \
        } while (0)

static void node_whose_fault_has_a_name_already_is_not_tested(void **state)
{
        ASSERT_WAYS(ADDRESS | STANDBY, n->others[STANDBY_ID].streaming = false);
        ASSERT_WAYS(ADDRESS, n->others[STANDBY_ID].database = FAILOVER_DATABASE_DOWN);
        ASSERT_WAYS(STANDBY, n->unlinked = node_set_of(2));
        ASSERT_WAYS(STANDBY, n->others[2].state = FAILOVER_PROMOTING);
        ASSERT_WAYS(STANDBY, n->others[2].epoch++);
        ASSERT_WAYS(STANDBY, release(n, DB, NODE_NOBODY));
        ASSERT_WAYS(STANDBY | reach_way_bit(2),
                    (release(n, DB, NODE_NOBODY), n->others[2] = standby(1, 5000)));
        ASSERT_WAYS(MASTER | STANDBY, /* it would reach itself */
                    feed(n, (struct node_event){ .type = NODE_HANDS_ADDRESSES, .ok = true }));
        assert_int_equal(as_newcomer(with_tests(state))->n_effects[NODE_KNOCK], 0);
        assert_int_equal(as_standby(begin(state))->n_effects[NODE_KNOCK], 0);
}

static void failure_counts_only_where_this_member_has_got_through_before(void **state)
{
        struct node *n = as_tester(state);

        assert_int_equal(view(n)->reach.master, REACH_PASSED);
        n->open_ways = STANDBY;
        assert_int_equal(verdict_after(n, FAILS_IN), REACH_FAILED);
        n->others[2].reach.question++; /* which voids only successes */
        n->hands_stall = true;
        assert_int_equal(verdict_after(n, TICK), REACH_FAILED);
        grant(n, DB, 2, 0); /* the next master has a clean slate */
        n->others[2].epoch++;
        assert_int_equal(verdict_after(n, TICK), REACH_PENDING);

        n = with_tests(state);
        n->closed_ways = UINT64_MAX;
        tell(as_standby(n), 3, "R..");
        tell(n, 3, "...");
        assert_int_equal(verdict_after(n, FAILS_IN), REACH_UNTESTED);
        assert_int_equal(view(n)->reach.standbys[STANDBY_ID], REACH_UNTESTED);
}

static void member_that_alone_reaches_nothing_is_behind_a_firewall_for_good(void **state)
{
        struct node *n = as_tester(state);

        n->open_ways = 0;
        n->others[2].reach.question++;
        pass(n, TICK);
        tell(n, 3, "RrR");
        assert_int_equal(verdict_after(n, 10 * USEC_PER_SEC), REACH_PASSED);
        assert_int_equal(view(n)->reach.standbys[STANDBY_ID], REACH_PASSED);
        tell(n, 3, "...");
        assert_int_equal(verdict_after(n, TICK), REACH_UNTESTED);
}

static void failure_at_a_standby_outlives_the_master_that_it_was_compared_with(void **state)
{
        struct node *n = as_tester(state);

        n->open_ways = MASTER | ADDRESS;
        pass(n, FAILS_IN);
        assert_int_equal(view(n)->reach.standbys[STANDBY_ID], REACH_FAILED);
        n->unlinked = node_set_of(2);
        grant(n, DB, 2, 0);
        pass(n, TICK);
        assert_int_equal(view(n)->reach.standbys[STANDBY_ID], REACH_FAILED);
        n->unlinked = 0;
        n->others[2].epoch++;
        n->open_ways = 0; /* now it says more about this member */
        pass(n, FAILS_IN);
        assert_int_equal(view(n)->reach.standbys[STANDBY_ID], REACH_UNTESTED);

        n = as_tester(state);
        n->unlinked = node_set_of(2); /* there is nothing to compare with */
        n->open_ways = 0;
        pass(n, FAILS_IN);
        assert_int_equal(view(n)->reach.standbys[STANDBY_ID], REACH_UNTESTED);
}

static void failure_of_the_master_at_a_standby_counts_once_somebody_reaches_the_master(void **state)
{
        struct node *n = with_tests(state);

        n->closed_ways = UINT64_MAX;
        pass(as_master(n), FAILS_IN);
        assert_int_equal(view(n)->reach.standbys[STANDBY_ID], REACH_UNTESTED);
        n->n_tellings = 0;
        tell(n, 3, "R.R");
        assert_int_equal(view(n)->reach.standbys[STANDBY_ID], REACH_FAILED);
        assert_int_equal(n->n_tellings, 1);
        assert_false(own(n, REACH_WAY_ADDRESS).counts); /* it has never tried that from outside */
        tell(n, 3, "...");
        assert_int_equal(view(n)->reach.standbys[STANDBY_ID], REACH_FAILED);
}

static void tester_that_stood_still_or_could_not_try_has_not_failed(void **state)
{
        struct node *n = as_tester(state);

        n->open_ways = 0;
        n->others[2].reach.question++;
        pass(n, TICK);
        move_clock(n, FAILS_IN);
        hear_others(n);
        assert_int_equal(own(n, REACH_WAY_ADDRESS).result, RESULT_FAILING);
        n->closed_ways = 0;
        assert_int_equal(verdict_after(n, 3 * USEC_PER_SEC), REACH_UNTESTED);

        n = as_tester(state);
        n->hands_stall = true;
        n->others[2].reach.question++;
        assert_int_equal(verdict_after(n, 2 * USEC_PER_SEC), REACH_PENDING);
        assert_int_equal(verdict_after(n, USEC_PER_SEC), REACH_UNTESTED);
}

static void answer_to_a_round_from_before_the_question_is_no_answer_to_it(void **state)
{
        struct node *n = as_tester(state);
        struct node_syn_probe old = n->last[NODE_KNOCK].knock;

        /* The hands may also answer to the process before this one. */
        assert_true(old.id > service_config(n->services, DB)->failover.steps_before);
        n->hands_stall = true;
        n->others[2].reach.question++;
        pass(n, TICK);
        old.open = old.ways;
        feed(n, (struct node_event){ .type = NODE_KNOCKED, .knock = old });
        assert_int_equal(view(n)->reach.master, REACH_PENDING);
}

static unsigned rounds_in(struct node *n, usec_t length)
{
        n->n_effects[NODE_KNOCK] = 0;
        pass(n, length);
        return n->n_effects[NODE_KNOCK];
}

static void member_hurries_only_for_news(void **state)
{
        struct node *n = as_tester(state);

        tell(n, 3, "Rr.");
        tell(n, 4, "Ff.");
        assert_int_equal(n->n_effects[NODE_KNOCK], 1);
        tell(n, 3, "Rf.");
        assert_int_equal(n->n_effects[NODE_KNOCK], 2);
        n->unlinked = node_set_of(STANDBY_ID);
        assert_int_equal(rounds_in(n, TICK), 0);
        n->unlinked = 0;
        assert_int_equal(rounds_in(n, TICK), 1);

        /* A firewall that has locked this member out needs quiet. */
        n->open_ways = STANDBY;
        pass(n, FAILS_IN);
        assert_int_equal(rounds_in(n, 120 * USEC_PER_SEC), 2);

        n = as_tester(state);
        n->others[2].proofs[PROOF_STANDBYS].state = PROOF_FAILED;
        assert_int_equal(rounds_in(n, 5 * USEC_PER_SEC), 1);
}

/* A witness sends no reports, so nothing else would wake it. */
static void witness_wakes_for_the_next_try_and_repeats_its_results_every_five_seconds(void **state)
{
        struct node *n = with_tests(state);

        n->configs[DB].failover.members[0] = 4;
        n->open_ways = n->closed_ways = UINT64_MAX;
        as_standby(n)->n_tellings = 0;
        assert_int_equal(service_deadline(n->services).usec, INSTANT_FOREVER.usec);
        for (unsigned i = 0; i < 10; i++) {
                pass(n, USEC_PER_SEC);
                service_reach_repeat(n->services);
        }
        assert_int_equal(n->n_tellings, 2);
        n->open_ways = 0;
        n->others[2].reach.question++;
        hear_others(n);
        assert_int_equal(instant_until(service_deadline(n->services), n->now), 2 * USEC_PER_SEC);

        service_reach_repeat(as_standby(n = begin(state))->services); /* a service without tests */
        assert_int_equal(n->n_tellings, 0);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(verdicts_follow_from_the_results_of_all),
                cmocka_unit_test(
                        result_counts_only_while_its_member_is_heard_and_the_master_serves),
                cmocka_unit_test(standby_that_has_failed_says_so_at_once),
                cmocka_unit_test(master_is_judged_as_a_standby_only_when_it_has_lost_the_lease),
                cmocka_unit_test(core_looks_at_a_new_verdict_without_delay),
                cmocka_unit_test(result_at_an_address_does_not_pass_to_the_one_that_replaces_it),
                cmocka_unit_test(message_that_is_damaged_or_from_a_later_version_condemns_nobody),
                cmocka_unit_test(node_whose_fault_has_a_name_already_is_not_tested),
                cmocka_unit_test(failure_counts_only_where_this_member_has_got_through_before),
                cmocka_unit_test(member_that_alone_reaches_nothing_is_behind_a_firewall_for_good),
                cmocka_unit_test(
                        failure_at_a_standby_outlives_the_master_that_it_was_compared_with),
                cmocka_unit_test(
                        failure_of_the_master_at_a_standby_counts_once_somebody_reaches_the_master),
                cmocka_unit_test(tester_that_stood_still_or_could_not_try_has_not_failed),
                cmocka_unit_test(answer_to_a_round_from_before_the_question_is_no_answer_to_it),
                cmocka_unit_test(member_hurries_only_for_news),
                cmocka_unit_test(
                        witness_wakes_for_the_next_try_and_repeats_its_results_every_five_seconds),
        };

        return cmocka_run_group_tests(tests, lone_node_setup, lone_node_teardown);
}
