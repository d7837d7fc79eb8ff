/* maintenance: takes this node out of service, and gives it back when it is ready. */
#include <string.h>

#include "daemon/failoverctl/orders/orders.h"
#include "election/base/words.h"

#define RETURN_TIMEOUT (300 * USEC_PER_SEC)
#define RETURN_INTERVAL (200 * USEC_PER_MSEC)

static const json_t *member_named(const json_t *status, const char *name)
{
        return find_by(value_at(status, "members"), "name", name);
}

static void describe_begin(struct plan *p, const json_t *status)
{
        const char *here = text_at(status, "node");
        const json_t *service;
        size_t i;

        plan_consult(p, (struct hazard_order){ .verb = "maintenance" });
        plan_step(p, "keep %s from taking over any service", here);
        json_array_foreach(value_at(status, "services"), i, service)
                if (is_at(service, "holder", here))
                        plan_step(p, "switch %s over to the best standby",
                                  text_at(service, "name"));
}

static enum ctl_exit begin(struct ctl *c)
{
        struct plan p = { .c = c, .is_of_node = true };
        enum ctl_exit exit_status = plan_make(&p, describe_begin);

        if (exit_status != CTL_YES || !plan_approve(&p, &exit_status))
                return exit_status;
        c->options.yes |= p.risk[0] != '\0'; /* the drain need not ask again */
        exit_status = order_post(c, "/v1/maintenance/begin");
        if (exit_status != CTL_YES)
                return exit_status;
        /* Of two nodes that begin at the same moment, at least the later one sees the other now. */
        if (!ctl_fetch_status_here(c))
                plan_hazard(&p, "failoverd no longer answers here");
        plan_consult(&p, (struct hazard_order){ .verb = "maintenance" });
        if (p.hazard[0] && !c->options.force) {
                (void)order_post(c, "/v1/maintenance/end"); /* it complains by itself */
                return ctl_fail(c, CTL_REFUSED, "refused: %s", p.hazard);
        }
        if (!c->options.json)
                puts("this node takes over no service until \"failoverctl maintenance end\"");
        return ctl_drain(c);
}

static bool shows_absence(const json_t *problem, const char *name)
{
        if (is_at(problem, "node", name))
                return problem_is_planned(problem) || problem_is(problem, PROBLEM_REJOINING);
        return problem_is_planned(problem) && problem_is(problem, PROBLEM_UNPROTECTED);
}

/* NULL if @name is ready. A service without a master does not count: it may wait for this node. */
static const char *why_not_back(const struct ctl_answer *a, const char *name)
{
        const json_t *problem;
        size_t i;

        if (!ctl_is_good(a))
                return a->problem;
        if (!bool_at(a->body, "raft.current") || !has_text(a->body, "raft.leader"))
                return "this member has not caught up with a quorum";
        json_array_foreach(value_at(a->body, "problems"), i, problem) {
                const json_t *service = ctl_service_in(a->body, text_at(problem, "service"));

                if (shows_absence(problem, name) && (!service || has_text(service, "holder")))
                        return text_at(problem, "text");
        }
        return NULL;
}

struct comeback {
        char name[NAME_SIZE + 1];
        const char *obstacle; /* by the last status */
        enum ctl_exit exit_status;
};

static bool is_back(struct waiting *w, const json_t *service, void *comeback)
{
        struct comeback *b = comeback;
        struct ctl *c = w->c;
        const char *named = c->options.arguments[1];
        const json_t *status = c->status.body;
        bool is_impatient = c->options.force || c->options.dry_run;

        (void)service;
        words_print(b->name, sizeof(b->name), "%s", named ? named : text_at(status, "node"));
        if (!ctl_is_good(&c->status) && (c->status.status != 0 || is_impatient))
                b->exit_status = ctl_complain(c, &c->status);
        else if (status && !member_named(status, b->name))
                b->exit_status = ctl_fail(c, CTL_USAGE, "\"%s\" is not a member of the cluster",
                                          b->name);
        b->obstacle = why_not_back(&c->status, b->name);
        if (b->exit_status != CTL_YES || !b->obstacle || is_impatient)
                return true;
        if (!c->options.json && !w->seen[0]) {
                words_print(w->seen, sizeof(w->seen), "%s", b->obstacle);
                fprintf(stderr, "waiting until the node is ready: %s\n", b->obstacle);
        }
        return false;
}

static enum ctl_exit end(struct ctl *c)
{
        struct waiting w = waiting_begin(c, RETURN_TIMEOUT);
        char url[CTL_URL_SIZE] = "/v1/maintenance/end";
        struct comeback b = { 0 };
        const char *name = b.name;
        struct plan p = { .c = c };
        enum ctl_exit exit_status;

        w.service = NULL;
        w.interval = RETURN_INTERVAL;
        ctl_on_interrupt("the node stays in maintenance until you repeat this command");
        if (!waiting_until(&w, is_back, &b))
                return ctl_fail(c, CTL_TIMED_OUT,
                                "timed out: %s; to end the maintenance anyway, add --force",
                                b.obstacle);
        ctl_on_interrupt("%s", "");
        exit_status = b.exit_status;
        plan_step(&p, "wait until %s is ready, and let it take over services again", name);
        if (exit_status != CTL_YES || !plan_approve(&p, &exit_status))
                return exit_status;
        if (is_at(c->status.body, "node", name) &&
            bool_at(member_named(c->status.body, name), "maintenance"))
                ctl_announce_restart(c); /* some members may not have reconnected yet */
        ctl_url_add(url, "node", name);
        exit_status = order_post(c, url);
        return exit_status == CTL_YES ? waiting_end(&w, CTL_YES, "the maintenance is over")
                                      : exit_status;
}

enum ctl_exit ctl_maintenance(struct ctl *c)
{
        if (strcmp(c->options.arguments[0], "end") == 0)
                return end(c);
        if (strcmp(c->options.arguments[0], "begin") == 0 && c->options.n_arguments == 1)
                return begin(c);
        return ctl_fail(
                c, CTL_USAGE,
                "maintenance takes \"begin\", which you run on the node itself, or \"end [NODE]\"");
}
