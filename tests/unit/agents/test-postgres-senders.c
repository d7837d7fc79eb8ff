/* Who may acknowledge a primary's commits without being a member's standby. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "actions/postgres/jobs/base/base.h"
#include "actions/postgres/server.h"

static bool finds_unknown_client(const char *senders)
{
        struct server server = { 0 };
        struct agent a = { .server = &server };

        senders_look(&a, senders);
        return a.sync.stranger.text[0] != '\0';
}

static void only_our_own_stand_in_is_no_unknown_client(void **state)
{
        (void)state;
        assert_false(finds_unknown_client("7\t" WORK_STAND_IN_NAME "\t\t\tf\t"));
        assert_true(finds_unknown_client("7\t" WORK_STAND_IN_NAME "\t10.0.0.9\t\tf\t"));
        assert_true(finds_unknown_client("7\tpg_receivewal\t\t\tf\t"));
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(only_our_own_stand_in_is_no_unknown_client),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
