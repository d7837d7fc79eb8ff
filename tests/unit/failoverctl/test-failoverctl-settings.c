/* The text of "failoverctl settings" is read as it is printed, and edits touch one setting only. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

#include <cmocka.h>

#include "daemon/failoverctl/services/services.h"

#define POSTGRES settings_text_form(NULL)

static void expect(char *text, const char *wanted)
{
        assert_string_equal(text, wanted);
        free(text);
}

static void expect_read_as(const char *text, const char *wanted)
{
        unsigned line;
        json_t *version = settings_text_parse(POSTGRES, text, &line);

        assert_non_null(version);
        expect(settings_text_print(POSTGRES, version), wanted);
        json_decref(version);
}

static void what_is_printed_reads_the_same(void **state)
{
        const char *text =
                "[postgresql.conf]\n# why\n\na = 1\n\n[pg_hba.conf]\nlocal all all peer\n";

        (void)state;
        expect_read_as(text, text);
        expect_read_as("# revision 7\n\n [pg_hba.conf] \r\nlocal all all peer \r\n\n"
                       "[postgresql.conf]\n# why\n\na = 1",
                       text);
        expect_read_as("[pg_hba.conf]", "[postgresql.conf]\n\n[pg_hba.conf]\n");
}

static void expect_wrong(const char *text, unsigned wanted)
{
        unsigned line;

        assert_null(settings_text_parse(POSTGRES, text, &line));
        assert_int_equal(line, wanted);
}

static void a_line_outside_of_the_sections_is_named(void **state)
{
        (void)state;
        expect_wrong("", 1);
        expect_wrong("# x\na = 1\n[postgresql.conf]\n", 2);
        expect_wrong("[postgresql.conf]\n\n[pg_ident.conf]\n", 3);
        expect_wrong("[postgresql.conf] a = 1\n", 1);
        expect_wrong("[", 1);
        expect_wrong("[postgresql.conf]\na = '\xff'\n", 0);
}

static void a_setting_is_replaced_in_its_place(void **state)
{
        (void)state;
        expect(settings_text_set(POSTGRES, "a.b = 1\n A=2\n#a = 3\nab 4\na 5", "a", "x"),
               "a.b = 1\na = 'x'\n#a = 3\nab 4\n");
        expect(settings_text_set(POSTGRES, "b = 1", "a", "it's \\\nport=1"),
               "b = 1\na = 'it''s \\\\\\nport=1'\n");
        expect(settings_text_set(POSTGRES, "a = 1\nb = 2\n", "a", NULL), "b = 2\n");
}

static void a_value_in_quotes_is_not_quoted_again(void **state)
{
        (void)state;
        expect(settings_text_set(POSTGRES, "", "a", "'cp %p ''x'' \\''"),
               "a = 'cp %p ''x'' \\''\n");
        expect(settings_text_set(POSTGRES, "", "a", "''"), "a = ''\n");
        expect(settings_text_set(POSTGRES, "", "a", "'x' 'y'"), "a = '''x'' ''y'''\n");
        expect(settings_text_set(POSTGRES, "", "a", "'x\\'"), "a = '''x\\\\'''\n");
        expect(settings_text_set(POSTGRES, "", "a", "'x\ny'"), "a = '''x\\ny'''\n");
        expect(settings_text_set(POSTGRES, "", "a", "'"), "a = ''''\n");
}

static void an_option_file_has_its_own_section_names_and_quotes(void **state)
{
        json_auto_t *answer = json_pack("{s:[s]}", "sections", "mysqld");
        const struct settings_form *f = settings_text_form(answer);
        unsigned line;
        json_auto_t *version = settings_text_parse(f, "[mysqld]\r\na = 1\r\n", &line);

        (void)state;
        expect(settings_text_print(f, version), "[mysqld]\na = 1\n");
        assert_null(settings_text_parse(f, "[mysqld]\n[pg_hba.conf]\n", &line));
        assert_int_equal(line, 2);
        expect(settings_text_set(f, "a-b=1\na_bc\n", "a_b", "it's\n"), "a_b = 'it\\'s\\n'\na_bc\n");
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(what_is_printed_reads_the_same),
                cmocka_unit_test(a_line_outside_of_the_sections_is_named),
                cmocka_unit_test(a_setting_is_replaced_in_its_place),
                cmocka_unit_test(an_option_file_has_its_own_section_names_and_quotes),
                cmocka_unit_test(a_value_in_quotes_is_not_quoted_again),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
