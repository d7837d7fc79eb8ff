/* The list of problems in a member's status, and how it is printed. */
#include "daemon/problems/problems.h"

#include "daemon/failoverctl/services/services.h"

json_t *ctl_problems(const json_t *status)
{
        const json_t *served = json_object_get(status, "problems");

        return json_is_array(served) ? json_deep_copy(served) : problems_find(status);
}

enum ctl_color ctl_severity_color(const json_t *problem)
{
        static const enum ctl_color colors[PROBLEM_SEVERITIES] = { CTL_PLAIN, CTL_YELLOW, CTL_RED };

        return colors[problem_severity(problem)];
}

enum ctl_color ctl_headline_color(const json_t *headline)
{
        if (is_at(headline, "level", "ok"))
                return CTL_GREEN;
        return is_at(headline, "severity", "critical") ? CTL_RED : CTL_YELLOW;
}

static void print_effect(const struct ctl *c, const json_t *p)
{
        ctl_print_colored(c, stdout, CTL_DIM, "  [%s]", text_at(p, "code"));
        printf(" %s", text_at(p, "text"));
        if (problem_special_advice(p))
                printf("; %s", problem_special_advice(p));
        putchar('\n');
}

static void print_problem(const struct ctl *c, const json_t *p)
{
        const json_t *effect;
        size_t i;

        ctl_print_colored(c, stdout, ctl_severity_color(p), "%s:", text_at(p, "severity"));
        printf(" %s\n", text_at(p, "text"));
        if (problem_severity(p) == PROBLEM_NOTICE)
                return;
        ctl_print_colored(c, stdout, CTL_DIM, "  [%s]", text_at(p, "code"));
        printf(" %s\n", text_at(p, "advice"));
        if (has_value(p, "effects"))
                puts("  As a result:");
        json_array_foreach(json_object_get(p, "effects"), i, effect)
                print_effect(c, effect);
}

void ctl_print_problems(const struct ctl *c, const json_t *problems)
{
        json_auto_t *groups = problems_by_cause(problems, NULL);
        const json_t *p;
        size_t i;

        for (size_t severity = PROBLEM_SEVERITIES; severity-- > 0;)
                json_array_foreach(groups, i, p)
                        if (problem_severity(p) == severity)
                                print_problem(c, p);
}
