/* A roll with a limit stays small, and keeps the words that are recent or in use. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>

#include "daemon/tls/roll.h"
#include "system/files.h"

enum { LIMIT = 8, LINE_SIZE = 5, N_WORDS = 100 };

static const char *word(unsigned n)
{
        static char text[16];

        (void)snprintf(text, sizeof(text), "%04u", n);
        return text;
}

static void restart(struct roll *roll, const char *dir, size_t limit)
{
        roll_done(roll);
        roll_init(roll, dir, "known", limit);
}

static void old_words_go_unless_they_are_in_use(void **state)
{
        char dir[] = "/tmp/test-roll-XXXXXX";
        struct roll roll;
        struct stat st;

        (void)state;
        assert_non_null(mkdtemp(dir));
        roll_init(&roll, dir, "known", LIMIT);
        for (unsigned i = 0; i < N_WORDS; i++) {
                (void)roll_add(&roll, "used");
                assert_true(roll_add(&roll, word(i)));
                if (i % 3 == 0)
                        restart(&roll, dir, LIMIT);
                assert_true(roll_has(&roll, "used"));
                for (unsigned age = 0; age < LIMIT - 1 && age <= i; age++)
                        assert_true(roll_has(&roll, word(i - age)));
                assert_int_equal(stat(roll.path, &st), 0);
                assert_in_range(st.st_size, 1, 2 * LIMIT * LINE_SIZE);
        }
        assert_false(roll_has(&roll, word(0)));
        roll_done(&roll);
        assert_int_equal(dir_remove(dir), 0);
}

static void a_file_without_a_limit_is_kept_whole_until_it_gets_one(void **state)
{
        char dir[] = "/tmp/test-roll-XXXXXX";
        struct roll roll;

        (void)state;
        assert_non_null(mkdtemp(dir));
        roll_init(&roll, dir, "known", SIZE_MAX);
        for (unsigned i = 0; i < N_WORDS; i++)
                assert_true(roll_add(&roll, word(i)));
        restart(&roll, dir, SIZE_MAX);
        assert_true(roll_has(&roll, word(0)));
        restart(&roll, dir, LIMIT);
        assert_true(roll_has(&roll, word(N_WORDS - LIMIT)));
        for (unsigned i = 0; i < LIMIT; i++)
                assert_true(roll_add(&roll, word(N_WORDS + i)));
        restart(&roll, dir, SIZE_MAX);
        assert_false(roll_has(&roll, word(0)));
        roll_done(&roll);
        assert_int_equal(dir_remove(dir), 0);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(old_words_go_unless_they_are_in_use),
                cmocka_unit_test(a_file_without_a_limit_is_kept_whole_until_it_gets_one),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
