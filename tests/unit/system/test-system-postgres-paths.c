/* PostgreSQL's programs are found where Debian or the RPM packages put them. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include <cmocka.h>

#include "system/files.h"
#include "system/postgres-paths.h"

static void install(const char *prefix, const char *dir)
{
        char path[256];

        (void)snprintf(path, sizeof(path), "%s%s/postgres", prefix, dir);
        for (char *slash = path + strlen(prefix); (slash = strchr(slash + 1, '/'));) {
                *slash = '\0';
                assert_int_equal(mkdir(path, 0700), 0);
                *slash = '/';
        }
        assert_int_equal(file_touch(path), 0);
}

static void expect_dir(const char *prefix, const char *dir)
{
        char found[256];

        postgres_find_bin_dir(prefix, 17, found, sizeof(found));
        assert_string_equal(found + strlen(prefix), dir);
}

static void the_rpm_directory_counts_where_debians_is_missing(void **state)
{
        char prefix[] = "/tmp/failoverd-paths-XXXXXX";

        (void)state;
        assert_non_null(mkdtemp(prefix));
        install(prefix, "/pgsql-16/bin");
        expect_dir(prefix, "/lib/postgresql/17/bin");
        install(prefix, "/pgsql-17/bin");
        expect_dir(prefix, "/pgsql-17/bin");
        install(prefix, "/lib/postgresql/17/bin");
        expect_dir(prefix, "/lib/postgresql/17/bin");
        assert_int_equal(dir_remove(prefix), 0);
}

static void expect_command(const char *prefix, const char *program, const char *command)
{
        char path[256], found[64];

        (void)snprintf(path, sizeof(path), "%s/bin/%s", prefix, program);
        assert_int_equal(file_touch(path), 0);
        postgres_install_command(prefix, 17, found, sizeof(found));
        assert_string_equal(found, command);
}

static void the_hint_names_dnf_where_apt_is_missing(void **state)
{
        char prefix[] = "/tmp/failoverd-paths-XXXXXX";

        (void)state;
        assert_non_null(mkdtemp(prefix));
        install(prefix, "/bin");
        expect_command(prefix, "dnf", "dnf install postgresql17-server");
        expect_command(prefix, "apt", "apt install postgresql-17");
        assert_int_equal(dir_remove(prefix), 0);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(the_rpm_directory_counts_where_debians_is_missing),
                cmocka_unit_test(the_hint_names_dnf_where_apt_is_missing),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
