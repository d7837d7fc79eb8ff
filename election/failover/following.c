/*
 * A standby cluster: the holder of the lease, its leader, follows an upstream outside of the service, and the others
 * follow the leader. Leases, elections and switchovers are the usual ones, but FAILOVER_STEP_LEAD stands where a step
 * would open the database (plan.c).
 *
 * The store says whether a service is one. That is written before the first lease is asked for, and only the operator's
 * promotion takes it back, so whoever is granted a lease knows it.
 *
 * A service that has had a master may share timeline numbers, and even positions, with an upstream that has other data.
 * No comparison tells them apart. So the leader is cloned, and the store lists the others as stale until they are, too.
 */
#include "election/base/words.h"
#include "election/failover/failover-internal.h"

static bool is_running(const struct failover_config *c, const struct failover_view *v, node_id node)
{
        return rank_is_fresh(c, v, node) && v->reports[node].database == FAILOVER_DATABASE_RUNNING;
}

/* It led before, or has read further in the archive. */
static node_id find_further(const struct failover_config *c, const struct failover_view *v)
{
        const struct failover_position *leader = &v->reports[v->holder].position;

        for (unsigned i = 0; i < c->n_members; i++) {
                const struct failover_report *r = &v->reports[c->members[i]];

                if (rank_is_eligible(c, v, c->members[i]) &&
                    position_compare(&r->position, leader, NULL) == POSITION_AHEAD)
                        return c->members[i];
        }
        return NODE_NOBODY;
}

bool failover_objects_to_promotion(const struct failover_config *c, const struct failover_view *v,
                                   char ret_why[static FAILOVER_REASON_SIZE])
{
        const struct failover_report *leader = &v->reports[v->holder];
        node_id further = find_further(c, v);

        ret_why[0] = '\0';
        if (!v->follows)
                words_print(ret_why, FAILOVER_REASON_SIZE, "the service is not a standby cluster");
        else if (v->lease == FAILOVER_LEASE_FREE || !is_running(c, v, v->holder) ||
                 leader->state != FAILOVER_MASTER)
                words_print(ret_why, FAILOVER_REASON_SIZE,
                            "the standby cluster has no working leader; see failoverctl why-not");
        else if (leader->streaming)
                words_print(ret_why, FAILOVER_REASON_SIZE,
                            "%s still streams from the upstream; shut the upstream down first",
                            failover_member(c, v->holder));
        else if (further != NODE_NOBODY)
                words_print(
                        ret_why, FAILOVER_REASON_SIZE,
                        "%s has more WAL than the leader; move the lease there with failoverctl failover first",
                        failover_member(c, further));
        return ret_why[0] != '\0';
}

bool failover_is_stale(const struct failover *f, const struct failover_view *v)
{
        /* Only the operator can give such a node the lease. */
        bool is_chosen = v->lease == FAILOVER_LEASE_OURS && v->epoch > v->stale_epoch;

        return node_set_has(v->stale, f->config.self) && f->stream.joined_epoch <= v->stale_epoch &&
               !is_chosen;
}

bool look_at_following(struct failover *f, const struct failover_view *v)
{
        const struct failover_report *own = own_report(f, v);

        if (f->state != FAILOVER_MASTER || !f->change.leads)
                return false;
        if (!v->follows)
                return sync_claim(f, v) != CLAIM_PENDING && happen(f, v, MASTER_PROMOTED, "");
        return own->database == FAILOVER_DATABASE_RUNNING && own->role == FAILOVER_ROLE_PRIMARY &&
               happen(f, v, MASTER_DATABASE_LOST, "its database was promoted outside failoverd");
}
