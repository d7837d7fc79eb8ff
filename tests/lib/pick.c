/*
 * Lets pytest run the tests of a cmocka program one by one. The linker routes cmocka_run_group_tests()
 * here. With UNIT_LIST in the environment the program prints the names of its tests; with
 * UNIT_TEST=NAME it runs only that one.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <cmocka.h>

typedef int run_group_fn(const char *group, const struct CMUnitTest *tests, size_t n,
                         CMFixtureFunction setup, CMFixtureFunction teardown);

run_group_fn cmocka_run_group __asm__("__real__cmocka_run_group_tests");
run_group_fn pick_run_group __asm__("__wrap__cmocka_run_group_tests");

static bool has_searched, has_found;

/* The test may be in any group, so only the end of the program shows that it is in none. */
__attribute__((destructor)) static void refuse_unknown_name(void)
{
        if (has_searched && !has_found) {
                (void)fputs("UNIT_TEST names no test of this program; UNIT_LIST=1 lists them\n",
                            stderr);
                _exit(2);
        }
}

int pick_run_group(const char *group, const struct CMUnitTest *tests, size_t n,
                   CMFixtureFunction setup, CMFixtureFunction teardown)
{
        const char *wanted = getenv("UNIT_TEST");

        if (getenv("UNIT_LIST")) {
                for (size_t i = 0; i < n; i++)
                        (void)puts(tests[i].name);
                return 0;
        }
        if (!wanted)
                return cmocka_run_group(group, tests, n, setup, teardown);

        has_searched = true;
        for (size_t i = 0; i < n; i++)
                if (strcmp(tests[i].name, wanted) == 0) {
                        has_found = true;
                        return cmocka_run_group(group, &tests[i], 1, setup, teardown);
                }
        return 0;
}
