/* Texts that are too long for their buffer. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "election/base/words.h"

static void a_text_is_shortened_between_words(void **state)
{
        static const struct {
                size_t size;
                const char *wanted;
        } examples[] = {
                { 23, "the connection is lost" },
                { 22, "the connection is..." },
                { 21, "the connection is..." },
                { 20, "the connection..." },
                { 17, "the..." },
                { 6, "th..." },
                { 3, "th" },
        };
        char text[32];

        (void)state;
        for (size_t i = 0; i < sizeof(examples) / sizeof(examples[0]); i++) {
                words_print(text, examples[i].size, "the %s is lost", "connection");
                assert_string_equal(text, examples[i].wanted);
        }
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(a_text_is_shortened_between_words),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
