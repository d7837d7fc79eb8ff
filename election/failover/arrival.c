/*
 * A switchover is done when clients can commit on the new master, which is later than the promotion.
 * The order stays open until the first test commit, until the cloud confirms the elastic addresses,
 * and until another member has reached the service (trial.c). If one of the last two fails, the
 * service is handed back, and the next master ends the order.
 */
#include "election/failover/failover-internal.h"

#define HAND_BACK_LIMIT (15 * USEC_PER_SEC) /* after the budget, for the old master to rejoin */

usec_t arrival_limit(const struct failover_config *c)
{
        return c->elastic_budget > 0 ? c->elastic_budget + HAND_BACK_LIMIT : 0;
}

/* Whether the order was to move the service away from here. A new process knows that only from the order. */
static bool was_to_leave(const struct failover *f, const struct failover_view *v)
{
        return v->order.type == FAILOVER_ORDER_SWITCHOVER &&
               (v->order.epoch == f->handover.last_epoch ||
                (v->order_from == f->config.self && v->order.target != f->config.self));
}

bool arrival_is_awaited(const struct failover *f, const struct failover_view *v)
{
        const struct failover_order *order = &v->order;

        return own_report(f, v)->elastic.state != FAILOVER_ELASTIC_NONE &&
               order->type == FAILOVER_ORDER_SWITCHOVER && order->epoch < v->epoch &&
               !was_to_leave(f, v) && order->id != f->orders.answered &&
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
        if (trial_returns_to(v, f->config.self))
                return true;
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

/* Others may have been faster than its target. */
void arrival_begin(struct failover *f, const struct failover_view *v)
{
        const char *self = failover_member(&f->config, f->config.self);
        const struct failover_order *order = &v->order;
        bool is_undone = was_to_leave(f, v);
        node_id refused = arrival_failed_on(f, v), unreached = trial_returned_by(f, v);
        const char *why = v->reports[unreached].reach.failure;

        f->orders.has_arrived = false;
        if (unreached != NODE_NOBODY)
                set_stays(f, "it has come back, because %s", why);
        if (order->type == FAILOVER_ORDER_NONE || order->epoch >= v->epoch ||
            arrival_is_awaited(f, v))
                return;
        if (is_undone && unreached != NODE_NOBODY)
                end_order(f, order, OUTCOME_UNDONE, "%s, so %s is the master again", why, self);
        else if (is_undone && refused != NODE_NOBODY)
                end_order(f, order, OUTCOME_UNDONE,
                          "%s could not get the elastic IP, and %s is the master again",
                          failover_member(&f->config, refused), self);
        else if (is_undone)
                end_order(f, order, OUTCOME_UNDONE,
                          "the target did not take over, and %s is the master again", self);
        else if (order->target == NODE_NOBODY || order->target == f->config.self)
                f->orders.has_arrived = true;
        else
                end_order(f, order, OUTCOME_OVERTAKEN, "%s has become the master", self);
}

static void look_at_elastic(struct failover *f, const struct failover_view *v)
{
        const struct failover_elastic *own = &own_report(f, v)->elastic;
        struct instant limit = instant_after(f->since, arrival_limit(&f->config));

        if (is_current(f, v) && own->state == FAILOVER_ELASTIC_HELD)
                f->orders.has_arrived = true;
        else if (instant_reached(limit, v->now) ||
                 (arrival_has_failed(f, v) && !could_arrive_elsewhere(f, v)))
                end_order(f, &v->order, OUTCOME_FAILED,
                          "%s is the master, but lacks the elastic IP: %s",
                          failover_member(&f->config, f->config.self), own->reason);
        else
                f->wake = instant_earlier(f->wake, limit);
}

/* The old master has failed during the switchover. service_order_judge() decides whether that has lost anything. */
static bool was_failover(const struct failover *f, const struct failover_view *v)
{
        return v->order.type == FAILOVER_ORDER_SWITCHOVER && f->config.has_database &&
               (f->change.cause_code == FAILOVER_CAUSE_EXPIRED ||
                f->change.cause_code == FAILOVER_CAUSE_RELEASED);
}

static void end_as_done(struct failover *f, const struct failover_view *v)
{
        const char *doubt = trial_doubt(f, v);
        char outage[FAILOVER_REASON_SIZE];

        (void)outage_describe(f, outage); /* it returns its argument */
        end_order(f, &v->order, OUTCOME_DONE, "%s%s%s%s",
                  was_failover(f, v) ? "but by a failover; " : "", doubt ? doubt : "",
                  doubt && outage[0] ? "; " : "", outage);
}

void arrival_look(struct failover *f, const struct failover_view *v)
{
        if (f->state != FAILOVER_MASTER)
                return;
        if (!f->orders.has_arrived && arrival_is_awaited(f, v))
                look_at_elastic(f, v);
        if (!f->orders.has_arrived || outage_holds_answer(f, v) || trial_holds_answer(f))
                return;
        f->orders.has_arrived = false;
        if (v->order.type != FAILOVER_ORDER_NONE && v->order.epoch < v->epoch &&
            !trial_ends_order(f, v))
                end_as_done(f, v);
}
