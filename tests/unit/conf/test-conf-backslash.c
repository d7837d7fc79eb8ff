/* What becomes of a backslash in a value, and that none is lost without a warning. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "conf/conf.h"
#include "tests/lib/tempdir.h"

struct example {
        const char *written, *read;
        bool warns;
};

/* @before and @behind surround the value in a service. */
static struct conf *load(const char *before, const struct example *e, const char *behind)
{
        char path[TEMPDIR_PATH_SIZE], text[1024];
        struct conf_complaint complaint;
        struct conf *conf = NULL;
        struct tempdir dir;
        size_t n_warnings = 0;

        (void)snprintf(text, sizeof(text),
                       "node a { } cluster c { member a { address = 10.0.0.1 } }\n"
                       "service s { %s%s%s }",
                       before, e->written, behind);
        tempdir_make(&dir);
        tempdir_write_text(&dir, "file", text);
        if (conf_load(tempdir_path(&dir, "file", path), &conf, &complaint) < 0)
                fail_msg("%s: %s", e->written, complaint.text);
        tempdir_remove(&dir);
        for (size_t i = 0; conf && i < conf->n_warnings; i++)
                n_warnings += conf->warnings[i].line == 2 &&
                              strstr(conf->warnings[i].text, "backslash");
        assert_int_equal(n_warnings, e->warns);
        return conf;
}

static void a_command_gets_the_backslashes_that_are_no_escapes(void **state)
{
        static const struct example examples[] = {
                { "\"grep -E '^up\\s+1\\.0\\b'\"", "grep -E '^up\\s+1\\.0\\b'", true },
                { "\"sed 's/\\(a\\|b\\)/\\1/'\"", "sed 's/\\(a\\|b\\)/\\1/'", true },
                { "\"printf '\\t\\n\\0\\033\\x1b\\8\\xz'\"", "printf '\\t\\n\\0\\033\\x1b\\8\\xz'",
                  true },
                { "\"echo \\'a\\' \\`b\\` \\x41\\101\"", "echo 'a' `b` AA", true },
                { "\"echo \\\"\\$a\\\\s\\\" \\\nb\"", "echo \"$a\\s\" b", false },
                { "'grep \"a\\s\\.\"'", "grep \"a\\s\\.\"", false },
                { "'grep -F a\\\\b'", "grep -F a\\b", true },
                { "'echo a\\\\'", "echo a\\", false },
        };

        (void)state;
        for (size_t i = 0; i < sizeof(examples) / sizeof(examples[0]); i++) {
                const struct example *e = &examples[i];
                _cleanup_(conf_freep) struct conf *plugin = load("check c { plugin = ", e, "}");
                _cleanup_(conf_freep) struct conf *script = load("check c { script=", e, "}");
                _cleanup_(conf_freep) struct conf *hook = load("hook after_promote { command = ", e,
                                                               "}");

                assert_string_equal(plugin->services[0]->checks[0]->plugin, e->read);
                assert_string_equal(script->services[0]->checks[0]->script, e->read);
                assert_string_equal(hook->services[0]->hooks[0]->command, e->read);
        }
}

static void other_values_are_read_as_ever(void **state)
{
        const struct example file = { "\"\\/my\\ files/a\\.b\"", "/my files/a.b", true };
        const struct example program = { "\"\\/bin/true\"", "/bin/true", true };
        _cleanup_(conf_freep) struct conf *check = load("check c { file = ", &file, "}");
        _cleanup_(conf_freep) struct conf *agent = load("agent { user = root  command = ", &program,
                                                        "}");

        (void)state;
        assert_string_equal(check->services[0]->checks[0]->file, file.read);
        assert_string_equal(agent->services[0]->database->command, program.read);
}

static void a_pattern_for_a_process_causes_a_warning(void **state)
{
        const struct example pattern = { .written = "'haproxy|nginx'" },
                             name = { .written = "'tmux: server'" };
        _cleanup_(conf_freep) struct conf *odd = load("check c { process = ", &pattern, "}");
        _cleanup_(conf_freep) struct conf *plain = load("check c { process = ", &name, "}");

        (void)state;
        assert_int_equal(odd->n_warnings, plain->n_warnings + 1);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(a_command_gets_the_backslashes_that_are_no_escapes),
                cmocka_unit_test(other_values_are_read_as_ever),
                cmocka_unit_test(a_pattern_for_a_process_causes_a_warning),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
