/* What the lease allows the agent of an elastic address, and at which pace it tries. */
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "actions/cloud/lease-state.h"
#include "actions/cloud/pace.h"

#define SEC(n) ((n) * USEC_PER_SEC)
#define AT(n) ((struct instant){ SEC(n) })

/* A lease of 10 s, whose last two are for closing. */
static void hold(struct lease_state *m, uint64_t epoch, unsigned demote_sec)
{
        lease_state_hold(
                m, &(struct lease_term){ epoch, AT(demote_sec), AT(demote_sec + 2), SEC(10) });
}

static void the_margin_follows_the_lease(void **state)
{
        struct lease_state m = { 0 };

        (void)state;
        lease_state_hold(&m, &(struct lease_term){ 7, AT(2), AT(3), SEC(3) });
        assert_true(lease_state_allows_write(&m, 7, AT(1)));
        hold(&m, 8, 2);
        assert_false(lease_state_allows_write(&m, 8, AT(1)));
}

static void a_change_needs_this_epoch_and_the_margin(void **state)
{
        struct lease_state m = { 0 };

        (void)state;
        assert_false(lease_state_allows_write(&m, 0, AT(1)));
        hold(&m, 7, 8);
        assert_true(lease_state_allows_write(&m, 7, AT(5)));
        assert_false(lease_state_allows_write(&m, 7, AT(6)));
        assert_false(lease_state_allows_write(&m, 6, AT(1)));
        hold(&m, 6, 80);
        assert_int_equal(lease_state_deadline(&m, 7, AT(6)).usec, SEC(8));
        hold(&m, 8, 80);
        assert_int_equal(lease_state_deadline(&m, 7, AT(6)).usec, 0);
}

static void who_leaves_may_only_release(void **state)
{
        struct lease_state m = { 0 };

        (void)state;
        hold(&m, 7, 8);
        lease_state_leave(&m, AT(2));
        assert_false(lease_state_allows_write(&m, 7, AT(1)));
        m.is_releasing = true;
        assert_true(lease_state_allows_write(&m, 7, AT(1)));
        assert_false(lease_state_allows_write(&m, 7, AT(2)));
        hold(&m, 7, 8);
        assert_false(lease_state_allows_write(&m, 7, AT(1)));
}

static struct pace master(uint64_t seed)
{
        struct pace p = { .interval = SEC(20), .budget = SEC(60), .random = { seed } };

        pace_change(&p, 1, AT(1));
        return p;
}

static usec_t note(struct pace *p, enum whereabouts whereabouts, int error)
{
        struct instant now = p->next;

        pace_note(p, &(struct outcome){ .now = now, .whereabouts = whereabouts, .error = error });
        return instant_until(p->next, now);
}

static void retries_are_jittered_and_end_with_the_budget(void **state)
{
        struct pace p = master(1), other = master(2);

        (void)state;
        assert_int_not_equal(note(&p, NOT_HELD, -EAGAIN), note(&other, NOT_HELD, -EAGAIN));
        while (!pace_is_stuck(&p, p.next))
                assert_in_range(note(&p, NOT_HELD, -EAGAIN), SEC(1) / 5, SEC(5));
        assert_in_range(p.next.usec, SEC(61), SEC(66));
        assert_in_range(note(&p, NOT_HELD, -EAGAIN), SEC(10), SEC(20));
        pace_change(&p, 0, AT(100));
        assert_true(pace_is_stuck(&p, AT(699)));
        assert_false(pace_is_stuck(&p, AT(700)));
}

static void the_second_refusal_ends_a_move(void **state)
{
        struct pace p = master(1);

        (void)state;
        assert_in_range(note(&p, NOT_HELD, -EACCES), 1, SEC(1));
        assert_false(pace_is_stuck(&p, p.next));
        assert_in_range(note(&p, NOT_HELD, -EACCES), 1, SEC(1));
        assert_true(pace_is_stuck(&p, p.next));
        for (unsigned i = 0; i < 10; i++)
                (void)note(&p, NOT_HELD, -EACCES);
        assert_in_range(note(&p, NOT_HELD, -EACCES), SEC(10), SEC(20));
        (void)note(&p, HELD, 0);
        assert_false(pace_is_stuck(&p, p.next));
}

static usec_t turn_down(struct pace *p, int error, bool has_put_back)
{
        const struct outcome o = { .now = p->next,
                                   .whereabouts = UNKNOWN,
                                   .error = error,
                                   .is_turned_down = error != -EACCES,
                                   .has_put_back = has_put_back };

        pace_note(p, &o);
        return instant_until(p->next, o.now);
}

static void five_failures_of_the_cloud_end_a_move_but_not_the_retries(void **state)
{
        struct pace p = master(1);

        (void)state;
        for (unsigned i = 0; i < 5; i++) {
                assert_false(pace_is_stuck(&p, p.next));
                (void)turn_down(&p, i == 0 ? -EBUSY : -EAGAIN, false);
        }
        for (unsigned i = 0; i < 5; i++) {
                assert_true(pace_is_stuck(&p, p.next));
                assert_in_range(turn_down(&p, -EAGAIN, false), 1, SEC(5));
        }
        (void)note(&p, HELD, 0);
        (void)turn_down(&p, -EAGAIN, false);
        (void)note(&p, NOT_HELD, -EAGAIN);
        assert_false(pace_is_stuck(&p, p.next));
}

static void an_address_is_seldom_detached_for_nothing(void **state)
{
        struct pace p = master(1);

        (void)state;
        assert_in_range(turn_down(&p, -EAGAIN, true), 1, SEC(1));
        assert_false(pace_is_stuck(&p, p.next));
        assert_in_range(turn_down(&p, -EAGAIN, true), SEC(20), SEC(21));
        assert_true(pace_is_stuck(&p, AT(3)));
        assert_in_range(turn_down(&p, -EACCES, true), SEC(40), SEC(42));
        assert_in_range(turn_down(&p, -EACCES, true), SEC(60), SEC(62));
}

/* The hand-back itself may cancel the round that is under way. */
static void a_refusal_is_remembered_whatever_ends_the_last_round(void **state)
{
        struct pace p = master(1);

        (void)state;
        (void)note(&p, NOT_HELD, -EACCES);
        (void)note(&p, NOT_HELD, -EACCES);
        (void)note(&p, UNKNOWN, -EBUSY);
        (void)note(&p, UNKNOWN, -ECANCELED);
        pace_change(&p, 0, AT(10));
        assert_true(pace_is_stuck(&p, AT(11)));
}

static void a_standby_that_is_refused_asks_seldom(void **state)
{
        struct pace p = master(1);

        (void)state;
        pace_change(&p, 0, AT(1));
        assert_in_range(note(&p, UNKNOWN, -EACCES), 1, SEC(1));
        assert_int_equal(note(&p, UNKNOWN, -EACCES), SEC(20));
}

static void refused_reads_do_not_move_what_is_in_place(void **state)
{
        struct pace p = master(1);

        (void)state;
        (void)note(&p, HELD, 0);
        for (unsigned i = 0; i < 10; i++)
                (void)note(&p, UNKNOWN, -EACCES);
        assert_false(pace_is_stuck(&p, p.next));
}

/* A master whose failoverd has restarted usually has the address. */
static void refused_reads_end_a_move_only_if_the_address_was_seen_elsewhere(void **state)
{
        struct pace p = master(1);

        (void)state;
        (void)note(&p, UNKNOWN, -EACCES);
        (void)note(&p, UNKNOWN, -EACCES);
        assert_false(pace_is_stuck(&p, p.next));
        assert_true(pace_is_stuck(&p, AT(61)));
        pace_change(&p, 0, p.next);
        (void)note(&p, NOT_HELD, 0);
        pace_change(&p, 2, p.next);
        (void)note(&p, UNKNOWN, -EACCES);
        (void)note(&p, UNKNOWN, -EACCES);
        assert_true(pace_is_stuck(&p, p.next));
}

static bool excuses(const struct pace *p, int error, unsigned sec)
{
        return pace_excuses(
                p, &(struct outcome){ .now = AT(sec), .whereabouts = UNKNOWN, .error = error });
}

static void a_throttled_read_is_excused_for_a_while(void **state)
{
        struct pace p = master(1);

        (void)state;
        (void)note(&p, HELD, 0);
        assert_true(excuses(&p, -EBUSY, 60));
        assert_false(excuses(&p, -EBUSY, 61));
        assert_false(excuses(&p, -EACCES, 2));
        (void)note(&p, NOT_HELD, 0);
        assert_false(excuses(&p, -EBUSY, 2));
}

static bool prove(struct pace *p, int error, unsigned sec)
{
        return pace_note_proof(p, &(struct outcome){ .now = AT(sec), .error = error });
}

static void a_proof_ends_with_two_refusals_or_with_age(void **state)
{
        struct pace p = master(1);

        (void)state;
        assert_false(prove(&p, -EAGAIN, 1));
        assert_true(prove(&p, 0, 2));
        assert_false(pace_wants_proof(&p, &(struct outcome){ .now = AT(21) }));
        assert_true(pace_wants_proof(&p, &(struct outcome){ .now = AT(22) }));
        assert_false(pace_wants_proof(&p, &(struct outcome){ .now = AT(22), .error = -EAGAIN }));
        assert_true(prove(&p, -EBUSY, 61));
        assert_false(prove(&p, -EBUSY, 62));
        assert_true(prove(&p, 0, 70));
        p.next = AT(100);
        assert_true(prove(&p, -EACCES, 80));
        assert_in_range(p.next.usec, SEC(80), SEC(81));
        assert_false(prove(&p, -EACCES, 81));
}

/* Hetzner allows 3600 an hour, which must do for 3 nodes with 5 addresses. */
static void an_agent_at_rest_makes_240_calls_an_hour_whatever_its_proof(void **state)
{
        static const int errors[] = { 0, -EACCES, -EAGAIN, -EBUSY };
        enum { HOURS = 10 };

        (void)state;
        for (unsigned i = 0; i < 4 * 8; i++) {
                struct outcome proof = { .error = errors[i % 4], .n_calls = 1 + i / 4 };
                struct pace p = master(i + 1);
                unsigned n_calls = 0;

                while (!instant_reached(AT((usec_t)HOURS * 3600), p.next)) {
                        proof.now = p.next;
                        assert_in_range(note(&p, HELD, 0), 1, p.interval);
                        n_calls++;
                        if (!pace_wants_proof(&p, &(struct outcome){ .now = proof.now }))
                                continue;
                        assert_int_equal(pace_note_proof(&p, &proof), proof.error == 0);
                        n_calls += proof.n_calls;
                }
                assert_in_range(n_calls / HOURS, 220, 240);
        }
}

static void a_known_obstacle_ends_a_move_until_it_is_gone(void **state)
{
        struct pace p = master(1);

        (void)state;
        (void)prove(&p, -EACCES, 1);
        (void)prove(&p, -EACCES, 1);
        (void)note(&p, NOT_HELD, -EAGAIN);
        assert_false(pace_is_stuck(&p, p.next));
        (void)note(&p, NOT_HELD, -EAGAIN);
        pace_change(&p, 0, AT(3));
        assert_true(pace_is_stuck(&p, AT(4)));
        (void)prove(&p, 0, 5);
        assert_false(pace_is_stuck(&p, AT(5)));
}

static void unknown_is_not_lost(void **state)
{
        struct pace p = master(1);

        (void)state;
        assert_in_range(note(&p, HELD, 0), 1, SEC(1));
        for (unsigned i = 0; i < 1000; i++)
                assert_in_range(note(&p, UNKNOWN, -EBUSY), SEC(1) / 3, SEC(20));
        assert_false(pace_is_stuck(&p, p.next));
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(a_change_needs_this_epoch_and_the_margin),
                cmocka_unit_test(who_leaves_may_only_release),
                cmocka_unit_test(retries_are_jittered_and_end_with_the_budget),
                cmocka_unit_test(the_margin_follows_the_lease),
                cmocka_unit_test(the_second_refusal_ends_a_move),
                cmocka_unit_test(five_failures_of_the_cloud_end_a_move_but_not_the_retries),
                cmocka_unit_test(an_address_is_seldom_detached_for_nothing),
                cmocka_unit_test(a_refusal_is_remembered_whatever_ends_the_last_round),
                cmocka_unit_test(a_standby_that_is_refused_asks_seldom),
                cmocka_unit_test(refused_reads_do_not_move_what_is_in_place),
                cmocka_unit_test(refused_reads_end_a_move_only_if_the_address_was_seen_elsewhere),
                cmocka_unit_test(a_throttled_read_is_excused_for_a_while),
                cmocka_unit_test(a_proof_ends_with_two_refusals_or_with_age),
                cmocka_unit_test(an_agent_at_rest_makes_240_calls_an_hour_whatever_its_proof),
                cmocka_unit_test(a_known_obstacle_ends_a_move_until_it_is_gone),
                cmocka_unit_test(unknown_is_not_lost),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
