/* When a standby has all transactions of its master. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "actions/mysql/jobs/base/base.h"

static bool has_reached(const char *position, bool is_partial)
{
        struct gtid_set standby, master;
        char why[GTID_ERROR_SIZE];

        assert_true(gtid_parse(position, &standby, why) >= 0);
        assert_true(gtid_parse("0-1-10,1-1-5", &master, why) >= 0);
        master.partial = is_partial;
        return survey_has_reached(&standby, &master);
}

static void other_transactions_do_not_make_up_for_a_missing_one(void **state)
{
        (void)state;
        assert_true(has_reached("0-1-10,1-1-5", false));
        assert_true(has_reached("0-1-11,1-1-5", false));
        assert_false(has_reached("0-1-9,1-1-5", false));
        assert_false(has_reached("0-1-9,1-1-50", false));
}

static void partial_sets_are_compared_by_their_counts(void **state)
{
        (void)state;
        assert_true(has_reached("0-1-10,1-1-5", true));
        assert_false(has_reached("0-1-9,1-1-5", true));
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(other_transactions_do_not_make_up_for_a_missing_one),
                cmocka_unit_test(partial_sets_are_compared_by_their_counts),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
