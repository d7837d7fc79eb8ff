/* Passwords out of files that people have written. */
#include <ctype.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include <cmocka.h>

#include "actions/mysql/jobs/base/base.h"
#include "tests/lib/tempdir.h"

/* What password_read() makes of @text; NULL if it refuses, with its words in @w->error. */
static const char *read_text(void **state, const char *text, mode_t mode, struct work *w,
                             char ret[static PASSWORD_SIZE])
{
        static struct settings s;
        char path[TEMPDIR_PATH_SIZE];

        tempdir_write_text(*state, "passfile", text);
        snprintf(s.passfile, sizeof(s.passfile), "%s", tempdir_path(*state, "passfile", path));
        assert_int_equal(chmod(path, mode), 0);
        *w = (struct work){ .settings = &s };
        return password_read(w, ret) == 0 ? ret : NULL;
}

static void password_is_what_was_meant(void **state)
{
        static const struct {
                const char *text, *password;
        } cases[] = {
                { "secret", "secret" },
                { "secret\n", "secret" },
                { "  it's a \\ secret \r\nand a remark\n", "it's a \\ secret" },
                { "\"quoted\"\n", "\"quoted\"" }, /* in the first line all counts */
                { "#secret\n", "#secret" },
                { "[client]\npassword=secret\n", "secret" },
                { "\n# for replication\n[client]\nuser = repl\n password = \"a = b\" \n", "a = b" },
                { "[client]\npassword='x'\npassword=y\n", "x" },
                { "[client]\npassword='x\n", "'x" },
        };

        for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
                char password[PASSWORD_SIZE];
                struct work w;

                assert_non_null(read_text(state, cases[i].text, 0600, &w, password));
                assert_string_equal(password, cases[i].password);
        }
}

static void file_without_a_password_is_refused(void **state)
{
        static const char *const texts[] = { "",
                                             "\n",
                                             "  \nsecret\n",
                                             "[client]\n",
                                             "[client]\npassword\n",
                                             "[client]\npassword=\n" };
        char password[PASSWORD_SIZE], text[PASSWORD_SIZE + 1] = { 0 };
        struct work w;

        for (size_t i = 0; i < sizeof(texts) / sizeof(texts[0]); i++) {
                assert_null(read_text(state, texts[i], 0600, &w, password));
                assert_non_null(strstr(w.error, "has no password"));
        }
        memset(text, 'x', PASSWORD_SIZE);
        assert_null(read_text(state, text, 0600, &w, password));
        text[PASSWORD_SIZE - 1] = '\0';
        assert_non_null(read_text(state, text, 0600, &w, password));
}

static void file_that_all_can_read_is_refused(void **state)
{
        char password[PASSWORD_SIZE];
        struct work w;

        assert_null(read_text(state, "secret", 0604, &w, password));
        assert_non_null(strstr(w.error, "chmod o= "));
        assert_non_null(read_text(state, "secret", 0640, &w, password));
}

static void no_file_is_no_password(void **state)
{
        const struct settings s = { .passfile = "" };
        struct work w = { .settings = &s };
        char password[PASSWORD_SIZE] = "x";

        (void)state;
        assert_int_equal(password_read(&w, password), 0);
        assert_string_equal(password, "");
}

static void mariadb_gets_no_four_byte_character(void **state)
{
        const struct dialect mariadb = { .family = FAMILY_MARIADB, .password_max = 96 };
        char password[PASSWORD_SIZE];
        struct work w;

        assert_non_null(read_text(state, "three \xe2\x82\xac", 0600, &w, password));
        assert_int_equal(password_read_for(&w, &mariadb, password), 0);
        assert_non_null(read_text(state, "four \xf0\x9f\x94\x91", 0600, &w, password));
        assert_true(password_read_for(&w, &mariadb, password) < 0);
        assert_non_null(strstr(w.error, "four-byte"));
}

/* cracklib allows four characters that follow their neighbor in the alphabet. */
static void invented_password_is_never_systematic(void **state)
{
        char password[PASSWORD_SIZE];
        struct work w = { 0 };

        (void)state;
        for (unsigned round = 0; round < 1000; round++) {
                unsigned steps = 0;

                assert_int_equal(password_invent(&w, password), 0);
                for (const char *c = password; c[1]; c++)
                        steps += abs(tolower(c[0]) - tolower(c[1])) == 1;
                assert_in_range(steps, 0, 4);
        }
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test_setup_teardown(password_is_what_was_meant, tempdir_setup,
                                                tempdir_teardown),
                cmocka_unit_test_setup_teardown(file_without_a_password_is_refused, tempdir_setup,
                                                tempdir_teardown),
                cmocka_unit_test_setup_teardown(file_that_all_can_read_is_refused, tempdir_setup,
                                                tempdir_teardown),
                cmocka_unit_test(no_file_is_no_password),
                cmocka_unit_test_setup_teardown(mariadb_gets_no_four_byte_character, tempdir_setup,
                                                tempdir_teardown),
                cmocka_unit_test(invented_password_is_never_systematic),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
