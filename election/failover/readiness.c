/* What would happen if the master's machine died now. It informs people; no decision uses it. */
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "election/base/words.h"
#include "election/failover/failover-internal.h"

/* Appends to the reason, as far as there is room. */
__attribute__((format(printf, 2, 3))) static void explain(struct failover_prospect *p,
                                                          const char *format, ...)
{
        size_t n = strlen(p->reason);
        va_list ap;

        va_start(ap, format);
        words_vprint(p->reason + n, sizeof(p->reason) - n, format, ap);
        va_end(ap);
}

static bool has_master(const struct failover_view *v)
{
        return v->lease != FAILOVER_LEASE_UNUSED && v->lease != FAILOVER_LEASE_FREE;
}

/* The verdicts about all members but the master, best first. Returns how many. */
static unsigned rank_standbys(const struct failover_config *c, const struct failover_view *v,
                              struct failover_verdict ret[static MEMBERS_MAX])
{
        unsigned n_all = failover_why_not(c, v, ret), n = 0;

        for (unsigned i = 0; i < n_all; i++)
                if (!has_master(v) || ret[i].node != v->holder)
                        ret[n++] = ret[i];
        return n;
}

static bool is_ready(const struct failover_config *c, const struct failover_view *v,
                     const struct failover_verdict *standby)
{
        const struct failover_report *r = &v->reports[standby->node];

        if (failover_elastic_fails(&r->elastic) ||
            (r->conditions & CONDITION_PROMOTION_WOULD_FAIL) ||
            v->reach.standbys[standby->node] == REACH_FAILED)
                return false;
        /* It is no primary now, but its own cluster would make it one. */
        if (c->observes && r->role == FAILOVER_ROLE_STANDBY)
                return r->healthy && !r->drained && rank_is_fresh(c, v, standby->node);
        return standby->eligible && !rank_is_unhealthy(c, v, standby->node);
}

static unsigned count_survivors(const struct failover_voters *voters, node_id master)
{
        unsigned n = 0;

        for (unsigned id = 1; id <= MEMBERS_MAX; id++)
                n += voters->is_up[id] && id != master;
        return n;
}

/* What would keep even the best of standbys from taking over. */
static bool find_obstacle(const struct failover_config *c, const struct failover_view *v,
                          const struct failover_voters *voters, struct failover_prospect *p)
{
        if (!has_master(v))
                explain(p, "the service has no master");
        else if (v->paused)
                explain(p, "the service is paused");
        else if (!c->options.automatic)
                explain(p, "the service is in manual mode");
        else if (count_survivors(voters, v->holder) < voters->quorum)
                explain(p, "no quorum without %s: %u votes are needed, and %u would be left",
                        failover_member(c, v->holder), voters->quorum,
                        count_survivors(voters, v->holder));
        return p->reason[0] != '\0';
}

/*
 * Why @standby could not count on @other after the master's death, or NULL. Without the store, @other
 * may never learn that the lease is free, and it cannot take over if it turns out to be ahead.
 */
static const char *why_out_of_reach(const struct failover_view *v,
                                    const struct failover_voters *voters, node_id standby,
                                    node_id other)
{
        if (voters->obstacles[other][0])
                return voters->obstacles[other];
        if (v->may_acquire_at[other].usec == INSTANT_FOREVER.usec)
                return "that node cannot write to etcd, or only too slowly";
        if (node_set_has(voters->unheard[standby], other))
                return "the link between them does not work; repair it";
        return NULL;
}

/* What the network puts in the way of @standby, or of the standbys that must vouch for it. */
static bool find_obstacle_for(const struct failover_config *c, const struct failover_view *v,
                              const struct failover_voters *voters, node_id standby,
                              struct failover_prospect *p)
{
        struct failover_view left = *v;
        char why_not[FAILOVER_REASON_SIZE];

        if (voters->obstacles[standby][0]) {
                explain(p, "%s", voters->obstacles[standby]);
                return true;
        }
        for (unsigned i = 0; c->has_database && sync_exists(&v->sync) && i < c->n_members; i++) {
                node_id other = c->members[i];
                const char *why = why_out_of_reach(v, voters, standby, other);

                if (!why || other == standby || other == v->holder)
                        continue;
                left.reports[other].database = FAILOVER_DATABASE_UNKNOWN;
                if (quorum_admits(c, &left, standby, why_not))
                        continue;
                explain(p, "%s needs %s to show that it has all commits: %s",
                        failover_member(c, standby), failover_member(c, other), why);
                return true;
        }
        return false;
}

/* Who takes a free lease in spite of a red check, a closed port, or elastic IPs that may not follow. */
static node_id find_last_resort(const struct failover_config *c, const struct failover_view *v)
{
        struct failover_verdict verdicts[MEMBERS_MAX];
        struct failover_view vacant = *v;
        unsigned n;

        vacant.lease = FAILOVER_LEASE_FREE;
        vacant.reserved_for = NODE_NOBODY;
        n = failover_why_not(c, &vacant, verdicts);
        for (unsigned i = 0; i < n && verdicts[i].eligible; i++) {
                node_id node = verdicts[i].node;

                if (node != v->holder && !rank_is_unhealthy(c, v, node) &&
                    !(v->reports[node].conditions & CONDITION_PROMOTION_WOULD_FAIL))
                        return node;
        }
        return NODE_NOBODY;
}

void failover_foresee(const struct failover_config *c, const struct failover_view *view,
                      const struct failover_voters *voters, struct failover_prospect *ret)
{
        struct failover_verdict standbys[MEMBERS_MAX];
        unsigned n = rank_standbys(c, view, standbys);
        node_id best = NODE_NOBODY;

        *ret = (struct failover_prospect){ .successor = NODE_NOBODY };
        for (unsigned i = 0; i < n; i++) {
                struct failover_prospect unused = { 0 };

                if (is_ready(c, view, &standbys[i]) &&
                    (ret->n_ready++ == 0 ||
                     (find_obstacle_for(c, view, voters, best, &unused) &&
                      !find_obstacle_for(c, view, voters, standbys[i].node, &unused))))
                        best = standbys[i].node;
        }
        if (find_obstacle(c, view, voters, ret))
                return;
        if (ret->n_ready > 0 && find_obstacle_for(c, view, voters, best, ret))
                return;
        if (ret->n_ready > 0) {
                ret->successor = best;
                explain(ret, "%s would take over", failover_member(c, ret->successor));
                return;
        }
        explain(ret, n > 0 ? "no standby is ready" : "the service has no other node");
        best = find_last_resort(c, view);
        if (best != NODE_NOBODY)
                explain(ret, ", but %s would take over as a last resort", failover_member(c, best));
        for (unsigned i = 0; i < n; i++) {
                const struct failover_report *r = &view->reports[standbys[i].node];
                bool is_by_hook = standbys[i].eligible &&
                                  (r->conditions & CONDITION_PROMOTION_WOULD_FAIL);

                explain(ret, "; %s: %s", failover_member(c, standbys[i].node),
                        is_by_hook ? r->checks.problem : standbys[i].reason);
        }
}
