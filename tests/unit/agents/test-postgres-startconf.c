/* Who starts the database by himself, by the files of service managers. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

#include <cmocka.h>

#include "actions/postgres/formats/formats.h"

static void automatic_start_becomes_a_manual_one(void **state)
{
        static const struct {
                const char *text, *changed;
        } table[] = {
                { "# auto: comment\n\nauto\n", "# auto: comment\n\nmanual\n" },
                { "  auto # as ever\n# end", "  manual # as ever\n# end" },
                { "auto", "manual" },
                { "", "manual\n" },
                { "# nothing", "# nothing\nmanual\n" },
                { "# nothing\n", "# nothing\nmanual\n" },
                { "# auto\nmanual\n", NULL },
                { "disabled\n", NULL },
                { "automatic\n", NULL },
        };

        (void)state;
        for (size_t i = 0; i < sizeof(table) / sizeof(table[0]); i++) {
                char *changed = startconf_manual(table[i].text);

                if (table[i].changed)
                        assert_string_equal(changed, table[i].changed);
                else
                        assert_null(changed);
                free(changed);
        }
}

static void unit_is_known_by_its_data_directory(void **state)
{
        static const struct {
                const char *unit;
                bool starts;
        } table[] = {
                { "[Service]\nEnvironment=PGDATA=/var/lib/pgsql/15/data/\n", true },
                { "Environment=\"PGDATA=/var/lib/pgsql/15/data\"\n", true },
                { "ExecStart=/usr/bin/postgres -D /var/lib/pgsql/15/data -p 1\n", true },
                { "ExecStart=/usr/bin/postgres -D/var/lib/pgsql/15/data", true },
                { "Environment=PGDATA=/var/lib/pgsql/15/database\n", false },
                { "Environment=PGDATA=/var/lib/pgsql/15/data/other\n", false },
                { "ExecStart=/usr/bin/backup /var/lib/pgsql/15/data\n", false },
                { "", false },
        };

        (void)state;
        for (size_t i = 0; i < sizeof(table) / sizeof(table[0]); i++)
                assert_int_equal(startconf_unit_starts(table[i].unit, "/var/lib/pgsql/15/data"),
                                 table[i].starts);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(automatic_start_becomes_a_manual_one),
                cmocka_unit_test(unit_is_known_by_its_data_directory),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
