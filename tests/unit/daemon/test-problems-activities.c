/* What a status tells of work that is under way, and of what would follow a resume. */
#include "tests/unit/daemon/problems-examples.h"

static json_t *judged(const struct example *e)
{
        json_t *status = status_in(e);
        json_auto_t *problems = problems_find(status);

        problems_add_headlines(status, problems);
        return status;
}

/* An activity is written as [text|progress|waits_for|how many orders disturb it]. */
static void expect_activities(const struct example *e)
{
        json_auto_t *status = judged(e);
        const json_t *list = value_at(status, "services.0.activities"), *entry;
        char found[TEXT_SIZE] = "";
        size_t i, n = 0;

        json_array_foreach(list, i, entry)
                n += (size_t)snprintf(found + n, sizeof(found) - n, "[%s|%s|%s|%zu]",
                                      text_at(entry, "text"), text_at(entry, "progress"),
                                      text_at(entry, "waits_for"),
                                      json_array_size(value_at(entry, "disturbed_by")));
        assert_string_equal(found, e->wanted);
        if (find_by(list, "state", "running"))
                assert_false(is_at(status, "headline.verdict", "All is well."));
}

/* clang-format off */
#define ORDER "'order': {'type': 'switchover', 'to': 'b', 'epoch': 0, 'ordered_by': 'ann', 'ordered_ms': 2000}"
#define MOVE "[s: switchover to b under way, ordered by ann 3 s ago|"
#define RECORD(state, keys) "'procedures': [{'state': '" state "', 'node': 'b', 'command': 'x', 'text': 'step', 'ordered_by': 'bob'" keys "}]"
#define DRILL "'recent': {'drill': {'node': 'a', 'fault': 'blip', 'ordered_by': 'ann', 'ordered_ms': 5000}}"
#define DRILLING "[s: drill on a under way, ordered by ann|the fault \"blip\" is deliberate|"

static void each_kind_of_work_is_told_once(void **state)
{
        static const struct example rows[] = {
                { "", .service = "'order': null" },
                { MOVE "a still serves|a writer|2]", .service = ORDER, .master = "'progress': 'a writer'" },
                { MOVE "a has stopped serving|why|2]", .service = ORDER, .master = "'state': 'switching', 'reason': 'why', 'conditions': ['switchover']" },
                { MOVE "there is no master|no node has taken the lease yet|2]", .service = ORDER ", 'holder': null" },
                { MOVE "b is taking over||2]", .service = ORDER ", 'holder': 'b', 'epoch': 9" },
                { MOVE "a does not answer|its lease has not expired yet|2]", .service = ORDER, .master = "'known': false" },
                { "[s: switchover from a under way|a still serves|a writer|2]", .master = "'progress': 'a writer'" },
                { "[s: switchover scheduled for 1970-01-01T00:01:05.000Z||it is due in 60 s, and will be refused if the service is still paused|2]",
                  .service = "'paused': true, 'scheduled_switchover': {'at': '1970-01-01T00:01:05.000Z'}" },
                { "[s: \"x\" on b under way, ordered by bob|step: 5 %||2]", .service = RECORD("running", ""), .standby = "'cloning': true, 'progress': '5 %'" },
                { "[s: \"x\" on b under way, ordered by bob|step|b: why|3]", .service = RECORD("running", ", 'covers_service': true"), .standby = "'reason': 'why'" },
                { "[s: \"x\" under way, ordered by bob|step: pages||2]",
                  .service = RECORD("running", ", 'covers_service': true, 'anywhere': true, 'step': 'restart/a'"), .master = "'progress': 'pages'" },
                { "", .service = RECORD("ended", "") },
                { "", .service = RECORD("unfinished", "") },
                { "[s: clone on b under way|5 %||2]", .standby = "'cloning': true, 'progress': '5 %'" },
                { "[s: rejoin on b under way|5 %||0]", .standby = "'conditions': ['rejoining'], 'progress': '5 %'" },
                { "[s: restart on b under way, ordered by ann|||2]", .service = "'restart': {'node': 'b', 'stage': 'running', 'ordered_by': 'ann'}" },
                { "", .service = "'restart': {'node': 'b', 'stage': 'ok'}" },
                { "[s: upgrade to version 18 under way|the master converts its data: files||2]",
                  .service = "'upgrade': {'stage': 'stopped', 'to': 18, 'master': 'a'}", .master = "'progress': 'files'" },
                { "", .service = "'upgrade': {'stage': 'done'}" },
                { DRILLING "the cluster must be well again|2]", .service = DRILL, .status = "'drill_locked': true" },
                { DRILLING "a master must serve again|2]", .service = DRILL ", 'holder': null" },
                /* Its command was killed. */
                { "", .service = DRILL },
                { "", .service = DRILL ", 'holder': null", .status = "'time_ms': 700000" },
        };

        (void)state;
        for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++)
                expect_activities(&rows[i]);
}

static void a_resume_promises_a_failover_only_if_one_will_follow(void **state)
{
#define GONE "'known': false"
        static const struct {
                bool is_eligible;
                struct example example;
        } rows[] = {
                { true,  { "a stays the master. Failover", .service = "'paused': true" } },
                { false, { "No other node could take over now. b: why.", .service = "'paused': true" } },
                { true,  { "b takes over, and", .service = "'holder': null" } },
                { false, { "No node can take over now", .service = "'holder': null" } },
                { true,  { "Unless a recovers, b takes over.", .master = GONE } },
                { false, { "stays down until a recovers. b: why.", .master = GONE } },
                { true,  { "b: it does not answer.", .service = "'holder': null", .standby = "'unreachable': true" } },
                { true,  { "no failover follows: the service is in manual mode", .service = "'holder': null, 'mode': 'manual'" } },
                { true,  { "no failover follows: the master does not answer", .service = "'master_kept': true", .master = GONE } },
                { true,  { "no failover follows: the service has never had", .service = "'holder': null, 'lease': 'unused'" } },
        };

        (void)state;
        for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
                json_auto_t *status = judged(&rows[i].example);
                json_auto_t *verdicts = json_pack("[{s:s, s:b, s:s}]", "node", "b", "eligible", rows[i].is_eligible, "reason", "why");
                json_auto_t *text = problems_foresee_resume(value_at(status, "services.0"), verdicts);

                if (!strstr(text_at(text, ""), rows[i].example.wanted))
                        fail_msg("row %zu: %s", i, text_at(text, ""));
        }
}
/* clang-format on */

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(each_kind_of_work_is_told_once),
                cmocka_unit_test(a_resume_promises_a_failover_only_if_one_will_follow),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
