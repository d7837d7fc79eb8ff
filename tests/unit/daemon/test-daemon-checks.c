/* What plugins and servers say, and what that comes to. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "daemon/checks/internal.h"
#include "election/base/charset.h"

static const struct conf_check web = { .name = "web", .rise = 2, .fall = 3 };

/* A digit for each result; "e" is a CRITICAL that is excused. */
static struct counter after(const char *results)
{
        struct counter t = { .conf = &web };

        for (const char *c = results; *c; c++) {
                const struct result r = { .status = *c == 'e' ? RESULT_CRITICAL
                                                              : (enum result_status)(*c - '0') };

                counter_add(&t, &r, *c == 'e');
        }
        return t;
}

static void votes_in_a_row_decide(void **state)
{
        static const char *const cases[][2] = {
                { "", "undecided" },  { "3333", "undecided" }, { "22", "undecided" },
                { "0", "green" },     { "111", "green" },      { "022022", "green" },
                { "0eeee", "green" }, { "023333", "green" },   { "222", "red" },
                { "023232", "red" },  { "222020", "red" },     { "222333", "red" },
                { "22200", "green" },
        };

        (void)state;
        for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
                const struct counter t = after(cases[i][0]);

                assert_string_equal(failover_color_name(counter_color(&t)), cases[i][1]);
        }
}

static void a_lasting_warning_is_reported_but_passes(void **state)
{
        static const char *const quiet[] = { "11", "11011", "1110" };
        struct counter t = after("0111");
        struct failover_checks sum = counter_sum((const struct counter *[]){ &t }, 1);

        (void)state;
        assert_int_equal(sum.color, FAILOVER_GREEN);
        assert_int_equal(sum.conditions, CONDITION_CHECK_WARNS);
        assert_string_equal(sum.problem, "check web keeps returning WARNING");
        for (size_t i = 0; i < sizeof(quiet) / sizeof(quiet[0]); i++) {
                t = after(quiet[i]);
                sum = counter_sum((const struct counter *[]){ &t }, 1);
                assert_int_equal(sum.conditions, 0);
                assert_string_equal(sum.problem, "");
        }
}

static enum failover_color sum_of(const char *first, const char *second)
{
        const struct counter a = after(first), b = after(second);

        return counter_sum((const struct counter *[]){ &a, &b }, 2).color;
}

static void a_node_is_green_only_without_doubt(void **state)
{
        (void)state;
        assert_int_equal(counter_sum(NULL, 0).color, FAILOVER_UNCHECKED);
        assert_int_equal(sum_of("0", "3"), FAILOVER_GREEN);
        assert_int_equal(sum_of("3", "3"), FAILOVER_UNDECIDED);
        assert_int_equal(sum_of("0", ""), FAILOVER_UNDECIDED);
        assert_int_equal(sum_of("0", "02"), FAILOVER_UNDECIDED);
        assert_int_equal(sum_of("3", "222"), FAILOVER_RED);
}

static void a_plugin_votes_on_standard_output_or_silently(void **state)
{
        struct plugin_end end = { 2, "exit status 2", "FULL | used=9\nmore", 18, false };

        (void)state;
        assert_int_equal(result_of_plugin(&end).status, RESULT_CRITICAL);
        assert_string_equal(result_of_plugin(&end).text, "FULL");
        end.has_only_errors = true;
        assert_int_equal(result_of_plugin(&end).status, RESULT_UNKNOWN);
        end = (struct plugin_end){ .status = 2, .reason = "exit status 2" };
        assert_int_equal(result_of_plugin(&end).status, RESULT_CRITICAL);
}

static void only_a_good_status_line_is_ok(void **state)
{
        static const char *const bad[] = {
                "", "HTTP/1.1 20", "HTTP/1.1 2000", "HTTP/1.1\n200", "HTTP/1.1 404 No", "220 mail"
        };

        (void)state;
        assert_int_equal(result_of_http("HTTP/1.0 302\r\n").status, RESULT_OK);
        for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++)
                assert_int_equal(result_of_http(bad[i]).status, RESULT_CRITICAL);
}

static void assert_plain(struct result r)
{
        assert_in_range(r.status, RESULT_OK, RESULT_UNKNOWN);
        for (const char *s = r.text; *s;) {
                struct character c = character_read(s, strlen(s));

                assert_false(c.is_invalid || c.code < ' ' || character_is_control(c.code));
                s += c.n;
        }
}

static void damaged_input_gives_one_plain_line(void **state)
{
        unsigned seed = 1;

        (void)state;
        for (int i = 0; i < 20000; i++) {
                char text[400] = "";
                struct conf_url url;

                (void)snprintf(text, sizeof(text), "%s%0*d",
                               i % 2 ? "HTTP/1.1 200 " : "http://a:80/", i % 350, 0);
                for (int k = 0; k < 2; k++)
                        text[rand_r(&seed) % 24] = (char)rand_r(&seed);
                assert_plain(result_of_http(text));
                assert_plain(result_of_plugin(
                        &(struct plugin_end){ i % 7 - 1, "", text, sizeof(text), false }));
                if (conf_url_parse(text, &url) == 0)
                        assert_true(url.path[0] == '/' && !strpbrk(url.path, " \r\n") &&
                                    !strpbrk(url.host, " \r\n"));
        }
}

static void assert_values(const char *output, const char *expected)
{
        struct perfdata p;
        char text[256] = "";

        perfdata_parse(output, &p);
        for (size_t i = 0; i < p.n; i++)
                (void)snprintf(text + strlen(text), sizeof(text) - strlen(text), "[%s %g%s]",
                               p.values[i].label, p.values[i].number, p.values[i].unit);
        assert_string_equal(text, expected);
}

static void performance_data_are_read(void **state)
{
        (void)state;
        assert_values("OK a=1", "");
        assert_values("OK|time=0.002s;;;0 /=5MB;1:;2\r\n", "[time 0.002s][/ 5MB]");
        assert_values("OK | 'it''s hot'=-3.5 a=1% a=2", "[it's hot -3.5][a 1%]");
        assert_values("OK | a=1\nb=2\nmore | c=3\nd=4c", "[a 1][c 3][d 4c]");
        assert_values("|a=U b= 1 =2 c=nan d=1e999 e=0,5 f=- g=1toolongaunit h=1 'i=2", "[h 1]");
}

static void performance_data_are_bounded(void **state)
{
        char text[1024];
        struct perfdata p;
        int n = snprintf(text, sizeof(text), "|%0*d=1", PERFDATA_LABEL_SIZE, 0);

        (void)state;
        assert_values(text, "");
        for (int i = 0; i < 2 * PERFDATA_MAX; i++)
                n += snprintf(text + n, sizeof(text) - (size_t)n, " a%d=1", i);
        perfdata_parse(text, &p);
        assert_int_equal(p.n, PERFDATA_MAX);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(votes_in_a_row_decide),
                cmocka_unit_test(a_lasting_warning_is_reported_but_passes),
                cmocka_unit_test(a_node_is_green_only_without_doubt),
                cmocka_unit_test(a_plugin_votes_on_standard_output_or_silently),
                cmocka_unit_test(only_a_good_status_line_is_ok),
                cmocka_unit_test(damaged_input_gives_one_plain_line),
                cmocka_unit_test(performance_data_are_read),
                cmocka_unit_test(performance_data_are_bounded),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
