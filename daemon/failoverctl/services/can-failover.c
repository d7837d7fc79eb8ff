/* can-failover: whether another node would take over if the master's machine died now. */
#include <string.h>

#include "daemon/failoverctl/ctl.h"
#include "daemon/problems/problems.h"

/* By the name of each service, or of the one that the command line names. */
static json_t *readiness_of(const struct ctl *c, const json_t *status)
{
        json_t *answers = json_object(), *problems = ctl_problems(status), *service;
        size_t i;

        json_array_foreach(json_object_get(status, "services"), i, service) {
                const char *name = text_at(service, "name");

                if (c->options.n_arguments == 0 || strcmp(name, c->options.arguments[0]) == 0)
                        (void)json_object_set_new(answers, name,
                                                  problems_can_failover(problems, service));
        }
        json_decref(problems);
        return answers;
}

static enum ctl_exit print_readiness(const struct ctl *c, json_t *answers)
{
        static const char *const words[] = {
                [CTL_YES] = "yes", [CTL_NO] = "no", [CTL_UNKNOWN] = "unknown"
        };
        enum ctl_exit worst = CTL_YES;
        const char *name;
        json_t *p;

        json_object_foreach(answers, name, p) {
                enum ctl_exit answer = bool_at(p, "possible") ? CTL_YES : CTL_NO;

                if (!has_value(p, "possible"))
                        answer = CTL_UNKNOWN;
                if (answer > worst)
                        worst = answer;
                if (c->options.json)
                        continue;
                printf("%s: %s, %s", name, words[answer], text_at(p, "reason"));
                if (has_value(p, "code"))
                        printf(" [%s]", text_at(p, "code"));
                putchar('\n');
                if (has_text(p, "notice"))
                        printf("notice: %s\n", text_at(p, "notice"));
        }
        if (c->options.json)
                ctl_print_json(answers);
        return worst;
}

enum ctl_exit ctl_can_failover(struct ctl *c)
{
        enum ctl_exit exit_status = CTL_USAGE;
        json_t *answers = readiness_of(c, ctl_fetch_status(c));

        if (!ctl_is_good(&c->status))
                exit_status = ctl_complain(c, &c->status);
        else if (json_object_size(answers) > 0)
                exit_status = print_readiness(c, answers);
        else if (c->options.n_arguments > 0)
                fprintf(stderr, "failoverctl: unknown service \"%s\"\n", c->options.arguments[0]);
        else
                fputs("failoverctl: no service is configured\n", stderr);
        json_decref(answers);
        return exit_status;
}
