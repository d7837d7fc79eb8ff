/* cancel, on a node that is being cloned: the agent there decides whether it is too late. */
#include "daemon/failoverctl/orders/orders.h"

#define UNDO_TIMEOUT (600 * USEC_PER_SEC) /* a large copy takes a while to remove */

static const json_t *own_node(const struct ctl *c, const json_t *service)
{
        return ctl_node_in(service, text_at(c->status.body, "node"));
}

/* The member knows it first, and the agent still does after a restart of the member. */
static bool is_cloning(const struct ctl *c, const json_t *service)
{
        return is_at(service, "work_here", "clone") || bool_at(own_node(c, service), "cloning");
}

bool clone_is_here(const struct ctl *c, const json_t *service)
{
        return is_cloning(c, service) && !has_value(service, "order");
}

enum ctl_exit clone_cancel(struct ctl *c)
{
        struct waiting w = waiting_begin(c, UNDO_TIMEOUT);
        int64_t before = integer_at(ctl_service_in(c->status.body, w.service), "step_here.number");
        enum ctl_exit exit_status = order_send(c, "cancel", NULL);

        if (exit_status != CTL_YES)
                return exit_status;
        for (; !waiting_is_late(&w); ctl_pause(POLL_INTERVAL)) {
                const json_t *service = waiting_fetch(&w), *step = value_at(service, "step_here");
                const json_t *own = own_node(c, service);
                bool has_ended = integer_at(step, "number") > before &&
                                 is_at(step, "name", "clone");

                if (bool_at(own, "replacing") || (has_ended && bool_at(step, "ok")))
                        return waiting_end(&w, CTL_NO,
                                           "too late to cancel the clone: the copy is complete");
                if (own && !is_cloning(c, service))
                        return waiting_end(&w, CTL_YES, "the clone is cancelled");
        }
        return waiting_end_late(&w);
}
