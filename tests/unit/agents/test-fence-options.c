/* Options against an agent's metadata, and messages that must not show a secret. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "actions/fence/fence.h"

#define PARAMETERS                                                                                 \
        "<parameters><parameter name='action'/><parameter name='ip'/><parameter name='password'/>" \
        "<parameter name='auth'><content><option value='md5'/><option value='none'/></content>"    \
        "</parameter></parameters>"
#define AGENT(actions) "<resource-agent>" PARAMETERS actions "</resource-agent>"
#define WHOLE AGENT("<action name='off'/><action name='status'/>")

static void only_what_the_agent_knows_is_accepted(void **state)
{
        static const char *const cases[][3] = {
                { "ip=a\nauth=MD5\n\n# comment\r\n\npassword=b=c\r\n", WHOLE, "" },
                { "ipp=a\n\n", WHOLE, "the agent has no option ipp" },
                { "auth=sha\n\n", WHOLE, "option auth must be one of md5, none" },
                { "action=reboot\n\n", WHOLE, "failoverd sets the action; remove it" },
                { "ip=a\n\nip=b", WHOLE, "option ip is set twice" },
                { "\nhunter2=", WHOLE, "secrets_file has an option that the agent does not know" },
                { "\n# a\n\nhunter2\n", WHOLE, "line 3 of secrets_file is not NAME=VALUE" },
                { "\n", AGENT("<action name='status'/>"),
                  "the agent lacks the action off or status" },
                { "\n", "usage: agent", "the agent's metadata are not valid XML" },
        };

        (void)state;
        for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
                char *text = strdup(cases[i][0]), why[WHY_SIZE] = "";
                struct options o = { 0 };
                bool ok = options_parse(text, &o, why) && options_fit(&o, cases[i][1], why);

                assert_string_equal(why, cases[i][2]);
                assert_int_equal(ok, why[0] == '\0');
                options_done(&o);
                free(text);
        }
}

static void a_message_has_the_error_and_no_secret(void **state)
{
        static const char *const cases[][2] = {
                { "a warning\n12:00 ERROR: -P abcd failed at host\n\nuse -h\n",
                  "-P *** failed at host" },
                { "Traceback:\nKeyError: 'abc'\033\n\n", "KeyError: '***' " },
                { "", "" },
        };
        char text[] = "ip=host\n\nempty=\ntoken=abc\npassword=abcd\n", why[WHY_SIZE];
        struct options o = { 0 };

        (void)state;
        assert_true(options_parse(text, &o, why));
        for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
                options_explain(&o, cases[i][0], why);
                assert_string_equal(why, cases[i][1]);
        }
        options_done(&o);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(only_what_the_agent_knows_is_accepted),
                cmocka_unit_test(a_message_has_the_error_and_no_secret),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
