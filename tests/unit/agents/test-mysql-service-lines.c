/* The service's lines are read as an option file, and only known names pass. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#include "actions/mysql/base/base.h"

static void expect(const char *text, const char *wanted)
{
        char why[TEXT_SIZE];
        json_auto_t *settings = service_lines_parse(text, why);
        char *json = settings ? json_dumps(settings, JSON_COMPACT) : NULL;

        assert_string_equal(json ? json : why, wanted);
        free(json);
}

static void names_and_values_are_read_in_all_their_spellings(void **state)
{
        (void)state;
        expect("# a\n; b\n\n Max-Connections = 5 # c\r\nuserstat\r\nsql_mode=\n",
               "{\"max_connections\":\"5\",\"userstat\":\"ON\",\"sql_mode\":\"\"}");
        expect("default-time-zone=1\ntime_zone = \"+01:00\" # c",
               "{\"default_time_zone\":\"+01:00\"}");
        expect("a = 'it\\'s # \\\\\\n'", "{\"a\":\"it's # \\\\\\n\"}");
}

static void a_bad_line_is_named(void **state)
{
        char text[8 * (SERVICE_LINES_MAX + 1) + SERVICE_VALUE_MAX];
        int n = 0;

        (void)state;
        expect("a\n!include /etc/passwd", "line 2 of [mysqld]: expected NAME = VALUE");
        expect("a 1", "line 1 of [mysqld]: expected NAME = VALUE");
        expect("a = 'x\\'", "line 1 of [mysqld]: the value does not end with its quote");
        expect("a = 'x' y", "line 1 of [mysqld]: the value does not end with its quote");
        expect("a = '", "line 1 of [mysqld]: the value does not end with its quote");
        for (int i = 0; i <= SERVICE_LINES_MAX; i++)
                n += sprintf(text + n, "a%d\n", i);
        expect(text, "line 101 of [mysqld]: there are too many settings");
        (void)sprintf(text, "a=%0*d", SERVICE_VALUE_MAX + 1, 0);
        expect(text, "line 1 of [mysqld]: the value is too long");
}

static void no_spelling_lets_a_path_or_a_program_pass(void **state)
{
        static const char *const local[] = { "init_file",
                                             "plugin_load_add",
                                             "slow_query_log_file",
                                             "loose_datadir",
                                             "datad",
                                             "skip_grant_tables",
                                             "sync_binlog",
                                             "innodb_buffer_pool_filename",
                                             "bootstrap",
                                             "wsrep_notify_cmd",
                                             "innodb_flush_log_at_trx_commit",
                                             "secure_file_priv" };

        (void)state;
        assert_int_equal(service_name_judge("max_connections"), SERVICE_NAME_SAFE);
        assert_int_equal(service_name_judge("init_connect"), SERVICE_NAME_TRUSTED);
        assert_int_equal(service_name_judge("super_read_only"), SERVICE_NAME_MANAGED);
        for (size_t i = 0; i < sizeof(local) / sizeof(local[0]); i++)
                assert_int_equal(service_name_judge(local[i]), SERVICE_NAME_LOCAL);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(names_and_values_are_read_in_all_their_spellings),
                cmocka_unit_test(a_bad_line_is_named),
                cmocka_unit_test(no_spelling_lets_a_path_or_a_program_pass),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
