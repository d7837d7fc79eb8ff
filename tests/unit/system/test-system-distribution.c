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

#include "system/distribution.h"
#include "system/files.h"

static void put(const char *root, const char *name, const char *text)
{
        char path[256];

        (void)snprintf(path, sizeof(path), "%s%s", root, name);
        for (char *slash = path + strlen(root); (slash = strchr(slash + 1, '/'));) {
                *slash = '\0';
                (void)mkdir(path, 0700); /* it may be there */
                *slash = '/';
        }
        assert_int_equal(file_write(path, text, 0600), 0);
}

static void expect(const char *root, const char *dir, const char *command)
{
        char found[256];

        distribution_find_postgres(root, 17, found, sizeof(found));
        assert_string_equal(found + strlen(root), dir);
        distribution_install_postgres(root, 17, found);
        if (command)
                assert_string_equal(found, command);
}

static void postgres_is_found_where_its_version_is(void **state)
{
        char root[] = "/tmp/failoverd-paths-XXXXXX";

        (void)state;
        assert_non_null(mkdtemp(root));
        put(root, "/usr/pgsql-16/bin/postgres", "");
        expect(root, "/usr/lib/postgresql/17/bin", "apt install postgresql-17");
        put(root, "/etc/os-release", "ID=\"rhel\"\n");
        put(root, "/usr/share/pgsql/postgres.bki", "# PostgreSQL 13\n");
        expect(root, "/usr/pgsql-17/bin", "dnf install postgresql17-server");
        put(root, "/usr/share/pgsql/postgres.bki", "# PostgreSQL 17\n");
        expect(root, "/usr/bin", "dnf install postgresql-server postgresql-contrib");
        put(root, "/usr/pgsql-17/bin/postgres", "");
        expect(root, "/usr/pgsql-17/bin", NULL);
        put(root, "/usr/lib/postgresql/17/bin/postgres", "");
        expect(root, "/usr/lib/postgresql/17/bin", NULL);
        assert_int_equal(dir_remove(root), 0);
}

static void the_family_is_read_from_os_release(void **state)
{
        static const char *const cases[][2] = {
                { "ID=\"rocky\"\nID_LIKE=\"rhel centos fedora\"\n", "dnf install" },
                { "NAME=x\nID=fedora", "dnf install" },
                { "ID=ubuntu\nID_LIKE=debian\n", "apt install" },
                { "ID=debian\nVARIANT_ID=not-rhel\n", "apt install" },
                { "", "apt install" },
        };
        char root[] = "/tmp/failoverd-paths-XXXXXX";

        (void)state;
        assert_non_null(mkdtemp(root));
        for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
                put(root, "/etc/os-release", cases[i][0]);
                assert_string_equal(distribution_find(root)->install, cases[i][1]);
        }
        assert_int_equal(dir_remove(root), 0);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(postgres_is_found_where_its_version_is),
                cmocka_unit_test(the_family_is_read_from_os_release),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
