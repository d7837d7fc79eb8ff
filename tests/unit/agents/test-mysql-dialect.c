/* Which kind of server somebody speaks to, by what it says of itself. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "actions/mysql/base/dialect.h"

static const char *name_of(const struct dialect *d)
{
        return d ? d->name : "none";
}

static void server_is_known_by_its_version(void **state)
{
        static const struct {
                const char *version, *name;
                unsigned number;
        } cases[] = {
                { "10.11.19-MariaDB-0+deb12u1-log", "MariaDB", 101119 },
                { "10.5.1-MariaDB", "MariaDB", 100501 },
                { "11.8.3-MariaDB-1:11.8.3+maria~ubu2404", "MariaDB", 110803 },
                { "10.4.34-MariaDB", "none", 100434 },
                { "8.0.26", "MySQL", 80026 },
                { "8.0.45-0ubuntu0.24.04.1", "MySQL", 80045 },
                { "8.4.2", "MySQL", 80402 },
                { "9.6.0-commercial", "MySQL", 90600 },
                { "8.0.25", "none", 80025 },
                { "5.7.44-log", "none", 50744 },
                { "", "none", 0 },
                { "MariaDB", "none", 0 },
        };

        (void)state;
        for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
                assert_string_equal(name_of(dialect_of(cases[i].version)), cases[i].name);
                assert_int_equal(dialect_version_number(cases[i].version), cases[i].number);
        }
        assert_null(dialect_of(NULL));
}

static void program_is_known_by_its_first_line(void **state)
{
        (void)state;
        assert_string_equal(
                name_of(dialect_of_program("/usr/sbin/mariadbd  Ver 10.11.19-MariaDB-0+deb12u1 for "
                                           "debian-linux-gnu on x86_64 (Debian 12)\n")),
                "MariaDB");
        assert_string_equal(
                name_of(dialect_of_program(
                        "/opt/my  Ver/mysqld  Ver 9.6.0 for Linux on x86_64 (Source)\n")),
                "MySQL");
        assert_string_equal(name_of(dialect_of_program("mysqld  Ver 5.7.44 for Linux on x86_64\n")),
                            "none");
        assert_string_equal(name_of(dialect_of_program("")), "none");
        assert_string_equal(name_of(dialect_of_program("mysqld  Ver ")), "none");
}

/* A word that was forgotten would be a crash, or a statement with "(null)" in it. */
static void dialects_have_all_words(void **state)
{
        static const char *const versions[] = { "10.11.19-MariaDB", "8.4.0" };

        (void)state;
        for (size_t i = 0; i < sizeof(versions) / sizeof(versions[0]); i++) {
                const struct dialect *d = dialect_of(versions[i]);
                const char *const words[] = {
                        d->name,           d->state_sql,
                        d->written_sql,    d->is_fit_sql,
                        d->sources_sql,    d->channel,
                        d->host,           d->port,
                        d->receiver,       d->applier,
                        d->received,       d->purged[0],
                        d->purged[1],      d->receiver_error,
                        d->applier_error,  d->all_sent,
                        d->close,          d->wait,
                        d->change_source,  d->source,
                        d->source_options, d->network_timeout,
                        d->start_args[0],  d->needed[0].line,
                        d->example,        dialect_options_folder(d),
                        d->log_program,
                };

                for (size_t k = 0; k < sizeof(words) / sizeof(words[0]); k++)
                        assert_non_null(words[k]);
                assert_string_equal(d->name, d->family == FAMILY_MYSQL ? "MySQL" : "MariaDB");
        }
}

/* MySQL 8.0.33 has replaced "master" in its messages. */
static void purged_log_is_recognized_in_either_wording(void **state)
{
        const struct dialect *d = dialect_of("8.0.32");

        (void)state;
        assert_non_null(strstr("Cannot replicate because the master purged required binary logs.",
                               d->purged[0]));
        assert_non_null(strstr("Cannot replicate because the source purged required binary logs.",
                               d->purged[0]));
        assert_non_null(strstr("Replica has more GTIDs than the source has", d->purged[1]));
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(server_is_known_by_its_version),
                cmocka_unit_test(program_is_known_by_its_first_line),
                cmocka_unit_test(dialects_have_all_words),
                cmocka_unit_test(purged_log_is_recognized_in_either_wording),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
