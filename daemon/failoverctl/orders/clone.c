/* clone: this node gets a copy of the master's database. */
#include "daemon/failoverctl/machine/disown.h"
#include "daemon/failoverctl/procedure/procedure.h"
#include "election/base/words.h"

#define TROUBLE_TIMEOUT (30 * USEC_PER_SEC) /* a longer wait is unlikely to help */
#define ADMISSION_MAX (10 * USEC_PER_SEC) /* until the master's database lets a new member in */
#define RETRY_PAUSE USEC_PER_SEC

struct cloning {
        char url[CTL_URL_SIZE];
        bool has_waited; /* for this node to join */
        usec_t retries_until, ordered_at;
};

/* --- Whether to begin */

/* A clone destroys what only this node has, so --if-needed takes proof that these are not the service's data. */
static enum step_state admit_if_needed(struct run *r, const json_t *own)
{
        const json_t *master = ctl_node_in(r->service, text_at(r->service, "holder"));
        bool is_new = is_at(own, "database", "running") && !is_at(own, "role", "none") &&
                      !bool_at(own, "streaming") && !has_value(own, "upstream") &&
                      is_at(own, "system_id", "0") && !is_at(master, "system_id", "0");
        const char *unknown =
                "it is not known whose data the database here has; see \"failoverctl status\", or, to replace it in any case, leave out --if-needed";

        if (own == master || (bool_at(own, "streaming") && has_value(own, "upstream")) ||
            (has_text(own, "system_id") && !is_at(own, "system_id", "0") &&
             is_at(master, "system_id", text_at(own, "system_id"))))
                return run_end(r, CTL_YES, "this node has the service's database");
        if (!is_at(master, "state", "master"))
                return need_wait_for_cluster(r, "the service has no master");
        if (is_new || bool_at(own, "other_database") || is_at(own, "database", "absent"))
                return STEP_READY;
        return has_text(own, "reason") ? need_wait(r, TROUBLE_TIMEOUT, unknown)
                                       : need_wait_for_cluster(r, unknown);
}

static enum step_state judge_need(struct run *r)
{
        const json_t *member = find_by(value_at(r->status, "members"), "name", r->here);
        const json_t *own = ctl_node_in(r->service, r->here);
        enum step_state state = need_informed_member(r);

        if (state != STEP_READY)
                return state;
        if (bool_at(member, "learning") && is_at(member, "role", "member"))
                return need_wait_for_cluster(r, "this node is still joining the cluster");
        if (!own || !bool_at(r->service, "database"))
                return STEP_READY; /* the member refuses that */
        if (!bool_at(own, "known") ||
            (is_at(own, "database", "unknown") && !has_text(own, "reason")))
                return need_wait_for_cluster(r, "the state of the database here is not known yet");
        return r->c->options.if_needed ? admit_if_needed(r, own) : STEP_READY;
}

static enum step_state admit(struct run *r)
{
        enum step_state state = judge_need(r);

        ((struct cloning *)r->userdata)->has_waited |= state == STEP_WAITS;
        r->waiting.changed = json_false();
        return state;
}

static void assess(struct run *r, struct plan *p)
{
        p->order = ((struct cloning *)r->userdata)->url;
        plan_consult(p, (struct hazard_order){ .verb = "clone" });
}

/* --- The steps */

static bool has_database(const struct run *r)
{
        return !is_at(ctl_node_in(r->service, r->here), "database", "absent");
}

static bool has_no_database(const struct run *r)
{
        return !has_database(r);
}

static bool stands(const struct run *r, const json_t *record)
{
        const json_t *own = ctl_node_in(r->service, r->here);

        (void)record;
        return has_database(r) && !is_at(r->service, "holder", r->here) &&
               (!has_text(own, "reason") || problems_node_has(own, CONDITION_REJOINING));
}

/* A copy fails through no fault of its own if the master has yet to let this node in. */
static enum step_state look_copied(struct run *r)
{
        struct cloning *x = r->userdata;
        enum step_state state = work_look(r, "clone");

        if (state != STEP_ENDS || r->exit_status != CTL_NO || ctl_now() >= x->retries_until ||
            bool_at(r->service, "step_here.cancelled"))
                return state;
        r->exit_status = CTL_TIMED_OUT;
        if (ctl_now() - x->ordered_at < RETRY_PAUSE)
                return STEP_WAITS;
        work_forget(r);
        return work_look(r, "clone");
}

static enum ctl_exit send_order(struct run *r)
{
        struct cloning *x = r->userdata;

        if (x->has_waited && x->ordered_at == 0)
                x->retries_until = ctl_now() + ADMISSION_MAX;
        x->ordered_at = ctl_now();
        return run_post(r, x->url);
}

static enum step_state look_streaming(struct run *r)
{
        const json_t *own = ctl_node_in(r->service, r->here);

        if (!bool_at(own, "streaming") || !bool_at(own, "healthy"))
                return run_wait(r, "%s", text_at(own, "reason"));
        words_print(r->result, sizeof(r->result), "%s streams from %s", r->here,
                    text_at(own, "upstream"));
        disown_relieve_unit(r->c, true);
        return STEP_DONE;
}

/* clang-format off */
static const struct step steps[] = {
        { "copy",   "copy the database of {master}, and replace the database on {node} with the copy",
          .applies = has_database, .look = look_copied, .act = send_order },
        { "copy",   "copy the database of {master} to {node}",
          .applies = has_no_database, .look = look_copied, .act = send_order },
        { "stream", "wait until the copy streams as a standby", .look = look_streaming },
};
/* clang-format on */

const struct procedure clone_here = { "clone",
                                      "clone {service}",
                                      STEPS(steps),
                                      .limit = SETUP_TIMEOUT,
                                      .ends_alone = true,
                                      .admit = admit,
                                      .assess = assess,
                                      .stands = stands };

enum ctl_exit ctl_clone(struct ctl *c)
{
        struct cloning x = { 0 };

        order_url_by_options(x.url, c, "clone");
        return need_point_to_preflight(c, procedure_run(c, &clone_here, &x));
}
