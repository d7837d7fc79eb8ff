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

static void printable_text_keeps_its_letters(void **state)
{
        char text[] = "gr\xc3\xbc\xc3\x9f \x1b\xc2\x9b \xfc \xe2\x82";

        (void)state;
        charset_make_printable(text);
        assert_string_equal(text, "gr\xc3\xbc\xc3\x9f ??? ? ??");
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(foreign_bytes_are_made_plain),
                cmocka_unit_test(printable_text_keeps_its_letters),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
