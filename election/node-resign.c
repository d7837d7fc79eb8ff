/*
 * A member that stops or is drained hands over the leadership of the log, so that nobody has to
 * miss it before another one is elected. In a drain, the services go first.
 */
#include "election/node-internal.h"

enum {
        HAND_OVERS_MAX = 3, /* of the leadership: who does not take it then has a reason */
};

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

void node_resign(struct node *n)
{
        if (can_resign(n))
                node_feed_raft(n,
                               &(struct raft_event){ .type = RAFT_EVENT_TRANSFER, .now = n->now });
}

/* Returns whether there is nothing to do, or nothing that helps. */
static bool has_resigned(struct node *n)
{
        struct node_resignation *r = &n->resignation;

        if (!can_resign(n))
                return true;
        if (r->n_tries > 0 && !instant_reached(r->again, n->now))
                return false;
        r->again = instant_after(n->now, node_election_timeout(n));
        if (r->n_tries++ == HAND_OVERS_MAX)
                return true;
        node_resign(n);
        return false;
}

void node_resign_look(struct node *n)
{
        bool is_due = service_drain_look(n->services);

        if (is_due && !has_resigned(n))
                return;
        n->resignation.n_tries = 0; /* also if a service is busy again, or the drain is over */
        if (is_due)
                service_drain_settle(n->services);
}

struct instant node_resign_deadline(const struct node *n)
{
        return n->resignation.n_tries == 0 ? INSTANT_FOREVER : n->resignation.again;
}
