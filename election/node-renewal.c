/*
 * The holder's side of direct renewals: it sends each renewal to all members, and the lease is
 * extended when a majority of the voters has confirmed it. Neither a disk nor the leader is needed.
 */
#include <assert.h>
#include <string.h>

#include "election/node-internal.h"

struct instant node_renewal_confirmed(const struct node *n, const struct node_holder *h)
{
        const struct raft_members *m = raft_members(n->raft);
        struct instant newest = INSTANT_NEVER;

        for (unsigned i = 0; i < m->n_voters; i++) {
                struct instant stamp = h->confirmed[m->voters[i]];
                unsigned count = 0;

                for (unsigned k = 0; k < m->n_voters; k++)
                        count += instant_reached(stamp, h->confirmed[m->voters[k]]);
                if (count >= node_quorum(n))
                        newest = instant_later(newest, stamp);
        }
        return newest;
}

static void renewal_at(const struct node_service *s, struct instant stamp,
                       struct store_renewal *ret)
{
        node_lease_renewal(s, ret);
        ret->sequence = stamp.usec;
}

/*
 * Our own promise waits for the first answer. A holder that is cut off would otherwise keep
 * promises that nobody needs, and delay the expiry with them when it is back.
 */
static void count(struct node *n, size_t service, node_id from, struct instant stamp)
{
        struct node_holder *h = &n->services[service].holder;
        node_id self = n->config.self;
        struct store_renewal renewal;
        struct instant confirmed;

        assert(instant_reached(stamp, n->now));
        if (from != self)
                h->confirmed[from] = instant_later(h->confirmed[from], stamp);
        renewal_at(&n->services[service], stamp, &renewal);
        if (node_promise_make(n, &renewal))
                h->confirmed[self] = instant_later(h->confirmed[self], stamp);
        confirmed = node_renewal_confirmed(n, h);
        if (confirmed.usec != INSTANT_NEVER.usec)
                node_lease_confirmed(n, service, confirmed);
}

void node_renewal_add(struct node *n, size_t service)
{
        struct store_renewal renewal;

        assert(n->services[service].holder.old_incarnation == 0); /* rule L10 */
        renewal_at(&n->services[service], n->now, &renewal);
        node_promise_put(&n->renewals, &renewal);
        node_rest_travel_along(n, service);
        if (node_quorum(n) == 1)
                count(n, service, n->config.self, n->now);
}

void node_renewal_send(struct node *n)
{
        if (n->renewals.n == 0)
                return;
        for (unsigned i = 0; i < n->members.n; i++) {
                node_id to = n->members.list[i].id;

                if (to == n->config.self)
                        continue;
                buffer_put(node_send_extension(n, to, NODE_EXTENSION_RENEW), n->renewals.bytes,
                           n->renewals.n);
                node_send_end(n);
        }
        buffer_clear(&n->renewals);
        node_rest_renewing(n);
}

/* Returns n_services if no service is held under @epoch. */
static size_t service_of(const struct node *n, uint64_t epoch)
{
        size_t i = 0;

        while (i < n->config.n_services && (epoch == 0 || n->services[i].holder.epoch != epoch))
                i++;
        return i;
}

void node_renewal_answered(struct node *n, node_id from, struct reader *r)
{
        if (reader_get_u64(r) != n->voters_digest) /* rule D5 */
                return;
        while (!r->failed && r->n > 0) {
                size_t service = service_of(n, reader_get_u64(r));
                struct instant stamp = { reader_get_u64(r) };

                if (service == n->config.n_services)
                        continue;
                if (!instant_reached(stamp, n->now))
                        r->failed = true;
                if (!r->failed)
                        count(n, service, from, stamp);
        }
}

void node_renewal_members_changed(struct node *n)
{
        uint64_t digest = members_voters_digest(&n->members);

        if (digest == n->voters_digest)
                return;
        n->voters_digest = digest;
        for (size_t i = 0; i < n->config.n_services; i++)
                memset(n->services[i].holder.confirmed, 0, sizeof(n->services[i].holder.confirmed));
}
