/*
 * The path that a failover would take: whether a standby could get its lease through a leader and
 * a quorum without the master. It informs people; no decision uses it.
 */
#include <inttypes.h>

#include "election/base/words.h"
#include "election/node-internal.h"

struct path {
        const struct node *n;
        const struct failover_voters *voters;
        node_id master;
        usec_t ttl;
        char *obstacle; /* the first one that was found; FAILOVER_REASON_SIZE bytes */
};

__attribute__((format(printf, 2, 3))) static bool blocked(const struct path *p, const char *format,
                                                          ...)
{
        va_list ap;

        va_start(ap, format);
        if (p->obstacle[0] == '\0')
                words_vprint(p->obstacle, FAILOVER_REASON_SIZE, format, ap);
        va_end(ap);
        return false;
}

static bool can_vote(const struct path *p, node_id id)
{
        const char *name = p->n->names[id];

        if (id == p->master || !p->voters->is_up[id])
                return false;
        if (node_disk_hangs(p->n, id))
                return blocked(p, "failoverd's disk on %s hangs; repair it", name);
        if (node_link_lags(p->n, id))
                return blocked(p,
                               "%s is behind in the cluster's log; if this lasts, read its journal",
                               name);
        return true;
}

static bool is_linked(const struct path *p, node_id a, node_id b)
{
        struct node_link_view link = node_link_view(p->n, a, b);
        const char *one = p->n->names[a], *other = p->n->names[b];

        switch (link.state) {
        case NODE_LINK_DOWN:
                return blocked(p, "%s and %s cannot reach each other; repair that link", one,
                               other);
        case NODE_LINK_DROPS_LARGE:
                return blocked(
                        p, "large packets are lost between %s and %s; check the MTU of that path",
                        one, other);
        case NODE_LINK_UNPROBED:
                return blocked(p, "the link between %s and %s is still being tested", one, other);
        case NODE_LINK_UNKNOWN:
        case NODE_LINK_UP:
                break;
        }
        if (link.slow_trip <= p->ttl / NODE_TRIPS_PER_TTL)
                return true;
        return blocked(p,
                       "round trips between %s and %s take up to %" PRIu64
                       " ms, more than a fifth of the TTL; raise ttl, or repair that link",
                       one, other, link.slow_trip / USEC_PER_MSEC);
}

static bool has_quorum(const struct path *p, node_id leader)
{
        unsigned count = 0;

        for (unsigned id = 1; id <= MEMBERS_MAX; id++)
                count += can_vote(p, (node_id)id) && is_linked(p, leader, (node_id)id);
        return count >= p->voters->quorum;
}

static bool can_lead(const struct path *p, node_id id)
{
        return can_vote(p, id) && has_quorum(p, id);
}

static node_set candidates_missed_by(const struct path *p, node_id leader)
{
        const struct members *all = &p->n->members;
        node_set missed = 0;

        for (const struct member *m = all->list; m < all->list + all->n; m++)
                if (m->kind == MEMBER_FULL && m->id != p->master &&
                    !node_link_works(p->n, leader, m->id))
                        missed |= node_set_of(m->id);
        return missed;
}

/* See node-leader.c. It can hand over only to a voter that it reaches. */
static bool would_give_way(const struct path *p, node_id leader)
{
        unsigned n_missed = node_set_count(candidates_missed_by(p, leader));

        for (node_id id = 1; id <= (node_id)MEMBERS_MAX; id++)
                if (can_lead(p, id) && node_link_works(p->n, leader, id) &&
                    node_set_count(candidates_missed_by(p, id)) < n_missed)
                        return true;
        return false;
}

/* Unlike can_lead(), this counts voters that we cannot vouch for, such as those that we do not hear. */
static bool might_be_elected(const struct path *p, node_id id)
{
        const struct raft_members *m = raft_members(p->n->raft);
        unsigned count = 0;

        for (unsigned i = 0; i < m->n_voters; i++)
                count += m->voters[i] != p->master && node_link_works(p->n, id, m->voters[i]);
        return id != p->master && raft_is_voter(m, id) && count >= p->voters->quorum;
}

/* A candidate that the next leader does not reach never learns that the lease is free. */
static node_set find_left_out(const struct path *p)
{
        node_set set = 0;

        for (node_id id = 1; id <= (node_id)MEMBERS_MAX; id++)
                if (might_be_elected(p, id) && !would_give_way(p, id))
                        set |= candidates_missed_by(p, id);
        return set;
}

/* The standby itself is tried first, so that the obstacle is one of its own. */
static bool is_open(const struct path *p, node_id standby)
{
        if (can_lead(p, standby))
                return true;
        for (unsigned id = 1; id <= MEMBERS_MAX; id++)
                if (can_vote(p, (node_id)id) && is_linked(p, standby, (node_id)id) &&
                    has_quorum(p, (node_id)id))
                        return true;
        return false;
}

/* A report comes directly, or is passed on by one member. */
static bool gets_reports(const struct path *p, node_id standby, node_id from)
{
        for (unsigned i = 0; i < p->n->members.n; i++) {
                node_id via = p->n->members.list[i].id;

                if (via != p->master && node_link_works(p->n, from, via) &&
                    node_link_works(p->n, via, standby))
                        return true;
        }
        return false;
}

void node_foresee(const struct node *n, size_t service, struct instant now,
                  const struct failover_voters *voters, struct failover_prospect *ret)
{
        const struct node_service_config *c = service_config(n->services, service);
        const struct store_lease *l = store_lease(n->store, c->name);
        struct failover_voters judged = *voters;
        char unused[FAILOVER_REASON_SIZE] = "";
        node_set left_out = 0;

        if (l && !n->config.has_etcd)
                left_out = find_left_out(&(struct path){ n, voters, l->holder, c->ttl, unused });
        for (unsigned i = 0; l && i < c->failover.n_members; i++) {
                node_id id = c->failover.members[i];
                const struct path p = { n, voters, l->holder, c->ttl, judged.obstacles[id] };

                if (!n->config.has_etcd && is_open(&p, id))
                        p.obstacle[0] = '\0';
                /* Its reports may be passed on, but not whether it can write to etcd. */
                if (n->config.has_etcd && id != n->config.self && !node_hears(n, id))
                        (void)blocked(&p,
                                      "%s does not hear %s, so cannot tell whether it reaches etcd",
                                      n->names[n->config.self], n->names[id]);
                if (node_set_has(left_out, id))
                        (void)blocked(&p, "the next leader may not reach %s; repair its links",
                                      n->names[id]);
                for (unsigned k = 0; k < c->failover.n_members; k++)
                        if (!gets_reports(&p, id, c->failover.members[k]))
                                judged.unheard[id] |= node_set_of(c->failover.members[k]);
        }
        service_foresee(n->services, service, now, &judged, ret);
}
