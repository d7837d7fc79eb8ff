/* Lengths of time and sizes with units. */
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "election/base/units.h"

static void durations_have_units(void **state)
{
        static const struct {
                const char *s;
                int r;
                usec_t length;
        } cases[] = {
                { "250us", 0, 250 },
                { "500ms", 0, 500000 },
                { "1.5s", 0, 1500000 },
                { "10 s", 0, 10000000 },
                { "2min", 0, 120000000 },
                { "2m", 0, 120000000 },
                { "0.000001h", 0, 3600 },
                { "", -EINVAL, 0 },
                { "s", -EINVAL, 0 },
                { "-1s", -EINVAL, 0 },
                { "1.s", -EINVAL, 0 },
                { "1 s ", -EINVAL, 0 },
                { "1S", -EINVAL, 0 },
                { "1  s", -EINVAL, 0 },
                { "10", -EINVAL, 0 },
                { "99999999999999999999s", -EINVAL, 0 },
                { "9999999999999999h", -ERANGE, 0 },
                { "18446744073709.999999s", -ERANGE, 0 },
        };
        usec_t length;

        (void)state;
        for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
                length = 0;
                assert_int_equal(duration_parse(cases[i].s, 0, &length), cases[i].r);
                assert_int_equal(length, cases[i].length);
        }
        assert_int_equal(duration_parse("1.5d", 0, &length), 0);
        assert_int_equal(length, 36 * (3600 * USEC_PER_SEC));
        /* Where people may leave out the unit. */
        assert_int_equal(duration_parse("10", USEC_PER_SEC, &length), 0);
        assert_int_equal(length, 10 * USEC_PER_SEC);
        assert_int_equal(duration_parse("10ms", USEC_PER_SEC, &length), 0);
        assert_int_equal(length, 10 * USEC_PER_MSEC);
}

static void sizes_have_the_units_of_people(void **state)
{
        static const struct {
                const char *s;
                uint64_t n;
        } good[] = {
                { "0", 0 },
                { "16777216", 16777216 },
                { "10kB", 10000 },
                { "10MB", 10000000 },
                { "10 mb", 10000000 },
                { "1.5MB", 1500000 },
                { "16MiB", 16 << 20 },
                { "1GiB", 1 << 30 },
                { "18446744073709551615", UINT64_MAX },
        };
        static const char *const bad[] = {
                "", "MB", "-1", "1 MBit", "18446744073709551616", "99999999999999TiB"
        };
        uint64_t n;

        (void)state;
        for (size_t i = 0; i < sizeof(good) / sizeof(good[0]); i++) {
                assert_int_equal(size_parse(good[i].s, &n), 0);
                assert_int_equal(n, good[i].n);
        }
        for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++)
                assert_true(size_parse(bad[i], &n) < 0);
}

static void they_are_printed_without_fractions(void **state)
{
        char text[32];

        (void)state;
        duration_print(1500 * USEC_PER_MSEC, text, sizeof(text));
        assert_string_equal(text, "1500ms");
        duration_print(48 * (3600 * USEC_PER_SEC), text, sizeof(text));
        assert_string_equal(text, "48h");
        duration_print(0, text, sizeof(text));
        assert_string_equal(text, "0us");
        size_print(64 << 20, text, sizeof(text));
        assert_string_equal(text, "64MiB");
        size_print(1001, text, sizeof(text));
        assert_string_equal(text, "1001B");
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(durations_have_units),
                cmocka_unit_test(sizes_have_the_units_of_people),
                cmocka_unit_test(they_are_printed_without_fractions),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
