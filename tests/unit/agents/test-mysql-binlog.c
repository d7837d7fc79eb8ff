/* What a binary log tells of a server that does not run. */
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "actions/mysql/base/base.h"
#include "tests/lib/tempdir.h"

enum {
        FLAGS = 21, /* of the first event */
        FILE_SIZE = 64,
};

static void write_log(void **state, const char *name, uint8_t flags)
{
        uint8_t bytes[FILE_SIZE] = { 0xfe, 'b', 'i', 'n' };

        bytes[FLAGS] = flags;
        tempdir_write(*state, name, bytes, sizeof(bytes));
}

static bool is_open(void **state, const char *index)
{
        const struct tempdir *t = *state;
        char path[TEMPDIR_PATH_SIZE];

        tempdir_write_text(t, "log.index", index);
        return binlog_is_open(t->dir, tempdir_path(t, "log.index", path));
}

static void last_file_tells_whether_it_was_closed(void **state)
{
        char path[TEMPDIR_PATH_SIZE], index[TEMPDIR_PATH_SIZE + 32];

        write_log(state, "log.000001", 1); /* by a crash before the last start */
        write_log(state, "log.000002", 0);
        assert_true(is_open(state, "./log.000001\n"));
        assert_false(is_open(state, "./log.000001\n./log.000002\n"));
        write_log(state, "log.000002", 1);
        assert_true(is_open(state, "./log.000001\n./log.000002\n"));
        assert_true(is_open(state, "log.000002"));
        snprintf(index, sizeof(index), "/nowhere\n%s\n\n",
                 tempdir_path(*state, "log.000002", path));
        assert_true(is_open(state, index));
}

static void log_that_is_not_there_is_not_open(void **state)
{
        const struct tempdir *t = *state;
        char path[TEMPDIR_PATH_SIZE];

        assert_false(binlog_is_open(t->dir, ""));
        assert_false(binlog_is_open(t->dir, tempdir_path(t, "none", path)));
        assert_false(is_open(state, ""));
        assert_false(is_open(state, "\n\n"));
        assert_false(is_open(state, "./log.000009\n"));
        tempdir_write(t, "short", "\xfe", 1);
        assert_false(is_open(state, "./short\n"));
}

static void closed_log_says_what_is_in_it(void **state)
{
        const struct tempdir *t = *state;
        char path[TEMPDIR_PATH_SIZE], text[GTID_TEXT_SIZE];
        struct gtid_set set;

        tempdir_path(t, "log", path);
        assert_int_equal(binlog_read_end(path, &set), -ENOENT);
        tempdir_write_text(t, "log.state", "0-1-5\n0-2-7\n");
        assert_int_equal(binlog_read_end(path, &set), 0);
        gtid_print(&set, text, sizeof(text));
        assert_string_equal(text, "0-1-5,0-2-7");
        tempdir_write_text(t, "log.state", "");
        assert_int_equal(binlog_read_end(path, &set), 0);
        assert_int_equal(gtid_count(&set), 0);
        tempdir_write_text(t, "log.state", "nonsense\n");
        assert_int_equal(binlog_read_end(path, &set), -EINVAL);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test_setup_teardown(last_file_tells_whether_it_was_closed,
                                                tempdir_setup, tempdir_teardown),
                cmocka_unit_test_setup_teardown(log_that_is_not_there_is_not_open, tempdir_setup,
                                                tempdir_teardown),
                cmocka_unit_test_setup_teardown(closed_log_says_what_is_in_it, tempdir_setup,
                                                tempdir_teardown),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
