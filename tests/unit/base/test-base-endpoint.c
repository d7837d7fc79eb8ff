/* Addresses, ports and names of hosts as people write them. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "election/base/endpoint.h"
#include "election/base/names.h"

static void an_endpoint_is_an_address_with_or_without_a_port(void **state)
{
        static const struct {
                const char *text, *endpoint; /* NULL: refused */
        } cases[] = {
                { "10.0.0.1", "10.0.0.1:7946" },
                { "10.0.0.1:80", "10.0.0.1:80" },
                { "fd00::1", "[fd00::1]:7946" },
                { "[fd00::1]", "[fd00::1]:7946" },
                { "[fd00::1]:80", "[fd00::1]:80" },
                { "", NULL },
                { "10.0.0.1:", NULL },
                { "10.0.0.1:0", NULL },
                { "10.0.0.1:65536", NULL },
                { "10.0.0.1:8o", NULL },
                { "[fd00::1", NULL },
                { "[fd00::1]80", NULL },
                { "db4", NULL },
        };

        (void)state;
        for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
                char text[ADDRESS_SIZE];
                struct endpoint e;
                int r = endpoint_parse(cases[i].text, 7946, &e);

                assert_int_equal(r == 0, cases[i].endpoint != NULL);
                if (r < 0)
                        continue;
                endpoint_print(&e, text, sizeof(text));
                assert_string_equal(text, cases[i].endpoint);
        }
}

static void a_contact_may_be_a_name(void **state)
{
        static const struct {
                const char *text, *host;
                uint16_t port;
        } cases[] = {
                { "10.0.0.1:80", "", 80 }, { "fd00::1", "", 7946 },
                { "db4", "db4", 7946 },    { "db4:80", "db4", 80 },
                { "4db", "4db", 7946 },    { "my_db-4.example.com:80", "my_db-4.example.com", 80 },
        };

        (void)state;
        for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
                struct contact c;

                assert_int_equal(contact_parse(cases[i].text, 7946, &c), 0);
                assert_string_equal(c.host, cases[i].host);
                assert_int_equal(c.endpoint.port, cases[i].port);
        }
}

static void what_is_neither_is_refused(void **state)
{
        static const char *const texts[] = {
                "",        ":80",       "10.0.0.300",   "10.0.0",    "db4:",
                "db4:0",   "db4:http",  "db 4",         "-db4",      ".db4",
                "db4.",    "db4..com",  "db4/10.0.0.1", "db4:80:90", "[db4]:80",
                "fd00::g", "d\xc3\xa4",
        };
        char text[HOST_SIZE + 1];
        struct contact c;

        (void)state;
        for (size_t i = 0; i < sizeof(texts) / sizeof(texts[0]); i++)
                assert_int_not_equal(contact_parse(texts[i], 7946, &c), 0);
        memset(text, 'a', HOST_SIZE);
        text[HOST_SIZE] = '\0';
        assert_int_not_equal(contact_parse(text, 7946, &c), 0);
        text[HOST_SIZE - 1] = '\0';
        assert_int_equal(contact_parse(text, 7946, &c), 0);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(an_endpoint_is_an_address_with_or_without_a_port),
                cmocka_unit_test(a_contact_may_be_a_name),
                cmocka_unit_test(what_is_neither_is_refused),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
