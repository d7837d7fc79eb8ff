/*
 * Databases that accept writes without the lease: somebody has promoted them, or started them past all
 * guards. A node knows it of its own at once. What another one says may have been held up on its way, while
 * it closed or became the master, so it counts when it is said again some time later.
 */
#include "election/failover/failover-internal.h"

#define CONFIRMED_AFTER USEC_PER_SEC
/* For so long a node repeats what its stalled executor said last. */
#define STALE_MAX (2 * USEC_PER_SEC)

bool intruder_is_own(const struct failover_view *v, const struct failover_report *own)
{
        return (v->lease == FAILOVER_LEASE_FREE || v->lease == FAILOVER_LEASE_THEIRS) &&
               own->database == FAILOVER_DATABASE_RUNNING && own->role == FAILOVER_ROLE_PRIMARY;
}

/* In the other states it is being closed already. */
static bool is_ours(const struct failover_view *v, const struct failover_report *own)
{
        return (own->state == FAILOVER_STANDBY || own->state == FAILOVER_CANDIDATE) &&
               intruder_is_own(v, own);
}

/* It has lost its mastership, and its database is said to be writable until the agent has proved the opposite. */
static bool lets_go(const struct failover_report *r)
{
        return r->state == FAILOVER_DEMOTING || r->state == FAILOVER_RELEASING;
}

/* Whoever names a later mastership than we know is right until we know it, too. */
static bool is_other(const struct failover_view *v, const struct failover_report *r, node_id node)
{
        bool holds = v->lease != FAILOVER_LEASE_FREE && v->holder == node;

        return v->lease != FAILOVER_LEASE_UNUSED && r->known && !holds && !lets_go(r) &&
               r->epoch <= v->epoch && r->database == FAILOVER_DATABASE_RUNNING &&
               r->role == FAILOVER_ROLE_PRIMARY && r->writable;
}

/* Such as the empty one that a package has made, and that waits for its clone. MariaDB's has no identifier at all. */
static bool is_unrelated(const struct failover_view *v, const struct failover_report *r)
{
        uint64_t reported = v->reports[v->holder].position.system_id;
        uint64_t recorded = v->has_recorded ? v->recorded.system_id : 0;
        uint64_t id = r->position.system_id;

        return (reported != 0 || recorded != 0) && (id == 0 || (id != reported && id != recorded));
}

/* What a master said while it was one comes in bursts; what it says now, at its interval. */
static usec_t silence_max(const struct failover_config *c, const struct failover_report *r)
{
        return failover_stands_by(r->state) ? USEC_INFINITY : c->report_interval * 3 / 2;
}

/* So a master has to say it three times. The last one was writable until a moment ago. */
static usec_t confirmed_after(const struct failover_config *c, const struct failover_report *r,
                              bool was_master)
{
        usec_t least = failover_stands_by(r->state) ? 0 : silence_max(c, r);

        return usec_longer(least, was_master ? STALE_MAX : CONFIRMED_AFTER);
}

/* A report that a later one has overtaken repeats nothing. */
static bool is_repeated(const struct failover_intruder *i, const struct failover_config *c,
                        const struct failover_report *r)
{
        return r->wall >= i->last_wall && instant_until(r->heard, i->last) <= silence_max(c, r);
}

bool failover_intruder_look(struct failover_intruder *i, const struct failover_config *c,
                            const struct failover_view *v, node_id node, bool is_self)
{
        const struct failover_report *r = &v->reports[node];
        bool was_certain = i->certain, was_unrelated = i->is_unrelated;

        if (is_self ? !is_ours(v, r) : !is_other(v, r, node)) {
                i->certain = i->suspected = false;
                return was_certain;
        }
        if (!i->suspected || (!i->certain && !is_repeated(i, c, r)))
                i->since = r->heard;
        i->last_wall = r->wall;
        i->last = r->heard;
        i->suspected = true;
        i->is_unrelated = is_unrelated(v, r) && (!was_certain || was_unrelated);
        i->certain |= is_self ||
                      instant_reached(
                              instant_after(i->since, confirmed_after(c, r, v->holder == node)),
                              r->heard);
        return i->certain && (!was_certain || i->is_unrelated != was_unrelated);
}
