/* What follows from the entries of a history: the loss of each change, its cause, and who ordered it. */
#include "tests/unit/daemon/problems-histories.h"

/* clang-format off */
static const struct {
        const char *answer; /* for the second change */
        size_t n_losses; /* in the headline */
        const char *changes, *events;
} losses[] = {
        { "unknown", 0, ASYNC, "" },
        { "none",    0, ASYNC, COMPARED("a", 1) },
        { "unknown", 0, ASYNC, COMPARED("c", 1) },
        /* The replacement of a has been the master since, and was compared after that. */
        { "unknown", 0, ASYNC CHANGE(30, "b", "a", "drain", "handover") CHANGE(40, "a", "b", "drain", "handover"), COMPARED("a", 30) },
        { "unknown", 0, ASYNC, UNCOUNTED },
        { "lost",    1, ASYNC, LOST(16) },
        { "lost",    1, ASYNC, LOST(16) "," COMPARED("a", 1) },
        { "lost",    1, ASYNC, LOST(16) "," EVENT("lost", "c", 31, COMMITS(2, 16)) },
        { "lost",    1, ASYNC, EVENT("lost", "a", 30, COMMITS(3, 16)) }, /* by an agent of 1.0 */
        { "none",    0, SYNC,  "" },
        { "none",    0, SYNC,  LOST(16) },
        { "none",    0, SYNC,  UNCOUNTED },
        { "lost",    1, SYNC,  LOST(25) }, /* somebody has started the old master by hand */
        { "none",    1, SYNC,  EVENT("lost", "c", 31, COMMITS(2, 16)) }, /* written on a standby */
        { "lost",    1, PLANNED("drain"), LOST(16) },
        /* Two standbys have the same commits, as after a restore. */
        { "none",    1, SYNC,  EVENT("lost", "c", 31, COMMITS(2, 16)) "," EVENT("lost", "d", 32, COMMITS(2, 16)) },
        /* The promotion of c has failed in between. */
        { "unknown", 0, FIRST CHANGE(20, "c", "b", "step", "sync"), COMPARED("c", 10) },
};

static const struct {
        const char *summary; /* of the second change */
        size_t n_lines; /* that the events keep for themselves */
        const char *changes, *events;
} stories[] = {
        { "the database's programs were upgraded on a", 1, PLANNED("upgrade"), COMMAND("drain", "a", 19) },
        { "the database on a was restarted outside failoverd", 0, PLANNED("outside_restart"), "" },
        { "the database on a recovered from a crash", 1, FIRST RECOVERY(1, 20), CRASH(1, 19) },
        { "a was drained; ordered by ann via a", 0, PLANNED("drain"), COMMAND("drain", "a", 19) },
        { "a was drained", 2, PLANNED("drain"), COMMAND("drain", "c", 19) "," COMMAND("drain", "a", 20) },
        { "said; unprotected since then", 0, PLANNED("stop"), COMMAND("shutdown", "a", 19) "," EVENT("unprotected", "b", 21, "") },
        { "said", 0, PLANNED("unknown"), COMMAND("shutdown", "a", 19) },
        { "said", 0, PLANNED("stop"), COMMAND("shutdown", "a", 19) "," COMMAND("shutdown", "a", 21) },
        { "said", 1, PLANNED("stop"), COMMAND("shutdown", "a", 19) "," COMMAND("shutdown", "a", 21) "," COMMAND("shutdown", "a", 50) },
        { "a was drained", 1, PLANNED("drain"), COMMAND("maintenance", "c", 18) "," COMMAND("drain", "c", 19) },
        { "a was drained; unprotected for 9 s", 0, PLANNED("drain"), EVENT("unprotected", "b", 21, "") "," EVENT("protected", "b", 30, "") },
        { "a was drained", 1, PLANNED("drain"), EVENT("unprotected", "b", 41, "") "," EVENT("protected", "b", 50, "") },
        { "a was drained", 1, PLANNED("drain"), EVENT("unprotected", "b", 21, "'foreign_acks': true") },
        { "x; ordered by ann via a", 0, FIRST RESTART(25), COMMAND("upgrade", "a", 19) "," UPGRADED(26) },
        { "an operator restarted the database on a", 1, FIRST RESTART(10), COMMAND("upgrade", "a", 19) "," UPGRADED(26) },
};
/* clang-format on */

static void only_certainty_or_a_comparison_rules_out_a_loss(void **state)
{
        (void)state;
        for (size_t i = 0; i < sizeof(losses) / sizeof(losses[0]); i++) {
                json_auto_t *history = explained(losses[i].changes, losses[i].events);
                json_auto_t *recent = problems_recent(history);

                if (!is_at(history, "history.1.loss.answer", losses[i].answer) ||
                    json_array_size(value_at(recent, "losses")) != losses[i].n_losses ||
                    has_value(recent, "doubts.0") != (strcmp(losses[i].answer, "unknown") == 0))
                        fail_msg("row %zu: %s", i, text_at(history, "history.1.loss.text"));
        }
}

static void an_unknown_loss_comes_with_its_bound(void **state)
{
        json_auto_t *history = explained(ASYNC, "");

        (void)state;
        assert_non_null(
                strstr(text_at(history, "history.1.loss.text"), "b lacked 49 transactions"));
        assert_non_null(
                strstr(text_at(history, "history.1.loss.text"), "about 4 s from 00:00:16 UTC"));
}

static void one_line_tells_cause_author_and_effect(void **state)
{
        (void)state;
        for (size_t i = 0; i < sizeof(stories) / sizeof(stories[0]); i++) {
                json_auto_t *history = explained(stories[i].changes, stories[i].events);
                size_t n_lines = 0, k;
                const json_t *event;

                assert_string_equal(text_at(history, "history.1.summary"), stories[i].summary);
                json_array_foreach(value_at(history, "events"), k, event)
                        n_lines += !bool_at(event, "folded");
                assert_int_equal(n_lines, stories[i].n_lines);
        }
}

/* The clock of the successor is behind, so its change seems to precede the second crash. */
static void a_crash_is_followed_by_the_next_change(void **state)
{
        json_auto_t *history = explained(FIRST RECOVERY(1, 11)
                                                 CHANGE(20, "a", "b", "database", "sync"),
                                         CRASH(1, 10) "," CRASH(1, 21) "," CRASH(20, 30));
        json_auto_t *recent = problems_recent(history);

        (void)state;
        assert_string_equal(text_at(recent, "crashes.0.followed_by"), "restart");
        assert_string_equal(text_at(recent, "crashes.1.followed_by"), "failover");
        assert_true(bool_at(recent, "change.crashed"));
        assert_int_equal(integer_at(recent, "crashes.2.time_ms"), 30000);
        assert_false(has_value(recent, "crashes.2.followed_by"));
}

static void the_return_of_the_same_master_is_no_failover(void **state)
{
        static const char *const rows[][3] = {
                { "start", FIRST CHANGE(20, "a", "a", "stop", "same_node"), "" },
                { "start", FIRST CHANGE(20, "a", "a", "unknown", "same_node"),
                  COMMAND("shutdown", "a", 19) },
                { "start", FIRST CHANGE(20, "a", "a", "lease", "same_node"),
                  COMMAND("stop", "a", 19) },
                { "comeback", FIRST CHANGE(20, "a", "a", "database", "same_node"),
                  COMMAND("stop", "a", 19) },
                { "comeback", FIRST CHANGE(20, "a", "a", "silence", "same_node"), "" },
                { "failover", FIRST CHANGE(20, "a", "b", "stop", "none"), "" },
        };

        (void)state;
        for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
                json_auto_t *history = explained(rows[i][1], rows[i][2]);

                assert_string_equal(problems_label(value_at(history, "history.1")), rows[i][0]);
        }
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(only_certainty_or_a_comparison_rules_out_a_loss),
                cmocka_unit_test(an_unknown_loss_comes_with_its_bound),
                cmocka_unit_test(a_crash_is_followed_by_the_next_change),
                cmocka_unit_test(one_line_tells_cause_author_and_effect),
                cmocka_unit_test(the_return_of_the_same_master_is_no_failover),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
