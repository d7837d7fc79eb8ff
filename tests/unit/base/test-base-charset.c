/* Text from outside, on its way to people. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "election/base/charset.h"

static void foreign_bytes_are_made_plain(void **state)
{
        char text[] = "gr\xc3\xbc\xc3\x9f\n\t\x7f ~.";

        (void)state;
        charset_make_plain(text);
        assert_string_equal(text, "gr??????? ~.");
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(foreign_bytes_are_made_plain),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
