/* The text of a proof. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "election/base/status/proofs.h"

static void only_the_first_line_is_kept(void **state)
{
        struct proof p;

        (void)state;
        proof_set_text(&p, "refused\nHINT: ask");
        assert_string_equal(p.text, "refused");
}

static void a_long_text_ends_with_a_whole_word(void **state)
{
        char text[PROOF_TEXT_SIZE + 1] = "two words ";
        size_t n = strlen(text);
        struct proof p;

        (void)state;
        memset(text + n, 'x', PROOF_TEXT_SIZE - 1 - n);
        proof_set_text(&p, text);
        assert_string_equal(p.text, text);

        text[PROOF_TEXT_SIZE - 1] = 'x';
        proof_set_text(&p, text);
        assert_string_equal(p.text, "two words...");

        memset(text, 'x', n);
        proof_set_text(&p, text);
        assert_string_equal(p.text + PROOF_TEXT_SIZE - sizeof("x..."), "x...");
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(only_the_first_line_is_kept),
                cmocka_unit_test(a_long_text_ends_with_a_whole_word),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
