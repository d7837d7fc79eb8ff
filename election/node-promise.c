/*
 * A member's side of direct renewals. A member that confirms a renewal promises to append no expiry
 * of that lease for a TTL. The promise is kept in memory only. The rules D1 to D8 and the argument
 * for them are in docs/design/renewals.md.
 */
#include <assert.h>
#include <string.h>

#include "election/node-internal.h"

enum {
        SILENCE_PART_OF_TTL = 4, /* longer than any interval between renewals */
        RELAYS_PER_TTL = 8,
};

void node_promise_put(struct buffer *b, const struct store_renewal *renewal)
{
        buffer_put_string(b, renewal->service);
        buffer_put_u64(b, renewal->epoch);
        buffer_put_u64(b, renewal->sequence);
        buffer_put_blob(b, renewal->position, renewal->n_position);
}

static bool get_renewal(struct reader *r, struct store_renewal *ret)
{
        const uint8_t *position;

        reader_get_string(r, ret->service, sizeof(ret->service));
        ret->epoch = reader_get_u64(r);
        ret->sequence = reader_get_u64(r);
        ret->ttl = ret->ttl_after = 0;
        position = reader_get_blob(r, &ret->n_position);
        if (r->failed || ret->n_position > STORE_POSITION_MAX || ret->epoch == 0 ||
            !name_is_valid(ret->service)) {
                r->failed = true;
                return false;
        }
        if (ret->n_position > 0)
                memcpy(ret->position, position, ret->n_position);
        return true;
}

static struct node_promise *find(const struct node *n, const char *service)
{
        for (size_t i = 0; i < n->promises.n; i++)
                if (strcmp(n->promises.list[i].renewal.service, service) == 0)
                        return &n->promises.list[i];
        return NULL;
}

/* A grant that this member has not applied yet counts as held. */
static enum store_lease_state state_of(const struct node *n, const char *service, uint64_t epoch)
{
        const struct store_lease *l = store_lease(n->store, service);

        if (epoch > n->index_applied)
                return STORE_LEASE_HELD;
        return l && l->epoch == epoch ? l->state : STORE_LEASE_FREE;
}

static struct node_promise *find_unused(struct node *n)
{
        if (n->promises.n < SERVICES_MAX)
                return &n->promises.list[n->promises.n++];
        for (struct node_promise *p = n->promises.list; p < n->promises.list + SERVICES_MAX; p++)
                if (state_of(n, p->renewal.service, p->renewal.epoch) == STORE_LEASE_FREE)
                        return p;
        return NULL;
}

/* Whether the log has something else in the place of that grant, after a fork in etcd (rule E5). */
static bool is_lost(const struct node *n, const struct store_renewal *renewal)
{
        const struct store_lease *l = store_lease(n->store, renewal->service);

        return l && l->epoch < renewal->epoch && renewal->epoch <= n->index_applied;
}

/* Returns NULL if a later epoch is known, or if the table is full. */
static struct node_promise *find_or_add(struct node *n, const char *service, uint64_t epoch)
{
        struct node_promise *p = find(n, service);

        if (!p) {
                p = find_unused(n);
                if (!p)
                        return NULL;
                *p = (struct node_promise){ 0 };
                memcpy(p->renewal.service, service, strlen(service) + 1);
        }
        /* Only a committed grant is ever named, so the earlier epoch is over. Its position stays. */
        if (epoch > p->renewal.epoch || is_lost(n, &p->renewal)) {
                p->renewal.epoch = epoch;
                p->renewal.sequence = 0;
                p->noted = p->withheld_until = INSTANT_NEVER;
                p->index_searched = 0;
        }
        return p->renewal.epoch == epoch ? p : NULL;
}

/* Rule D2. An entry's index and term identify the log up to it, so no part is searched twice. */
static bool has_expiry(const struct node *n, struct node_promise *p)
{
        const struct raft_entry *searched = raft_entry_at(n->raft, p->index_searched);
        const struct raft_entry *last = raft_entry_at(n->raft, raft_index_last(n->raft));
        bool is_same_log = searched && searched->term == p->term_searched;

        if (node_expiry_is_pending(n, p->renewal.epoch, is_same_log ? p->index_searched : 0))
                return true;
        p->index_searched = last ? last->index : 0;
        p->term_searched = last ? last->term : 0;
        return false;
}

static void note_position(struct node *n, struct node_promise *p,
                          const struct store_renewal *renewal)
{
        if (p->renewal.n_position == renewal->n_position &&
            memcmp(p->renewal.position, renewal->position, renewal->n_position) == 0)
                return;
        memcpy(p->renewal.position, renewal->position, renewal->n_position);
        p->renewal.n_position = renewal->n_position;
        if (!p->is_unlogged)
                p->unlogged_since = n->now;
        p->is_unlogged = !node_renewal_is_position_logged(n, renewal);
        p->index_unlogged = n->index_applied;
}

void node_promise_recall(struct node *n, const struct store_renewal *renewal, uint64_t index)
{
        struct node_promise *p = find_or_add(n, renewal->service, renewal->epoch);

        if (!p)
                return;
        p->renewal = *renewal;
        p->is_unlogged = true;
        p->index_unlogged = index;
}

static void note(struct node *n, struct node_promise *p, const struct store_renewal *renewal)
{
        assert(renewal->epoch == p->renewal.epoch && instant_reached(p->noted, n->now));
        p->noted = n->now;
        p->renewal.sequence = renewal->sequence;
        if (renewal->n_position > 0)
                note_position(n, p, renewal);
        store_lease_note(n->store, renewal->service, renewal->epoch, p->noted);
        service_lease_event(n->services,
                            &(struct service_lease_event){ .result = SERVICE_LEASE_NOTED,
                                                           .service = renewal->service,
                                                           .epoch = renewal->epoch });
}

/*
 * Rule E7: with etcd, a confirmation also says that we know of no later grant. One of our own, which
 * the log has lost, counts for as long as we can act on it.
 */
static bool knows_as_last(const struct node *n, const struct store_renewal *renewal)
{
        size_t service = service_find(n->services, renewal->service);

        return renewal->epoch <= n->index_applied && n->index_applied == raft_index_last(n->raft) &&
               (service == n->config.n_services || service_lease_is_spent(n->services, service) ||
                service_lease_epoch(n->services, service) <= renewal->epoch);
}

bool node_promise_make(struct node *n, const struct store_renewal *renewal)
{
        struct node_promise *p;

        if (state_of(n, renewal->service, renewal->epoch) != STORE_LEASE_HELD ||
            (n->config.has_etcd && !knows_as_last(n, renewal)))
                return false;
        p = find_or_add(n, renewal->service, renewal->epoch);
        if (!p || !instant_reached(p->withheld_until, n->now) || has_expiry(n, p))
                return false;
        /* The note of a later stamp covers an earlier stamp too. */
        if (renewal->sequence > p->renewal.sequence)
                note(n, p, renewal);
        return true;
}

static void send_relay(struct node *n, node_id to, const struct store_renewal *renewal)
{
        node_promise_put(node_send_extension(n, to, NODE_EXTENSION_RELAY), renewal);
        node_send_end(n);
}

static bool misses_renewals(const struct node *n, const char *service)
{
        const struct store_lease *l = store_lease(n->store, service);

        return l && l->state == STORE_LEASE_HELD &&
               instant_reached(instant_after(l->noted, l->ttl / SILENCE_PART_OF_TTL), n->now);
}

/*
 * To members that may be about to take the holder for dead: all of them after a silence, and at any
 * time those that do not answer the leader, because they cannot ask for a relay.
 */
static void pass_on(struct node *n, node_id holder, const struct store_renewal *renewal,
                    bool ends_silence)
{
        for (unsigned i = 0; i < n->members.n; i++) {
                node_id id = n->members.list[i].id;

                if (id == n->config.self || id == holder)
                        continue;
                if (ends_silence || (node_is_leader(n) && raft_peer_view(n->raft, id).is_silent))
                        send_relay(n, id, renewal);
        }
}

/* Pairs of an epoch and a stamp follow. The tally has the epoch 0, which earlier versions skip. */
static struct buffer *begin_confirmation(struct node *n, node_id holder)
{
        struct buffer *b = node_send_extension(n, holder, NODE_EXTENSION_CONFIRM);

        buffer_put_u64(b, n->voters_digest);
        buffer_put_u64(b, 0);
        buffer_put_u64(b, n->inquiry.tally);
        return b;
}

bool node_promise_bars(const struct node *n, const char *service)
{
        const struct node_promise *p = find(n, service);
        const struct store_lease *l = store_lease(n->store, service);

        return p && !instant_reached(p->barred_until, n->now) &&
               !(l && l->incarnation == p->adopter);
}

/* Rule E11: a RELEASE by the holder's earlier process may still be on its way to etcd. */
static void bar(struct node *n, const struct store_renewal *renewal, uint64_t adopter)
{
        struct node_promise *p = find(n, renewal->service);

        p->barred_until = instant_after(n->now, store_lease(n->store, renewal->service)->ttl);
        if (renewal->sequence == p->renewal.sequence) /* it is the newest */
                p->adopter = adopter;
}

void node_promise_asked(struct node *n, node_id from, struct reader *r, bool is_adopted)
{
        uint64_t adopter = is_adopted ? reader_get_u64(r) : 0;
        struct store_renewal renewal;
        struct reader again = *r;
        struct buffer *b = NULL;
        bool ends_silence = false;

        if (n->presences[from].has_etcd != n->config.has_etcd) /* rule E8 */
                return;
        while (r->n > 0 && get_renewal(r, &renewal)) {
                ends_silence = ends_silence || misses_renewals(n, renewal.service);
                if ((is_adopted && !n->config.has_etcd) || !node_promise_make(n, &renewal))
                        continue;
                if (is_adopted)
                        bar(n, &renewal, adopter);
                if (!b)
                        b = begin_confirmation(n, from);
                buffer_put_u64(b, renewal.epoch);
                buffer_put_u64(b, renewal.sequence);
        }
        if (!b)
                return;
        node_send_end(n);
        while (again.n > 0 && get_renewal(&again, &renewal)) {
                node_rest_travel_along(n, service_find(n->services, renewal.service));
                pass_on(n, from, &renewal, ends_silence);
                node_pledge_answer(n, from, &renewal);
        }
        node_rest_renewing(n);
}

void node_promise_withhold(struct node *n, const struct store_expiry *e)
{
        struct node_promise *p = find(n, e->name);

        /* The leader sends the entry again within this time. */
        if (p && p->renewal.epoch == e->epoch)
                p->withheld_until = instant_after(n->now, node_election_timeout(n));
}

struct instant node_promise_noted(const struct node *n, const char *service, uint64_t epoch)
{
        const struct node_promise *p = find(n, service);

        if (!p || p->renewal.epoch != epoch)
                return n->promises.since;
        return instant_later(p->noted, n->promises.since);
}

uint64_t node_promise_stamp(const struct node *n, const struct store_expiry *e)
{
        const struct node_promise *p = e->kind == STORE_LEASE_MASTER ? find(n, e->name) : NULL;

        return p && p->renewal.epoch == e->epoch ? p->renewal.sequence : 0;
}

void node_promise_assume_all(struct node *n)
{
        const struct store_lease *l;

        n->promises.since = n->now;
        for (size_t i = 0; (l = store_lease_at(n->store, i)) != NULL; i++)
                store_lease_note(n->store, l->service, l->epoch, n->now);
}

/* An entry can be applied long after it was sent, such as at the end of an outage of the store. */
static bool is_ahead_of_log(const struct node_promise *p, const struct store_lease *l)
{
        struct failover_position direct, logged;

        if (p->index_unlogged < l->epoch || /* it may be an earlier master's */
            !position_recall(p->renewal.position, p->renewal.n_position, &direct))
                return false;
        return !position_recall(l->position, l->n_position, &logged) ||
               position_order(&direct, &logged) > 0;
}

/* If only the log brings renewals any more, the position of the last direct one is outdated. */
static void forget_old_position(struct node *n, const char *service)
{
        const struct store_lease *l = store_lease(n->store, service);
        struct node_promise *p = find(n, service);

        if (!p || n->index_applied <= p->index_unlogged) /* a start applies old entries */
                return;
        if (is_ahead_of_log(p, l))
                return;
        p->is_unlogged = false;
        if (instant_reached(instant_after(p->noted, l->ttl), l->noted))
                p->renewal.n_position = 0;
}

void node_promise_applied(struct node *n, const struct store_result *result)
{
        if (result->type == STORE_ACQUIRE && result->accepted)
                store_lease_note(n->store, result->service, result->epoch,
                                 node_promise_noted(n, result->service, result->epoch));
        for (size_t i = 0; result->type == STORE_RENEW && i < result->n_outcomes; i++)
                if (result->outcomes[i].accepted)
                        forget_old_position(n, result->outcomes[i].name);
}

bool node_promise_position(const struct node *n, const char *service, struct failover_position *ret)
{
        const struct node_promise *p = find(n, service);

        return p && position_recall(p->renewal.position, p->renewal.n_position, ret) &&
               position_is_known(ret);
}

/* Relays: a member that misses renewals compares its newest one with those of the others. */

void node_promise_relayed(struct node *n, node_id from, struct reader *r)
{
        struct store_renewal theirs;
        const struct node_promise *p;
        uint64_t ours;

        if (!get_renewal(r, &theirs))
                return;
        p = find(n, theirs.service);
        ours = p && p->renewal.epoch == theirs.epoch ? p->renewal.sequence : 0;
        if (ours > theirs.sequence)
                send_relay(n, from, &p->renewal);
        else if (ours < theirs.sequence && node_promise_make(n, &theirs))
                n->promises.relayed_at = n->now;
}

static struct instant relay_due(const struct node *n, const struct store_lease *l, size_t i)
{
        if (l->state == STORE_LEASE_FREE)
                return INSTANT_FOREVER;
        /* A note that the holder did not cause is no reason to expect anything from the holder. */
        if (instant_reached(l->noted, instant_later(n->promises.since, n->promises.relayed_at)))
                return n->promises.relay_at[i];
        return instant_later(instant_after(l->noted, l->ttl / SILENCE_PART_OF_TTL),
                             n->promises.relay_at[i]);
}

static void relay_to_all(struct node *n, const struct store_lease *l)
{
        const struct node_promise *p = find_or_add(n, l->service, l->epoch);

        for (unsigned i = 0; p && i < n->members.n; i++)
                if (n->members.list[i].id != n->config.self)
                        send_relay(n, n->members.list[i].id, &p->renewal);
}

void node_promise_look(struct node *n)
{
        const struct store_lease *l;

        for (size_t i = 0; (l = store_lease_at(n->store, i)) != NULL; i++) {
                if (!instant_reached(relay_due(n, l, i), n->now))
                        continue;
                n->promises.relay_at[i] = instant_after(n->now, l->ttl / RELAYS_PER_TTL + 1);
                relay_to_all(n, l);
        }
}

struct instant node_promise_deadline(const struct node *n)
{
        struct instant deadline = INSTANT_FOREVER;
        const struct store_lease *l;

        for (size_t i = 0; (l = store_lease_at(n->store, i)) != NULL; i++)
                deadline = instant_earlier(deadline, relay_due(n, l, i));
        return deadline;
}
