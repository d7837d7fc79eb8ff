/* The list of problems in a member's status, and how it is printed. */
#include "daemon/problems/problems.h"

#include "daemon/failoverctl/ctl.h"

json_t *ctl_problems(const json_t *status)
{
        const json_t *served = json_object_get(status, "problems");

        return json_is_array(served) ? json_deep_copy(served) : problems_find(status);
}

void ctl_print_problems(const struct ctl *c, const json_t *problems)
{
        const json_t *p;
        size_t i;

        json_array_foreach(problems, i, p) {
                enum problem_severity severity = problem_severity(p);

                if (severity == PROBLEM_NOTICE) {
                        printf("%s.\n", text_at(p, "text"));
                        continue;
                }
                ctl_print_colored(c, stdout, severity == PROBLEM_CRITICAL ? CTL_RED : CTL_YELLOW,
                                  "!");
                printf(" %s\n", text_at(p, "text"));
                ctl_print_colored(c, stdout, CTL_DIM, "  [%s]", text_at(p, "code"));
                printf(" %s\n", text_at(p, "advice"));
        }
}
