/* Which number in a path is the version, and how a configuration is read after upgrades. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "actions/postgres/formats/formats.h"
#include "election/base/words.h"
#include "system/installations.h"
#include "tests/lib/tempdir.h"

static void only_a_version_counts_in_a_path(void **state)
{
        static const char *const table[][2] = {
                { "/var/lib/postgresql/15/main", "/var/lib/postgresql/#/main" },
                { "/usr/pgsql-15/bin", "/usr/pgsql-#/bin" },
                { "/opt/postgresql-15.4/bin", "/opt/postgresql-#/bin" },
                { "/srv/15/pg/15", "/srv/15/pg/#" },
                { "/srv/pg15/disk15", "/srv/pg#/disk15" },
                { "postgresql@15-main.service", "postgresql@#-main.service" },
                { "/srv/db15/data", NULL },
                { "/srv/2015/pg150", NULL },
                { "/srv/pg/10.0.0.15/data", NULL },
                { "", NULL },
        };
        char marked[64];
        size_t at = 0, n = 0;

        (void)state;
        for (size_t i = 0; i < sizeof(table) / sizeof(table[0]); i++) {
                const char *path = table[i][0];

                assert_int_equal(path_find_version(path, 15, &at, &n), table[i][1] != NULL);
                if (!table[i][1])
                        continue;
                words_print(marked, sizeof(marked), "%.*s#%s", (int)at, path, path + at + n);
                assert_string_equal(marked, table[i][1]);
        }
}

static struct installation of_version(const struct tempdir *t, unsigned version)
{
        struct installation i = { .version = version };

        words_print(i.data_dir, sizeof(i.data_dir), "%s/%u", t->dir, version);
        words_print(i.bin_dir, sizeof(i.bin_dir), "/opt/%u/bin", version);
        words_print(i.config_file, sizeof(i.config_file), "/opt/%u/conf", version);
        return i;
}

static void upgrade_twice(const struct tempdir *t)
{
        const struct installation all[] = { of_version(t, 15), of_version(t, 17),
                                            of_version(t, 18) };

        assert_int_equal(installations_add(t->dir, &all[0], &all[1]), 0);
        for (unsigned i = 0; i < 2; i++)
                assert_int_equal(installations_add(t->dir, &all[1], &all[2]), 0);
}

static bool apply(const struct tempdir *t, struct installation *i)
{
        struct installations all;

        assert_int_equal(installations_load(t->dir, &all), 0);
        return installations_apply(&all, i);
}

static void any_mixture_of_former_paths_is_read_as_todays(void **state)
{
        const struct tempdir *t = *state;
        struct installation i = of_version(t, 15), now = of_version(t, 18);

        assert_false(apply(t, &i));
        upgrade_twice(t);
        words_print(i.bin_dir, sizeof(i.bin_dir), "/opt/17/bin/");
        assert_true(apply(t, &i));
        assert_int_equal(i.version, 18);
        assert_string_equal(i.data_dir, now.data_dir);
        assert_string_equal(i.bin_dir, now.bin_dir);
        assert_string_equal(i.config_file, now.config_file);

        words_print(i.bin_dir, sizeof(i.bin_dir), "/opt/15/other");
        assert_true(apply(t, &i));
        assert_string_equal(i.bin_dir, "/opt/15/other");
}

static void another_database_is_taken_as_it_is_configured(void **state)
{
        const struct tempdir *t = *state;
        struct installation i = of_version(t, 15);

        upgrade_twice(t);
        words_print(i.data_dir, sizeof(i.data_dir), "%s/other", t->dir);
        assert_false(apply(t, &i));
        tempdir_write_text(t, "other/PG_VERSION", "15\n");
        assert_false(apply(t, &i));
        assert_int_equal(i.version, 15);
        tempdir_write_text(t, "other/PG_VERSION", "18\n");
        assert_true(apply(t, &i));
        assert_string_equal(i.bin_dir, "/opt/18/bin");
}

static void a_former_database_counts_only_in_the_absence_of_todays(void **state)
{
        const struct tempdir *t = *state;
        struct installation i = of_version(t, 15);

        upgrade_twice(t);
        tempdir_write_text(t, "17/PG_VERSION", "17\n");
        tempdir_write_text(t, "17/global/pg_control", "");
        assert_true(apply(t, &i));
        assert_int_equal(i.version, 17);
        tempdir_write_text(t, "18/PG_VERSION", "18\n");
        tempdir_write_text(t, "18/global/pg_control", "");
        assert_true(apply(t, &i));
        assert_int_equal(i.version, 18);
}

static void a_damaged_file_is_an_error(void **state)
{
        static const char *const table[] = { "", "{}", "[{}]",
                                             "[{\"version\": 15, \"data_dir\": \"x\"}]" };
        const struct tempdir *t = *state;
        struct installations all;

        for (size_t i = 0; i < sizeof(table) / sizeof(table[0]); i++) {
                tempdir_write_text(t, INSTALLATIONS_FILE, table[i]);
                assert_true(installations_load(t->dir, &all) < 0);
        }
}

#define WITH_DIRECTORY(test) cmocka_unit_test_setup_teardown(test, tempdir_setup, tempdir_teardown)

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(only_a_version_counts_in_a_path),
                WITH_DIRECTORY(any_mixture_of_former_paths_is_read_as_todays),
                WITH_DIRECTORY(another_database_is_taken_as_it_is_configured),
                WITH_DIRECTORY(a_former_database_counts_only_in_the_absence_of_todays),
                WITH_DIRECTORY(a_damaged_file_is_an_error),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
