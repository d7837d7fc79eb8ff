/* The files and variables of Patroni, keepalived and vip-manager. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "daemon/failoverctl/patroni/formats.h"
#include "election/base/cleanup.h"
#include "system/json.h"

#define DOCUMENT(name) _cleanup_(document_done) struct document name = { 0 }

static void assert_json(const json_t *tree, const char *expected)
{
        _cleanup_(freep) char *text = json_dumps(tree, JSON_COMPACT | JSON_SORT_KEYS);

        assert_string_equal(text, expected);
}

static int read_yaml(struct document *d, const char *text)
{
        return yaml_read_text(d, &(struct source){ "f", text });
}

static void scalars_have_the_types_of_yaml_1_1(void **state)
{
        DOCUMENT(d);

        (void)state;
        assert_int_equal(read_yaml(&d, "a: [on, No, 'off', y, 1_000, 0x10, 010, 15-main, 1.5, ~]"),
                         0);
        assert_json(d.tree,
                    "{\"a\":[true,false,\"off\",\"y\",1000,16,8,\"15-main\",\"1.5\",null]}");
}

static void own_keys_win_over_merged_ones_wherever_they_stand(void **state)
{
        DOCUMENT(d);

        (void)state;
        assert_int_equal(read_yaml(&d, "a: &a {x: 1, y: 1, z: 1}\nb: &b {y: 2, w: 2}\n"
                                       "c:\n  x: 3\n  <<: [*b, *a]\n  z: 3\n"),
                         0);
        assert_json(value_at(d.tree, "c"), "{\"w\":2,\"x\":3,\"y\":2,\"z\":3}");
}

static void later_files_and_then_variables_win(void **state)
{
        json_auto_t *variables = json_pack("[s, s, s]", "PATRONI_ETCD3_HOSTS=e",
                                           "PATRONI_REPLICATION_SSLMODE=require",
                                           "PATRONI_CONFIGURATION=name: unused");
        DOCUMENT(d);

        (void)state;
        assert_int_equal(read_yaml(&d, "name: a\nlog: {level: x}\netcd3: {hosts: a, key: k}"), 0);
        assert_int_equal(read_yaml(&d, "log:\netcd3: {hosts: b}"), 0);
        assert_int_equal(variables_read_patroni(&d, variables), 0);
        assert_json(d.tree,
                    "{\"etcd3\":{\"hosts\":\"e\",\"key\":\"k\"},\"name\":\"a\",\"postgresql\":"
                    "{\"authentication\":{\"replication\":{\"sslmode\":\"require\"}}}}");
}

static void bad_yaml_is_refused_with_its_line(void **state)
{
        static const char *const texts[] = { "a: 1\n\tb: 2",      "a: 1\nb: {{ name }}",
                                             "a: 1\nb: !vault x", "a: 1\nb: *nobody",
                                             "a: 1\nb: &b [*b]",  "a: 1\n--- {b: 2}",
                                             "a: 1\n<<: word",    "a: 1\nb: \x01" };

        (void)state;
        for (size_t i = 0; i < sizeof(texts) / sizeof(texts[0]); i++) {
                DOCUMENT(d);

                assert_true(read_yaml(&d, texts[i]) < 0);
                assert_memory_equal(d.error, "f:2: ", 5);
        }
}

static void arguments_of_vip_manager_win_over_its_variables(void **state)
{
        json_auto_t *arguments = json_pack("[s, s, s, s]", "--ip=10.0.0.2", "-iface", "eth1",
                                           "--netmask=");
        json_auto_t *variables = json_array();
        DOCUMENT(d);

        (void)state;
        variables_read_file(
                variables,
                "VIP_IP=\"10.0.0.1\"\r\n#VIP_KEY=x\n VIP_MASK=24 \nVIP_TRIGGER_KEY='/a/b'");
        variables_read_vip_manager(&d, variables, arguments);
        assert_json(
                d.tree,
                "{\"interface\":\"eth1\",\"ip\":\"10.0.0.2\",\"netmask\":\"24\",\"trigger-key\":\"/a/b\"}");
}

static void keepalived_has_definitions_conditions_and_free_braces(void **state)
{
        const struct source s = {
                "f", "$A = 10.0\r\none x ! note\n{\n@db2 no\n@^db2 two { ${A}.0.1 \"a # $B\" }}"
        };
        DOCUMENT(d);

        (void)state;
        assert_int_equal(keepalived_read(&d, &s, "db1"), 0);
        assert_json(
                d.tree,
                "[{\"block\":[{\"block\":[{\"place\":\"f:5\",\"words\":[\"10.0.0.1\",\"a # $B\"]}],"
                "\"place\":\"f:5\",\"words\":[\"two\"]}],\"place\":\"f:2\",\"words\":[\"one\",\"x\"]}]");
}

static void bad_keepalived_is_refused_with_its_line(void **state)
{
        static const char *const texts[] = { "a\nb {\nc", "a\n}", "a\nb \"c", "a {}\n{",
                                             "a\n~SEQ(i, 2) b" };

        (void)state;
        for (size_t i = 0; i < sizeof(texts) / sizeof(texts[0]); i++) {
                DOCUMENT(d);

                assert_true(keepalived_read(&d, &(struct source){ "f", texts[i] }, "db1") < 0);
                assert_memory_equal(d.error, "f:2: ", 5);
        }
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(scalars_have_the_types_of_yaml_1_1),
                cmocka_unit_test(own_keys_win_over_merged_ones_wherever_they_stand),
                cmocka_unit_test(later_files_and_then_variables_win),
                cmocka_unit_test(bad_yaml_is_refused_with_its_line),
                cmocka_unit_test(arguments_of_vip_manager_win_over_its_variables),
                cmocka_unit_test(keepalived_has_definitions_conditions_and_free_braces),
                cmocka_unit_test(bad_keepalived_is_refused_with_its_line),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
