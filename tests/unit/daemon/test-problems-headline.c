/* What the headline concludes: whether clients are served, and whether it may say that all is well. */
#include "tests/unit/daemon/problems-examples.h"

/*
 * Here the problems are given as a key of the status, so that each stands alone. A headline is written
 * as its state and severity, then "loss" if it tells of one, and "well" if it says that all is well.
 * The cluster's comes first, and those of the services follow unless there is just one.
 */
static void print_headline(FILE *f, const char *before, const json_t *h)
{
        (void)fprintf(f, "%s%s %s%s%s", before, text_at(h, "state"), text_at(h, "severity"),
                      has_text(h, "loss") ? " loss" : "",
                      is_at(h, "verdict", "All is well.") ? " well" : "");
        assert_true(has_text(h, "title"));
}

/* With @second, there is also a service t, which is s with those keys replaced. */
static void expect_headline(const struct example *e, const char *second)
{
        json_auto_t *status = status_in(e);
        json_t *services = value_at(status, "services"), *service = json_array_get(services, 0);
        char found[TEXT_SIZE];
        FILE *f = fmemopen(found, sizeof(found), "w");

        assert_non_null(f);
        if (service && !json_object_get(service, "recent"))
                replace(service, "'recent': {}");
        if (second) {
                assert_int_equal(json_array_append_new(services, json_deep_copy(service)), 0);
                replace(json_array_get(services, 1), "'name': 't'");
                replace(json_array_get(services, 1), second);
        }
        problems_add_headlines(status, value_at(status, "problems"));
        print_headline(f, "", value_at(status, "headline"));
        for (size_t i = 0; second && i < json_array_size(services); i++)
                print_headline(f, ", ", value_at(json_array_get(services, i), "headline"));
        assert_int_equal(fclose(f), 0);
        assert_string_equal(found, e->wanted);
}

#define EXPECT_HEADLINES(rows)                                                                     \
        for (size_t i = 0; i < sizeof(rows) / sizeof((rows)[0]); i++)                              \
        expect_headline(&(rows)[i], NULL)

/* clang-format off */
#define PROBLEM(code, severity, keys) "{'code': '" code "', 'severity': '" severity "', " keys "}"
#define ONLY(code, severity, keys) "'problems': [" PROBLEM(code, severity, keys) "]"
#define ON_MASTER "'service': 's', 'node': 'a'"
#define OF_T "'service': 't', 'node': 'a'"

static void each_of_these_alone_forbids_to_say_that_clients_are_served(void **state)
{
        static const struct example rows[] = {
                { "served ok well",      .status = "" },
                { "not_served critical", .service = "'deposed': true" },
                { "not_served critical", .status = ONLY("no_master", "critical", ON_MASTER) },
                { "not_served critical", .master = "'state': 'restarting'" },
                { "not_served critical", .status = ONLY("commits_blocked", "notice", "'service': 's', 'planned': true") },
                { "not_served critical", .status = ONLY("address", "critical", ON_MASTER), .master = "'awaits_commit': true" },
                { "unknown warning",     .service = "'master_unknown': true, 'holder': null" },
                { "unknown warning",     .master = "'database': 'unknown'" },
                { "unknown warning",     .status = "'node': 'b', 'members': [{'name': 'a', 'connected': false}]" },
                { "unknown ok",          .master = "'reach': {'state': 'unproved'}" },
                /* These do not. */
                { "served ok well",      .status = "'members': [{'name': 'a', 'connected': false}]" }, /* to itself */
                { "served ok well",      .service = "'database': false, 'recent': null", .master = "'database': null" },
                { "served ok",           .status = ONLY("master_unreachable", "warning", ON_MASTER) },
        };

        (void)state;
        EXPECT_HEADLINES(rows);
}

static void a_member_that_is_behind_can_vouch_only_for_a_master_that_it_keeps_itself(void **state)
{
#define CUT_OFF(node) "'node': '" node "', 'problems': [" PROBLEM("no_quorum", "critical", "'node': '" node "'") "," \
                      PROBLEM("not_current", "warning", "'node': '" node "'") "]"
#define KEPT .service = "'master_independent': true"
        static const struct example rows[] = {
                { "served critical",  .status = CUT_OFF("a"), KEPT },
                { "unknown critical", .status = CUT_OFF("a") },
                { "unknown critical", .status = CUT_OFF("b"), KEPT },
                { "unknown critical", .status = ONLY("removed", "critical", "'node': 'a'"), KEPT },
                { "unknown critical", .status = CUT_OFF("a") ", 'services': []" },
                { "served ok well",   .status = "'services': []" },
        };

        (void)state;
        EXPECT_HEADLINES(rows);
}

static void all_is_well_only_if_a_loss_is_ruled_out(void **state)
{
#define OLD_DOUBT .status = "'time_ms': 86400000", .service = "'recent': {'doubts': [{'time_ms': 0, 'lasting': true}]}"
        static const struct example rows[] = {
                { "served warning loss", OLD_DOUBT },
                { "served ok well",      OLD_DOUBT ", 'custom_agent': true" }, /* which never compares */
        };

        (void)state;
        EXPECT_HEADLINES(rows);
}

static void a_service_answers_for_itself_and_the_cluster_for_the_worst(void **state)
{
        static const struct {
                struct example example;
                const char *second;
        } rows[] = {
                { { "served ok well, served ok well, served ok well",             .status = "" }, "" },
                { { "unknown warning, served ok well, unknown warning",           .status = "" }, "'master_unknown': true" },
                { { "unknown ok, unknown ok, unknown ok",                         .master = "'reach': {'state': 'unproved'}" }, "" },
                { { "unknown warning, unknown ok, unknown warning",               .master = "'reach': {'state': 'unproved'}" }, "'master_unknown': true" },
                { { "not_served critical, not_served critical, unknown warning",  .service = "'deposed': true" }, "'master_unknown': true" },
                { { "not_served critical, served ok well, not_served critical",   .status = ONLY("commit_fails", "critical", OF_T) }, "" },
                { { "served critical loss, served ok well, served critical loss", .status = ONLY("two_masters", "critical", OF_T) }, "" },
                { { "served critical, served critical, served critical",          .status = ONLY("log_disk", "critical", "'node': 'a'") }, "" },
        };

        (void)state;
        for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++)
                expect_headline(&rows[i].example, rows[i].second);
}

static void a_takeover_is_promised_only_if_it_will_come(void **state)
{
#define SILENT .master = "'age_ms': 3001"
#define NEXT "'lease_left_ms': 1500, 'can_failover': {'successor': 'heir'}"
        static const struct example rows[] = {
                { "heir", SILENT, .service = NEXT },
                { NULL,           .service = NEXT },
                { NULL,           .service = NEXT ", 'holder': null" },
                { NULL,   SILENT, .service = NEXT ", 'respite': true" },
                { NULL,   SILENT, .service = "'lease_left_ms': 0, 'can_failover': {'successor': 'heir'}" },
                { NULL,   SILENT, .service = "'lease_left_ms': 1500, 'can_failover': {'successor': 'heir', 'possible': false}" },
        };

        (void)state;
        for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
                json_auto_t *status = status_in(&rows[i]);

                problems_add_headlines(status, NULL);
                assert_int_equal(!strstr(text_at(status, "headline.text"), "heir"), !rows[i].wanted);
        }
}

static void the_answer_none_is_not_quoted_where_it_would_mislead(void **state)
{
#define MOVED(node, loss, more) "'recent': {'change': {'kind': 'failover', 'node': '" node "', 'time_ms': 0," \
                                " 'loss': {'answer': 'none', 'text': 'NONE'" loss "}}" more "}"
#define EARLIER_LOSS ", 'losses': [{'time_ms': -9000, 'transactions': 3}]"
        static const struct example rows[] = {
                { "NONE", .service = MOVED("a", "", "") },
                { NULL,   .service = MOVED("b", "", "") }, /* the history lacks the latest change */
                { NULL,   .service = MOVED("a", "", EARLIER_LOSS) },
                { "NONE", .service = MOVED("a", ", 'discarded': 2", EARLIER_LOSS) }, /* it has a caveat */
        };

        (void)state;
        for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
                json_auto_t *status = status_in(&rows[i]);

                problems_add_headlines(status, NULL);
                assert_int_equal(!strstr(text_at(status, "headline.text"), "NONE"), !rows[i].wanted);
        }
}

/* A zero would tell the alerts that nothing was lost. */
static void a_service_without_a_history_has_no_count_of_losses(void **state)
{
        json_auto_t *status = status_in(&(struct example){ 0 });

        (void)state;
        problems_add_headlines(status, NULL);
        assert_false(has_value(status, "services.0.unacknowledged"));
}
/* clang-format on */

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(each_of_these_alone_forbids_to_say_that_clients_are_served),
                cmocka_unit_test(
                        a_member_that_is_behind_can_vouch_only_for_a_master_that_it_keeps_itself),
                cmocka_unit_test(all_is_well_only_if_a_loss_is_ruled_out),
                cmocka_unit_test(a_service_answers_for_itself_and_the_cluster_for_the_worst),
                cmocka_unit_test(a_takeover_is_promised_only_if_it_will_come),
                cmocka_unit_test(the_answer_none_is_not_quoted_where_it_would_mislead),
                cmocka_unit_test(a_service_without_a_history_has_no_count_of_losses),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
