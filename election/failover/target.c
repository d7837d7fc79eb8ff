/* To whom a master can hand over without losing anything, and what is in the way. */
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>

#include "election/base/words.h"
#include "election/failover/failover-internal.h"

__attribute__((format(printf, 2, 3))) static bool object(char *ret_why_not, const char *format, ...)
{
        va_list ap;

        va_start(ap, format);
        words_vprint(ret_why_not, FAILOVER_REASON_SIZE, format, ap);
        va_end(ap);
        return false;
}

/* Whether a master that could stay would leave its elastic addresses behind. */
static bool would_strand_elastic(const struct failover *f, const struct failover_view *v,
                                 const struct failover_elastic *there)
{
        if (!failover_elastic_fails(there) ||
            own_report(f, v)->elastic.state == FAILOVER_ELASTIC_NOT_HELD)
                return false;
        /* An operator or a red check may try a node again that has failed before, if its test passes. */
        if (order_is_current(v, FAILOVER_ORDER_SWITCHOVER) ||
            (health_is_only_red(f, v) && v->drain != FAILOVER_DRAIN_STOP))
                return there->state == FAILOVER_ELASTIC_UNKNOWN || there->obstacle[0];
        return health_is_good(f, v) && v->drain != FAILOVER_DRAIN_STOP;
}

static uint64_t lag_max(const struct failover_options *o, const struct failover_position *own)
{
        if (position_counts_transactions(own))
                return o->max_switchover_transactions ? o->max_switchover_transactions
                                                      : FAILOVER_LAG_TRANSACTIONS_MAX;
        return o->max_switchover_lag ? o->max_switchover_lag : FAILOVER_LAG_MAX;
}

static bool is_far_behind(const struct failover *f, const struct failover_position *standby,
                          const struct failover_position *own)
{
        return position_missing(standby, own) > lag_max(&f->config.options, own);
}

/* @verdict is about a member of the service. */
static bool is_fit(const struct failover *f, const struct failover_view *v,
                   const struct failover_verdict *verdict, char *ret_why_not)
{
        const struct failover_report *own = own_report(f, v), *r = &v->reports[verdict->node];
        const char *name = failover_member(&f->config, verdict->node);
        char distance[POSITION_TEXT_SIZE];

        if (verdict->node == f->config.self)
                return object(ret_why_not, "%s is already the master", name);
        if (!verdict->eligible)
                return object(ret_why_not, "%s cannot take over: %s", name, verdict->reason);
        if (order_forces(v, verdict->node))
                return true;
        if (rank_is_unhealthy(&f->config, v, verdict->node))
                return object(ret_why_not, "the service is unhealthy on %s%s%s", name,
                              r->reason[0] ? ": " : "", r->reason);
        if (trial_bars_target(f, v, verdict->node))
                return object(ret_why_not,
                              "%s cannot reach the database on %s; check the firewall there",
                              failover_member(&f->config, v->reach.testers[verdict->node]), name);
        if (trial_bars_addresses(f, v, verdict->node))
                return object(ret_why_not,
                              "the virtual IPs in the configuration of %s differ from the master's",
                              name);
        if (would_strand_elastic(f, v, &r->elastic))
                return object(ret_why_not, "%s could not move the elastic IP: %s", name,
                              failover_elastic_trouble(&r->elastic));
        if (order_is_current(v, FAILOVER_ORDER_SWITCHOVER) &&
            (r->conditions & CONDITION_PROMOTION_WOULD_FAIL))
                return object(ret_why_not, "%s cannot take over: %s", name, r->checks.problem);
        if (!f->config.has_database)
                return true;
        if (!r->streaming || r->upstream != f->config.self)
                return object(ret_why_not, "%s is not streaming from the master", name);
        if (order_is_current(v, FAILOVER_ORDER_SWITCHOVER) &&
            r->facts.failover_slots < own->facts.failover_slots)
                return object(ret_why_not,
                              "%s has %" PRIu64 " of %" PRIu64
                              " failover slots ready; see \"failoverctl why-not\"",
                              name, r->facts.failover_slots, own->facts.failover_slots);
        if (operator_insists(v) || !is_far_behind(f, &r->position, &own->position))
                return true;
        position_print_distance(&own->position, position_missing(&r->position, &own->position),
                                distance);
        return object(ret_why_not, "%s is %s behind", name, distance);
}

bool target_is_fit(const struct failover *f, const struct failover_view *v, node_id target,
                   char ret_why_not[static FAILOVER_REASON_SIZE])
{
        struct failover_verdict verdicts[MEMBERS_MAX];
        unsigned n = rank_targets(&f->config, v, verdicts);

        for (unsigned i = 0; i < n; i++) {
                if (verdicts[i].node == target)
                        return is_fit(f, v, &verdicts[i], ret_why_not);
        }
        return object(ret_why_not, "%s is not a member of this service",
                      failover_member(&f->config, target));
}

bool target_find(const struct failover *f, const struct failover_view *v, node_id *ret,
                 char ret_why_not[static FAILOVER_REASON_SIZE])
{
        struct failover_verdict verdicts[MEMBERS_MAX];
        unsigned n = rank_targets(&f->config, v, verdicts);
        char why_not[FAILOVER_REASON_SIZE];
        bool has_other = false, is_found = false;

        (void)object(ret_why_not, "this service has no other node");
        for (unsigned i = 0; i < n; i++) {
                if (verdicts[i].node == f->config.self)
                        continue;
                /* What is said of the best one is worth more than what is said of the others. */
                if (is_fit(f, v, &verdicts[i], has_other ? why_not : ret_why_not)) {
                        bool is_closed = v->reach.standbys[verdicts[i].node] == REACH_FAILED ||
                                         trial_was_failed_by(v, verdicts[i].node);

                        if (!is_found || !is_closed)
                                *ret = verdicts[i].node;
                        if (!is_closed)
                                return true;
                        is_found = true; /* as a last resort */
                }
                has_other = true;
        }
        return is_found;
}

bool failover_would_switch(const struct failover_config *c, const struct failover_view *v,
                           const struct failover_order *order,
                           char ret_why_not[static FAILOVER_REASON_SIZE])
{
        /* With an order, the choice depends on nothing that only the master knows. */
        struct failover master = { .config = *c };
        struct failover_view ordered = *v;
        node_id target = order->target;

        if (v->holder == NODE_NOBODY || !rank_is_fresh(c, v, v->holder))
                return object(ret_why_not, "the master does not answer");
        master.config.self = v->holder;
        ordered.order = *order;
        ordered.order.epoch = v->epoch;
        return target == NODE_NOBODY ? target_find(&master, &ordered, &target, ret_why_not)
                                     : target_is_fit(&master, &ordered, target, ret_why_not);
}

/* A database that has failed a check comes with a reason. */
static bool awaits_first_checks(const struct failover_report *r)
{
        return r->streaming && !r->healthy && r->reason[0] == '\0';
}

bool target_may_get_fit(const struct failover *f, const struct failover_view *v, node_id target)
{
        for (unsigned i = 0; i < f->config.n_members; i++) {
                node_id node = f->config.members[i];
                const struct failover_report *r = &v->reports[node];
                bool catches_up = r->streaming &&
                                  is_far_behind(f, &r->position, &own_report(f, v)->position);
                bool is_arriving = (r->conditions & CONDITION_REJOINING) || awaits_first_checks(r);
                bool is_retested = v->reach.standbys[node] == REACH_FAILED;

                if (target != NODE_NOBODY && target != node)
                        continue;
                if (!r->known || (rank_is_fresh(&f->config, v, node) &&
                                  (catches_up || is_arriving || is_retested)))
                        return true;
        }
        return false;
}

bool target_find_for_elastic(const struct failover *f, const struct failover_view *v, node_id *ret)
{
        struct failover_verdict verdicts[MEMBERS_MAX];
        unsigned n = rank_targets(&f->config, v, verdicts);
        char why_not[FAILOVER_REASON_SIZE];
        bool is_found = false;

        for (unsigned i = 0; i < n; i++) {
                const struct failover_elastic *there = &v->reports[verdicts[i].node].elastic;

                /* Where the addresses are already, the cloud has nothing to refuse. */
                if ((is_found ? there->state == FAILOVER_ELASTIC_HELD
                              : failover_elastic_works(there)) &&
                    is_fit(f, v, &verdicts[i], why_not)) {
                        *ret = verdicts[i].node;
                        is_found = true;
                }
        }
        return is_found;
}

node_id failover_find_restore(const struct failover_config *c, const struct failover_view *v)
{
        node_id found = NODE_NOBODY;

        for (unsigned i = 0; i < c->n_members; i++) {
                const struct failover_report *r = &v->reports[c->members[i]];

                if (!rank_is_fresh(c, v, c->members[i]))
                        continue;
                if (r->conditions & CONDITION_RESTORING)
                        found = c->members[i];
                else if (r->writable)
                        return NODE_NOBODY; /* it is only a standby that is made of a backup */
        }
        return found;
}
