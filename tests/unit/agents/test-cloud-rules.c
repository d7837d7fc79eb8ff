/* What the lease allows the agent of an elastic address, and at which pace it tries. */
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "actions/cloud/mandate.h"
#include "actions/cloud/pace.h"

#define SEC(n) ((n) * USEC_PER_SEC)
#define AT(n) ((struct instant){ SEC(n) })

static void a_change_needs_this_epoch_and_the_margin(void **state)
{
        struct mandate m = { .margin = SEC(5) };

        (void)state;
        assert_false(mandate_allows_write(&m, 0, AT(1)));
        mandate_hold(&m, 7, AT(8), AT(10));
        assert_true(mandate_allows_write(&m, 7, AT(5)));
        assert_false(mandate_allows_write(&m, 7, AT(6)));
        assert_false(mandate_allows_write(&m, 6, AT(1)));
        mandate_hold(&m, 6, AT(80), AT(100));
        assert_int_equal(mandate_deadline(&m, 7, AT(6)).usec, SEC(8));
        mandate_hold(&m, 8, AT(80), AT(100));
        assert_int_equal(mandate_deadline(&m, 7, AT(6)).usec, 0);
}

static void who_leaves_may_only_release(void **state)
{
        struct mandate m = { 0 };

        (void)state;
        mandate_hold(&m, 7, AT(8), AT(10));
        mandate_leave(&m, AT(2));
        assert_false(mandate_allows_write(&m, 7, AT(1)));
        m.is_releasing = true;
        assert_true(mandate_allows_write(&m, 7, AT(1)));
        assert_false(mandate_allows_write(&m, 7, AT(2)));
        mandate_hold(&m, 7, AT(8), AT(10));
        assert_false(mandate_allows_write(&m, 7, AT(1)));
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

static void a_refusal_is_tried_again_soon_only_once(void **state)
{
        struct pace p = master(1);

        (void)state;
        assert_in_range(note(&p, NOT_HELD, -EACCES), 1, SEC(1));
        assert_int_equal(note(&p, NOT_HELD, -EACCES), SEC(20));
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
                cmocka_unit_test(a_refusal_is_tried_again_soon_only_once),
                cmocka_unit_test(unknown_is_not_lost),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
