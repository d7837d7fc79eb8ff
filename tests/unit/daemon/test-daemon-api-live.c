/* What the status page gets besides the status: patches, the lag of an hour, and the steps of a change. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "daemon/api/live/patch.h"
#include "daemon/api/status/lag-series.h"
#include "daemon/api/status/steps.h"

/* JSON with single quotes; NULL stays NULL. */
static json_t *parse(const char *text)
{
        char copy[1024] = "";
        json_t *value;

        if (!text)
                return NULL;
        for (size_t i = 0; text[i] && i + 1 < sizeof(copy); i++)
                copy[i] = (char)(text[i] == '\'' ? '"' : text[i]);
        value = json_loads(copy, JSON_DECODE_ANY, NULL);
        assert_non_null(value);
        return value;
}

/* Takes @found. */
static void expect(json_t *found, const char *text)
{
        json_t *wanted = parse(text);

        if (found != wanted && !json_equal(found, wanted))
                fail_msg("%s, not %s", json_dumps(found, JSON_COMPACT), text);
        json_decref(found);
        json_decref(wanted);
}

static void a_patch_has_only_what_differs(void **state)
{
        static const char *const cases[][3] = {
                { NULL, "{'a':1}", "[{'a':1}]" },
                { "{'a':[1,{'b':null}]}", "{'a':[1,{'b':null}]}", NULL },
                { "{'a':1,'b':2}", "{'a':null,'b':2}", "{'a':[null]}" },
                { "{'a':1,'b':2}", "{'b':2,'c':3}", "{'a':[],'c':[3]}" },
                { "[1,{'a':1},3]", "[1,{'a':2},3]", "{'1':{'a':[2]}}" },
                { "{'a':[1]}", "{'a':[]}", "{'a':[[]]}" },
                { "{'a':null}", "{'a':{'b':1}}", "{'a':[{'b':1}]}" },
                { "{'a':{}}", "{'a':[]}", "{'a':[[]]}" },
        };

        (void)state;
        for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
                json_t *before = parse(cases[i][0]), *after = parse(cases[i][1]);

                expect(patch_between(before, after), cases[i][2]);
                json_decref(before);
                json_decref(after);
        }
}

static struct instant second(uint64_t n)
{
        return (struct instant){ n * USEC_PER_SEC };
}

static void lag_keeps_peaks_and_gaps_for_an_hour(void **state)
{
        struct lag_series s = { 0 };
        json_t *list;

        (void)state;
        expect(lag_series_json(&s, second(5)), "[]");
        lag_series_add(&s, 7, second(21));
        lag_series_add(&s, 3, second(29));
        lag_series_add(&s, 0, second(40));
        expect(lag_series_json(&s, second(55)), "[7,null,0,null]");

        lag_series_add(&s, 1, second(3620)); /* takes the place of the 7 */
        list = lag_series_json(&s, second(3620));
        assert_int_equal(json_array_size(list), LAG_STEPS - 1);
        expect(json_incref(json_array_get(list, 0)), "0");
        expect(json_incref(json_array_get(list, LAG_STEPS - 2)), "1");
        json_decref(list);

        expect(lag_series_json(&s, second(7220)), "[]");
        lag_series_add(&s, 2, second(99999));
        expect(lag_series_json(&s, second(99999)), "[2]");
}

static json_t *note(struct steps *s, uint64_t msec, struct node_note n)
{
        return steps_note(s, &n,
                          (struct steps_moment){ { msec * 1000 }, msec * 1000, 3 * USEC_PER_SEC });
}

static json_t *move(struct steps *s, uint64_t msec, enum failover_state from,
                    enum failover_state to)
{
        return note(s, msec,
                    (struct node_note){ NODE_NOTE_MOVED, .epoch = 5, .state_from = from,
                                        .state_to = to });
}

static void step(struct steps *s, uint64_t msec, enum failover_step which)
{
        assert_null(note(s, msec,
                         (struct node_note){ NODE_NOTE_STEP_ENDED, .step = which, .ok = true,
                                             .took = 10000 }));
}

static void a_takeover_begins_with_the_last_renewal(void **state)
{
        struct steps s = { 0 };

        (void)state;
        step(&s, 100, FAILOVER_STEP_REJOIN);
        step(&s, 8000, FAILOVER_STEP_FREEZE);
        assert_null(note(&s, 9000, (struct node_note){ .type = NODE_NOTE_LEASE_EXPIRED }));
        assert_null(move(&s, 9000, FAILOVER_STANDBY, FAILOVER_CAMPAIGNING));
        assert_null(move(&s, 9004, FAILOVER_CAMPAIGNING, FAILOVER_PROMOTING));
        assert_null(note(&s, 9005, (struct node_note){ .type = NODE_NOTE_FAILOVER }));
        assert_null(move(&s, 9020, FAILOVER_PROMOTING, FAILOVER_MASTER));
        assert_null(note(&s, 9020,
                         (struct node_note){ NODE_NOTE_FAILOVER, .epoch = 9, .is_change = true }));
        expect(note(&s, 9520, (struct node_note){ NODE_NOTE_SERVED, .ok = true, .took = 3400000 }),
               "{'acquired':9,'steps':[{'name':'freeze','at_ms':7990,'took_ms':10,'ok':true},"
               "{'name':'lease_expiry','at_ms':6000,'took_ms':3000,'ok':true},"
               "{'name':'acquire_lease','at_ms':9000,'took_ms':4,'ok':true},"
               "{'name':'first_commit','at_ms':9020,'took_ms':500,'ok':true}],'outage_ms':3400}");
}

static void an_old_master_records_its_part_when_it_is_a_standby(void **state)
{
        struct steps s = { 0 };
        json_t *details;
        char *text;

        (void)state;
        for (int i = 0; i < 2 * STEPS_MAX; i++)
                step(&s, 100, FAILOVER_STEP_CHECKPOINT);
        assert_null(move(&s, 1000, FAILOVER_MASTER, FAILOVER_DEMOTING));
        step(&s, 1010, FAILOVER_STEP_DEMOTE);
        assert_null(note(&s, 1020, (struct node_note){ .type = NODE_NOTE_LEASE_RELEASED }));
        details = move(&s, 1020, FAILOVER_DEMOTING, FAILOVER_STANDBY);
        text = steps_describe(details);
        assert_string_equal(text, "gave up the service: demote 10 ms");
        free(text);
        expect(details,
               "{'released':5,'steps':[{'name':'demote','at_ms':1000,'took_ms':10,'ok':true}]}");
        assert_null(move(&s, 2000, FAILOVER_STANDBY, FAILOVER_CANDIDATE));
        assert_null(move(&s, 2010, FAILOVER_CANDIDATE, FAILOVER_STANDBY));
}

static void steps_go_to_their_own_change(void **state)
{
        json_t *changes = parse("[{'epoch':5,'node':'a','at':'1'},{'epoch':5,'node':'a','at':'2'},"
                                "{'epoch':9,'node':'b','at':'3'}]");
        json_t *events = parse(
                "[{'node':'b','at':'4','details':{'acquired':9,'steps':[{'at_ms':2}]}},"
                "{'node':'a','at':'4','details':{'released':5,'steps':[{'at_ms':1}]}},"
                "{'node':'b','at':'5','details':{'released':9,'steps':[{'at_ms':3}]}},"
                "{'node':'a','at':'1','details':{'acquired':5,'steps':[{'at_ms':4}]}},{'node':'a','at':'2'}]");

        (void)state;
        steps_attach(changes, events);
        expect(changes,
               "[{'epoch':5,'node':'a','at':'1','steps':[{'at_ms':4,'node':'a'}]},"
               "{'epoch':5,'node':'a','at':'2'},"
               "{'epoch':9,'node':'b','at':'3','steps':[{'at_ms':1,'node':'a'},{'at_ms':2,'node':'b'}]}]");
        json_decref(events);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(a_patch_has_only_what_differs),
                cmocka_unit_test(lag_keeps_peaks_and_gaps_for_an_hour),
                cmocka_unit_test(a_takeover_begins_with_the_last_renewal),
                cmocka_unit_test(an_old_master_records_its_part_when_it_is_a_standby),
                cmocka_unit_test(steps_go_to_their_own_change),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
