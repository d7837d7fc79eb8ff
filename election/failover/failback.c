/*
 * The way back to a node with a higher priority. Nothing is wrong where the service is, so the
 * move waits until nothing speaks against that node, and until that has lasted.
 */
#include <string.h>

#include "election/failover/failover-internal.h"

/*
 * A node can look well as a standby and fail as the master. The service would then go back and
 * forth for ever, so each failback that does not last makes the next one wait longer.
 */
#define PROBATION (60 * USEC_PER_SEC)
#define PENALTY_MIN (10 * USEC_PER_SEC)
#define PENALTY_MAX (3600 * USEC_PER_SEC)

static bool is_well(const struct failover_report *r)
{
        return r->checks.color <= FAILOVER_GREEN && !failover_elastic_fails(&r->elastic) &&
               !(r->conditions & CONDITION_PROMOTION_WOULD_FAIL) && r->n_errant == 0 &&
               r->reach.returns_to == NODE_NOBODY;
}

static bool is_ready(const struct failover *f, const struct failover_view *v, node_id node)
{
        const struct failover_report *r = &v->reports[node];
        char why_not[FAILOVER_REASON_SIZE];

        return r->priority > f->config.options.priority && r->state == FAILOVER_STANDBY &&
               is_well(r) && target_is_fit(f, v, node, why_not);
}

static bool has_lasted(const struct failover *f, const struct failover_view *v)
{
        const struct failover_report *r = &v->reports[v->holder];

        return v->lease == FAILOVER_LEASE_THEIRS && r->state == FAILOVER_MASTER && is_well(r) &&
               instant_reached(instant_after(f->failback.tried_at, PROBATION), r->heard);
}

/* Notes since when each node is ready. Returns the one with the highest priority, or nobody. */
static node_id watch_standbys(struct failover *f, const struct failover_view *v)
{
        node_id best = NODE_NOBODY;

        for (unsigned i = 0; i < f->config.n_members; i++) {
                node_id node = f->config.members[i];
                struct instant *since = &f->failback.ready_since[node];

                if (!is_ready(f, v, node)) {
                        *since = INSTANT_NEVER;
                        continue;
                }
                if (since->usec == INSTANT_NEVER.usec)
                        *since = v->now;
                if (best == NODE_NOBODY || v->reports[node].priority > v->reports[best].priority)
                        best = node;
        }
        return best;
}

static bool is_costly(struct failover *f, const struct failover_view *v, node_id target)
{
        char cost[FAILOVER_REASON_SIZE];
        bool was_held_back = f->failback.is_held_back;

        f->failback.is_held_back = cost_of_handover(f, v, target, cost);
        if (f->failback.is_held_back && !was_held_back)
                failover_note(f, "not failing back to %s, because %s",
                              failover_member(&f->config, target), cost);
        return f->failback.is_held_back;
}

bool look_at_failback(struct failover *f, const struct failover_view *v)
{
        struct failover_failback *b = &f->failback;
        struct instant due;
        node_id target;

        if (b->penalty > 0 && has_lasted(f, v))
                b->penalty = 0;
        if (!f->config.options.failback || !f->config.options.automatic || v->paused ||
            f->state != FAILOVER_MASTER || f->restart.stage != RESTART_NONE ||
            failover_is_preparing(f) || upgrade_is_under_way(&v->upgrade)) {
                memset(b->ready_since, 0, sizeof(b->ready_since));
                return false;
        }
        target = watch_standbys(f, v);
        if (target == NODE_NOBODY)
                return false;
        due = instant_after(b->ready_since[target], f->config.options.failback_delay + b->penalty);
        if (!instant_reached(due, v->now)) {
                f->wake = instant_earlier(f->wake, due);
                return false;
        }
        if (is_costly(f, v, target))
                return false;
        b->ready_since[target] = INSTANT_NEVER;
        b->tried_at = v->now;
        b->penalty = b->penalty > 0 ? backoff_next(b->penalty, PENALTY_MAX) : PENALTY_MIN;
        return handover_begin(f, v, HANDOVER_FAILBACK, target, failover_member(&f->config, target));
}
