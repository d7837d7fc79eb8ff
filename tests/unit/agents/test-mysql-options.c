/* The options that a server would start with, as its program prints them. A script is the program here. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#include <cmocka.h>

#include "actions/mysql/base/base.h"
#include "actions/mysql/jobs/base/base.h"
#include "tests/lib/tempdir.h"

#define MARIADB                                                                                    \
        "mariadbd  Ver 10.11.19-MariaDB-0+deb12u1 for debian-linux-gnu on x86_64 (Debian 12)\n"
#define MYSQL "mysqld  Ver 8.4.2 for Linux on x86_64 (Source distribution)\n"
#define NONE "(No default value)\n"

#define MARIADB_GOOD                                                                               \
        "log-bin                     mysql-bin\n"                                                  \
        "log-bin-index               " NONE "log-slave-updates           TRUE\n"                   \
        "read-only                   TRUE\n"                                                       \
        "server-id                   1\n"
#define MYSQL_GOOD                                                                                 \
        "enforce-gtid-consistency    ON\n"                                                         \
        "gtid-mode                   ON\n"                                                         \
        "log-bin                     binlog\n"                                                     \
        "log-bin-index               binlog.index\n"                                               \
        "log-replica-updates         TRUE\n"                                                       \
        "super-read-only             TRUE\n"                                                       \
        "server-id                   12\n"

/* Reads what a program says that prints @output. */
static int read_output(void **state, const char *output, struct work *w, struct options *ret)
{
        static struct own_settings own;
        static struct settings s = { .data_dir = "/data", .own = &own };
        const struct tempdir *t = *state;
        char path[TEMPDIR_PATH_SIZE], script[8192];

        snprintf(script, sizeof(script), "#!/bin/sh\ncat <<END\n\n%sEND\n", output);
        tempdir_write_text(t, "server", script);
        snprintf(own.server, sizeof(own.server), "%s", tempdir_path(t, "server", path));
        assert_int_equal(chmod(path, 0700), 0);
        *w = (struct work){ .settings = &s };
        return options_read(w, ret);
}

static void options_are_those_of_the_program(void **state)
{
        struct options o;
        struct work w;

        assert_int_equal(read_output(state, MARIADB MARIADB_GOOD, &w, &o), 0);
        assert_string_equal(o.dialect->name, "MariaDB");
        assert_true(o.has_log);
        assert_false(o.has_server_id);
        assert_null(o.missing);
        assert_string_equal(o.unclonable, "");
        assert_string_equal(o.log_index, "/data/mysql-bin.index");

        assert_int_equal(read_output(state, MYSQL MYSQL_GOOD, &w, &o), 0);
        assert_string_equal(o.dialect->name, "MySQL");
        assert_true(o.has_log);
        assert_true(o.has_server_id);
        assert_null(o.missing);
        assert_string_equal(o.log_index, "/data/binlog.index");
}

static void missing_option_is_named(void **state)
{
        static const struct {
                const char *output, *missing;
        } cases[] = {
                { MARIADB "read-only  FALSE\nlog-bin  a\nlog-slave-updates  TRUE\n",
                  "read_only = ON" },
                { MARIADB "read-only  TRUE\nlog-bin  " NONE "log-slave-updates  TRUE\n",
                  "log_bin" },
                { MARIADB "read-only  TRUE\nlog-bin  a\nlog-slave-updates  FALSE\n",
                  "log_slave_updates = ON" },
                { MYSQL "super-read-only  FALSE\n" MYSQL_GOOD, "super_read_only = ON" },
                { MYSQL "gtid-mode  OFF_PERMISSIVE\n" MYSQL_GOOD, "gtid_mode = ON" },
                { MYSQL "enforce-gtid-consistency  FALSE\n" MYSQL_GOOD,
                  "enforce_gtid_consistency = ON" },
        };

        for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
                struct options o;
                struct work w;

                assert_int_equal(read_output(state, cases[i].output, &w, &o), 0);
                assert_non_null(o.missing);
                assert_string_equal(o.missing, cases[i].missing);
        }
}

/* A copy fills only the data directory. */
static void data_elsewhere_are_named(void **state)
{
        static const struct {
                const char *value, *elsewhere;
        } cases[] = {
                { NONE, NULL },
                { "./\n", NULL },
                { "/data/\n", NULL },
                { "/fast/\n", "innodb-undo-directory" },
        };

        for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
                char output[2048];
                struct options o;
                struct work w;

                snprintf(output, sizeof(output), MYSQL MYSQL_GOOD "innodb-undo-directory  %s",
                         cases[i].value);
                assert_int_equal(read_output(state, output, &w, &o), 0);
                assert_int_equal(!o.unclonable[0], !cases[i].elsewhere);
                if (cases[i].elsewhere)
                        assert_non_null(strstr(o.unclonable, cases[i].elsewhere));
        }
}

static void index_is_beside_its_log_unless_it_is_named(void **state)
{
        static const struct {
                const char *index, *found;
        } cases[] = {
                { NONE, "/logs/bin.index" },
                { "bin.index\n", "/logs/bin.index" }, /* as MySQL prints the default */
                { "names\n", "/data/names.index" },
                { "/other/names.txt\n", "/other/names.txt" },
        };

        for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
                char output[2048];
                struct options o;
                struct work w;

                snprintf(output, sizeof(output), MYSQL "log-bin  /logs/bin\nlog-bin-index  %s",
                         cases[i].index);
                assert_int_equal(read_output(state, output, &w, &o), 0);
                assert_string_equal(o.log_index, cases[i].found);
        }
}

static void option_that_cannot_work_is_named(void **state)
{
        static const struct {
                const char *output, *refused;
        } cases[] = {
                { MARIADB
                  "skip-networking  FALSE\nslave-skip-errors  OFF\ninnodb-force-recovery  0\n",
                  "" },
                { MARIADB "skip-networking  TRUE\n", "skip-networking" },
                { MYSQL "replica-skip-errors  1062,1032\n", "replica-skip-errors" },
                { MYSQL "max-allowed-packet  1048576\n", "max-allowed-packet" },
                { MYSQL "max-allowed-packet  2097152\n", "" },
                { MARIADB "max-allowed-packet  1048576\n", "" },
        };

        for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
                struct options o;
                struct work w;

                assert_int_equal(read_output(state, cases[i].output, &w, &o), 0);
                assert_string_equal(o.refused ? o.refused->name : "", cases[i].refused);
        }
}

static void unknown_program_is_refused(void **state)
{
        struct options o;
        struct work w;

        assert_true(read_output(state, "mysqld  Ver 5.7.44 for Linux on x86_64\n", &w, &o) < 0);
        assert_non_null(strstr(w.error, "MySQL 8.0.26 or later"));
        assert_true(read_output(state, "", &w, &o) < 0);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test_setup_teardown(options_are_those_of_the_program, tempdir_setup,
                                                tempdir_teardown),
                cmocka_unit_test_setup_teardown(missing_option_is_named, tempdir_setup,
                                                tempdir_teardown),
                cmocka_unit_test_setup_teardown(data_elsewhere_are_named, tempdir_setup,
                                                tempdir_teardown),
                cmocka_unit_test_setup_teardown(index_is_beside_its_log_unless_it_is_named,
                                                tempdir_setup, tempdir_teardown),
                cmocka_unit_test_setup_teardown(option_that_cannot_work_is_named, tempdir_setup,
                                                tempdir_teardown),
                cmocka_unit_test_setup_teardown(unknown_program_is_refused, tempdir_setup,
                                                tempdir_teardown),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
