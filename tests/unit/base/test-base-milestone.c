/* Milestones: which of them show that a log is an older copy. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "election/base/milestone.h"

/* A log that has passed @first to @last, with salts that depend on @salt. */
static struct milestones log_of(uint64_t first, uint64_t last, uint64_t salt)
{
        struct milestones m = { 0 };

        for (uint64_t i = first; i <= last; i++)
                milestones_add(&m, &(struct milestone){ .number = i, .salt = salt * i });
        return m;
}

static void log_holds_what_it_has_passed(void **state)
{
        struct milestones m = log_of(3, 9, 7);

        (void)state;
        assert_int_equal(milestones_last(&m).number, 9);
        for (uint64_t i = 3; i <= 9; i++)
                assert_true(milestones_hold(&m, &(struct milestone){ i, 7 * i }));
        assert_true(milestones_hold(&m, &(struct milestone){ 0 })); /* nothing was heard */
}

static void older_copy_does_not_hold_what_came_after_it(void **state)
{
        struct milestones m = log_of(3, 9, 7), none = { 0 };

        (void)state;
        assert_false(milestones_hold(&m, &(struct milestone){ 10, 70 }));
        assert_false(milestones_hold(&none, &(struct milestone){ 1, 7 }));
}

static void older_copy_that_has_gone_on_is_told_by_its_salts(void **state)
{
        struct milestones m = log_of(3, 9, 7);

        (void)state;
        for (uint64_t i = 10; i < 20; i++)
                milestones_add(&m, &(struct milestone){ i, 8 * i });
        assert_false(milestones_hold(&m, &(struct milestone){ 10, 70 }));
        assert_true(milestones_hold(&m, &(struct milestone){ 9, 63 }));
}

static void what_is_older_than_all_counts_as_passed(void **state)
{
        struct milestones m = log_of(1, MILESTONES_MAX + 5, 7);

        (void)state;
        assert_int_equal(m.n, MILESTONES_MAX);
        assert_int_equal(m.list[0].number, 6);
        assert_true(milestones_hold(&m, &(struct milestone){ 5, 1 }));
        assert_false(milestones_hold(&m, &(struct milestone){ 6, 1 }));
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(log_holds_what_it_has_passed),
                cmocka_unit_test(older_copy_does_not_hold_what_came_after_it),
                cmocka_unit_test(older_copy_that_has_gone_on_is_told_by_its_salts),
                cmocka_unit_test(what_is_older_than_all_counts_as_passed),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
