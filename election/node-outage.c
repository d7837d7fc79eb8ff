/*
 * Tells an outage of the quorum from a mere election. After an outage, suspended masters get time
 * to answer before their leases expire: rule S6 in docs/design/gate.md.
 */
#include "election/node-internal.h"

/* A connection between members takes up to two seconds to come back. */
#define GRACE (3 * USEC_PER_SEC)

#define SILENCE (3 * USEC_PER_SEC) /* members announce themselves every second */

/* In a mere election, the candidates are heard more often than once in so many timeouts. */
enum { OUTAGE_TIMEOUTS = 3 };

void node_outage_heard(struct node *n, node_id from)
{
        n->contact.heard[from] = n->now;
        service_hint_heard(n->services, from);
}

bool node_hears(const struct node *n, node_id id)
{
        struct instant heard = n->contact.heard[id];

        return heard.usec != INSTANT_NEVER.usec &&
               !instant_reached(instant_after(heard, SILENCE), n->now);
}

/* The latest time since which a majority of the voters was heard. */
static struct instant majority_heard(const struct node *n)
{
        const struct raft_members *m = raft_members(n->raft);
        const struct instant *heard = n->contact.heard;
        struct instant latest = INSTANT_NEVER;

        for (unsigned i = 0; i < m->n_voters; i++) {
                struct instant since = heard[m->voters[i]];
                unsigned count = 0;

                for (unsigned k = 0; k < m->n_voters; k++)
                        count += m->voters[k] == n->config.self ||
                                 instant_reached(since, heard[m->voters[k]]);
                if (count >= node_quorum(n))
                        latest = instant_later(latest, since);
        }
        return latest;
}

void node_outage_look(struct node *n)
{
        struct node_contact *c = &n->contact;
        usec_t timeout = n->config.election_timeout;
        bool is_lost = !node_is_connected(n);
        struct instant last = is_lost ? instant_later(majority_heard(n), c->last) : n->now;

        /* Even after a brief outage, the master may wait for a request to etcd to time out. */
        if (c->is_lost && c->last.usec != INSTANT_NEVER.usec &&
            (instant_until(last, c->last) >
                     OUTAGE_TIMEOUTS * timeout + node_link_slack_max(n, NODE_SET_ALL) ||
             (n->config.has_etcd && !is_lost)))
                service_store_recovered(
                        n->services, instant_after(n->now, GRACE + 2 * node_election_timeout(n)));
        c->last = last;
        c->is_lost = is_lost;
}
