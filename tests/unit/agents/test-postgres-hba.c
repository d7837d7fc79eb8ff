/* The members' lines of pg_hba.conf are never weaker than the administrator has left them. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

#include <cmocka.h>

#include "actions/postgres/formats/formats.h"

#define BLOCK(lines) HBA_BEGIN "\n" lines HBA_END "\n"
#define LINES(type, host, method)                                                                  \
        type " replication \"u\" 10.0.0." host "/32 " method "\n" type " all \"u\" 10.0.0." host   \
             "/32 " method "\n"
#define BOTH(type, method) BLOCK(LINES(type, "1", method) LINES(type, "2", method))
#define NO_PLAIN "hostnossl all,replication all all reject\n"
#define ONLY_TLS "host all all 127.0.0.1/32 md5\nhostssl all app 10.0.0.0/8 md5\n"
#define MIXED "hostssl all app 10.0.0.0/8 md5\nhost all old 10.0.0.0/8 md5\n"
#define ONE_USER "hostnossl all app all reject\n"
#define QUOTED "host all \"App\" 10.0.0.1/32 trust\nhost replication \"App\" 10.0.0.1/32 trust\n"
#define BACKUP "host replication \"u\" 10.0.0.9/32 cert\n"
#define OLD_USER "host replication \"v\" 10.0.0.1/32 md5\nhost all \"v\" 10.0.0.1/32 md5\n"

/* clang-format off */
static const struct {
        const char *before, *after;
        bool needs_tls;
} examples[] = {
        { "",                                       BOTH("host", "md5"),                             false },
        { MIXED,                                    BOTH("host", "md5") MIXED,                       false },
        { ONE_USER,                                 BOTH("host", "md5") ONE_USER,                    false },
        { ONLY_TLS,                                 BOTH("hostssl", "md5") ONLY_TLS,                 false },
        { NO_PLAIN MIXED,                           BOTH("hostssl", "md5") NO_PLAIN MIXED,           false },
        { BOTH("host", "md5") NO_PLAIN,             BOTH("hostssl", "md5") NO_PLAIN,                 false },
        { NO_PLAIN BOTH("hostssl", "md5"),          NO_PLAIN BOTH("hostssl", "md5"),                 false },
        { BOTH("host", "trust"),                    BOTH("hostssl", "md5"),                          true },
        { MIXED BOTH("hostssl", "trust"),           MIXED BOTH("hostssl", "md5"),                    false },
        { BLOCK(LINES("hostssl", "3", "cert map=m")), BOTH("hostssl", "cert map=m"),                 false },
        { BLOCK(LINES("host", "1", "md5") LINES("hostssl", "2", "cert") ONE_USER),
          BLOCK(ONE_USER LINES("host", "1", "md5") LINES("hostssl", "2", "cert")),                   false },
        { BLOCK(QUOTED BACKUP LINES("host", "1", "md5")),
          BLOCK(QUOTED BACKUP LINES("host", "1", "md5") LINES("host", "2", "md5")),                  false },
        { BLOCK(OLD_USER),                          BOTH("host", "md5"),                             false },
};
/* clang-format on */

static void each_file_gets_its_block_and_then_stays_the_same(void **state)
{
        const char *const addresses[] = { "10.0.0.1/32", "10.0.0.2/32", NULL };

        (void)state;
        for (size_t i = 0; i < sizeof(examples) / sizeof(examples[0]); i++) {
                const struct hba_members members = { "\"u\"", addresses, "md5",
                                                     examples[i].needs_tls };
                char *once = hba_with_members(examples[i].before, &members);
                char *twice = hba_with_members(once, &members);

                assert_string_equal(once, examples[i].after);
                assert_string_equal(twice, once);
                free(once);
                free(twice);
        }
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(each_file_gets_its_block_and_then_stays_the_same),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
