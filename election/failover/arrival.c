/*
 * A switchover is done when clients reach the new master. With elastic addresses that is later than
 * the promotion, so the order stays open until the cloud confirms them. If the cloud refuses, the
 * service is handed back, and the next master ends the order.
 */
#include "election/failover/failover-internal.h"

#define HAND_BACK_LIMIT (15 * USEC_PER_SEC) /* after the budget, for the old master to rejoin */

usec_t arrival_limit(const struct failover_config *c)
{
        return c->elastic_budget > 0 ? c->elastic_budget + HAND_BACK_LIMIT : 0;
}

bool arrival_is_awaited(const struct failover *f, const struct failover_view *v)
{
        const struct failover_order *order = &v->order;

        return own_report(f, v)->elastic.state != FAILOVER_ELASTIC_NONE &&
               order->type == FAILOVER_ORDER_SWITCHOVER && order->epoch < v->epoch &&
               order->epoch != f->handover.last_epoch && order->id != f->orders.answered &&
               (order->target == NODE_NOBODY || order->target == f->config.self);
}

/* Until the agent has heard of this lease, it says what it knew as a standby. */
static bool is_current(const struct failover *f, const struct failover_view *v)
{
        return own_report(f, v)->elastic.epoch == v->epoch;
}

bool arrival_has_failed(const struct failover *f, const struct failover_view *v)
{
        return is_current(f, v) && own_report(f, v)->elastic.is_stuck;
}

node_id arrival_failed_on(const struct failover *f, const struct failover_view *v)
{
        for (unsigned i = 0; i < f->config.n_members; i++) {
                node_id node = f->config.members[i];

                if (node != f->config.self && v->reports[node].elastic.is_stuck &&
                    v->reports[node].yielded == FAILOVER_CAUSE_ADDRESS &&
                    (v->order.target == NODE_NOBODY || v->order.target == node))
                        return node;
        }
        return NODE_NOBODY;
}

bool arrival_needs_old_master(const struct failover *f, const struct failover_view *v)
{
        return v->order.type == FAILOVER_ORDER_SWITCHOVER &&
               v->order.epoch == f->handover.last_epoch && v->lease == FAILOVER_LEASE_THEIRS &&
               v->reports[v->holder].elastic.is_stuck;
}

static bool could_arrive_elsewhere(const struct failover *f, const struct failover_view *v)
{
        for (unsigned i = 0; i < f->config.n_members; i++) {
                node_id node = f->config.members[i];

                if (node != f->config.self && rank_is_fresh(&f->config, v, node) &&
                    failover_elastic_works(&v->reports[node].elastic))
                        return true;
        }
        return false;
}

void arrival_look(struct failover *f, const struct failover_view *v)
{
        const struct failover_elastic *own = &own_report(f, v)->elastic;
        struct instant limit = instant_after(f->since, arrival_limit(&f->config));

        if (f->state != FAILOVER_MASTER || !arrival_is_awaited(f, v))
                return;
        if (is_current(f, v) && own->state == FAILOVER_ELASTIC_HELD)
                end_order(f, v, OUTCOME_DONE, "%s", "");
        else if (instant_reached(limit, v->now) ||
                 (arrival_has_failed(f, v) && !could_arrive_elsewhere(f, v)))
                end_order(f, v, OUTCOME_FAILED, "%s is the master, but lacks the elastic IP: %s",
                          failover_member(&f->config, f->config.self), own->reason);
        else
                f->wake = instant_earlier(f->wake, limit);
}
