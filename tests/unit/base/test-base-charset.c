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

static void assert_text(enum charset_controls keep, const char *expected)
{
        static const char bytes[] = "\xc3\xbc\xfc\xed\xa0\x80\n\x1b\xe2\x82";
        struct buffer b = { 0 };

        charset_put_text(&b, bytes, sizeof(bytes) - 1, keep);
        buffer_put_u8(&b, '\0');
        assert_string_equal((const char *)b.bytes, expected);
        buffer_done(&b);
}

static void foreign_bytes_become_valid_text(void **state)
{
        (void)state;
        assert_text(CHARSET_KEEP_ALL, "ü\ufffd\ufffd\ufffd\ufffd\n\x1b\ufffd\ufffd");
        assert_text(CHARSET_KEEP_NEWLINES, "ü\ufffd\ufffd\ufffd\ufffd\n \ufffd\ufffd");
        assert_text(CHARSET_KEEP_NONE, "ü\ufffd\ufffd\ufffd\ufffd  \ufffd\ufffd");
}

static void a_password_in_a_file_stays_bytes(void **state)
{
        static const char file[] = CHARSET_BOM "s\xfc\rx\r\n";
        struct buffer b = { 0 };

        (void)state;
        assert_true(charset_put_file(&b, file, sizeof(file) - 1));
        assert_int_equal(b.n, 5);
        assert_memory_equal(b.bytes, "s\xfc\rx\n", 5);
        buffer_done(&b);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(foreign_bytes_are_made_plain),
                cmocka_unit_test(printable_text_keeps_its_letters),
                cmocka_unit_test(foreign_bytes_become_valid_text),
                cmocka_unit_test(a_password_in_a_file_stays_bytes),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
