/* Checks, --force, --dry-run and confirmation, in the same order for all commands. */
#include "daemon/failoverctl/orders/plan.h"

#include <string.h>
#include <sys/param.h>
#include <unistd.h>

#include "daemon/failoverctl/orders/orders.h"
#include "election/base/words.h"

#define HAZARD_PATIENCE (10 * USEC_PER_SEC) /* a failed probe has run again by then */
#define HAZARD_INTERVAL (250 * USEC_PER_MSEC)

void plan_step(struct plan *p, const char *format, ...)
{
        size_t n = strlen(p->steps);
        char step[PLAN_TEXT_SIZE];
        va_list ap;

        va_start(ap, format);
        words_vprint(step, sizeof(step), format, ap);
        va_end(ap);
        (void)snprintf(p->steps + n, sizeof(p->steps) - n, "%s\n", step); /* or it is cut */
}

void plan_hazard(struct plan *p, const char *format, ...)
{
        va_list ap;

        va_start(ap, format);
        if (!p->hazard[0])
                words_vprint(p->hazard, sizeof(p->hazard), format, ap);
        va_end(ap);
}

void plan_risk(struct plan *p, const char *format, ...)
{
        va_list ap;

        va_start(ap, format);
        words_vprint(p->risk, sizeof(p->risk), format, ap);
        va_end(ap);
}

void plan_avoid(struct plan *p, const char *node, enum problem_code code)
{
        const json_t *problem;
        size_t i;

        json_array_foreach(value_at(p->c->status.body, "problems"), i, problem)
                if (problem_is(problem, code) && is_at(problem, "node", node) &&
                    is_at(problem, "service", p->c->options.arguments[0]))
                        plan_hazard(p, "%s", text_at(problem, "text"));
}

enum ctl_exit plan_make(struct plan *p, void (*describe)(struct plan *p, const json_t *service))
{
        const struct ctl_options *o = &p->c->options;
        struct waiting w = waiting_begin(p->c, CTL_FOREVER);

        for (;; ctl_pause(HAZARD_INTERVAL)) {
                const json_t *service = p->is_of_node ? ctl_fetch_status_here(p->c)
                                                      : waiting_fetch(&w);

                if (!ctl_is_good(&p->c->status))
                        return ctl_complain(p->c, &p->c->status);
                if (!service)
                        return ctl_fail(p->c, CTL_USAGE, "unknown service \"%s\"", w.service);
                p->hazard[0] = p->risk[0] = p->steps[0] = '\0';
                describe(p, service);
                if (!p->hazard[0] || o->force ||
                    waiting_elapsed(&w) >= MIN(HAZARD_PATIENCE, w.timeout / 2))
                        return CTL_YES;
        }
}

/* A GET, because an earlier version ignores the parameter, and would carry out a POST. */
static enum ctl_exit try_order(const struct plan *p)
{
        _cleanup_(ctl_answer_done) struct ctl_answer a = { 0 };
        char url[CTL_URL_SIZE];

        words_print(url, sizeof(url), "%s", p->order);
        ctl_url_add(url, "dry_run", "true");
        order_ask(p->c, CTL_GET, url, &a);
        if (a.status != 405)
                return order_was_accepted(&a) ? CTL_YES : ctl_complain(p->c, &a);
        if (p->c->options.dry_run)
                fputs("failoverctl: warning: the member is too old to check the command\n", stderr);
        return CTL_YES;
}

static void print_steps(const struct plan *p)
{
        json_auto_t *o = json_pack("{s:b, s:b, s:b, s:[], s:s?}", "ok", 1, "dry_run", 1, "changed",
                                   0, "steps", "risk", p->risk[0] ? p->risk : NULL);
        json_t *steps = value_at(o, "steps"), *step;
        size_t i;

        for (const char *s = p->steps, *end; (end = strchr(s, '\n')); s = end + 1)
                (void)json_array_append_new(steps, json_stringn(s, (size_t)(end - s)));
        if (p->c->options.json) {
                ctl_print_json(o);
                return;
        }
        json_array_foreach(steps, i, step)
                printf("%zu. %s\n", i + 1, json_string_value(step));
        if (p->risk[0])
                printf("Needs confirmation: %s.\n", p->risk);
        puts("This was a dry run: nothing has changed.");
}

bool ctl_is_confirmed(const struct ctl *c, const char *question, const char *risk)
{
        char line[16];

        if (c->options.yes)
                return true;
        (void)fflush(stdout); /* what was printed comes before the question */
        if (!isatty(STDIN_FILENO)) {
                fprintf(stderr, "failoverctl: %s; repeat with --yes to confirm\n", risk);
                return false;
        }
        if (!question)
                fprintf(stderr, "failoverctl: %s.\n", risk);
        fprintf(stderr, "%s Type \"yes\": ", question ? question : "Do that anyway?");
        return fgets(line, sizeof(line), stdin) && strcmp(line, "yes\n") == 0;
}

enum ctl_exit plan_judge(const struct plan *p)
{
        const struct ctl_options *o = &p->c->options;
        bool is_refused = p->hazard[0] && !o->force, asks = p->risk[0] && !o->yes;
        /* Otherwise the order itself is next, and its refusal belongs in the audit log. */
        enum ctl_exit tried = p->order && (o->dry_run || is_refused || asks || p->must_try)
                                      ? try_order(p)
                                      : CTL_YES;

        if (tried != CTL_YES)
                return tried;
        if (is_refused)
                return ctl_fail(p->c, CTL_REFUSED, "refused: %s; to go on anyway, add --force",
                                p->hazard);
        if (p->hazard[0])
                fprintf(stderr, "failoverctl: warning: %s\n", p->hazard);
        if (o->dry_run)
                print_steps(p);
        else if (asks && !ctl_is_confirmed(p->c, p->question, p->risk))
                return CTL_REFUSED;
        return CTL_YES;
}

bool plan_approve(const struct plan *p, enum ctl_exit *ret)
{
        *ret = plan_judge(p);
        return *ret == CTL_YES && !p->c->options.dry_run;
}
