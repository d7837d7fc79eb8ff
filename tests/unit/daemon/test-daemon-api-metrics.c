/* Metrics: their format, lag in seconds, and the files that name them. Run from the root of the sources. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "daemon/api/monitoring/metrics.h"

static char *read_all(const char *path)
{
        FILE *file = fopen(path, "re");
        char *text = NULL;
        size_t size = 0;

        assert_non_null(file);
        assert_true(getdelim(&text, &size, '\0', file) > 0);
        (void)fclose(file);
        return text;
}

static void alerts_name_only_metrics_that_exist(void **state)
{
        char *rules = read_all("packaging/monitoring/prometheus-alerts.yml");

        (void)state;
        for (const char *s = rules; (s = strstr(s, "failoverd_")); s++) {
                size_t n = strspn(s, "abcdefghijklmnopqrstuvwxyz_");
                const struct metric *m = metrics_own;

                while (m->name && (strlen(m->name) != n || strncmp(m->name, s, n) != 0))
                        m++;
                if (!m->name)
                        fail_msg("there is no %.*s", (int)n, s);
        }
        free(rules);
}

static void labels_are_escaped_and_the_unknown_is_left_out(void **state)
{
        const struct label label = { NULL, "l", "a\"b\\c\n" };
        struct buffer text = { 0 };
        struct exposition x = { .text = &text };

        (void)state;
        exposition_begin(&x, "absent", "Nothing.");
        exposition_put(&x, &label, series_read(NULL, "key"));
        exposition_begin(&x, "n_total", "Help.");
        exposition_put(&x, &label, 123456789012345);
        buffer_put_u8(&text, 0);
        assert_string_equal((const char *)text.bytes,
                            "# HELP n_total Help.\n# TYPE n_total counter\n"
                            "n_total{l=\"a\\\"b\\\\c\\n\"} 123456789012345\n");
        buffer_done(&text);
}

static struct instant second(uint64_t n)
{
        return (struct instant){ n * USEC_PER_SEC };
}

static void lag_is_never_overstated_nor_far_off(void **state)
{
        enum { DAY = 86400 };
        struct trail t = { 0 };

        (void)state;
        for (uint64_t i = 1; i <= DAY; i++)
                trail_add(&t, i, second(i));
        for (uint64_t lag = 0; lag < DAY; lag++)
                assert_in_range(trail_lag(&t, DAY - lag - 1, second(DAY)) / USEC_PER_SEC,
                                lag * 2 / 3, lag);
}

static void an_idle_master_and_a_lost_history_are_no_lag(void **state)
{
        struct trail t = { 0 };

        (void)state;
        trail_add(&t, 100, second(1));
        assert_int_equal(trail_lag(&t, 100, second(900)), 0);
        trail_add(&t, 80, second(901));
        assert_int_equal(trail_lag(&t, 80, second(950)), 0);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(alerts_name_only_metrics_that_exist),
                cmocka_unit_test(labels_are_escaped_and_the_unknown_is_left_out),
                cmocka_unit_test(lag_is_never_overstated_nor_far_off),
                cmocka_unit_test(an_idle_master_and_a_lost_history_are_no_lag),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
