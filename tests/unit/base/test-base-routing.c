/* Routes and rules as people write them. */
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "election/base/routing.h"

static struct routing parse(const char *text, bool is_rule)
{
        struct routing r = { .family = 0 };

        if (routing_parse(text, is_rule, &r) < 0)
                fail_msg("\"%s\" is refused", text);
        return r;
}

static void the_order_of_keywords_and_their_synonyms_make_no_difference(void **state)
{
        const struct routing routes[] = {
                parse("10.1.0.0/16 via 10.0.0.1 src 10.0.0.9 metric 5", false),
                parse(" src 10.0.0.9  table main metric 5 to 10.1.0.0/16 gw 10.0.0.1 ", false),
                parse("10.1.0.0/16 via 10.0.0.2 src 10.0.0.9 metric 5", false),
        };
        const struct routing rules[] = {
                parse("from fd00::1 fwmark 16 table 7", true),
                parse("lookup 7 pref 32000 fwmark 0x10 from fd00::1/128", true),
                parse("to fd00::1 fwmark 16 table 7", true),
        };

        (void)state;
        assert_true(routing_equal(&routes[0], &routes[1]));
        assert_false(routing_equal(&routes[0], &routes[2]));
        assert_int_equal(parse("10.1.0.0/16 dev eth1 scope link", false).to_length, 16);
        assert_true(routing_equal(&rules[0], &rules[1]));
        assert_false(routing_equal(&rules[0], &rules[2]));
}

static void what_the_kernel_would_refuse_or_misread_is_refused(void **state)
{
        static const char *const routes[] = {
                "",
                "via 10.0.0.1",
                "10.1.0.1/16",
                "10.1.0.0/33",
                "10.1.0.0/",
                "10.1.0.0/16 10.2.0.0/16",
                "10.1.0.0/16 via",
                "10.1.0.0/16 via fd00::1",
                "default via a.example.com",
                "default table 0",
                "default table web",
                "default table 4294967296",
                "default metric -1",
                "default metric 0x",
                "default dev a-name-of-16-bytes",
                "default onlink",
                "default scope host",
                "default via 10.0.0.1 scope link",
                "default mtu 1400",
                "blackhole default via 10.0.0.1",
                "default via 10.0.0.1 via 10.0.0.2",
        };
        static const char *const rules[] = {
                "",
                "table 7",
                "from 10.0.0.1",
                "10.0.0.1 table 7",
                "fwmark 0 table 7",
                "from 10.0.0.1 to fd00::1 table 7",
                "not from 10.0.0.1 table 7",
        };
        struct routing r;

        (void)state;
        for (size_t i = 0; i < sizeof(routes) / sizeof(routes[0]); i++)
                if (routing_parse(routes[i], false, &r) != -EINVAL)
                        fail_msg("the route \"%s\" is accepted", routes[i]);
        for (size_t i = 0; i < sizeof(rules) / sizeof(rules[0]); i++)
                if (routing_parse(rules[i], true, &r) != -EINVAL)
                        fail_msg("the rule \"%s\" is accepted", rules[i]);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(the_order_of_keywords_and_their_synonyms_make_no_difference),
                cmocka_unit_test(what_the_kernel_would_refuse_or_misread_is_refused),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
