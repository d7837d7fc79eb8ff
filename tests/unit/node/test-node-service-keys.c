/* What stands in the system's keys: earlier versions wrote these texts, and read them. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "election/base/status/outcome.h"
#include "election/service/keys.h"

static void each_key_has_its_path(void **state)
{
        char path[SERVICE_KEY_PATH_SIZE];

        (void)state;
        service_key_path(SERVICE_KEY_ORDER, "orders", path);
        assert_string_equal(path, "/_failoverd/order/orders");
        service_key_path(SERVICE_KEY_RESULT, "orders", path);
        assert_string_equal(path, "/_failoverd/result/orders");
        service_key_path(SERVICE_KEY_PAUSED, "orders", path);
        assert_string_equal(path, "/_failoverd/paused/orders");
        service_key_path(SERVICE_KEY_HISTORY, "orders", path);
        assert_string_equal(path, "/_failoverd/history/orders");
}

static void order_is_written_and_read(void **state)
{
        char value[SERVICE_KEY_VALUE_SIZE];
        struct failover_order order;

        (void)state;
        assert_true(service_order_parse("switchover 17 2", &order));
        assert_int_equal(order.type, FAILOVER_ORDER_SWITCHOVER);
        assert_int_equal(order.epoch, 17);
        assert_int_equal(order.target, 2);
        service_order_print(&order, NODE_NOBODY, value);
        assert_string_equal(value, "switchover 17 2");
        assert_int_equal(service_order_parse_from(value), NODE_NOBODY);
        assert_true(service_order_parse("switchover 17 2 force", &order));
        assert_true(order.is_forced);
        service_order_print(&order, 3, value);
        assert_string_equal(value, "switchover 17 2 force from=3");
        assert_int_equal(service_order_parse_from(value), 3);
        assert_true(service_order_parse("failover 18446744073709551615 9", &order));
        assert_int_equal(order.type, FAILOVER_ORDER_FAILOVER);
        service_order_print(&order, NODE_NOBODY, value);
        assert_string_equal(value, "failover 18446744073709551615 9");
}

static void result_is_written_and_read(void **state)
{
        char value[SERVICE_KEY_VALUE_SIZE];
        struct service_result result;

        (void)state;
        assert_true(service_result_parse("17 failed refused: db2 is 5 bytes behind", &result));
        assert_false(result.ok);
        assert_int_equal(result.epoch, 17);
        assert_string_equal(result.text, "refused: db2 is 5 bytes behind");
        service_result_print(&result, value);
        assert_string_equal(value, "17 failed refused: db2 is 5 bytes behind");
        assert_true(service_result_parse("17 ok done", &result));
        assert_true(result.ok);
}

static void outcome_does_not_depend_on_the_reason(void **state)
{
        (void)state;
        for (enum outcome outcome = 0; outcome < OUTCOMES; outcome++)
                assert_int_equal(outcome_parse(outcome_name(outcome)), outcome);
        assert_int_equal(outcome_parse("undone: failed: refused"), OUTCOME_UNDONE);
        assert_int_equal(outcome_parse("failed: undone"), OUTCOME_FAILED);
        assert_int_equal(outcome_parse("postponed: failed"), OUTCOME_REFUSED);
}

static void change_is_written_and_read(void **state)
{
        static const char text[] = "17 db2 1766522401000000 1250000 the lease of db1 ran out";
        char value[SERVICE_KEY_VALUE_SIZE];
        struct service_change change;

        (void)state;
        assert_true(service_change_parse(text, &change));
        assert_int_equal(change.epoch, 17);
        assert_string_equal(change.node, "db2");
        assert_int_equal(change.wall, 1766522401000000);
        assert_int_equal(change.took, 1250000);
        assert_int_equal(change.cause, FAILOVER_CAUSE_EXPIRED);
        assert_string_equal(change.text, "the lease of db1 ran out");
        service_change_print(&change, value);
        assert_string_equal(value, text);
}

static void a_cause_survives_any_wording(void **state)
{
        static const char *const texts[] = { "handed over by db1", "the first master", "new words",
                                             "" };
        char value[SERVICE_KEY_VALUE_SIZE];
        struct service_change change = { .node = "db2" }, back;

        (void)state;
        for (change.cause = 0; change.cause < FAILOVER_CAUSES; change.cause++) {
                for (size_t i = 0; i < sizeof(texts) / sizeof(texts[0]); i++) {
                        (void)snprintf(change.text, sizeof(change.text), "%s", texts[i]);
                        service_change_print(&change, value);
                        assert_true(service_change_parse(value, &back));
                        assert_int_equal(back.cause, change.cause);
                        assert_string_equal(back.text, change.text);
                }
        }
}

static void an_account_follows_the_text_and_cannot_change_the_cause(void **state)
{
        static const char text[] =
                "17 db2 1 2 [expired] the lease of db1 expired [from=db1 trigger=database "
                "certainty=none behind=49 transactions unseen=3000] [x] handed over by y";
        char value[SERVICE_KEY_VALUE_SIZE];
        struct service_change change;

        (void)state;
        assert_true(service_change_parse(text, &change));
        assert_int_equal(change.cause, FAILOVER_CAUSE_EXPIRED);
        assert_string_equal(change.text, "the lease of db1 expired");
        assert_int_equal(change.account.departure.trigger, TRIGGER_DATABASE);
        assert_int_equal(change.account.behind, 49);
        service_change_print(&change, value);
        assert_string_equal(value, text);

        assert_false(change.account.departure.crashed);
        change.account.departure.crashed = true;
        service_change_print(&change, value);
        assert_non_null(strstr(value, " unseen=3000 crashed] [x]"));
        assert_true(service_change_parse(value, &change));
        assert_true(change.account.departure.crashed);

        change.account.departure.crashed = false;
        (void)snprintf(change.account.doubt, sizeof(change.account.doubt), "a role [that] crashed");
        service_change_print(&change, value);
        assert_true(service_change_parse(value, &change));
        assert_string_equal(change.account.doubt, "a role [that) crashed");
        assert_string_equal(change.account.departure.detail, "[x] handed over by y");
        assert_false(change.account.departure.crashed);
}

static void what_is_no_such_value_is_refused(void **state)
{
        static const char *const values[] = {
                NULL, "", "1", "switchover", "switchover 1", "switchover 1 10", "restart 1 2"
        };
        struct failover_order order = { .epoch = 5 };
        struct service_result result;
        struct service_change change;

        (void)state;
        for (size_t i = 0; i < sizeof(values) / sizeof(values[0]); i++) {
                assert_false(service_order_parse(values[i], &order));
                assert_false(service_result_parse(values[i], &result));
                assert_false(service_change_parse(values[i], &change));
        }
        assert_int_equal(order.epoch, 5);
}

static void loss_keeps_its_unit_and_a_damaged_account_claims_nothing(void **state)
{
        static const char *const damaged[] = {
                "1 db2 1 2 x [from=db1 trigger=drain certainty=handover behind=0 bytes unseen=0",
                "1 db2 1 2 x [from=db1 trigger=drain certainty=handover behind=?]",
        };
        struct service_change change;

        (void)state;
        assert_true(service_change_parse(
                "1 db2 1 2 x [from=db1 trigger=lease certainty=none behind=9 bytes unseen=0] ",
                &change));
        assert_false(change.account.counts_transactions);
        for (size_t i = 0; i < sizeof(damaged) / sizeof(damaged[0]); i++) {
                assert_true(service_change_parse(damaged[i], &change));
                assert_int_equal(change.account.certainty, CERTAINTY_NONE);
        }
}

/* Half a record of synchronous replication, for one, would admit the wrong successor. */
static void record_that_is_short_or_names_no_member_is_refused(void **state)
{
        struct service_schedule schedule;
        struct service_restart restart;
        struct fencing_record fencing;
        struct sync_record sync;

        (void)state;
        assert_true(service_sync_parse("1 2 6 1 0 2 1 0", &sync));
        assert_false(service_sync_parse("1 2 6 1 0 2 1", &sync));
        assert_false(service_sync_parse("1 2 2 1 0 2 1 0", &sync));
        assert_false(service_sync_parse("1 10 1026 1 0 2 1 0", &sync));
        assert_true(service_fencing_parse("1 2 1 0 0 0", &fencing));
        assert_int_equal(fencing.end, FENCING_END_RELEASED);
        assert_false(service_fencing_parse("1 2 1 0 0", &fencing));
        assert_false(service_fencing_parse("1 10 1 0 0 0", &fencing));
        assert_false(service_fencing_parse("1 2 3 0 0 0", &fencing));
        assert_true(service_schedule_parse("1 2 5 force", &schedule) && schedule.is_forced);
        assert_true(service_schedule_parse("1 2 5", &schedule) && !schedule.is_forced);
        assert_false(service_schedule_parse("1 2", &schedule));
        assert_false(service_schedule_parse("1 10 5", &schedule));
        assert_false(service_restart_parse("10 asked", &restart));
        assert_false(service_restart_parse("1 postponed", &restart));
        assert_int_equal(service_order_parse_from("switchover 1 2 from=10"), NODE_NOBODY);
}

static void damaged_upgrade_has_no_outcome(void **state)
{
        static const char *const values[] = {
                NULL,
                "1 done 9 1 15 18 0 0 0 0 0 1 5 6 0 0 0 0 0 0 15",
                "1 done 9 1 15 18; ",
                "0 done 9 1 15 18 0 0 0 0 0 1 5 6 0 0 0 0 0 0 15; ",
                "1 done 9 10 15 18 0 0 0 0 0 1 5 6 0 0 0 0 0 0 15; ",
                "1 done 9 1 15 18 0 0 0 0 0 1 5 6 0 0 0 0 0 0 65551; ",
        };
        struct upgrade_record r;

        (void)state;
        for (size_t i = 0; i < sizeof(values) / sizeof(values[0]); i++)
                assert_false(service_upgrade_parse(values[i], &r));
        assert_true(
                service_upgrade_parse("1 stopped 9 1 15 18 0 0 0 0 0 1 5 6 0 0 0 0 0 0 15; ", &r));
        assert_false(r.has_ended);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(each_key_has_its_path),
                cmocka_unit_test(order_is_written_and_read),
                cmocka_unit_test(result_is_written_and_read),
                cmocka_unit_test(outcome_does_not_depend_on_the_reason),
                cmocka_unit_test(change_is_written_and_read),
                cmocka_unit_test(a_cause_survives_any_wording),
                cmocka_unit_test(an_account_follows_the_text_and_cannot_change_the_cause),
                cmocka_unit_test(what_is_no_such_value_is_refused),
                cmocka_unit_test(loss_keeps_its_unit_and_a_damaged_account_claims_nothing),
                cmocka_unit_test(record_that_is_short_or_names_no_member_is_refused),
                cmocka_unit_test(damaged_upgrade_has_no_outcome),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
