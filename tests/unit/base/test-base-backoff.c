/* Doubling pauses. */
#include <limits.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "election/base/backoff.h"

static void pauses_double_up_to_the_limit(void **state)
{
        static const usec_t pauses[] = { 3, 6, 12, 24, 25, 25 };

        (void)state;
        for (unsigned i = 0; i < 5; i++) {
                assert_int_equal(backoff_nth(i, 3, 25), pauses[i]);
                assert_int_equal(backoff_next(pauses[i], 25), pauses[i + 1]);
        }
        assert_int_equal(backoff_nth(0, 30, 25), 25);
}

static void nothing_overflows(void **state)
{
        (void)state;
        assert_int_equal(backoff_nth(63, 2, 25), 25);
        assert_int_equal(backoff_nth(UINT_MAX, 2, 25), 25);
        assert_int_equal(backoff_next(USEC_INFINITY / 2 + 1, USEC_INFINITY), USEC_INFINITY);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(pauses_double_up_to_the_limit),
                cmocka_unit_test(nothing_overflows),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
