/* Sets of GTIDs: text, arithmetic, bytes. tests/e2e/gtid.py compares them with those of real servers. */
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "election/base/gtid.h"

#define A "3e11fa47-71ca-11e1-9e33-c80aa9429562"
#define B "4e11fa47-71ca-11e1-9e33-c80aa9429562"

static struct gtid_set set_of(const char *text)
{
        char error[GTID_ERROR_SIZE] = "";
        struct gtid_set s;

        if (gtid_parse(text, &s, error) < 0)
                fail_msg("%s", error);
        return s;
}

static void expect_text(const struct gtid_set *s, const char *expected)
{
        char text[GTID_TEXT_SIZE];

        gtid_print(s, text, sizeof(text));
        assert_string_equal(text, expected);
}

static void set_is_printed_as_it_was_read_but_in_order(void **state)
{
        static const struct {
                const char *text, *printed;
                uint64_t count;
        } cases[] = {
                { "", "", 0 },
                { " \n,", "", 0 },
                { "0-1-270", "0-1-270", 270 },
                { "1-2-3,0-9-8,0-1-270", "0-1-270,0-9-8,1-2-3", 273 },
                /* what a server wrote and what it received, one behind the other */
                { "0-1-5,0-1-270,0-1-9", "0-1-270", 270 },
                { "4294967295-4294967295-18446744073709551614",
                  "4294967295-4294967295-18446744073709551614", UINT64_MAX - 1 },
                { A ":1-5", A ":1-5", 5 },
                { "3E11FA47-71CA-11E1-9E33-C80AA9429562 : 1-5 : 7,\n" B ":3", A ":1-5:7," B ":3",
                  7 },
                { A ":7-9:1-3:4-6", A ":1-9", 9 },
                { A ":1-5," A ":4-8,", A ":1-8", 8 },
                { A ":1-5:blue:1-3:Red_2:9", A ":1-5:blue:1-3:red_2:9", 9 },
                { A ":red:1-3," A ":1-2", A ":1-2:red:1-3", 5 },
        };

        (void)state;
        for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
                struct gtid_set s = set_of(cases[i].text);

                expect_text(&s, cases[i].printed);
                assert_int_equal(gtid_count(&s), cases[i].count);
                assert_false(s.partial);
        }
}

static void complaint_shows_what_is_wrong(void **state)
{
        static const struct {
                const char *text, *error;
        } cases[] = {
                { "0-1", "\"0-1\": neither a MariaDB GTID, such as 0-1-270, nor a MySQL GTID" },
                { "0-1-5,0-4294967296-1",
                  "\"0-4294967296-1\": neither a MariaDB GTID, such as 0-1-270, nor a MySQL GTID" },
                { "0-1-18446744073709551616",
                  "\"0-1-18446744073709551616\": neither a MariaDB GTID, such as 0-1-270, nor a MySQL GTID" },
                { "0-1-5 0-1-6", "\"0-1-5 0-1-6\": a comma is missing after it" },
                { "0-1-5," A ":1", "\"0-1-5\": does not begin with a UUID and a colon" },
                { "3e11:1", "\"3e11:1\": does not begin with a UUID and a colon" },
                { A ":0", "\"" A ":0\": not an interval of numbers from 1, such as 5 or 1-4" },
                { A ":5-4", "\"" A ":5-4\": not an interval of numbers from 1, such as 5 or 1-4" },
                { A ":", "\"" A ":\": not an interval of numbers from 1, such as 5 or 1-4" },
                { A ":9223372036854775807",
                  "\"" A
                  ":9223372036854775807\": not an interval of numbers from 1, such as 5 or 1-4" },
                { A ":tag", "\"" A ":tag\": no interval after a tag" },
                { A ":a23456789012345678901234567890123:1",
                  "\"" A
                  ":a23456789012345678901234567890123:1\": a tag has at most 32 characters" },
        };

        (void)state;
        for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
                char error[GTID_ERROR_SIZE] = "";
                struct gtid_set s = { .n = 7 };

                assert_int_equal(gtid_parse(cases[i].text, &s, error), -EINVAL);
                assert_string_equal(error, cases[i].error);
                assert_int_equal(s.n, 7);
        }
}

static void difference_names_what_the_other_one_lacks(void **state)
{
        static const struct {
                const char *a, *b, *rest;
                uint64_t n;
        } cases[] = {
                { A ":1-10", A ":1-10", "", 0 },
                { A ":1-10", A ":3-4:6", A ":1-2:5:7-10", 7 },
                { A ":1-3:5-7:9-11", A ":2-10", A ":1:11", 2 },
                { A ":1-10," B ":1-5", A ":1-20", B ":1-5", 5 },
                { A ":1-10," B ":1-5", B ":2-3," A ":10-12", A ":1-9," B ":1:4-5", 12 },
                { A ":1-10", "", A ":1-10", 10 },
                { A ":1-10:red:1-3", A ":1-10", A ":red:1-3", 3 },
                { "", A ":1-10", "", 0 },
                /* The server that was promoted goes on with the numbers. */
                { "0-1-100,0-2-120", "0-1-100,0-2-150", "", 0 },
                { "0-1-100,0-2-150", "0-1-100,0-2-120", "0-2-121..150", 30 },
                { "0-1-160,0-2-150", "0-1-100,0-2-120", "0-1-151..160,0-2-121..150", 40 },
                /* Two that went different ways behind 16. */
                { "0-1-16,0-2-18", "0-1-18", "0-2-17..18", 2 },
                { "0-1-18", "0-1-16,0-2-18", "0-1-17..18", 2 },
                { "0-1-17", "0-1-16", "0-1-17", 1 },
                { "0-1-5,1-1-7", "0-1-5", "1-1-1..7", 7 },
                /* The copy of another server does not know that 2 once wrote 50. */
                { "0-1-150,0-2-50", "0-1-150", "", 0 },
                { "0-1-5", A ":1-10", "0-1-1..5", 5 },
        };

        (void)state;
        for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
                struct gtid_set a = set_of(cases[i].a), b = set_of(cases[i].b), rest;

                assert_int_equal(gtid_subtract(&a, &b, &rest), cases[i].n);
                expect_text(&rest, cases[i].rest);
                assert_int_equal(gtid_contains(&b, &a), cases[i].n == 0);
        }
}

/* Intervals with gaps, of which @n do not fit. */
static struct gtid_set ragged(unsigned n)
{
        struct gtid_set s = { 0 };

        for (unsigned i = 0; i < n; i++) {
                struct gtid_range r = { .source = { 7 }, .first = 10 * i + 1, .last = 10 * i + 5 };

                gtid_add(&s, GTID_MYSQL, &r);
        }
        return s;
}

static void set_that_does_not_fit_keeps_the_highest_numbers_and_is_never_contained(void **state)
{
        struct gtid_set all = ragged(1000), small = ragged(100), last = { 0 };
        char text[GTID_TEXT_SIZE];

        (void)state;
        assert_false(small.partial);
        assert_int_equal(gtid_count(&small), 500);
        assert_true(all.partial);
        assert_true(all.n <= GTID_SET_BYTES_MAX && all.n > GTID_SET_BYTES_MAX / 2);
        gtid_add(&last, GTID_MYSQL,
                 &(struct gtid_range){ .source = { 7 }, .first = 9991, .last = 9995 });
        assert_true(gtid_contains(&all, &last));
        assert_false(gtid_contains(&all, &all));
        gtid_print(&all, text, sizeof(text));
        assert_string_equal(text + strlen(text) - 13, ":9991-9995...");
}

static void text_that_does_not_fit_is_cut_behind_a_whole_part(void **state)
{
        struct gtid_set s = set_of("0-1-100,0-2-200");
        char text[16];

        (void)state;
        gtid_print(&s, text, sizeof(text));
        assert_string_equal(text, "0-1-100...");
        s = set_of(text);
        assert_true(s.partial);
        assert_int_equal(gtid_count(&s), 100);
        gtid_print(&s, text, sizeof(text));
        assert_string_equal(text, "0-1-100...");
        s = set_of("...");
        assert_true(s.partial && s.n == 0);
        s = set_of("0-1-100...,0-2-200");
        assert_true(s.partial);
        assert_int_equal(gtid_count(&s), 200);
}

static void coded_set_is_read_again(void **state)
{
        static const char *const texts[] = { "", "0-1-270,7-4294967295-18446744073709551614",
                                             A ":1-5:7:red:9-10," B ":3" };
        uint8_t bytes[1 + GTID_SET_BYTES_MAX];

        (void)state;
        for (size_t i = 0; i < sizeof(texts) / sizeof(texts[0]); i++) {
                struct gtid_set s = set_of(texts[i]), back;
                size_t n = gtid_encode(&s, bytes, sizeof(bytes));

                assert_true(gtid_decode(bytes, n, &back));
                expect_text(&back, texts[i]);
                assert_false(back.partial);
                /* each piece is a set or not, and nothing is read beyond */
                for (size_t k = 0; k < n; k++)
                        (void)gtid_decode(bytes, k, &back);
        }
}

static void little_room_is_for_the_highest_numbers(void **state)
{
        struct gtid_set s = set_of("0-1-100,0-2-300,0-3-200"), back;
        uint8_t bytes[12];
        size_t n = gtid_encode(&s, bytes, sizeof(bytes));

        (void)state;
        assert_true(n <= sizeof(bytes));
        assert_true(gtid_decode(bytes, n, &back));
        assert_true(back.partial);
        expect_text(&back, "0-2-300,0-3-200...");
        assert_int_equal(gtid_encode(&s, bytes, 1), 1);
        assert_true(gtid_decode(bytes, 1, &back));
        expect_text(&back, "...");
}

/* Of many servers, of which each was the master for a while, the record of a lease has room for the digests. */
static void set_with_digests_is_compared_with_one_that_has_all(void **state)
{
        struct gtid_set s = set_of(A ":1-500," B
                                     ":1-70000:red:5,5e11fa47-71ca-11e1-9e33-c80aa9429562:1-3,"
                                     "6e11fa47-71ca-11e1-9e33-c80aa9429562:1-3000000,"
                                     "7e11fa47-71ca-11e1-9e33-c80aa9429562:1-3000000:3000005"),
                        less = set_of(A
                                      ":1-500," B
                                      ":1-69990:red:5-6,5e11fa47-71ca-11e1-9e33-c80aa9429562:1-3"),
                        back;
        uint8_t bytes[104];
        size_t n = gtid_encode(&s, bytes, sizeof(bytes));

        (void)state;
        assert_true(s.n > sizeof(bytes));
        assert_true(gtid_decode(bytes, n, &back));
        assert_false(back.partial);
        assert_int_equal(gtid_count(&back), gtid_count(&s));
        assert_true(gtid_contains(&s, &back));
        assert_true(gtid_contains(&back, &s));
        assert_int_equal(gtid_subtract(&less, &back, NULL), 1);
        assert_int_equal(gtid_subtract(&back, &less, NULL), 10 + 3000000 + 3000001);
}

/* These bytes are in logs and snapshots, and members of other versions send them. */
static void bytes_of_a_set_are_for_ever(void **state)
{
        static const uint8_t mariadb[] = { 1, 0, 1, 0, 0x8e, 2 };
        static const uint8_t mysql[] = { 2,    1,    0x3e, 0x11, 0xfa, 0x47, 0x71, 0xca,
                                         0x11, 0xe1, 0x9e, 0x33, 0xc8, 0x0a, 0xa9, 0x42,
                                         0x95, 0x62, 1,    4,    0,    2,    0 };
        struct gtid_set s = set_of("0-1-270");
        uint8_t bytes[64];

        (void)state;
        assert_int_equal(gtid_encode(&s, bytes, sizeof(bytes)), sizeof(mariadb));
        assert_memory_equal(bytes, mariadb, sizeof(mariadb));
        s = set_of(A ":1-5:7");
        assert_int_equal(gtid_encode(&s, bytes, sizeof(bytes)), sizeof(mysql));
        assert_memory_equal(bytes, mysql, sizeof(mysql));
}

static void bytes_that_are_no_set_are_refused(void **state)
{
        static const struct {
                uint8_t bytes[12];
                size_t n;
        } cases[] = {
                { { 0 }, 0 },
                { { 4 }, 1 }, /* no such kind */
                { { 0, 1 }, 2 }, /* ranges of no kind */
                { { 1, 0, 1, 0 }, 4 }, /* cut off */
                { { 1, 0, 1, 0, 5, 0, 1, 0, 6 }, 9 }, /* the same server twice */
                { { 1, 0, 2, 0, 5, 0, 1, 0, 6 }, 9 }, /* not in their order */
                /* a domain of more than 32 bits */
                { { 1, 0x80, 0x80, 0x80, 0x80, 0x80, 1, 1, 0, 5 }, 10 },
                { { 2, 34, 0 }, 3 }, /* too long a tag */
        };
        struct gtid_set s;

        (void)state;
        for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++)
                assert_false(gtid_decode(cases[i].bytes, cases[i].n, &s));
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(set_is_printed_as_it_was_read_but_in_order),
                cmocka_unit_test(complaint_shows_what_is_wrong),
                cmocka_unit_test(difference_names_what_the_other_one_lacks),
                cmocka_unit_test(
                        set_that_does_not_fit_keeps_the_highest_numbers_and_is_never_contained),
                cmocka_unit_test(text_that_does_not_fit_is_cut_behind_a_whole_part),
                cmocka_unit_test(coded_set_is_read_again),
                cmocka_unit_test(little_room_is_for_the_highest_numbers),
                cmocka_unit_test(set_with_digests_is_compared_with_one_that_has_all),
                cmocka_unit_test(bytes_of_a_set_are_for_ever),
                cmocka_unit_test(bytes_that_are_no_set_are_refused),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
