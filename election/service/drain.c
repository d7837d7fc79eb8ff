/*
 * A node that is drained: each of its services gives itself away (see failover/), then the leadership
 * of the log goes, so that nobody has to miss us before another one is elected.
 */
#include <assert.h>

#include "election/node-internal.h"

enum {
        HAND_OVERS_MAX = 3, /* of the leadership: who does not take it then has a reason */
};

#define TAKEN_WITHIN (500 * USEC_PER_MSEC)
/* after all that time we are a member like any other again */
#define NOT_STOPPED (5 * USEC_PER_SEC)

/* Services look at their world anew, and the others hear whether we take something over. */
static void change(struct node *n, enum failover_drain drain)
{
        n->drain.drain = drain;
        for (size_t i = 0; i < n->config.n_services; i++) {
                n->services[i].looked_at = false;
                n->services[i].report_at = n->now;
        }
}

void node_drain_begin(struct node *n, const struct node_event *event)
{
        n->drain.id++;
        n->drain.spared = event->spared;
        n->drain.began = n->now;
        n->drain.until = instant_after(n->now, event->length);
        n->drain.ends_at = instant_after(n->drain.until, NOT_STOPPED);
        n->drain.hand_over_at = INSTANT_FOREVER;
        n->drain.n_handed_over = 0;
        n->drain.is_settled = false;
        change(n, event->drain);
}

enum failover_drain node_drain_of(const struct node *n, size_t service)
{
        static_assert(SERVICES_MAX <= 64, "a bit for each service");

        return n->drain.spared & UINT64_C(1) << service ? FAILOVER_DRAIN_NONE : n->drain.drain;
}

/* Whoever the lease was given to asks for it now, which a change of the leader would delay. */
static bool is_being_taken(const struct node *n, const struct failover_view *v)
{
        return v->lease == FAILOVER_LEASE_FREE && v->reserved_for != NODE_NOBODY &&
               v->reserved_for != n->config.self &&
               !instant_reached(instant_after(v->freed_at, TAKEN_WITHIN), n->now);
}

static bool would_stall_commits(const struct node *n, const struct node_service *s)
{
        return n->drain.drain == FAILOVER_DRAIN_STOP && raft_leader(n->raft) != NODE_NOBODY &&
               !instant_reached(
                       instant_earlier(instant_after(n->drain.began, FAILOVER_RELIEVED_WITHIN),
                                       n->drain.until),
                       n->now) &&
               failover_is_still_awaited(s->failover, &s->view);
}

/* Whether a service is away, or stays for a reason. Without a leader a lease cannot be given back. */
static bool is_settled(const struct node *n, const struct node_service *s)
{
        if (is_being_taken(n, &s->view))
                return false;
        if (!s->failover)
                return true;
        switch (failover_state(s->failover)) {
        case FAILOVER_STANDBY:
                return !would_stall_commits(n, s);
        case FAILOVER_CANDIDATE:
        case FAILOVER_FENCED:
                return true;
        case FAILOVER_MASTER:
                return failover_stays(s->failover)[0] != '\0';
        case FAILOVER_RELEASING:
                return raft_leader(n->raft) == NODE_NOBODY;
        case FAILOVER_CAMPAIGNING:
        case FAILOVER_PROMOTING:
        case FAILOVER_SWITCHING:
        case FAILOVER_RESTARTING:
        case FAILOVER_DEMOTING:
        case FAILOVER_SUSPENDED:
        case FAILOVER_STATES:
                return false;
        }
        return false;
}

/* Whether we lead and somebody could do so in our place at once. */
static bool can_resign(const struct node *n)
{
        const struct raft_members *members = raft_members(n->raft);

        if (!raft_is_ready(n->raft))
                return false;
        for (unsigned i = 0; i < members->n_voters; i++) {
                struct raft_peer_view peer = raft_peer_view(n->raft, members->voters[i]);

                if (members->voters[i] != n->config.self && peer.caught_up && !peer.is_silent)
                        return true;
        }
        return false;
}

void node_drain_resign(struct node *n)
{
        if (can_resign(n))
                node_feed_raft(n,
                               &(struct raft_event){ .type = RAFT_EVENT_TRANSFER, .now = n->now });
}

/* Returns whether there is nothing to do, or nothing that helps. */
static bool has_resigned(struct node *n)
{
        struct node_drain *d = &n->drain;

        if (!can_resign(n))
                return true;
        if (d->n_handed_over > 0 && !instant_reached(d->hand_over_at, n->now))
                return false;
        d->hand_over_at = instant_after(n->now, n->config.election_timeout);
        if (d->n_handed_over++ == HAND_OVERS_MAX)
                return true;
        node_drain_resign(n);
        return false;
}

void node_drain_look(struct node *n)
{
        if (n->drain.drain == FAILOVER_DRAIN_NONE)
                return;
        if (instant_reached(n->drain.ends_at, n->now)) {
                change(n, FAILOVER_DRAIN_NONE);
                return;
        }
        for (size_t i = 0; i < n->config.n_services; i++)
                if (node_drain_of(n, i) != FAILOVER_DRAIN_NONE && !is_settled(n, &n->services[i]))
                        return;
        if (!n->drain.is_settled && has_resigned(n)) {
                n->drain.is_settled = true;
                n->drain.hand_over_at = INSTANT_FOREVER;
        }
        if (n->drain.is_settled && n->drain.drain == FAILOVER_DRAIN_MOVE)
                change(n, FAILOVER_DRAIN_NONE);
}

struct instant node_drain_deadline(const struct node *n)
{
        if (n->drain.drain == FAILOVER_DRAIN_NONE)
                return INSTANT_FOREVER;
        return instant_earlier(n->drain.ends_at, n->drain.hand_over_at);
}

struct node_drain_view node_drain_view(const struct node *n)
{
        return (struct node_drain_view){ .drain = n->drain.drain,
                                         .spared = n->drain.spared,
                                         .id = n->drain.id,
                                         .is_settled = n->drain.is_settled };
}
