/* The command line of failoverctl. */
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <cmocka.h>

#include <getopt.h>

#include "daemon/failoverctl/base/https.h"
#include "daemon/failoverctl/ctl.h"

enum { WORDS_MAX = 12 };

/*
 * Parses "who-is-master -o json x" with the program's name in front; complaints are dropped. What is
 * parsed points into the words until the next line.
 */
static int parse(const char *line, struct ctl_options *o, const struct ctl_command **command)
{
        static char copy[256], *argv[WORDS_MAX + 2];
        int argc = 1;

        memset(argv, 0, sizeof(argv));
        argv[0] = (char *)"failoverctl";
        (void)snprintf(copy, sizeof(copy), "%s", line);
        for (char *word = strtok(copy, " "); word; word = strtok(NULL, " "))
                argv[argc++] = word;
        optind = 0; /* getopt begins anew */
        assert_non_null(freopen("/dev/null", "w", stderr));
        return ctl_parse(argc, argv, o, command);
}

static void options_stand_anywhere(void **state)
{
        const struct ctl_command *command;
        struct ctl_options o;

        (void)state;
        assert_int_equal(parse("-o json switchover db --to b --timeout 500ms", &o, &command), 0);
        assert_string_equal(command->name, "switchover");
        assert_true(o.json);
        assert_string_equal(o.to, "b");
        assert_int_equal(o.timeout, 500 * USEC_PER_MSEC);
        assert_int_equal(o.n_arguments, 1);
        assert_string_equal(o.arguments[0], "db");
        assert_int_equal(
                parse("switchover --to b db -c /x --endpoint 1.2.3.4:5 --no-color", &o, &command),
                0);
        assert_string_equal(o.config, "/x");
        assert_string_equal(o.endpoint, "1.2.3.4:5");
        assert_true(o.no_color);
        assert_string_equal(o.arguments[0], "db");
}

static void wrong_lines_are_refused(void **state)
{
        static const char *const lines[] = {
                "nonsense",
                "status x y",
                "drill",
                "switchover a b",
                "status --to b",
                "who-is-master --yes",
                "get a --ttl 5",
                "clone a --initdb",
                "status -o xml",
                "status --timeout soon",
                "status --timeout 0",
                "status --unknown",
                "switchover a --to",
                "config",
                "set k 1 2 3 4 5 6 7 8 9",
                "set k 1 2",
                "set k 1 --ttl 1500ms",
                "set k 1 --ttl -1",
                "set k 1 --in-order",
                "mk k 1 --swap-with-value x",
                "set k 1 --swap-with-index x",
                "set k 1 --swap-with-index -1",
                "set k 1 --swap-with-index 18446744073709551616",
                "get k --quorum --local",
                "rm k -f",
                "watch k --after-index",
                "lock",
                "lock --unknown n",
                "lock n --grace 0 true",
                "exec-watch",
                "get k -- --local",
                "member",
                "member add a b c d",
                "backup",
                "backup a b",
                "kv status",
                "kv kv get k",
                "gossip get k",
                "auth token",
                "help nonsense",
                "clone a --keep-certificate",
        };
        const struct ctl_command *command;
        struct ctl_options o;

        (void)state;
        for (size_t i = 0; i < sizeof(lines) / sizeof(lines[0]); i++)
                assert_int_equal(parse(lines[i], &o, &command), -EINVAL);
}

static void a_command_to_run_keeps_its_own_options(void **state)
{
        static const struct {
                const char *line;
                size_t n_arguments;
                const char *program[4];
        } cases[] = {
                { "lock n", 1, { NULL } },
                { "lock n --ttl 5 ls -l /x", 1, { "ls", "-l", "/x" } },
                { "lock --ttl 5 n -- ls --ttl 7", 1, { "ls", "--ttl", "7" } },
                { "lock n --ttl 5 -- -odd", 1, { "-odd" } },
                { "elect n v", 2, { NULL } },
                { "elect n --ttl 5 v sh -c x", 2, { "sh", "-c", "x" } },
                { "exec-watch k --ttl", 0, { NULL } },
                { "exec-watch -r k -- env -i", 1, { "env", "-i" } },
        };

        (void)state;
        for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
                const struct ctl_command *command;
                struct ctl_options o;
                size_t n = 0;

                if (cases[i].n_arguments == 0) {
                        assert_int_equal(parse(cases[i].line, &o, &command), -EINVAL);
                        continue;
                }
                assert_int_equal(parse(cases[i].line, &o, &command), 0);
                assert_int_equal(o.n_arguments, cases[i].n_arguments);
                for (; cases[i].program[n]; n++)
                        assert_string_equal(o.program[n], cases[i].program[n]);
                assert_true(n > 0 ? !o.program[n] : !o.program);
        }
}

static void options_of_keys_are_those_of_etcdctl(void **state)
{
        const struct ctl_command *command;
        struct ctl_options o;

        (void)state;
        assert_int_equal(
                parse("set k v --ttl 2min --swap-with-value a --swap-with-index 7", &o, &command),
                0);
        assert_int_equal(o.ttl, 120 * USEC_PER_SEC);
        assert_string_equal(o.value_before, "a");
        assert_int_equal(o.index_before, 7);
        assert_int_equal(parse("ls -r -p -q --sort d", &o, &command), 0);
        assert_true(o.recursive && o.slash && o.quorum && o.sort);
        assert_int_equal(parse("watch -rf k --after-index 18446744073709551615", &o, &command), 0);
        assert_true(o.recursive && o.forever);
        assert_true(o.after_index == UINT64_MAX);
        assert_int_equal(parse("-o extended get k", &o, &command), 0);
        assert_true(o.extended && !o.json);
        assert_int_equal(parse("set k -- --ttl", &o, &command), 0);
        assert_string_equal(o.arguments[1], "--ttl");
        assert_int_equal(o.ttl, 0);
}

static void forms_are_escaped_with_any_bytes(void **state)
{
        struct buffer form = { 0 };

        (void)state;
        ctl_form_put(&form, "value", "a\0&=+ %", 7);
        assert_string_equal((char *)form.bytes, "value=a%00%26%3D%2B%20%25");
        ctl_form_put_number(&form, "ttl", UINT64_MAX);
        ctl_form_put_string(&form, "dir", "");
        assert_string_equal((char *)form.bytes,
                            "value=a%00%26%3D%2B%20%25&ttl=18446744073709551615&dir=");
        buffer_done(&form);
}

static void help_needs_no_arguments(void **state)
{
        const struct ctl_command *command;
        struct ctl_options o;

        (void)state;
        assert_int_equal(parse("switchover --help", &o, &command), 0);
        assert_true(o.help);
        assert_string_equal(command->name, "switchover");
        assert_int_equal(parse("-h", &o, &command), 0);
        assert_null(command);
}

static void slips_get_a_suggestion(void **state)
{
        static const struct {
                const char *word;
                const char *command;
        } cases[] = {
                { "stats", "status" },
                { "who", "who-is-master" },
                { "swithcover", "switchover" },
                { "failove", "failover" },
                { "boot", "bootstrap" },
                { "why", "why-not" },
                { "histroy", "history" },
                { "gosip", "gossip" },
                { "keygne", "gossip keygen" },
                { "zebra", NULL },
                { "s", NULL },
        };

        (void)state;
        for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
                const char *suggestion = ctl_command_suggest(NULL, cases[i].word);

                if (cases[i].command)
                        assert_string_equal(suggestion, cases[i].command);
                else
                        assert_null(suggestion);
        }
}

static void sizes_and_times_are_printed_for_people(void **state)
{
        char text[32];

        (void)state;
        assert_string_equal(ctl_print_bytes(0, text), "0 B");
        assert_string_equal(ctl_print_bytes(1023, text), "1023 B");
        assert_string_equal(ctl_print_bytes(16 << 20, text), "16.0 MiB");
        assert_string_equal(ctl_print_msec(999, text), "999 ms");
        assert_string_equal(ctl_print_msec(2500, text), "2.5 s");
}

static void a_member_is_verified_without_a_configuration(void **state)
{
        struct tls_hosts hosts;

        (void)state;
        ctl_https_hosts(&(struct ctl){ 0 }, &(struct ctl_endpoint){ .name = "db1" }, &hosts);
        assert_int_equal(hosts.n, 2);
        assert_string_equal(hosts.list[0], "db1");
        assert_string_equal(hosts.list[1], "");
}

static void urls_are_escaped(void **state)
{
        char url[CTL_URL_SIZE] = "/x?";
        char *text = malloc(CTL_URL_SIZE);

        (void)state;
        ctl_url_append(url, "a b/ä&?", false);
        assert_string_equal(url, "/x?a%20b%2F%C3%A4%26%3F");
        ctl_url_append(url, "/c", true);
        assert_string_equal(url, "/x?a%20b%2F%C3%A4%26%3F/c");
        assert_non_null(text);
        memset(text, '?', CTL_URL_SIZE - 1);
        text[CTL_URL_SIZE - 1] = '\0';
        ctl_url_append(url, text, false);
        assert_true(strlen(url) < CTL_URL_SIZE);
        free(text);
}

static void each_example_is_a_line_of_its_command(void **state)
{
        const struct ctl_command *c, *parsed;
        struct ctl_options o;
        char line[256];

        (void)state;
        for (size_t i = 0; (c = ctl_command_at(i)); i++) {
                const char *without_group = line + (ctl_command_word(c) - c->name);

                (void)snprintf(line, sizeof(line), "%.*s", (int)strcspn(c->example, "|"), c->example);
                if (parse(line, &o, &parsed) < 0 || parsed != c || parse(without_group, &o, &parsed) < 0 || parsed != c)
                        fail_msg("%s", line);
        }
}

static void words_before_the_command_are_ordinary_behind_it(void **state)
{
        const struct ctl_command *command;
        struct ctl_options o;

        (void)state;
        assert_int_equal(parse("kv --json set help version", &o, &command), 0);
        assert_true(o.json && !o.help && !o.version && o.n_arguments == 2);
        assert_int_equal(parse("auth status", &o, &command), 0);
        assert_string_equal(command->name, "auth");
        assert_string_equal(o.arguments[0], "status");
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(options_stand_anywhere),
                cmocka_unit_test(wrong_lines_are_refused),
                cmocka_unit_test(a_command_to_run_keeps_its_own_options),
                cmocka_unit_test(options_of_keys_are_those_of_etcdctl),
                cmocka_unit_test(forms_are_escaped_with_any_bytes),
                cmocka_unit_test(help_needs_no_arguments),
                cmocka_unit_test(slips_get_a_suggestion),
                cmocka_unit_test(sizes_and_times_are_printed_for_people),
                cmocka_unit_test(a_member_is_verified_without_a_configuration),
                cmocka_unit_test(urls_are_escaped),
                cmocka_unit_test(each_example_is_a_line_of_its_command),
                cmocka_unit_test(words_before_the_command_are_ordinary_behind_it),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
