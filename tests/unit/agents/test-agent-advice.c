/* What an agent's program answers when a person has asked it for something. */
#include <jansson.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <cmocka.h>

#include "actions/agent/agent.h"
#include "actions/agent/jobs/advice.h"
#include "system/files.h"
#include "tests/lib/scratch.h"

#define HELLO                                                                                                    \
        "{\"node\":\"db1\",\"state_dir\":\"/s\",\"config\":{\"data_dir\":\"/d\",\"user\":\"x\"},"                \
        "\"members\":[{\"name\":\"db1\",\"address\":\"10.0.0.1\"},{\"name\":\"db2\",\"address\":\"10.0.0.2\"}]," \
        "\"primary\":{\"name\":\"db2\",\"address\":\"10.0.0.2\"}}\n"

static int read_own(const json_t *config, struct settings *s, char *why)
{
        (void)config;
        (void)s;
        (void)why;
        return 0;
}

static int preflight(struct work *w)
{
        char command[NAME_SIZE + 8];

        snprintf(command, sizeof(command), "mend %s", w->order.primary.name);
        advice_find(VERDICT_OK, NULL, "%zu members", w->settings->n_members);
        (void)work_fail(w, "no\nline");
        advice_find_failure(w, VERDICT_MISSING, command);
        return w->error[0] == '\0' ? 0 : -1;
}

static int grants(struct work *w)
{
        advice_state("CREATE USER 'x';");
        return work_fail(w, "no password");
}

static const struct settings_kind kind = { .port = 4711, .read_own = read_own };
static const struct database database = {
        .name = "test", .settings = &kind, .grants = grants, .preflight = preflight
};
static const struct database silent = { .name = "silent", .settings = &kind };

/* Returns the exit status, and the lines in @ret. */
static int ask(const struct database *d, const char *word, const char *hello, char **ret)
{
        char in[SCRATCH_PATH_SIZE + 8], out[SCRATCH_PATH_SIZE + 8], dir[SCRATCH_PATH_SIZE];
        int fd_stdout = dup(STDOUT_FILENO), status;

        assert_int_equal(scratch_new(dir), 0);
        snprintf(in, sizeof(in), "%s/in", dir);
        snprintf(out, sizeof(out), "%s/out", dir);
        assert_int_equal(file_write(in, hello, 0600), 0);
        assert_non_null(freopen(in, "r", stdin));
        fflush(stdout);
        assert_non_null(freopen(out, "w", stdout));
        status = advice_main(d, word);
        fflush(stdout);
        assert_true(dup2(fd_stdout, STDOUT_FILENO) >= 0);
        close(fd_stdout);
        assert_int_equal(file_read(out, ret), 0);
        scratch_remove(dir);
        return status;
}

static void findings_have_a_verdict_and_what_to_run(void **state)
{
        char *said = NULL;

        (void)state;
        assert_int_equal(ask(&database, "preflight", HELLO, &said), 0);
        assert_string_equal(
                said, "{\"verdict\":\"ok\",\"text\":\"2 members\",\"run\":\"\"}\n"
                      "{\"verdict\":\"missing\",\"text\":\"no line\",\"run\":\"mend db2\"}\n");
        free(said);
}

static void failure_is_told_behind_what_was_said(void **state)
{
        char *said = NULL;

        (void)state;
        assert_int_equal(ask(&database, "grants", HELLO, &said), 1);
        assert_string_equal(said,
                            "{\"statement\":\"CREATE USER 'x';\"}\n{\"error\":\"no password\"}\n");
        free(said);
}

static void bad_hello_is_an_error(void **state)
{
        static const char *const hellos[] = { "", "no JSON", "[]", "{}",
                                              "{\"node\":\"db1\",\"config\":{}}" };

        (void)state;
        for (size_t i = 0; i < sizeof(hellos) / sizeof(hellos[0]); i++) {
                char *said = NULL;

                assert_int_equal(ask(&database, "preflight", hellos[i], &said), 1);
                assert_memory_equal(said, "{\"error\":", strlen("{\"error\":"));
                free(said);
        }
}

static void what_a_database_does_not_know_is_no_word(void **state)
{
        char *said = NULL;

        (void)state;
        assert_int_equal(ask(&silent, "preflight", HELLO, &said), 2);
        assert_string_equal(said, "");
        free(said);
        assert_int_equal(ask(&database, "other", HELLO, &said), 2);
        free(said);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(findings_have_a_verdict_and_what_to_run),
                cmocka_unit_test(failure_is_told_behind_what_was_said),
                cmocka_unit_test(bad_hello_is_an_error),
                cmocka_unit_test(what_a_database_does_not_know_is_no_word),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
