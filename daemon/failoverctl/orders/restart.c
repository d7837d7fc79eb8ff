/* restart, of the database on this node. */
#include "daemon/failoverctl/machine/disown.h"
#include "daemon/failoverctl/procedure/procedure.h"
#include "election/base/words.h"

#define UNHEALTHY_MAX (10 * USEC_PER_SEC) /* of a restarted standby that is no longer rejoining */

struct restarting {
        char url[CTL_URL_SIZE];
        usec_t unhealthy_since; /* or 0 */
};

static enum step_state admit(struct run *r)
{
        r->waiting.changed = json_false();
        waiting_for_cluster(&r->waiting, false);
        (void)run_fetch(r); /* the plan complains */
        return STEP_READY;
}

static void assess(struct run *r, struct plan *p)
{
        p->order = ((struct restarting *)r->userdata)->url;
        plan_consult(p, (struct hazard_order){ .verb = "restart" });
}

static bool is_master(const struct run *r)
{
        return is_at(r->service, "holder", r->here);
}

static bool is_standby(const struct run *r)
{
        return !is_master(r);
}

static enum step_state look_restarted(struct run *r)
{
        return work_look(r, "restart");
}

static enum ctl_exit send_order(struct run *r)
{
        return run_post(r, ((struct restarting *)r->userdata)->url);
}

static enum step_state look_back(struct run *r)
{
        const json_t *own = ctl_node_in(r->service, r->here);
        const char *reason = text_at(own, "reason");
        struct restarting *x = r->userdata;

        if (!has_text(r->service, "holder") || is_master(r) ||
            (bool_at(own, "streaming") && bool_at(own, "healthy"))) {
                words_print(r->result, sizeof(r->result), "the database on %s has restarted: %s",
                            r->here, text_at(r->service, "step_here.text"));
                disown_relieve_unit(r->c, false);
                return STEP_DONE;
        }
        if (!is_at(own, "database", "running") || bool_at(own, "healthy") ||
            problems_node_has(own, CONDITION_REJOINING))
                x->unhealthy_since = 0;
        else if (x->unhealthy_since == 0)
                x->unhealthy_since = ctl_now();
        else if (ctl_now() - x->unhealthy_since >= UNHEALTHY_MAX)
                return run_end(r, CTL_NO, "the database on %s has restarted, but is unhealthy%s%s",
                               r->here, reason[0] ? ": " : "", reason);
        return run_wait(r, "%s does not stream yet", r->here);
}

/* clang-format off */
static const struct step steps[] = {
        { "restart", RESTART_TEXT "; clients pause", .applies = is_master,  .look = look_restarted, .act = send_order },
        { "restart", RESTART_TEXT,                   .applies = is_standby, .look = look_restarted, .act = send_order },
        { "return",  NULL,                           .look = look_back },
};
/* clang-format on */

const struct procedure restart_here = { "restart",          "restart {service}",
                                        STEPS(steps),       .limit = SETUP_TIMEOUT,
                                        .ends_alone = true, .admit = admit,
                                        .assess = assess };

enum ctl_exit ctl_restart(struct ctl *c)
{
        struct restarting x = { 0 };

        if (c->options.all)
                return ctl_restart_all(c);
        order_url_by_options(x.url, c, "restart");
        return procedure_run(c, &restart_here, &x);
}
