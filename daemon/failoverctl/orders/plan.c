/* Checks, --force, --dry-run and confirmation, in the same order for all commands. */
#include "daemon/failoverctl/orders/plan.h"

#include <poll.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

#include "daemon/failoverctl/orders/orders.h"
#include "election/base/words.h"

#define HAZARD_TIMEOUT (10 * USEC_PER_SEC) /* a failed probe has run again by then */
#define CONSULT_TIMEOUT (2 * USEC_PER_SEC)
#define HAZARD_INTERVAL (250 * USEC_PER_MSEC)
#define ANSWER_TIMEOUT (30 * USEC_PER_SEC)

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

static void add_parameter(char url[static CTL_URL_SIZE], const char *name, const char *value)
{
        if (value)
                ctl_url_add(url, name, value);
}

json_t *plan_fetch_hazards(struct ctl *c, const struct hazard_order *order)
{
        _cleanup_(ctl_answer_done) struct ctl_answer a = { 0 };
        char url[CTL_URL_SIZE] = "/v1/hazards";

        if (!ctl_is_good(&c->status))
                return json_array();
        add_parameter(url, "order", order->verb);
        add_parameter(url, "service", order->service);
        add_parameter(url, "node", order->node);
        add_parameter(url, "master", order->master);
        add_parameter(url, "method", order->method);
        add_parameter(url, "at", order->is_scheduled ? "later" : NULL);
        ctl_ask_one(c, c->status.endpoint,
                    &(struct ctl_question){ .path = url, .timeout = CONSULT_TIMEOUT }, &a);
        if (ctl_is_good(&a) && json_is_array(value_at(a.body, "hazards")))
                return json_incref(value_at(a.body, "hazards"));
        return hazards_find(c->status.body, c->conf, order);
}

static void append(char *text, size_t size, const char *separator, const char *more)
{
        size_t n = strlen(text);

        words_print(text + n, size - n, "%s%s", n > 0 ? separator : "", more);
}

void plan_consult(struct plan *p, struct hazard_order order)
{
        json_auto_t *hazards = NULL;
        const json_t *hazard;
        size_t i;

        if (!p->is_of_node)
                order.service = p->c->options.arguments[0];
        if (!ctl_is_good(&p->c->status))
                plan_hazard(p, "there is no status, so this cannot be checked");
        hazards = plan_fetch_hazards(p->c, &order);
        json_array_foreach(hazards, i, hazard) {
                enum hazard_kind kind = hazard_kind(hazard);
                const char *text = text_at(hazard, "text");

                if (bool_at(hazard, "rechecked") && !p->c->options.dry_run)
                        continue;
                if (kind <= HAZARD_OUTAGE && !p->hazard[0])
                        p->is_forecast = bool_at(hazard, "rechecked");
                if (kind <= HAZARD_OUTAGE)
                        plan_hazard(p, "%s", text);
                else if (kind == HAZARD_LOSS)
                        append(p->risk, sizeof(p->risk), "; ", text);
                else if (kind == HAZARD_WEAKER)
                        append(p->weakening, sizeof(p->weakening), "; ", text);
                else
                        append(p->notes, sizeof(p->notes), "\n", text);
        }
}

struct drafting {
        struct plan *plan;
        void (*describe)(struct plan *p, const json_t *service);
        enum ctl_exit exit_status;
};

static bool is_drafted(struct waiting *w, const json_t *service, void *drafting)
{
        struct drafting *d = drafting;
        struct plan *p = d->plan;

        if (!ctl_is_good(&w->c->status))
                d->exit_status = ctl_complain(w->c, &w->c->status);
        else if (!p->is_of_node && !service)
                d->exit_status = ctl_fail(w->c, CTL_USAGE, "unknown service \"%s\"", w->service);
        if (d->exit_status != CTL_YES)
                return true;
        p->hazard[0] = p->risk[0] = p->weakening[0] = p->notes[0] = p->steps[0] = '\0';
        d->describe(p, p->is_of_node ? w->c->status.body : service);
        return !p->hazard[0] || w->c->options.force;
}

enum ctl_exit plan_make(struct plan *p, void (*describe)(struct plan *p, const json_t *service))
{
        struct waiting w = waiting_begin(p->c, CTL_FOREVER);
        struct drafting d = { .plan = p, .describe = describe };

        w.timeout = MIN(HAZARD_TIMEOUT, w.timeout / 2);
        w.interval = HAZARD_INTERVAL;
        (void)waiting_until(&w, is_drafted, &d); /* the hazard stays in the plan */
        return d.exit_status;
}

static enum ctl_exit try_order(const struct plan *p)
{
        _cleanup_(ctl_answer_done) struct ctl_answer a = { 0 };
        char url[CTL_URL_SIZE];

        words_print(url, sizeof(url), "%s", p->order);
        ctl_url_add(url, "dry_run", "true");
        order_ask(p->c, CTL_GET, url, &a);
        if (a.status == 409 && has_value(a.body, "hazards") && p->hazard[0])
                return CTL_YES; /* the plan has the same, and says it in the words of the command line */
        return order_was_accepted(&a) ? CTL_YES : ctl_complain(p->c, &a);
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
                (void)json_object_update(o, p->details); /* if there are any */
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

/* Ansible leaves a terminal on standard input only, and a job in the background would be stopped by reading it. */
bool ctl_has_operator(const struct ctl *c)
{
        pid_t foreground = tcgetpgrp(STDIN_FILENO);

        return !c->options.json && isatty(STDIN_FILENO) && isatty(STDERR_FILENO) &&
               (foreground <= 0 || foreground == getpgrp());
}

/* A script under "ssh -t" has a terminal too, and must not hang. Silence is no consent. */
static bool operator_agrees(const struct ctl *c)
{
        struct pollfd input = { .fd = STDIN_FILENO, .events = POLLIN };
        usec_t timeout = MIN(ANSWER_TIMEOUT,
                             c->options.timeout ? c->options.timeout : USEC_INFINITY);
        char line[16];

        fputs("Go on? Type \"yes\" or \"no\": ", stderr);
        if (poll(&input, 1, (int)(timeout / USEC_PER_MSEC)) <= 0) {
                fputs("\nfailoverctl: no answer; --yes skips the question\n", stderr);
                return false;
        }
        return fgets(line, sizeof(line), stdin) &&
               (strcmp(line, "yes\n") == 0 || strcmp(line, "y\n") == 0);
}

static void print_warnings(const char *lines)
{
        (void)fflush(stdout); /* what was printed comes before them */
        for (const char *s = lines; *s; s += *s == '\n') {
                int n = (int)strcspn(s, "\n");

                fprintf(stderr, "failoverctl: warning: %.*s\n", n, s);
                s += n;
        }
}

enum ctl_exit plan_judge(const struct plan *p)
{
        const struct ctl_options *o = &p->c->options;
        bool is_refused = p->hazard[0] && !o->force, asks = p->risk[0] && !o->yes;
        bool offers = p->weakening[0] && !o->yes && ctl_has_operator(p->c);
        /* Otherwise the order itself is next, and its refusal belongs in the audit log. */
        enum ctl_exit tried = p->order && (o->dry_run || is_refused || asks || offers ||
                                           p->must_try)
                                      ? try_order(p)
                                      : CTL_YES;

        if (tried != CTL_YES)
                return tried;
        if (is_refused)
                return ctl_fail(p->c, CTL_REFUSED, "refused: %s%s", p->hazard,
                                p->is_forecast ? "" : "; to go on anyway, add --force");
        print_warnings(p->hazard);
        if (!o->json) /* scripts parse both streams together where nothing is wrong */
                print_warnings(p->weakening);
        print_warnings(p->notes);
        if (o->dry_run)
                print_steps(p);
        else if (asks && !ctl_is_confirmed(p->c, p->question, p->risk))
                return CTL_REFUSED;
        else if (!asks && offers && !operator_agrees(p->c))
                return ctl_fail(p->c, CTL_REFUSED, "not confirmed, so nothing has changed");
        return CTL_YES;
}

bool plan_approve(const struct plan *p, enum ctl_exit *ret)
{
        *ret = plan_judge(p);
        return *ret == CTL_YES && !p->c->options.dry_run;
}
