/* UNKNOWN is no vote: it neither counts nor interrupts a row. */
#include "daemon/checks/internal.h"

#include <stdio.h>

bool counter_is_bad(const struct counter *t, const struct result *result)
{
        return result->status == RESULT_CRITICAL ||
               (result->status == RESULT_WARNING && t->conf->warning_is_bad);
}

void counter_add(struct counter *t, const struct result *result, bool is_excused)
{
        bool is_warning = result->status == RESULT_WARNING;
        bool is_bad = counter_is_bad(t, result);

        t->has_result = true;
        t->last = *result;
        if (result->status == RESULT_UNKNOWN || (is_bad && is_excused))
                return;
        t->n_bad = is_bad ? t->n_bad + (t->n_bad < t->conf->fall) : 0;
        t->n_good = is_bad ? 0 : t->n_good + (t->n_good < t->conf->rise);
        t->n_warnings = is_warning && !is_bad ? t->n_warnings + (t->n_warnings < t->conf->fall) : 0;
        t->is_red = t->is_red ? t->n_good < t->conf->rise : t->n_bad >= t->conf->fall;
        t->is_green = !t->is_red && (t->is_green || !is_bad);
}

enum failover_color counter_color(const struct counter *t)
{
        if (t->is_red)
                return FAILOVER_RED;
        return t->is_green ? FAILOVER_GREEN : FAILOVER_UNDECIDED;
}

static void explain(const struct counter *t, const char *what, struct failover_checks *ret)
{
        const struct result words = result_of(t->last.status, "check %s %s%s%s", t->conf->name,
                                              what, t->last.text[0] ? ": " : "", t->last.text);

        (void)snprintf(ret->problem, sizeof(ret->problem), "%s", words.text);
}

/*
 * A node whose check has begun to fail is not green: when a cause is common to all nodes, the master
 * may only be the first to count to the end.
 */
struct failover_checks counter_sum(const struct counter *const *list, size_t n)
{
        struct failover_checks sum = { .color = FAILOVER_UNCHECKED };
        bool has_green = false, has_doubt = false;

        for (size_t i = 0; i < n; i++) {
                const struct counter *t = list[i];

                if (t->is_red) {
                        sum = (struct failover_checks){ .color = FAILOVER_RED };
                        explain(t, t->n_good > 0 ? "is still red" : "is red", &sum);
                        return sum;
                }
                if (t->last.status == RESULT_UNKNOWN && !sum.problem[0])
                        explain(t, "gave no usable result", &sum);
                if (t->n_warnings >= t->conf->fall && !sum.problem[0]) {
                        explain(t, "keeps returning WARNING", &sum);
                        sum.conditions = CONDITION_CHECK_WARNS;
                }
                has_green |= t->is_green;
                has_doubt |= !t->has_result || t->n_bad > 0;
        }
        if (n > 0)
                sum.color = has_green && !has_doubt ? FAILOVER_GREEN : FAILOVER_UNDECIDED;
        return sum;
}
