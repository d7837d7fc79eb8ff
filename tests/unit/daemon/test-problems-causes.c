/* Which command, crash or change of master the history holds responsible for what follows it. */
#include "tests/unit/daemon/problems-histories.h"

/* The history must have @wanted at @path, as JSON without quotes; "" if there must be nothing. */
struct example {
        const char *path, *wanted, *changes, *events;
};

static void expect_values(const struct example *examples, size_t n)
{
        for (const struct example *e = examples; e < examples + n; e++) {
                json_auto_t *history = explained(e->changes, e->events);
                char found[256] = "";
                const json_t *value;

                assert_int_equal(json_object_set_new(history, "recent", problems_recent(history)),
                                 0);
                value = value_at(history, e->path);
                if (value)
                        assert_in_range(
                                json_dumpb(value, found, sizeof(found) - 1, JSON_ENCODE_ANY), 1,
                                sizeof(found) - 1);
                if (strcmp(json_is_string(value) ? json_string_value(value) : found, e->wanted) !=
                    0)
                        fail_msg("row %td: %s is '%s', not '%s'", e - examples, e->path, found,
                                 e->wanted);
        }
}

#define EXPECT(rows) expect_values(rows, sizeof(rows) / sizeof((rows)[0]))

/* clang-format off */
#define ORDER(name, who, second, index, keys) \
        "{'kind': 'order', 'node': 'a', 'at': " AT(second) keys ", 'details': {'command': '" name "', 'node': 'a', 'who': '" who "', 'index': " #index "}}"
#define OF_SERVICE ", 'service': 's'"
#define LATER(kind, keys) "{'kind': '" kind "', 'at': '1970-01-01T00:01:20.000Z', 'details': {" keys "}}"

static void a_change_is_put_down_to_the_last_fitting_command_of_the_epoch_before(void **state)
{
#define AUTHOR "history.1.ordered_by"
#define SWITCH(who, index) ORDER("switchover", who, 19, index, OF_SERVICE)
#define FROM_B FIRST CHANGE(10, "a", "b", "silence", "sync") CHANGE(20, "b", "a", "switchover", "handover")
        static const struct example rows[] = {
                { AUTHOR, "bob via a", PLANNED("switchover"), SWITCH("ann", 5) "," SWITCH("bob", 9) "," SWITCH("cid", 7) },
                { "history.2.ordered_by", "ann via a", FROM_B, SWITCH("ann", 10) },
                { "history.2.ordered_by", "",          FROM_B, SWITCH("ann", 9) },
                { "history.0.ordered_by", "ann via a", FIRST, ORDER("bootstrap", "ann", 00, 0, OF_SERVICE) },
                /* These keep the epoch. */
                { "history.0.ordered_by", "ann via a", FIRST, ORDER("promote", "ann", 00, 5, OF_SERVICE) },
                { AUTHOR, "ann via a", FIRST RESTART(25), ORDER("restart", "ann", 19, 5, OF_SERVICE) },
                { AUTHOR, "",          FIRST RESTART(25), ORDER("restart", "ann", 30, 5, OF_SERVICE) },
                { AUTHOR, "",          FIRST RESTART(25), ORDER("restart", "ann", 19, 0, OF_SERVICE) },
                { AUTHOR, "",          FIRST RESTART(25), "{'kind': 'order', 'service': 's', 'details': {'command': 'restart', 'node': 'b', 'index': 5}}" },
                { "history.2.ordered_by", "", FIRST RESTART(25) RESTART(30), ORDER("restart", "ann", 19, 5, OF_SERVICE) },
                /* systemd does not say for whom it stops a unit, and a refused request has ordered nothing. */
                { AUTHOR, "", PLANNED("stop"), COMMAND("stop", "a", 19) },
                { AUTHOR, "", PLANNED("drain"), EVENT("refused", "a", 19, "'command': 'drain', 'node': 'a', 'index': 19") },
                { AUTHOR, "", PLANNED("of_a_later_version"), COMMAND("drain", "a", 19) },
        };

        (void)state;
        EXPECT(rows);
}

static void a_scheduled_command_counts_only_when_it_is_due_and_no_other_order_stands(void **state)
{
#define GIVEN(who, second) ORDER("switchover", who, second, 5, OF_SERVICE)
#define SCHEDULED(who, index, due) \
        "{'kind': 'order', 'node': 'a', 'service': 's', 'at': " AT(11) ", 'details': {'command': 'switchover', 'who': '" who "'," \
        " 'index': " #index ", 'what': 'POST /v1/services/s/switchover at=" #due "'}}"
#define SETBACK(second) "," EVENT("result", "a", second, "")
        static const struct example rows[] = {
                { AUTHOR, "ann via a", PLANNED("switchover"), GIVEN("ann", 10) "," SCHEDULED("bob", 9, 3600) },
                { AUTHOR, "ann via a", PLANNED("switchover"), GIVEN("ann", 10) "," SCHEDULED("bob", 9, 15) },
                { AUTHOR, "bob via a", PLANNED("switchover"), SCHEDULED("bob", 2, 15) "," GIVEN("ann", 12) SETBACK(13) },
                { AUTHOR, "ann via a", PLANNED("switchover"), SCHEDULED("bob", 2, 15) "," GIVEN("ann", 17) SETBACK(17) },
                { AUTHOR, "ann via a", PLANNED("switchover"), SCHEDULED("bob", 2, 15) "," GIVEN("ann", 12) SETBACK(30) },
                { AUTHOR, "bob via a", PLANNED("switchover"), SCHEDULED("ann", 2, 15) "," SCHEDULED("bob", 3, 18) },
                { AUTHOR, "",          PLANNED("switchover"), SCHEDULED("bob", 2, 3600) },
        };

        (void)state;
        EXPECT(rows);
}

static void a_loss_and_a_doubt_name_who_has_acknowledged_them(void **state)
{
#define NOTED(who, time) EVENT("acknowledged", "b", 40, "'by': '" who "', 'losses': [" #time "]")
        static const struct example rows[] = {
                { "history.1.acknowledged_by", "ann", ASYNC, NOTED("ann", 20000) "," NOTED("bob", 30000) },
                { "events.0.acknowledged_by",  "bob", ASYNC, LOST(16) "," NOTED("ann", 20000) "," NOTED("bob", 30000) },
                { "events.0.acknowledged_by",  "",    ASYNC, LOST(16) "," NOTED("ann", 20000) },
        };

        (void)state;
        EXPECT(rows);
}

static void a_stop_explains_a_return_only_of_a_master_that_has_left(void **state)
{
        static const struct example rows[] = {
                { "history.1.label", "start", FIRST CHANGE(20, "a", "a", "silence", "same_node"), COMMAND("stop", "a", 19) },
                { "events.0.folded", "true",  FIRST CHANGE(20, "a", "a", "silence", "same_node"), COMMAND("stop", "a", 19) },
                { "history.1.label", "",      FIRST RESTART(25), "" },
        };

        (void)state;
        EXPECT(rows);
}

static void a_command_is_hidden_only_as_the_sequel_of_one_for_the_same_node(void **state)
{
#define MAINTAIN COMMAND("maintenance", "c", 18) ","
        static const struct example rows[] = {
                { "events.2.folded", "true", FIRST, MAINTAIN EVENT("member", "c", 19, "'node': 'c'") "," COMMAND("drain", "c", 19) },
                { "events.1.folded", "",     FIRST, MAINTAIN COMMAND("drain", "b", 19) },
                { "events.1.folded", "",     FIRST, MAINTAIN COMMAND("clone", "c", 19) },
                { "events.1.folded", "",     FIRST, MAINTAIN LATER("order", "'command': 'drain', 'node': 'c'") },
                { "events.1.folded", "",     FIRST, COMMAND("clone", "c", 18) "," COMMAND("drain", "c", 19) },
        };

        (void)state;
        EXPECT(rows);
}

static void an_upgrade_claims_only_the_restart_between_its_command_and_its_end(void **state)
{
#define UPGRADE COMMAND("upgrade", "a", 19) ","
        static const struct example rows[] = {
                { "history.1.label",     "upgrade",   FIRST RESTART(25) RESTART(30), UPGRADE UPGRADED(26) },
                { "history.1.label",     "",          FIRST RESTART(25), UPGRADED(26) },
                { "history.1.label",     "",          FIRST RESTART(25), UPGRADE EVENT("upgrade", "a", 26, "") },
                { "history.1.label",     "",          FIRST RESTART(25), UPGRADE EVENT("drill", "a", 26, "'outcome': 'passed'") },
                { "history.1.label",     "",          FIRST RESTART(25), UPGRADE LATER("upgrade", "'outcome': 'failed'") }, /* without a pause */
                { "events.1.ordered_by", "ann via a", ASYNC, UPGRADE UPGRADED(26) },
                { "events.0.ordered_by", "",          FIRST, UPGRADED(26) },
        };

        (void)state;
        EXPECT(rows);
}

/* Its length tells for how long a failure of the master would have lost commits. */
static void each_span_without_a_standby_is_told_once_with_its_nearest_cause(void **state)
{
#define BEGIN(second) EVENT("unprotected", "b", second, "")
#define SPAN(from, to) BEGIN(from) "," EVENT("protected", "b", to, "")
#define STOPPED(second) ORDER("stop", "ann", second, 5, "") ","
        static const struct example rows[] = {
                { "events.0.unprotected_ms",  "9000", FIRST, STOPPED(19) SPAN(21, 30) },
                { "events.0.unprotected_ms",  "9000", PLANNED("drain"), STOPPED(22) SPAN(23, 32) },
                { "history.1.unprotected_ms", "9000", PLANNED("drain"), STOPPED(19) SPAN(23, 32) },
                { "history.1.unprotected_ms", "9000", PLANNED("drain"), STOPPED(24) SPAN(23, 32) },
                { "history.1.unprotected_ms", "9000", PLANNED("stop"), STOPPED(21) SPAN(23, 32) },
                { "history.1.unprotected_ms", "9000", FIRST RESTART(25), UPGRADE UPGRADED(26) "," SPAN(27, 36) },
                /* Nothing explains these, so they keep their own lines. */
                { "events.1.unprotected_ms",  "9000", FIRST, STOPPED(25) SPAN(21, 30) },
                { "events.2.unprotected_ms",  "null", PLANNED("drain"), SPAN(21, 30) "," BEGIN(31) },
                { "events.0.unprotected_ms",  "null", FIRST, BEGIN(21) "," CRASH(1, 30) },
        };

        (void)state;
        EXPECT(rows);
}

static void a_crash_is_blamed_only_for_the_change_that_follows_it_soon(void **state)
{
#define MUCH_LATER FIRST ", {'epoch': 20, 'node': 'b', 'cause': 'expired', 'at': '1970-01-01T00:05:19.000Z'}"
#define TIMED FIRST ", {'epoch': 20, 'node': 'b', 'cause': 'expired', 'at': " AT(20) ", 'outage_ms': 300}"
        static const struct example rows[] = {
                { "recent.change.crashed",        "true",     MUCH_LATER, CRASH(1, 20) },
                { "recent.change.crashed",        "false",    MUCH_LATER, CRASH(1, 19) },
                { "recent.change.crashed",        "false",    FIRST RECOVERY(1, 11) CHANGE(20, "a", "b", "silence", "sync"), CRASH(1, 10) },
                { "recent.change.crashed",        "false",    ASYNC, EVENT("stall", "a", 19, "'epoch': 1") },
                { "recent.crashes",               "[]",       ASYNC, EVENT("stall", "a", 19, "'epoch': 1") },
                { "recent.crashes.0.outage_ms",   "300",      TIMED, CRASH(1, 19) },
                { "recent.crashes.0.outage_ms",   "",         ASYNC, CRASH(1, 19) },
                /* By its own clock, the new master has crashed before the old one began. */
                { "recent.crashes.0.followed_by", "",         ASYNC, CRASH(30, 00) },
        };

        (void)state;
        EXPECT(rows);
}
/* clang-format on */

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(
                        a_scheduled_command_counts_only_when_it_is_due_and_no_other_order_stands),
                cmocka_unit_test(a_loss_and_a_doubt_name_who_has_acknowledged_them),
                cmocka_unit_test(
                        a_change_is_put_down_to_the_last_fitting_command_of_the_epoch_before),
                cmocka_unit_test(a_stop_explains_a_return_only_of_a_master_that_has_left),
                cmocka_unit_test(a_command_is_hidden_only_as_the_sequel_of_one_for_the_same_node),
                cmocka_unit_test(
                        an_upgrade_claims_only_the_restart_between_its_command_and_its_end),
                cmocka_unit_test(each_span_without_a_standby_is_told_once_with_its_nearest_cause),
                cmocka_unit_test(a_crash_is_blamed_only_for_the_change_that_follows_it_soon),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
