/*
 * How the holder's renewals travel. A direct renewal goes to all members, and the lease is extended
 * when a majority of the voters has confirmed it: neither a disk nor the leader is needed. A renewal
 * goes into the log when that is not possible, or not enough.
 */
#include <assert.h>
#include <string.h>

#include "election/node-internal.h"

/* Rule E7: the other members that can expire a lease in etcd. */
static node_set rivals(const struct node *n, node_set non_expiring)
{
        node_set set = 0;

        for (unsigned i = 0; i < n->members.n; i++)
                if (n->members.list[i].kind == MEMBER_FULL)
                        set |= node_set_of(n->members.list[i].id);
        return set & (node_set) ~(non_expiring | node_set_of(n->config.self));
}

static struct instant confirmed_by_all(const struct node *n, const struct instant *stamps,
                                       node_set others)
{
        struct instant oldest = stamps[n->config.self];

        for (unsigned id = 1; id <= MEMBERS_MAX; id++)
                if (node_set_has(others, (node_id)id))
                        oldest = instant_earlier(oldest, stamps[id]);
        return oldest;
}

/* Rule D1. */
static struct instant confirmed_by_majority(const struct node *n, const struct instant *stamps)
{
        const struct raft_members *m = raft_members(n->raft);
        struct instant newest = INSTANT_NEVER;

        for (unsigned i = 0; i < m->n_voters; i++) {
                struct instant stamp = stamps[m->voters[i]];
                unsigned count = 0;

                for (unsigned k = 0; k < m->n_voters; k++)
                        count += instant_reached(stamp, stamps[m->voters[k]]);
                if (count >= node_quorum(n))
                        newest = instant_later(newest, stamp);
        }
        return newest;
}

/* The newest stamp that enough members have reached, or INSTANT_NEVER. @stamps is by id. */
static struct instant reached_by_enough(const struct node *n, const struct instant *stamps,
                                        node_set non_expiring)
{
        return n->config.has_etcd ? confirmed_by_all(n, stamps, rivals(n, non_expiring))
                                  : confirmed_by_majority(n, stamps);
}

static struct instant newest_confirmed(const struct node *n, size_t service, node_set non_expiring)
{
        return reached_by_enough(n, n->renewals.services[service].confirmed, non_expiring);
}

bool node_renewal_is_confirmed(const struct node *n, size_t service, struct instant since)
{
        return instant_reached(
                since, newest_confirmed(n, service, service_non_expiring(n->services, service)));
}

struct confirmation {
        node_id from;
        struct instant stamp;
        uint64_t tally; /* 0: it has sent none */
};

static void take(struct node_renewed *h, struct confirmation c, bool is_valid)
{
        h->confirmed[c.from] = instant_later(h->confirmed[c.from], c.stamp);
        if (is_valid)
                h->tally[c.from] = c.tally;
        h->doubters &= (node_set)~node_set_of(c.from);
        if (c.tally != 0 && c.tally == h->tally[c.from])
                h->vouched[c.from] = instant_later(h->vouched[c.from], c.stamp);
        else
                h->doubters |= node_set_of(c.from);
}

/*
 * Rule D9: the newest stamp that may revive a lease, or INSTANT_NEVER. Too few members have agreed to
 * an expiry since the lease was valid, so there has been no other master.
 */
static struct instant newest_vouched(const struct node *n, size_t service)
{
        if (!node_may_continue(n, service))
                return INSTANT_NEVER;
        return reached_by_enough(n, n->renewals.services[service].vouched,
                                 service_non_expiring(n->services, service));
}

/* A suspended master that too few members can vouch for would only hold its successor back. */
static bool is_answered_by_enough(const struct node *n, size_t service)
{
        struct instant answers[MEMBERS_MAX + 1] = { 0 };

        for (unsigned id = 1; id <= MEMBERS_MAX; id++)
                if (node_link_answers(n, (node_id)id) &&
                    !node_set_has(n->renewals.services[service].doubters, (node_id)id))
                        answers[id] = n->now;
        return instant_reached(
                n->now, reached_by_enough(n, answers, service_non_expiring(n->services, service)));
}

/*
 * Our own promise waits for the first answer. A holder that is cut off would otherwise keep
 * promises that nobody needs, and delay the expiry with them when it is back.
 */
static void count(struct node *n, size_t service, struct confirmation c)
{
        struct node_renewed *h = &n->renewals.services[service];
        const struct confirmation own = { n->config.self, c.stamp, n->inquiry.tally };
        bool is_valid = service_lease_is_confirmable(n->services, service);
        struct store_renewal renewal;
        struct instant confirmed;

        assert(instant_reached(c.stamp, n->now));
        if (c.from != own.from)
                take(h, c, is_valid);
        service_lease_renewal(n->services, service, &renewal);
        renewal.sequence = c.stamp.usec;
        if (node_promise_make(n, &renewal))
                take(h, own, is_valid);
        if (is_valid)
                confirmed = newest_confirmed(n, service,
                                             service_non_expiring(n->services, service));
        else
                confirmed = newest_vouched(n, service);
        if (confirmed.usec != INSTANT_NEVER.usec)
                service_lease_confirmed(n->services, service, confirmed);
}

static void add_direct(struct node *n, const struct service_renewal *r)
{
        struct store_renewal renewal = r->record;

        assert(r->old_incarnation == 0 || n->config.has_etcd); /* rules L10 and E11 */
        renewal.sequence = n->now.usec;
        if (r->old_incarnation != 0 && n->renewals.adopted.n == 0)
                buffer_put_u64(&n->renewals.adopted, n->config.incarnation);
        node_promise_put(r->old_incarnation ? &n->renewals.adopted : &n->renewals.direct, &renewal);
        node_rest_travel_along(n, r->service);
        if (n->config.has_etcd ? rivals(n, service_non_expiring(n->services, r->service)) == 0
                               : node_quorum(n) == 1)
                count(n, r->service,
                      (struct confirmation){ .from = n->config.self, .stamp = n->now });
}

static void send_direct(struct node *n, struct buffer *direct, enum node_extension extension)
{
        if (direct->n == 0)
                return;
        for (unsigned i = 0; i < n->members.n; i++) {
                node_id to = n->members.list[i].id;

                if (to == n->config.self)
                        continue;
                buffer_put(node_send_extension(n, to, extension), direct->bytes, direct->n);
                node_send_end(n);
        }
        buffer_clear(direct);
        node_rest_renewing(n);
}

bool node_renewal_is_position_logged(const struct node *n, const struct store_renewal *renewal)
{
        const struct store_lease *l = store_lease(n->store, renewal->service);

        return renewal->n_position == 0 ||
               (l && l->n_position == renewal->n_position &&
                memcmp(l->position, renewal->position, l->n_position) == 0);
}

/* Whether the previous direct renewal has found no majority, or has missed a non-expiring member. */
static bool is_unconfirmed(const struct node *n, const struct service_renewal *r)
{
        struct instant confirmed = newest_confirmed(n, r->service, 0);

        return instant_reached(instant_after(confirmed, 2 * r->interval), n->now);
}

/* In etcd, other entries are no sign of this holder's life (rule T5). */
static bool log_is_idle(const struct node *n, size_t service)
{
        struct instant last = instant_later(n->writes.begun_at, n->renewals.logged_at);

        if (n->config.has_etcd)
                last = n->renewals.services[service].logged_at;
        return instant_reached(instant_after(last, NODE_IDLE_LOG_INTERVAL), n->now);
}

/* With etcd, a new member waits for a logged renewal (rule E7). */
static bool is_older_than_member_list(const struct node *n, const struct service_renewal *r)
{
        const struct store_lease *l = store_lease(n->store, r->record.service);

        return l && l->renewed < n->members.index;
}

/* Whether a direct renewal is logged too. Only the log keeps a position over a power failure. */
static bool needs_entry(const struct node *n, const struct service_renewal *r)
{
        bool has_new_status = instant_reached(n->renewals.services[r->service].logged_at,
                                              r->position_at);

        if (!r->may_confirm || r->old_incarnation != 0 ||
            (n->config.has_etcd && is_older_than_member_list(n, r)))
                return true;
        return !node_presence_of_all(n) || is_unconfirmed(n, r) || log_is_idle(n, r->service) ||
               r->must_store || (has_new_status && !node_renewal_is_position_logged(n, &r->record));
}

/* Whether @r can travel with what is in @c: one entry names one earlier process. */
static bool fits_into(const struct store_command *c, const struct service_renewal *r)
{
        return c->n == 0 || r->old_incarnation == 0 || c->old_incarnation == 0 ||
               r->old_incarnation == c->old_incarnation;
}

static void propose_entry(struct node *n)
{
        struct store_command *c = &n->renewals.entry;

        if (c->n > 0)
                node_propose(n, c);
        c->n = 0;
        c->old_incarnation = 0;
}

/* An adopted lease names its old process. Returns the sequence of the entry. */
static uint64_t add_to_entry(struct node *n, const struct service_renewal *r)
{
        struct store_command *c = &n->renewals.entry;

        if (!fits_into(c, r))
                propose_entry(n);
        if (c->n == 0)
                c->origin = node_origin(n);
        if (r->old_incarnation != 0)
                c->old_incarnation = r->old_incarnation;
        assert(c->n < n->config.n_services);
        c->renewals[c->n] = r->record;
        c->renewals[c->n++].sequence = c->origin.sequence;
        n->renewals.services[r->service].logged_at = n->renewals.logged_at = n->now;
        return c->origin.sequence;
}

uint64_t node_renewal_add(struct node *n, const struct service_renewal *r)
{
        bool is_direct = (n->config.has_etcd ||
                          (r->old_incarnation == 0 && node_renews_directly(n))) &&
                         (r->may_confirm || is_answered_by_enough(n, r->service));
        bool is_logged = !is_direct || needs_entry(n, r);

        if (is_direct)
                add_direct(n, r);
        return is_logged && node_is_connected(n) ? add_to_entry(n, r) : 0;
}

/* All leases of this node that are due travel in one message to each member, and in one entry. */
void node_renewal_look(struct node *n)
{
        service_lease_renew(n->services);
        send_direct(n, &n->renewals.direct, NODE_EXTENSION_RENEW);
        send_direct(n, &n->renewals.adopted, NODE_EXTENSION_RENEW_ADOPTED);
        propose_entry(n);
}

/* Returns n_services if no service is held under @epoch. */
static size_t service_of(const struct node *n, uint64_t epoch)
{
        size_t i = 0;

        while (i < n->config.n_services &&
               (epoch == 0 || service_lease_epoch(n->services, i) != epoch))
                i++;
        return i;
}

void node_renewal_answered(struct node *n, node_id from, struct reader *r)
{
        struct confirmation c = { .from = from };

        if (reader_get_u64(r) != n->voters_digest) /* rule D5 */
                return;
        while (!r->failed && r->n > 0) {
                uint64_t epoch = reader_get_u64(r), value = reader_get_u64(r);
                size_t service = service_of(n, epoch);

                if (epoch == 0)
                        c.tally = value;
                if (service == n->config.n_services)
                        continue;
                c.stamp.usec = value;
                if (!instant_reached(c.stamp, n->now))
                        r->failed = true;
                if (!r->failed && instant_reached(n->started, c.stamp)) /* rule L2 */
                        count(n, service, c);
        }
}

void node_renewal_forget(struct node *n, size_t service)
{
        struct node_renewed *h = &n->renewals.services[service];

        *h = (struct node_renewed){ .logged_at = h->logged_at };
}

void node_renewal_members_changed(struct node *n)
{
        uint64_t digest = members_voters_digest(&n->members);

        if (digest == n->voters_digest)
                return;
        n->voters_digest = digest;
        for (size_t i = 0; i < n->config.n_services; i++)
                node_renewal_forget(n, i);
}
