/* The answer to "were commits lost?" for each change of master, and what the headline counts of it. */
#include "tests/unit/daemon/problems-histories.h"

enum { TEXT_SIZE = 256, MINUTE_MSEC = 60 * 1000, DAY_MSEC = 24 * 60 * MINUTE_MSEC };

/*
 * The answers are those of all changes but the very first: ANSWER[:BASIS][=LOST][~DISCARDED], or "-"
 * if there is none. After "|" come the open losses, their transactions, and the open doubts.
 */
struct example {
        const char *wanted, *changes, *events;
};

static void print_answer(FILE *f, const json_t *loss)
{
        assert_int_equal(has_text(loss, "text"), loss != NULL);
        (void)fputs(loss ? text_at(loss, "answer") : "-", f);
        if (has_value(loss, "basis"))
                (void)fprintf(f, ":%s", text_at(loss, "basis"));
        if (has_value(loss, "transactions"))
                (void)fprintf(f, "=%d", (int)integer_at(loss, "transactions"));
        if (has_value(loss, "discarded"))
                (void)fprintf(f, "~%d", (int)integer_at(loss, "discarded"));
        (void)fputc(' ', f);
}

static void print_open(FILE *f, const json_t *history, json_int_t now_msec)
{
        json_auto_t *status = json_pack("{s:I, s:[{s:o}]}", "time_ms", now_msec, "services",
                                        "recent", problems_recent(history));
        const json_t *open;

        problems_add_headlines(status, NULL);
        open = value_at(status, "services.0.unacknowledged");
        assert_int_equal(has_text(status, "headline.loss"),
                         integer_at(open, "losses") + integer_at(open, "doubts") > 0);
        (void)fprintf(f, "| %d %d %d", (int)integer_at(open, "losses"),
                      (int)integer_at(open, "transactions"), (int)integer_at(open, "doubts"));
}

static void expect_at(json_int_t now_msec, const struct example *examples, size_t n)
{
        for (const struct example *e = examples; e < examples + n; e++) {
                json_auto_t *history = explained(e->changes + (e->changes[0] == ','), e->events);
                char found[TEXT_SIZE];
                FILE *f = fmemopen(found, sizeof(found), "w");
                const json_t *change;
                size_t i;

                assert_non_null(f);
                json_array_foreach(value_at(history, "history"), i, change)
                        if (!is_at(change, "cause", "first"))
                                print_answer(f, value_at(change, "loss"));
                print_open(f, history, now_msec);
                assert_int_equal(fclose(f), 0);
                if (strcmp(found, e->wanted) != 0)
                        fail_msg("row %td: \"%s\", not \"%s\"", e - examples, found, e->wanted);
        }
}

#define EXPECT_AT(now_msec, rows) expect_at(now_msec, rows, sizeof(rows) / sizeof((rows)[0]))
#define EXPECT(rows) EXPECT_AT(MINUTE_MSEC, rows)

/* clang-format off */
#define NO_ACCOUNT(to, cause) ", {'epoch': 20, 'node': '" to "', 'cause': '" cause "', 'at': " AT(20) "}"
#define UNMARKED(node, second, n, last) EVENT("lost", node, second, COMMITS(n, last))
#define ACKNOWLEDGED(kind, msec) EVENT(kind, "b", 55, "'losses': [" #msec "]")

static void none_always_names_its_proof(void **state)
{
        static const struct example rows[] = {
                { "none:handover | 0 0 0",   PLANNED("drain"), "" },
                { "none:sync | 0 0 0",       SYNC, "" },
                { "none:same_node | 0 0 0",  FIRST RECOVERY(1, 20), "" },
                { "none:comparison | 0 0 0", ASYNC, COMPARED("a", 1) },
                { "- | 0 0 0",               FIRST CHANGE(20, "a", "b", "silence", "no_commits"), "" },
                /* None of these is a proof. */
                { "unknown | 0 0 1", ASYNC, EVENT("compared", "a", 50, "'mastership': 1, 'incomplete': 'why'") },
                { "unknown | 0 0 1", ASYNC, EVENT("clone", "a", 50, "'mastership': 1") },
                { "unknown | 0 0 1", FIRST RESTART(20), "" },
                /* What a crash has taken from the master's own disk, no later comparison can find. */
                { "unknown | 0 0 1", FIRST CHANGE(20, "a", "a", "database", "none"), COMPARED("a", 1) },
        };

        (void)state;
        EXPECT(rows);
}

static void only_commits_that_waited_for_a_standby_may_be_discarded(void **state)
{
        static const struct example rows[] = {
                { "none:sync~3 | 0 0 0", SYNC, LOST(16) },
                { "none:sync~3 | 0 0 0", SYNC, LOST(21) }, /* the clocks may differ by a second */
                { "lost=3 | 1 3 0",      SYNC, LOST(22) },
                { "lost=3 | 1 3 0",      SYNC, EVENT("lost", "a", 30, "'mastership': 1, 'bypass': 'how', " COMMITS(3, 16)) },
                { "unknown~3 | 0 0 1",   SYNC, EVENT("lost", "a", 30, "'mastership': 1, 'unwatched': 'why', " COMMITS(3, 16)) },
                { "unknown | 0 0 1",     SYNC, EVENT("lost", "a", 30, "'mastership': 1, 'bypass': 'how', 'incomplete': 'why'") },
                { "lost=3 | 1 3 0",      ASYNC, LOST(16) },
                { "lost=3 | 1 3 0",      PLANNED("drain"), LOST(16) },
                { "lost=3 | 1 3 0",      ASYNC, EVENT("lost", "a", 30, "'mastership': 1, 'incomplete': 'why', " COMMITS(3, 16)) },
        };

        (void)state;
        EXPECT(rows);
}

static void a_comparison_settles_only_the_mastership_that_it_names(void **state)
{
#define TWICE ASYNC CHANGE(30, "b", "a", "drain", "handover") CHANGE(40, "a", "b", "silence", "none")
        static const struct example rows[] = {
                { "none:comparison none:handover unknown | 0 0 1", TWICE, COMPARED("a", 1) },
                { "unknown none:handover none:comparison | 0 0 1", TWICE, COMPARED("a", 30) },
                { "unknown none:handover unknown | 0 0 2",         TWICE, COMPARED("a", 45) },
                { "lost=3 none:handover none:comparison | 1 3 0",  TWICE, LOST(16) "," COMPARED("a", 30) },
                /* It has died before it could mark its data with the new epoch. */
                { "none:same_node none:comparison | 0 0 0",
                  FIRST CHANGE(10, "a", "a", "lease", "same_node") CHANGE(20, "a", "b", "silence", "none"), COMPARED("a", 1) },
                /* The repair has removed what was lost, so only the first comparison counts. */
                { "lost=3 | 1 3 0", ASYNC, COMPARED("a", 1) "," LOST(16) },
        };

        (void)state;
        EXPECT(rows);
}

/* Changes leave the history by their age and their number, and their reports can stay longer. */
static void a_report_that_outlives_its_change_settles_no_later_one(void **state)
{
#define BACK CHANGE(40, "b", "a", "drain", "handover")
#define AWAY(certainty) CHANGE(45, "a", "b", "silence", certainty)
#define EARLIER EVENT("compared", "a", 30, "'mastership': 1")
        static const struct example rows[] = {
                { "none:handover unknown | 0 0 1",   BACK AWAY("none"), EARLIER },
                { "none:handover none:sync | 1 3 0", BACK AWAY("sync"), LOST(16) },
                { "unknown | 0 0 1",                 AWAY("none"), EARLIER },
                { "none:comparison | 1 3 0",         AWAY("none"), LOST(16) "," COMPARED("a", 40) },
                /* The clock of a is behind. */
                { "none:comparison | 0 0 0",               AWAY("none"), EVENT("compared", "a", 44, "'mastership': 40") },
                { "none:handover none:comparison | 0 0 0", BACK AWAY("none"), EVENT("compared", "a", 42, "'mastership': 40") },
        };

        (void)state;
        EXPECT(rows);
}

static void a_failed_promotion_in_between_needs_proof_for_both_nodes(void **state)
{
#define VIA_C(to, certainty) FIRST CHANGE(20, "c", to, "step", certainty)
#define LOST_ON_C EVENT("lost", "c", 31, "'mastership': 10, " COMMITS(2, 16))
        static const struct example rows[] = {
                { "none:comparison | 0 0 0", VIA_C("b", "sync"), COMPARED("a", 1) "," COMPARED("c", 10) },
                { "unknown | 0 0 1",         VIA_C("b", "sync"), COMPARED("a", 1) },
                { "unknown | 0 0 1",         VIA_C("b", "handover"), COMPARED("c", 10) },
                { "lost=3 | 1 3 0",          VIA_C("b", "sync"), LOST(16) "," COMPARED("c", 10) },
                { "lost=2 | 1 2 0",          VIA_C("b", "sync"), COMPARED("a", 1) "," LOST_ON_C },
                /* The one that is the master now has its own data. */
                { "unknown | 0 0 1",         VIA_C("a", "sync"), "" },
                { "none:comparison | 0 0 0", VIA_C("a", "sync"), COMPARED("c", 10) },
                { "unknown | 0 0 1",         VIA_C("c", "same_node"), "" },
                { "none:comparison | 0 0 0", VIA_C("c", "same_node"), COMPARED("a", 1) },
        };

        (void)state;
        EXPECT(rows);
}

static void a_standbys_report_is_left_out_only_if_the_masters_covers_it(void **state)
{
        static const struct example rows[] = {
                { "lost=3 | 1 3 0",      ASYNC, LOST(16) "," UNMARKED("c", 31, 3, 16) },
                { "none:sync~3 | 0 0 0", SYNC,  LOST(16) "," UNMARKED("c", 31, 3, 16) },
                { "lost=3 | 2 7 0",      ASYNC, LOST(16) "," UNMARKED("c", 31, 4, 16) },
                { "lost=3 | 2 6 0",      ASYNC, LOST(16) "," UNMARKED("c", 31, 3, 17) },
                { "lost=3 | 2 4 0",      ASYNC, LOST(16) "," EVENT("lost", "c", 31, "'transactions': 1, 'first': " AT(14) ", 'last': " AT(14)) },
                { "lost=3 | 2 6 0",      ASYNC, LOST(16) "," EVENT("lost", "c", 31, "'mastership': 10, " COMMITS(3, 16)) },
                { "unknown | 1 0 1",     ASYNC, UNCOUNTED "," EVENT("lost", "c", 31, "'incomplete': 'why'") },
        };

        (void)state;
        EXPECT(rows);
}

static void the_entries_of_version_1_0_are_matched_by_their_times(void **state)
{
#define THEN_TO_C CHANGE(35, "b", "c", "drain", "handover")
        static const struct example rows[] = {
                { "unknown | 0 0 1",               FIRST NO_ACCOUNT("b", "expired"), "" },
                { "lost=3 | 1 3 0",                FIRST NO_ACCOUNT("b", "expired"), UNMARKED("a", 30, 3, 16) },
                { "none:comparison | 0 0 0",       FIRST NO_ACCOUNT("b", "expired"), COMPARED("a", 1) },
                { "none:same_node | 0 0 0",        FIRST NO_ACCOUNT("a", "expired"), "" },
                { "- | 0 0 0",                     FIRST NO_ACCOUNT("b", "handover"), "" },
                { "unknown | 0 0 1",               NO_ACCOUNT("b", "expired"), COMPARED("a", 1) },
                { "lost=3 none:handover | 1 3 0",  ASYNC THEN_TO_C, UNMARKED("a", 30, 3, 16) },
                /* Found after the next change, found before this one, or committed after it. */
                { "unknown none:handover | 1 3 1", ASYNC THEN_TO_C, UNMARKED("a", 40, 3, 16) },
                { "unknown | 1 3 1",               ASYNC, UNMARKED("a", 18, 3, 16) },
                { "unknown | 1 3 1",               ASYNC, UNMARKED("a", 30, 3, 25) },
        };

        (void)state;
        EXPECT(rows);
}

static void an_acknowledgement_closes_what_it_names_but_changes_no_answer(void **state)
{
        static const struct example rows[] = {
                { "unknown | 0 0 0", ASYNC, ACKNOWLEDGED("acknowledged", 20000) },
                { "unknown | 0 0 1", ASYNC, ACKNOWLEDGED("acknowledged", 19000) },
                { "unknown | 0 0 1", ASYNC, ACKNOWLEDGED("order", 20000) },
                { "lost=3 | 0 0 0",  ASYNC, LOST(16) "," ACKNOWLEDGED("acknowledged", 30000) },
                /* The operator has seen only the doubt, which has turned out to be a loss. */
                { "lost=3 | 1 3 0",  ASYNC, LOST(16) "," ACKNOWLEDGED("acknowledged", 20000) },
        };

        (void)state;
        EXPECT(rows);
}

static void time_closes_only_what_no_comparison_could_settle(void **state)
{
        static const struct example rows[] = {
                { "unknown | 0 0 1",   ASYNC, "" },
                { "lost=3 | 1 3 0",    ASYNC, LOST(16) },
                { "unknown | 0 0 0",   FIRST NO_ACCOUNT("b", "expired"), "" },
                { "lost=3 | 0 0 0",    ASYNC, UNMARKED("a", 30, 3, 16) },
                { "none:sync | 0 0 0", SYNC,  UNMARKED("c", 30, 3, 16) },
        };

        (void)state;
        EXPECT_AT(DAY_MSEC + MINUTE_MSEC, rows);
}

static void only_a_report_of_harmless_commits_is_labelled_as_discarded(void **state)
{
        static const char *const rows[][3] = {
                { "discarded", SYNC,  LOST(16) },
                { "discarded", SYNC,  UNCOUNTED },
                { "compared",  SYNC,  COMPARED("a", 1) },
                { "lost",      ASYNC, LOST(16) },
        };

        (void)state;
        for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
                json_auto_t *history = explained(rows[i][1], rows[i][2]);
                const json_t *report = value_at(history, "events.0");

                assert_string_equal(problems_label(report), rows[i][0]);
                /* The report's own text says that they were lost. */
                assert_int_equal(has_text(report, "summary"), is_at(report, "label", "discarded"));
                assert_int_equal(bool_at(report, "folded"), is_at(report, "kind", "compared"));
        }
}

static void an_unknown_answer_passes_on_its_cause_and_a_bound_that_holds(void **state)
{
#define DOUBTED(to, keys) FIRST ", {'epoch': 20, 'node': '" to "', 'cause': 'expired', 'at': " AT(20) "," \
                          " 'account': {'from': 'a', 'certainty': 'none', 'behind': 49, " keys "}}"
        static const struct {
                const char *said, *unsaid, *changes, *events;
        } rows[] = {
                { "fsync", "UTC",         DOUBTED("b", "'doubt': 'fsync'"), "" },
                { "49",    "transaction", DOUBTED("b", "'doubt': 'fsync', 'unit': 'bytes'"), "" },
                { "48",    "transaction", DOUBTED("b", "'behind': 49152, 'unit': 'bytes'"), "" },
                { "why",   "fsync",       DOUBTED("b", "'doubt': 'fsync'"), UNCOUNTED },
                { "49",    "fsync",       DOUBTED("a", "'doubt': ''"), "" },
                /* Nobody knows how much its disk has missed, and a failed successor knew nothing of a. */
                { "fsync", "49",          DOUBTED("a", "'doubt': 'fsync'"), "" },
                { " a ",   "49",          VIA_C("b", "sync"), "" },
        };

        (void)state;
        for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
                json_auto_t *history = explained(rows[i].changes, rows[i].events);
                const char *text = text_at(history, "history.1.loss.text");

                if (!strstr(text, rows[i].said) || strstr(text, rows[i].unsaid))
                        fail_msg("row %zu: %s", i, text);
        }
}

static void each_sentence_gives_the_reason_and_the_count_that_hold(void **state)
{
        static const struct {
                const char *path, *said, *changes, *events;
        } rows[] = {
                { "history.1.loss.text", "synchronous standby", SYNC,  "" },
                { "history.1.loss.text", "handed over",         PLANNED("drain"), "" },
                { "history.1.loss.text", "compared",            ASYNC, COMPARED("a", 1) },
                { "history.1.loss.text", "no comparison",       ASYNC, "" },
                { "history.1.loss.text", "came back with less", FIRST CHANGE(20, "a", "a", "database", "none"), "" },
                { "events.0.summary",    "3 unacknowledged",    SYNC,  LOST(16) },
                { "events.0.summary",    "may have been",       SYNC,  UNCOUNTED },
                /* A standby's report of the same commits must not call them lost. */
                { "events.1.summary",    "3 unacknowledged",    SYNC,  LOST(16) "," UNMARKED("c", 31, 3, 16) },
        };

        (void)state;
        for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
                json_auto_t *history = explained(rows[i].changes, rows[i].events);

                if (!strstr(text_at(history, rows[i].path), rows[i].said))
                        fail_msg("row %zu: %s", i, text_at(history, rows[i].path));
        }
}
/* clang-format on */

static void a_service_without_a_database_has_nothing_to_lose(void **state)
{
        json_auto_t *changes = json_pack("[{s:s, s:s}]", "node", "b", "cause", "expired");

        (void)state;
        problems_explain_history(changes, NULL, false);
        assert_false(has_value(changes, "0.loss"));
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(none_always_names_its_proof),
                cmocka_unit_test(only_commits_that_waited_for_a_standby_may_be_discarded),
                cmocka_unit_test(a_comparison_settles_only_the_mastership_that_it_names),
                cmocka_unit_test(a_report_that_outlives_its_change_settles_no_later_one),
                cmocka_unit_test(a_failed_promotion_in_between_needs_proof_for_both_nodes),
                cmocka_unit_test(a_standbys_report_is_left_out_only_if_the_masters_covers_it),
                cmocka_unit_test(the_entries_of_version_1_0_are_matched_by_their_times),
                cmocka_unit_test(an_acknowledgement_closes_what_it_names_but_changes_no_answer),
                cmocka_unit_test(time_closes_only_what_no_comparison_could_settle),
                cmocka_unit_test(only_a_report_of_harmless_commits_is_labelled_as_discarded),
                cmocka_unit_test(an_unknown_answer_passes_on_its_cause_and_a_bound_that_holds),
                cmocka_unit_test(each_sentence_gives_the_reason_and_the_count_that_hold),
                cmocka_unit_test(a_service_without_a_database_has_nothing_to_lose),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
