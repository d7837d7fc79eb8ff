/* Files of credentials and XML: as they should be, and damaged at random. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "actions/cloud/provider.h"
#include "election/base/buffer.h"

#define FILE_TEXT                                                                                  \
        "# ours\nexport A_TOKEN='a \"b\" = c'\n[other]\nkey = no\n[profile default]\nkey = yes"
#define XML                                                                                        \
        "<?xml version=\"1.0\"?><r>\n <set>\n  <item><id>a&amp;b</id><none/></item><item><id>7</id></item></set></r>"

static void damage(char *text, size_t n, struct random *random)
{
        static const char signs[] = "<>/&=[]{}'\" \n\t#a\xff";

        for (uint64_t i = random_below(random, 6); i > 0; i--)
                text[random_below(random, n)] = signs[random_below(random, sizeof(signs))];
}

static void credentials_are_read_and_hidden(void **state)
{
        char text[] = FILE_TEXT, bad[] = "A=1\n\nB='2", words[] = "<a \"b\" = c> yes";
        json_auto_t *values = json_object();

        (void)state;
        assert_int_equal(credentials_parse(text, values), 0);
        assert_string_equal(text_at(values, "KEY"), "yes");
        credentials_hide(values, words);
        assert_string_equal(words, "<****> yes");
        assert_int_equal(credentials_parse(bad, values), 3);
}

static void damaged_credentials_give_a_line_or_what_is_written(void **state)
{
        struct random random = { 1 };

        (void)state;
        for (unsigned i = 0; i < 20000; i++) {
                char text[] = FILE_TEXT, copy[sizeof(text)];
                json_auto_t *values = json_object();
                const char *name;
                json_t *value;

                damage(text, sizeof(text) - 1, &random);
                memcpy(copy, text, sizeof(text));
                assert_in_range(credentials_parse(text, values), 0, 11);
                json_object_foreach(values, name, value)
                        assert_non_null(strstr(copy, text_at(value, "")));
        }
}

static void xml_becomes_a_tree(void **state)
{
        json_auto_t *tree = document_of_xml(XML, strlen(XML));

        (void)state;
        assert_string_equal(text_at(tree, "set.0.id"), "a&b");
        assert_string_equal(text_at(tree, "set.0.none"), "");
        assert_int_equal(number_at(tree, "set.1.id"), 7);
        assert_null(at(tree, "set.2.id"));
        assert_null(at(tree, "set.id"));
        for (size_t n = 0; n < strlen(XML); n++)
                assert_null(document_of_xml(XML, n));
}

static void deep_and_damaged_xml_does_no_harm(void **state)
{
        struct random random = { 1 };
        struct buffer deep = { 0 };
        json_t *tree;

        (void)state;
        for (unsigned i = 0; i < 2000; i++)
                buffer_put_text(&deep, i < 1000 ? "<a>" : "</a>");
        tree = document_of_xml((const char *)deep.bytes, deep.n);
        assert_non_null(at(tree, "a.a.a"));
        json_decref(tree);
        buffer_done(&deep);
        for (unsigned i = 0; i < 5000; i++) {
                char text[] = XML;

                damage(text, sizeof(text) - 1, &random);
                tree = document_of_xml(text, sizeof(text) - 1);
                assert_in_range(json_array_size(at(tree, "set")), 0, 2);
                json_decref(tree);
        }
}

static void each_partition_of_aws_has_its_domain(void **state)
{
        static const char *const cases[][2] = {
                { "eu-west-1", "amazonaws.com" },       { "us-gov-west-1", "amazonaws.com" },
                { "cn-north-1", "amazonaws.com.cn" },   { "eusc-de-east-1", "amazonaws.eu" },
                { "us-iso-east-1", "c2s.ic.gov" },      { "us-isob-east-1", "sc2s.sgov.gov" },
                { "eu-isoe-west-1", "cloud.adc-e.uk" }, { "us-isof-south-1", "csp.hci.ic.gov" },
        };

        (void)state;
        for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++)
                assert_string_equal(aws_domain(cases[i][0]), cases[i][1]);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(credentials_are_read_and_hidden),
                cmocka_unit_test(damaged_credentials_give_a_line_or_what_is_written),
                cmocka_unit_test(xml_becomes_a_tree),
                cmocka_unit_test(each_partition_of_aws_has_its_domain),
                cmocka_unit_test(deep_and_damaged_xml_does_no_harm),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
