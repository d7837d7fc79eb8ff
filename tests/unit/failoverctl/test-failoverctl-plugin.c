/* The monitoring plugin: ranges, and what it makes of statuses that are hard to bring about. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "daemon/failoverctl/check/plugin.h"
#include "daemon/failoverctl/ctl.h"

static void ranges_alert_as_the_guidelines_say(void **state)
{
        static const double values[] = { -1, 0, 9.5, 10, 20, 21 };
        static const char *const cases[][2] = {
                { "10", "x...xx" },    { "10:", "xxx..." },    { "~:10", "....xx" },
                { "10:20", "xxx..x" }, { "@10:20", "...xx." }, { "", "......" },
                { "0", "x.xxxx" },     { "-1:9.5", "...xxx" }, { "9500ms:1min", "xx...." },
                { "@~:0", "xx...." },  { ":10", "x...xx" },
        };
        struct range r;

        (void)state;
        for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
                assert_int_equal(range_parse(cases[i][0], RANGE_SECONDS, &r), 0);
                for (size_t j = 0; j < sizeof(values) / sizeof(values[0]); j++)
                        if (range_alerts(&r, values[j]) != (cases[i][1][j] == 'x'))
                                fail_msg("%s is wrong about %g", cases[i][0], values[j]);
        }
}

static void what_is_no_range_is_refused(void **state)
{
        static const char *const texts[] = { "@",   ":",   "~",    "5:1", "-1", "1:2:3", "1:~",
                                             "nan", "inf", "0x10", "1,5", "5%", "5MB",   " 5" };
        struct range r;

        (void)state;
        for (size_t i = 0; i < sizeof(texts) / sizeof(texts[0]); i++)
                if (range_parse(texts[i], RANGE_SECONDS, &r) == 0)
                        fail_msg("\"%s\" is accepted", texts[i]);
}

static void any_range_is_printed_as_it_was_meant(void **state)
{
        static const char letters[] = "0123456789::@~-.s%";
        unsigned seed = 1, n_good = 0;

        (void)state;
        for (unsigned i = 0; i < 50000; i++) {
                char text[8] = "", printed[RANGE_TEXT_SIZE];
                struct range r, again;

                for (unsigned j = 0; j < i % 6; j++)
                        text[j] = letters[(size_t)rand_r(&seed) % (sizeof(letters) - 1)];
                if (range_parse(text, (enum range_unit)(i / 6 % 3), &r) < 0)
                        continue;
                n_good++;
                range_print(&r, printed);
                if (range_parse(printed, RANGE_COUNT, &again) < 0 || again.start != r.start ||
                    again.end != r.end || again.alerts_inside != r.alerts_inside)
                        fail_msg("\"%s\" is printed as \"%s\"", text, printed);
        }
        assert_true(n_good > 10000);
}

/* Takes @status. */
static void assert_status(const char *mode, json_t *status, const char *wanted)
{
        struct plugin p = { .status = status };
        char text[1024] = "";
        FILE *file = fmemopen(text, sizeof(text), "w");

        for (size_t i = 0; !p.mode || strcmp(p.mode->name, mode) != 0; i++)
                p.mode = plugin_mode_at(i);
        plugin_judge(&p, NULL);
        (void)plugin_report(&p, false, file);
        (void)fclose(file);
        assert_string_equal(text, wanted);
        plugin_done(&p);
        json_decref(status);
}

/* Takes @service. */
static void assert_report(const char *mode, json_t *service, const char *wanted)
{
        assert_status(mode,
                      json_pack("{s:{s:s, s:b}, s:[o]}", "raft", "leader", "a", "current", 1,
                                "services", service),
                      wanted);
}

static void a_fenced_node_is_critical_and_its_words_stay_in_their_line(void **state)
{
        (void)state;
        assert_report(
                "two-masters",
                json_pack("{s:s, s:[{s:s, s:s, s:s}]}", "name", "s", "nodes", "node", "a", "state",
                          "fenced", "reason", "x|y\nz"),
                "FAILOVERD CRITICAL: s: a could not verify that it has released service s: x y z [fenced] | s_incidents=0c\n"
                "OK: s: no second master was seen\n");
}

static void lag_counts_transactions_where_they_have_names(void **state)
{
        (void)state;
        assert_report(
                "lag",
                json_pack("{s:s, s:b, s:s, s:{s:b}, s:[{s:s}, {s:s, s:s, s:i, s:i}]}", "name", "s",
                          "database", 1, "holder", "a", "can_failover", "possible", 1, "nodes",
                          "node", "a", "node", "b", "gtid", "0-1-5", "lag", 7, "lag_ms", 1500),
                "FAILOVERD OK: s: b is 1.5 s and 7 transactions behind | s_b=1.5s;; s_b_transactions=7\n");
}

static void an_elastic_address_that_is_not_with_the_master_is_critical(void **state)
{
        (void)state;
        assert_report(
                "address",
                json_pack("{s:s, s:[s], s:s, s:{s:b}, s:[{s:s, s:b, s:{s:s}}]}", "name", "s",
                          "elastic_ips", "192.0.2.1", "holder", "a", "can_failover", "possible", 1,
                          "nodes", "node", "a", "known", 1, "elastic_ip", "state", "not held"),
                "FAILOVERD CRITICAL: s: a is the master of service s, but lacks its elastic IP "
                "[elastic_ip] | s_troubled=1;;\n");
}

static void a_silent_cloud_is_a_warning_while_the_address_is_in_place(void **state)
{
        (void)state;
        assert_report("address",
                      json_pack("{s:s, s:[s], s:s, s:{s:b}, s:[{s:s, s:b, s:s, s:{s:s, s:b}}]}",
                                "name", "s", "elastic_ips", "192.0.2.1", "holder", "a",
                                "can_failover", "possible", 1, "nodes", "node", "a", "known", 1,
                                "state", "master", "elastic_ip", "state", "unknown", "in_place", 1),
                      "FAILOVERD WARNING: s: a cannot tell where the elastic IP of service s is "
                      "[elastic_ip] | s_troubled=1;;\n");
}

static void a_standby_that_could_not_get_the_address_is_named_for_that(void **state)
{
        (void)state;
        assert_report(
                "address",
                json_pack("{s:s, s:[s], s:s, s:{s:b}, s:[{s:s, s:b, s:{s:s, s:b, s:s}}]}", "name",
                          "s", "elastic_ips", "192.0.2.1", "holder", "a", "can_failover",
                          "possible", 0, "nodes", "node", "b", "known", 1, "elastic_ip", "state",
                          "not held", "stuck", 1, "reason", "throttled"),
                "FAILOVERD OK: s: b could not get the elastic IP when it was master: throttled "
                "[elastic_ip] | s_troubled=1;;\n");
}

static enum plugin_state state_of_own_disk(json_int_t left, bool has_given_range)
{
        json_t *status = json_pack("{s:s, s:{s:s, s:b}, s:{s:I, s:I}}", "node", "a", "raft",
                                   "leader", "a", "current", 1, "disk", "size",
                                   (json_int_t)100 << 30, "free", left);
        struct plugin p = { .status = status, .has_given_range = has_given_range };
        char text[512];
        FILE *file = fmemopen(text, sizeof(text), "w");
        enum plugin_state state;

        for (size_t i = 0; !p.mode || strcmp(p.mode->name, "disk") != 0; i++)
                p.mode = plugin_mode_at(i);
        assert_int_equal(range_parse(p.mode->critical, RANGE_PERCENT, &p.critical), 0);
        plugin_judge(&p, NULL);
        state = plugin_report(&p, false, file);
        (void)fclose(file);
        plugin_done(&p);
        json_decref(status);
        return state;
}

static void a_gibibyte_is_enough_for_failoverd_unless_a_range_is_given(void **state)
{
        (void)state;
        assert_int_equal(state_of_own_disk(1 << 30, false), PLUGIN_OK);
        assert_int_equal(state_of_own_disk((1 << 30) - 1, false), PLUGIN_CRITICAL);
        assert_int_equal(state_of_own_disk(1 << 30, true), PLUGIN_CRITICAL);
}

static void assert_drills(const char *drills, const char *wanted)
{
        assert_report("drill",
                      json_pack("{s:s, s:o*}", "name", "s", "drills", json_loads(drills, 0, NULL)),
                      wanted);
}

static void only_a_drill_that_passed_last_is_well(void **state)
{
        (void)state;
        assert_drills("{}", "FAILOVERD WARNING: s: no drill has passed yet\n");
        assert_drills(
                "{\"passed\": {\"fault\": \"crash\", \"index\": 9}, \"failed\": {\"index\": 8}}",
                "FAILOVERD OK: s: a drill (crash) passed 0.0 days ago | s_age=0s;;\n");
        assert_drills(
                "{\"failed\": {\"fault\": \"crash\", \"index\": 9},"
                " \"passed\": {\"fault\": \"isolate\", \"index\": 8}}",
                "FAILOVERD WARNING: s: the last drill (crash) failed 0.0 days ago | s_age=0s;;\n"
                "OK: s: a drill (isolate) passed 0.0 days ago\n");
}

/* The @problems and the @headline are as the daemon would serve them. */
static void assert_service(const char *mode, const char *problems, json_t *headline,
                           const char *wanted)
{
        assert_status(mode,
                      json_pack("{s:o, s:O*, s:[{s:s, s:b, s:o*, s:[{s:s}]}]}", "problems",
                                json_loads(problems, 0, NULL), "headline", headline, "services",
                                "name", "s", "database", 1, "headline", headline, "nodes", "node",
                                "b"),
                      wanted);
}

static json_t *served(const char *loss)
{
        return json_pack("{s:s, s:s, s:s, s:s}", "state", "served", "title", "s is served by a.",
                         "loss", loss, "text", "It failed over.");
}

static void a_loss_is_the_reason_for_a_warning(void **state)
{
        (void)state;
        assert_service("service", "[]", served("3 were LOST."),
                       "FAILOVERD WARNING: s: 3 were LOST. s is served by a. | s_lease_left=0s;;\n"
                       "It failed over.\n");
}

#define TEN "123456789 "
#define NINETY TEN TEN TEN TEN TEN TEN TEN TEN TEN
#define FAULT(text)                                                                                \
        "{\"code\": \"x\", \"severity\": \"critical\", \"service\": \"s\", \"text\": \"" text "\"}"

static void what_does_not_fit_into_the_first_line_follows_below(void **state)
{
        (void)state;
        assert_service("service", "[" FAULT(NINETY "a") "," FAULT(NINETY "b") "]", served("LOST."),
                       "FAILOVERD CRITICAL: s: " NINETY
                       "a [x], and more. s is served by a. | s_lease_left=0s;;\n"
                       "CRITICAL: s: " NINETY "b [x]\nWARNING: s: LOST\nIt failed over.\n");
        assert_service("service", "[" FAULT(NINETY NINETY "a") "]", served(""),
                       "FAILOVERD CRITICAL: s: " NINETY TEN TEN TEN TEN TEN TEN
                       "... [x] | s_lease_left=0s;;\n"
                       "CRITICAL: s: " NINETY NINETY "a [x]\ns is served by a. It failed over.\n");
}

#define SILENCE(planned)                                                                                           \
        "[{\"code\": \"node_silent\", \"service\": \"s\", \"node\": \"b\", \"text\": \"x\", \"planned\": " planned \
        "}]"

static void divergence_is_unknown_only_if_the_silence_is_not_planned(void **state)
{
        (void)state;
        assert_service(
                "divergence", SILENCE("true"), NULL,
                "FAILOVERD OK: s: no standby is known to have diverged, s: x [node_silent] | s_diverged=0;;\n");
        assert_service("divergence", SILENCE("false"), NULL,
                       "FAILOVERD UNKNOWN: s: x [node_silent] | s_diverged=0;;\n"
                       "OK: s: no standby is known to have diverged\n");
}

static void alerts_name_only_commands_that_exist(void **state)
{
        FILE *rules = fopen("packaging/monitoring/prometheus-alerts.yml", "re");
        char word[64];

        (void)state;
        assert_non_null(rules);
        while (fscanf(rules, "%63s", word) == 1)
                if (strcmp(word, "failoverctl") == 0 && fscanf(rules, " %63[a-z-]", word) == 1 &&
                    !ctl_command_find(NULL, word))
                        fail_msg("there is no failoverctl %s", word);
        (void)fclose(rules);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(ranges_alert_as_the_guidelines_say),
                cmocka_unit_test(what_is_no_range_is_refused),
                cmocka_unit_test(any_range_is_printed_as_it_was_meant),
                cmocka_unit_test(a_fenced_node_is_critical_and_its_words_stay_in_their_line),
                cmocka_unit_test(lag_counts_transactions_where_they_have_names),
                cmocka_unit_test(a_silent_cloud_is_a_warning_while_the_address_is_in_place),
                cmocka_unit_test(an_elastic_address_that_is_not_with_the_master_is_critical),
                cmocka_unit_test(a_standby_that_could_not_get_the_address_is_named_for_that),
                cmocka_unit_test(a_gibibyte_is_enough_for_failoverd_unless_a_range_is_given),
                cmocka_unit_test(only_a_drill_that_passed_last_is_well),
                cmocka_unit_test(a_loss_is_the_reason_for_a_warning),
                cmocka_unit_test(what_does_not_fit_into_the_first_line_follows_below),
                cmocka_unit_test(divergence_is_unknown_only_if_the_silence_is_not_planned),
                cmocka_unit_test(alerts_name_only_commands_that_exist),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
