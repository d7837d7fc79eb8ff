/* What a bootstrap and a clone need before they begin. Scripts run them right after failoverd's start. */
#include "daemon/failoverctl/procedure/procedure.h"

#define START_TIMEOUT (15 * USEC_PER_SEC) /* for a member that does not answer */
#define JOIN_TIMEOUT (300 * USEC_PER_SEC)

enum step_state need_wait(struct run *r, usec_t timeout, const char *why)
{
        if (!r->c->options.timeout && waiting_elapsed(&r->waiting) >= timeout)
                return run_end(r, CTL_REFUSED, "%s", why);
        return run_wait(r, "%s", why);
}

enum step_state need_wait_for_cluster(struct run *r, const char *why)
{
        return need_wait(r, JOIN_TIMEOUT, why);
}

enum step_state need_informed_member(struct run *r)
{
        const struct ctl_answer *a = &r->c->status;

        if (a->status != 0)
                r->heard = waiting_elapsed(&r->waiting);
        else if (!waiting_is_late(&r->waiting) &&
                 waiting_elapsed(&r->waiting) - r->heard <= START_TIMEOUT)
                return run_wait(r, "failoverd does not answer here");
        if (!ctl_is_good(a))
                return run_end_told(r, ctl_complain(r->c, a));
        if (bool_at(r->status, "raft.current") && has_value(r->status, "raft.leader"))
                return STEP_READY;
        if (!r->service)
                return STEP_READY; /* the plan complains */
        return need_wait_for_cluster(r, "this node has not caught up with the cluster yet");
}

enum ctl_exit need_point_to_preflight(const struct ctl *c, enum ctl_exit exit_status)
{
        if (exit_status == CTL_NO && !c->options.json)
                fprintf(stderr,
                        "failoverctl: to see all that is missing here, run: failoverctl preflight %s\n",
                        c->options.arguments[0]);
        return exit_status;
}
