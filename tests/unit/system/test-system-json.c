/* Paths into JSON. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "system/json.h"

static void a_path_is_a_key_or_a_way_down(void **state)
{
        json_t *tree = json_pack("{s:[{s:i}], s:s, s:n}", "a", "b", -1, "x.conf", "text", "null");

        (void)state;
        assert_int_equal(integer_at(tree, "a.0.b"), -1);
        assert_string_equal(text_at(tree, "x.conf"), "text");
        assert_string_equal(text_at(tree, "a.1.b"), "");
        assert_false(has_value(tree, "null"));
        assert_false(is_false_at(tree, "null"));
        assert_null(value_at(NULL, "a"));
        json_decref(tree);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(a_path_is_a_key_or_a_way_down),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
