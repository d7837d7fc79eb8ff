/* Reading what a server answers. */
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "actions/mysql/rows.h"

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

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(read_only_is_understood_as_a_number_and_as_a_name),
                cmocka_unit_test(unknown_answer_is_not_read_only),
                cmocka_unit_test(list_has_only_whole_words),
                cmocka_unit_test(receiver_error_begins_with_its_cause),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
