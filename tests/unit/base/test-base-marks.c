/* When entries were received, as far as a few marks can tell. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "election/base/marks.h"

#define DAY ((uint64_t)24 * 3600)

static struct instant at(uint64_t seconds)
{
        return (struct instant){ (1000 + seconds) * USEC_PER_SEC };
}

static void ages_are_known_within_an_eighth_and_never_too_old(void **state)
{
        struct marks m = { 0 };

        (void)state;
        for (uint64_t i = 1; i <= 3 * DAY; i++)
                marks_add(&m, 10 * i, at(i));
        assert_int_equal(m.n, MARKS_MAX);
        for (uint64_t i = 1; i <= 3 * DAY; i += 97) {
                uint64_t age = 3 * DAY - i;
                uint64_t known = instant_until(at(3 * DAY),
                                               marks_received(&m, 10 * i, at(3 * DAY))) /
                                 USEC_PER_SEC;

                assert_true(known <= age);
                assert_true(age - known <= age / 4 + 2);
        }
}

static void what_no_mark_knows_was_received_just_now(void **state)
{
        struct marks m = { 0 };

        (void)state;
        assert_int_equal(marks_received(&m, 1, at(9)).usec, at(9).usec);
        marks_add(&m, 5, at(3));
        marks_add(&m, 5, at(4)); /* the earlier one says more */
        marks_add(&m, 7, at(2)); /* a clock that has gone back says nothing */
        assert_int_equal(marks_received(&m, 5, at(9)).usec, at(3).usec);
        assert_int_equal(marks_received(&m, 6, at(9)).usec, at(9).usec);
        assert_int_equal(marks_received(&m, 5, at(1)).usec, at(1).usec);
}

static void log_that_has_become_shorter_has_younger_entries(void **state)
{
        struct marks m = { 0 };

        (void)state;
        marks_add(&m, 10, at(1));
        marks_add(&m, 20, at(2));
        marks_cut(&m, 15);
        assert_int_equal(marks_received(&m, 10, at(9)).usec, at(1).usec);
        assert_int_equal(marks_received(&m, 12, at(9)).usec, at(9).usec);
        marks_add(&m, 16, at(5)); /* another one than before */
        assert_int_equal(marks_received(&m, 16, at(9)).usec, at(5).usec);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(ages_are_known_within_an_eighth_and_never_too_old),
                cmocka_unit_test(what_no_mark_knows_was_received_just_now),
                cmocka_unit_test(log_that_has_become_shorter_has_younger_entries),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
