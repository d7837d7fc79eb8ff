/* Whether a service can fail over, and what would protect its commits if it did. */
#include "tests/unit/daemon/problems-examples.h"

/* clang-format off */
#define OF(service, node, code) "{'code': '" code "', 'service': '" service "', 'node': '" node "', 'text': 'x'}"
#define YES "'possible': true, 'successor': 'b', 'candidates': 1, 'reason': 'own'"
#define NO "'possible': false, 'successor': null, 'candidates': 0, 'reason': 'own'"

/* Each row has the member's own answer, the list of problems, and what they must change in that answer. */
static void expect_answers(const char *const rows[][3], size_t n)
{
        for (size_t i = 0; i < n; i++) {
                json_auto_t *service = parse("{'name': 's', 'can_failover': {", rows[i][0], "}}");
                json_auto_t *list = parse("[", rows[i][1], "]");
                json_auto_t *wanted = parse("{", rows[i][0], "}");
                json_auto_t *answer = problems_can_failover(list, service);

                replace(wanted, rows[i][2]);
                if (!json_equal(answer, wanted))
                        fail_msg("row %zu has another answer", i);
        }
}

static void only_a_fault_of_the_successor_itself_qualifies_a_yes(void **state)
{
        static const char *const rows[][3] = {
                { YES, OF("s", "b", "cannot_promote"), "'code': 'cannot_promote', 'reason': 'own, but x'" },
                { YES, OF("s", "c", "cannot_promote"), "" },
                { YES, OF("t", "b", "cannot_promote"), "" },
                { YES, OF("s", "b", "standby_lags"),   "" },
                { YES, OF("s", "a", "local_slots"),    "'notice': 'x'" },
        };

        (void)state;
        expect_answers(rows, sizeof(rows) / sizeof(rows[0]));
}

static void a_no_keeps_its_details_unless_the_member_cannot_judge(void **state)
{
        static const char *const rows[][3] = {
                { NO, OF("s", "", "cannot_fail_over"), "'code': 'cannot_fail_over'" },
                { NO, "{'code': 'no_master', 'service': 's', 'planned': true}", "'code': 'no_master', 'planned': true" },
                { NO, "{'code': 'no_quorum', 'text': 'x'}", "'code': 'no_quorum', 'possible': null, 'reason': 'x'" },
        };

        (void)state;
        expect_answers(rows, sizeof(rows) / sizeof(rows[0]));
}

static void a_crashed_master_restarts_in_place_if_a_failover_would_lose_something(void **state)
{
        static const struct {
                bool restarts;
                struct example example;
        } rows[] = {
                { true,  { .service = "'on_crash': 'restart'" } },
                { true,  { .master = "'local_slots': 'x'" } },
                { false, { .standby = "'local_slots': 'x'" } },
                { true,  { .service = "'replication': {'escapes': [{'node': 'a'}]}" } },
                { false, { .service = "'replication': {'escapes': [{'node': 'b'}]}" } },
        };

        (void)state;
        for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
                json_auto_t *status = status_in(&rows[i].example);

                assert_int_equal(problems_restarts_in_place(value_at(status, "services.0")), rows[i].restarts);
        }
}
/* clang-format on */

static void commits_that_a_stranger_can_acknowledge_are_unprotected_with_any_standbys(void **state)
{
        json_auto_t *service = parse("{'replication': {",
                                     "'foreign_acks': true, 'copies': 1, 'wanted': 1", "}}");
        json_auto_t *problems = problems_find_in_replication(service, "s");
        char found[TEXT_SIZE];

        (void)state;
        summarize(problems, found);
        assert_string_equal(found, "unprotected");
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(only_a_fault_of_the_successor_itself_qualifies_a_yes),
                cmocka_unit_test(a_no_keeps_its_details_unless_the_member_cannot_judge),
                cmocka_unit_test(
                        a_crashed_master_restarts_in_place_if_a_failover_would_lose_something),
                cmocka_unit_test(
                        commits_that_a_stranger_can_acknowledge_are_unprotected_with_any_standbys),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
