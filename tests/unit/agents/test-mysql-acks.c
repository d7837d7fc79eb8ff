/* For how long a client's acknowledged commit counts as proof. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "actions/mysql/base/base.h"

static void a_commit_counts_only_for_the_links_that_it_has_used(void **state)
{
        /* clang-format off */
        static const struct {
                struct acks_sample sample;
                bool is_proved;
        } looks[] = {
                { { 7, 5 }, false }, /* commits from before the first sample */
                { { 7, 5 }, false },
                { { 7, 6 }, true },
                { { 7, 6 }, true },  /* idle */
                { { 7, 0 }, true },  /* FLUSH STATUS */
                { { 8, 1 }, false }, /* that commit may have used the old link */
                { { 8, 0 }, false },
                { { 8, 1 }, true },
                { { 0, 1 }, false }, /* commits do not wait */
                { { 0, 2 }, false },
                { { 8, 3 }, false },
                { { 8, 4 }, true },
        };
        /* clang-format on */
        struct acks a = { 0 };

        (void)state;
        for (size_t i = 0; i < sizeof(looks) / sizeof(looks[0]); i++) {
                acks_note(&a, &looks[i].sample);
                if (a.is_proved != looks[i].is_proved)
                        fail_msg("wrong after sample %zu", i);
        }
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(a_commit_counts_only_for_the_links_that_it_has_used),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
