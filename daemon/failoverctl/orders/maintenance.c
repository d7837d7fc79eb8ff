/* maintenance: takes this node out of service, and gives it back when it is ready. */
#include <string.h>

#include "daemon/failoverctl/procedure/procedure.h"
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

static enum ctl_exit mark(struct run *r)
{
        const json_t *status = r->c->status.body; /* of the plan */

        (void)json_object_set_new(
                r->notes, "was_marked",
                json_boolean(
                        bool_at(member_named(status, text_at(status, "node")), "maintenance")));
        return order_post(r->c, "/v1/maintenance/begin");
}

/* Of two nodes that begin at the same moment, at least the later one sees the other now. */
static enum ctl_exit check_again(struct run *r)
{
        struct plan *p = r->userdata;

        if (!ctl_fetch_status_here(r->c))
                plan_hazard(p, "failoverd no longer answers here");
        plan_consult(p, (struct hazard_order){ .verb = "maintenance" });
        if (!p->hazard[0] || r->c->options.force)
                return CTL_YES;
        if (!bool_at(r->notes, "was_marked")) /* or that is somebody else's maintenance */
                (void)order_post(r->c, "/v1/maintenance/end"); /* it complains by itself */
        return ctl_fail(r->c, CTL_REFUSED, "refused: %s", p->hazard);
}

static enum ctl_exit drain(struct run *r)
{
        if (!r->c->options.json)
                puts("this node takes over no service until \"failoverctl maintenance end\"");
        return ctl_drain(r->c);
}

#define HALF_BEGUN "the node may be in maintenance, but still has its services; repeat this command"

/* clang-format off */
static const struct step begin_steps[] = {
        { "mark",  .act = mark,        .leaves = HALF_BEGUN },
        { "check", .act = check_again, .leaves = HALF_BEGUN },
        { "drain", .act = drain,       .leaves = HALF_BEGUN },
};
/* clang-format on */

const struct procedure maintenance_begin = { "maintenance-begin", "maintenance begin",
                                             STEPS(begin_steps), .record = RECORD_NONE,
                                             .tell_end = run_tell_failure };

static enum ctl_exit begin(struct ctl *c)
{
        struct plan p = { .c = c, .is_of_node = true };
        enum ctl_exit exit_status = plan_make(&p, describe_begin);

        if (exit_status != CTL_YES || !plan_approve(&p, &exit_status))
                return exit_status;
        c->options.yes |= p.risk[0] != '\0'; /* the drain need not ask again */
        return procedure_run(c, &maintenance_begin, &p);
}

/* Under --keep-master, commits wait for no standby however ready it is. */
static bool shows_absence(const json_t *problem, const json_t *service, const char *name)
{
        if (is_at(problem, "node", name))
                return problem_is_planned(problem) || problem_is(problem, PROBLEM_REJOINING);
        return problem_is_planned(problem) && problem_is(problem, PROBLEM_UNPROTECTED) &&
               !bool_at(service, "master_kept");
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
        if (!bool_at(member_named(a->body, name), "maintenance"))
                return NULL;
        json_array_foreach(value_at(a->body, "problems"), i, problem) {
                const json_t *service = ctl_service_in(a->body, text_at(problem, "service"));

                if (shows_absence(problem, service, name) &&
                    (!service || has_text(service, "holder")))
                        return text_at(problem, "text");
        }
        return NULL;
}

static const char *node_of(const struct run *r)
{
        return r->c->options.arguments[1] ? r->c->options.arguments[1] : r->here;
}

static enum step_state look_ready(struct run *r)
{
        struct ctl *c = r->c;
        bool may_wait = !c->options.force && !c->options.dry_run;
        const char *obstacle;

        (void)run_fetch(r); /* it needs no service */
        if (!ctl_is_good(&c->status) && (c->status.status != 0 || !may_wait))
                return run_end_told(r, ctl_complain(c, &c->status));
        if (r->status && !member_named(r->status, node_of(r)))
                return run_end(r, CTL_USAGE, "\"%s\" is not a member of the cluster", node_of(r));
        obstacle = why_not_back(&c->status, node_of(r));
        if (!obstacle || !may_wait)
                return STEP_DONE;
        if (!c->options.json && !r->is_begun)
                fprintf(stderr, "waiting until the node is ready: %s\n", obstacle);
        return run_wait(r, "%s; to end the maintenance anyway, add --force", obstacle);
}

static enum ctl_exit unmark(struct run *r)
{
        char url[CTL_URL_SIZE] = "/v1/maintenance/end";
        const char *name = node_of(r);
        bool is_marked = bool_at(member_named(r->status, name), "maintenance");
        struct plan p = { .c = r->c };
        enum ctl_exit exit_status;

        plan_step(&p, "wait until %s is ready, and let it take over services again", name);
        if (!plan_approve(&p, &exit_status))
                return exit_status;
        if (is_at(r->status, "node", name) && is_marked)
                ctl_announce_return(r->c); /* some members may not have reconnected yet */
        ctl_url_add(url, "node", name);
        exit_status = order_post(r->c, url);
        r->waiting.service = NULL; /* that argument is "end" */
        if (exit_status != CTL_YES)
                return exit_status;
        if (!is_marked && bool_at(r->status, "raft.current"))
                return waiting_end(&r->waiting, CTL_YES, "the node was not in maintenance");
        return waiting_end(&r->waiting, CTL_YES, "the maintenance is over");
}

/* clang-format off */
static const struct step end_steps[] = {
        { "ready",  .look = look_ready, .interval = RETURN_INTERVAL, .leaves = "the node stays in maintenance until you repeat this command" },
        { "unmark", .act = unmark },
};
/* clang-format on */

const struct procedure maintenance_end = { "maintenance-end",     "maintenance end",
                                           STEPS(end_steps),      .limit = RETURN_TIMEOUT,
                                           .record = RECORD_NONE, .tell_end = run_tell_failure };

enum ctl_exit ctl_maintenance(struct ctl *c)
{
        if (strcmp(c->options.arguments[0], "end") == 0)
                return procedure_run(c, &maintenance_end, NULL);
        if (strcmp(c->options.arguments[0], "begin") == 0 && c->options.n_arguments == 1)
                return begin(c);
        return ctl_fail(
                c, CTL_USAGE,
                "maintenance takes \"begin\", which you run on the node itself, or \"end [NODE]\"");
}
