/* Whether a bootstrap or a clone can begin yet, and whether --if-needed leaves it out. */
#include <string.h>

#include "daemon/failoverctl/orders/orders.h"

#define START_PATIENCE (15 * USEC_PER_SEC) /* for a member that does not answer */
#define TROUBLE_PATIENCE (30 * USEC_PER_SEC)
#define JOIN_PATIENCE (300 * USEC_PER_SEC)
#define JOIN_INTERVAL (200 * USEC_PER_MSEC)

static const char *why_uninformed(const struct ctl *c)
{
        if (c->status.status == 0)
                return "failoverd does not answer here";
        return bool_at(c->status.body, "raft.current") && has_value(c->status.body, "raft.leader")
                       ? NULL
                       : "this node has not caught up with the cluster yet";
}

struct need need_of_bootstrap(const struct ctl *c, const json_t *service)
{
        if (!c->options.if_needed)
                return (struct need){ 0 };
        if (integer_at(service, "epoch") > 0)
                return (struct need){ .is_met = true, .text = "the service has had a master" };
        return (struct need){ .text = why_uninformed(c) };
}

/* A clone destroys what only this node has, so it takes proof that these are not the service's data. */
static struct need need_of_data(const json_t *service, const json_t *own)
{
        const json_t *master = ctl_node_in(service, text_at(service, "holder"));
        bool is_new = is_at(own, "database", "running") && !is_at(own, "role", "none") &&
                      !bool_at(own, "streaming") && !has_value(own, "upstream") &&
                      is_at(own, "system_id", "0") && !is_at(master, "system_id", "0");

        if (own == master || (bool_at(own, "streaming") && has_value(own, "upstream")) ||
            (has_text(own, "system_id") && !is_at(own, "system_id", "0") &&
             is_at(master, "system_id", text_at(own, "system_id"))))
                return (struct need){ .is_met = true,
                                      .text = "this node has the service's database" };
        if (!is_at(master, "state", "master"))
                return (struct need){ .text = "the service has no master" };
        if (is_new || bool_at(own, "other_database") || is_at(own, "database", "absent"))
                return (struct need){ 0 };
        return (struct need){
                .may_last = has_text(own, "reason"),
                .text = "it is not known whose data the database here has; see \"failoverctl status\", or, to replace it in any case, leave out --if-needed"
        };
}

struct need need_of_clone(const struct ctl *c, const json_t *service)
{
        const char *here = text_at(c->status.body, "node");
        const json_t *own = ctl_node_in(service, here);
        const json_t *member = find_by(value_at(c->status.body, "members"), "name", here);

        if (why_uninformed(c))
                return (struct need){ .text = why_uninformed(c) };
        if (bool_at(member, "learning") && is_at(member, "role", "member"))
                return (struct need){ .text = "this node is still joining the cluster" };
        if (!own || !bool_at(service, "database"))
                return (struct need){ 0 }; /* the member refuses that */
        if (!bool_at(own, "known") ||
            (is_at(own, "database", "unknown") && !has_text(own, "reason")))
                return (struct need){ .text = "the state of the database here is not known yet" };
        return c->options.if_needed ? need_of_data(service, own) : (struct need){ 0 };
}

bool need_await(struct waiting *w, struct need (*judge)(const struct ctl *c, const json_t *service),
                enum ctl_exit *ret)
{
        const struct ctl_answer *a = &w->c->status;
        const char *said = "";
        usec_t heard = ctl_now();

        for (;; ctl_pause(JOIN_INTERVAL)) {
                const json_t *service = waiting_fetch(w);
                struct need need = judge(w->c, service);
                usec_t patience = need.may_last ? TROUBLE_PATIENCE : JOIN_PATIENCE;
                bool is_late = w->c->options.timeout ? waiting_is_late(w)
                                                     : waiting_elapsed(w) >= patience;

                if (a->status != 0)
                        heard = ctl_now();
                if (!need.text)
                        return true;
                if (need.is_met) {
                        *ret = waiting_end(w, CTL_YES, need.text);
                } else if (a->status == 0 ? is_late || ctl_now() - heard > START_PATIENCE
                                          : !ctl_is_good(a)) {
                        *ret = ctl_complain(w->c, a);
                } else if (a->status != 0 && !service) {
                        *ret = ctl_fail(w->c, CTL_USAGE, "unknown service \"%s\"", w->service);
                } else if (is_late) {
                        *ret = waiting_end(w, CTL_REFUSED, need.text);
                } else {
                        if (strcmp(said, need.text) != 0)
                                waiting_tell(w, need.text);
                        said = need.text;
                        w->has_waited = true;
                        continue;
                }
                return false;
        }
}
