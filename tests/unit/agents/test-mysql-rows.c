/* Reading what a server answers. */
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <stdio.h>
#include <stdlib.h>

#include "actions/mysql/base/base.h"

static void read_only_is_understood_as_a_number_and_as_a_name(void **state)
{
        (void)state;
        assert_int_equal(rows_parse_read_only("0"), 0);
        assert_int_equal(rows_parse_read_only("OFF"), 0);
        assert_int_equal(rows_parse_read_only("1"), 1);
        assert_int_equal(rows_parse_read_only("ON"), 1);
        assert_int_equal(rows_parse_read_only("NO_LOCK"), 1);
        assert_int_equal(rows_parse_read_only("NO_LOCK_NO_ADMIN"), 1);
}

static void unknown_answer_is_not_read_only(void **state)
{
        (void)state;
        assert_int_equal(rows_parse_read_only(""), -EPROTO);
        assert_int_equal(rows_parse_read_only("2"), -EPROTO);
        assert_int_equal(rows_parse_read_only("ONLY_TEMPORARY"), -EPROTO);
}

static void list_has_only_whole_words(void **state)
{
        (void)state;
        assert_true(rows_list_has("7", "7"));
        assert_true(rows_list_has("1, 22, 3", "22"));
        assert_true(rows_list_has("1, 22, 3", "3"));
        assert_false(rows_list_has("1, 22, 3", "2"));
        assert_false(rows_list_has("1, 22, 3", ""));
        assert_false(rows_list_has("", ""));
}

static void receiver_error_begins_with_its_cause(void **state)
{
        (void)state;
        assert_string_equal(
                rows_receiver_cause("error reconnecting to master 'r@10.0.0.2:3306' - retry-time: 1"
                                    "  maximum-retries: 100000  message: Can't connect"),
                "Can't connect");
        assert_string_equal(
                rows_receiver_cause(
                        "Error connecting to source 'r@10.0.0.2:3306'. This was attempt 1/0,"
                        " with a delay of 1 seconds between attempts. Message: Access denied"),
                "Access denied");
        assert_string_equal(rows_receiver_cause("Got fatal error 1236"), "Got fatal error 1236");
}

enum { UUIDS = 500, HISTORY_SIZE = 64 * UUIDS };

/* Each UUID has 100 transactions, but the first one, which a set leaves out first, has @n. */
static void print_history(unsigned n, char ret[static HISTORY_SIZE])
{
        for (unsigned i = 0; i < UUIDS; i++)
                ret += sprintf(ret, "%s%08x-0000-0000-0000-000000000000:1-%u", i > 0 ? ",\n" : "",
                               i, i > 0 ? 100 : n);
}

static void long_histories_are_counted_and_subtracted_exactly(void **state)
{
        char less[HISTORY_SIZE], more[HISTORY_SIZE], text[GTID_TEXT_SIZE];
        struct gtid_set set = { 0 }, surplus;
        uint64_t n;

        (void)state;
        print_history(5, less);
        print_history(7, more);
        rows_add_gtids(&set, less);
        assert_true(set.partial);
        assert_int_equal(gtid_count(&set), 49905);
        rows_add_received(&set, less, more);
        assert_int_equal(gtid_count(&set), 49907);

        assert_int_equal(rows_subtract_gtids(more, less, &surplus, &n), 0);
        gtid_print(&surplus, text, sizeof(text));
        assert_string_equal(text, "00000000-0000-0000-0000-000000000000:6-7");
        assert_int_equal(rows_subtract_gtids(less, more, &surplus, &n), 0);
        assert_int_equal(n, 0);
        assert_int_equal(rows_subtract_gtids(less, "", &surplus, &n), 0);
        assert_int_equal(n, 49905);
        assert_int_equal(rows_subtract_gtids("0-1-5,0-2-9", "0-1-7", &surplus, &n), 0);
        assert_int_equal(n, 4);
        assert_int_equal(rows_subtract_gtids("none", "", &surplus, &n), -EINVAL);
}

#define OWN "00000000-0000-0000-0000-000000000001"
#define OTHER "00000000-0000-0000-0000-000000000002"

static void only_a_servers_own_transactions_count_as_committing(void **state)
{
        static const struct {
                const char *owned, *expected;
        } cases[] = {
                { "", "" },
                { OWN " ", "" },
                { OWN " " OTHER ":7#1", "" },
                { OWN " " OWN ":tag:7#1", "" },
                { OWN " " OWN ":6#12:5#13", OWN ":6:5" },
                { OWN " " OTHER ":7#1," OWN ":5#12", OWN ":5" },
                { OWN " " OWN ":5#12" OTHER ":7#1", OWN ":5" },
        };

        (void)state;
        for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
                char *text = rows_find_committing(cases[i].owned);

                assert_string_equal(text, cases[i].expected);
                free(text);
        }
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(read_only_is_understood_as_a_number_and_as_a_name),
                cmocka_unit_test(unknown_answer_is_not_read_only),
                cmocka_unit_test(long_histories_are_counted_and_subtracted_exactly),
                cmocka_unit_test(only_a_servers_own_transactions_count_as_committing),
                cmocka_unit_test(list_has_only_whole_words),
                cmocka_unit_test(receiver_error_begins_with_its_cause),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
