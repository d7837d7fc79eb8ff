/* What the executor says of a database, as the core gets it. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "daemon/engine/hands.h"

static struct hands_event event_of(const char *type, const char *text)
{
        static char name[] = "orders";
        struct conf_service service = { .name = name };
        const struct conf conf = { .services = { &service }, .n_services = 1 };
        json_t *message = json_loads(text, 0, NULL);
        struct hands_event ret;

        assert_non_null(message);
        assert_true(hands_read_event(&conf, type, message, &ret));
        json_decref(message);
        return ret;
}

static void expect_gtids(const struct hands_event *e, const char *expected)
{
        char text[GTID_TEXT_SIZE];

        gtid_print(&e->status.position.gtids, text, sizeof(text));
        assert_string_equal(text, expected);
}

static void position_is_a_number_and_may_have_the_names_of_transactions(void **state)
{
        struct hands_event e = event_of(
                "status", "{\"service\":\"orders\",\"system_id\":\"7\",\"timeline\":2,\"lsn\":5}");

        (void)state;
        assert_int_equal(e.status.position.system_id, 7);
        assert_int_equal(e.status.position.timeline, 2);
        assert_int_equal(e.status.position.lsn, 5);
        expect_gtids(&e, "");
        assert_string_equal(e.status.reason, "");
        e = event_of("status", "{\"service\":\"orders\",\"lsn\":5,\"gtid\":\"0-2-5,\\n0-1-3\"}");
        expect_gtids(&e, "0-1-3,0-2-5");
        assert_string_equal(e.status.reason, "");
        e = event_of("done",
                     "{\"service\":\"orders\",\"id\":3,\"ok\":true,\"lsn\":5,\"gtid\":\"0-1-5\"}");
        expect_gtids(&e, "0-1-5");
}

/* Whoever writes an agent finds it in `status`; a reason that the agent gives is worth more. */
static void names_that_cannot_be_read_are_a_reason_and_the_number_counts(void **state)
{
        struct hands_event e = event_of(
                "status", "{\"service\":\"orders\",\"healthy\":true,\"lsn\":5,\"gtid\":\"0-1\"}");

        (void)state;
        expect_gtids(&e, "");
        assert_int_equal(e.status.position.lsn, 5);
        assert_true(e.status.healthy);
        assert_string_equal(
                e.status.reason,
                "its agent sent an invalid gtid: \"0-1\": neither a MariaDB GTID, such as "
                "0-1-270, nor a MySQL GTID");
        e = event_of("status", "{\"service\":\"orders\",\"reason\":\"slow\",\"gtid\":\"0-1\"}");
        assert_string_equal(e.status.reason, "slow");
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(position_is_a_number_and_may_have_the_names_of_transactions),
                cmocka_unit_test(names_that_cannot_be_read_are_a_reason_and_the_number_counts),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
