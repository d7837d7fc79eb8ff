/*
 * The replica as the services' backend (election/service/backend.h), whether Raft or an etcd orders
 * its log; and what passes between the services and the daemon.
 */
#include <stdio.h>
#include <string.h>

#include "election/node-internal.h"

/* We lag while we refuse the leader's entries because of an expiry that we do not attest. */
enum service_store_state backend_state(const struct node *n)
{
        if (!node_is_connected(n))
                return SERVICE_STORE_UNREACHABLE;
        if (n->refused_at.usec != INSTANT_NEVER.usec &&
            !instant_reached(instant_after(n->refused_at, node_election_timeout(n)), n->now))
                return SERVICE_STORE_LAGGING;
        return SERVICE_STORE_REACHABLE;
}

struct instant backend_may_acquire_at(const struct node *n, node_id member, usec_t ttl)
{
        const struct node_presence *p = &n->presences[member];

        if (!n->config.has_etcd)
                return INSTANT_NEVER;
        if (!node_writes_to_etcd(n, member))
                return INSTANT_FOREVER;
        if (member == n->config.self) /* see may_acquire() */
                return INSTANT_NEVER;
        return p->trusted_for < ttl ? instant_after(p->log_told_at, ttl - p->trusted_for)
                                    : INSTANT_NEVER;
}

usec_t backend_slack(const struct node *n, node_set members)
{
        return node_link_slack_max(n, members);
}

void backend_remember(struct node *n)
{
        n->memo.has_news = true;
}

bool backend_is_doubted(const struct node *n)
{
        return node_etcd_peers_are_doubted(n);
}

void backend_test(struct node *n)
{
        node_etcd_peers_test(n);
}

node_set backend_members_on_1_2(const struct node *n)
{
        node_set set = 0;

        for (unsigned i = 0; i < n->members.n; i++)
                if (n->presences[n->members.list[i].id].runs_1_2)
                        set |= node_set_of(n->members.list[i].id);
        return set;
}

bool backend_all_spare_kept(const struct node *n)
{
        for (unsigned i = 0; i < n->members.n; i++) {
                node_id id = n->members.list[i].id;

                if (id != n->config.self && !n->presences[id].spares_kept)
                        return false;
        }
        return true;
}

bool backend_may_change_ttl(const struct node *n)
{
        /* Each member has been heard, and none runs 1.2. */
        return !n->config.has_etcd && backend_all_spare_kept(n) && backend_members_on_1_2(n) == 0;
}

bool backend_is_lasting(const struct node *n, uint64_t version)
{
        return !n->config.has_etcd || node_etcd_peers_have(n, version);
}

node_set backend_possible_non_expiring(const struct node *n, node_set recorded)
{
        node_set set = 0;

        if (!n->config.has_etcd)
                return 0;
        for (unsigned i = 0; i < n->members.n; i++) {
                node_id id = n->members.list[i].id;
                const struct node_presence *p = &n->presences[id];

                if (p->log_told_at.usec == INSTANT_NEVER.usec ? node_set_has(recorded, id)
                                                              : p->can_stand_by)
                        set |= node_set_of(id);
        }
        return set;
}

node_set backend_absent(const struct node *n, node_set recorded)
{
        return node_etcd_absent(n, recorded);
}

const struct store_lease *backend_lease(const struct node *n, const char *service)
{
        return store_lease(n->store, service);
}

bool backend_position(const struct node *n, const char *service, struct failover_position *ret)
{
        return node_promise_position(n, service, ret);
}

/* Rule E5: another member may have been master meanwhile, in a part of the log that is lost. */
bool node_may_continue(const struct node *n, size_t service)
{
        struct node_service_view v;

        service_view(n->services, service, n->now, &v);
        return !n->config.has_etcd || !instant_reached(v.valid_until, n->etcd.repaired_at);
}

/* Rules E3, E8, E11 and P1. The request counts as lost, and the service asks again. */
static bool may_acquire(const struct node *n, const char *service, usec_t ttl)
{
        size_t i = service_find(n->services, service);
        struct node_service_view v;

        service_view(n->services, i, n->now, &v);
        return !node_etcd_is_wary(n, service, ttl) && !node_etcd_has_rival(n) &&
               !node_promise_bars(n, service) &&
               v.epoch >= service_pledge_of(n->services, i).epoch &&
               (v.state != FAILOVER_SUSPENDED || node_may_continue(n, i));
}

uint64_t backend_acquire(struct node *n, const char *service, usec_t ttl)
{
        struct store_command c = { .type = STORE_ACQUIRE, .origin = node_origin(n), .ttl = ttl };

        memcpy(c.service, service, strlen(service) + 1);
        if (may_acquire(n, service, ttl))
                node_propose(n, &c);
        return c.origin.sequence;
}

uint64_t backend_renew(struct node *n, const struct service_renewal *renewal)
{
        return node_renewal_add(n, renewal);
}

/* The store takes these commands only in the name of the process that holds the lease. */
static struct store_origin origin_of_holder(struct node *n, const struct store_lease *lease)
{
        return (struct store_origin){ n->config.self, lease->incarnation, ++n->sequence };
}

static void record_position(struct node *n, const struct store_lease *lease,
                            const struct store_renewal *last)
{
        struct store_renewal renewal = *last;
        struct store_command c = { .type = STORE_RENEW,
                                   .origin = origin_of_holder(n, lease),
                                   .renewals = &renewal,
                                   .n = 1 };

        renewal.sequence = c.origin.sequence;
        node_propose(n, &c);
}

void backend_release(struct node *n, const struct store_lease *lease, node_id reserved_for,
                     const struct store_renewal *last)
{
        struct store_command c = { .type = STORE_RELEASE,
                                   .epoch = lease->epoch,
                                   .reserved_for = reserved_for };

        if (last)
                record_position(n, lease, last);
        c.origin = origin_of_holder(n, lease);
        memcpy(c.service, lease->service, sizeof(c.service));
        node_propose(n, &c);
}

struct service_value backend_get(const struct node *n, const char *path)
{
        const struct store_node *key;
        struct store_view view;

        if (store_get(n->store, path, &key) != STORE_OK)
                return (struct service_value){ 0 };
        view = store_node_view(key);
        return (struct service_value){ .text = view.value, .version = view.modified };
}

void backend_visit(const struct node *n, const char *path,
                   void (*visit)(const char *value, void *userdata), void *userdata)
{
        const struct store_node *directory;

        if (store_get(n->store, path, &directory) != STORE_OK)
                return;
        for (const struct store_node *c = store_node_first(directory); c; c = store_node_next(c))
                if (!store_node_view(c).directory)
                        visit(store_node_view(c).value, userdata);
}

void backend_write(struct node *n, const struct service_write *write)
{
        static const enum store_key_action actions[] = {
                [SERVICE_PUT] = STORE_SET,
                [SERVICE_APPEND] = STORE_CREATE,
                [SERVICE_DELETE] = STORE_DELETE,
        };
        const struct store_key_command c = {
                .action = actions[write->action],
                .path = write->path,
                .value = write->value,
                .system = true,
                .condition = write->if_absent ? STORE_MUST_NOT_EXIST : STORE_ANY,
                .previous_index = write->if_version,
                .has_ttl = write->ttl != 0,
                .ttl = write->ttl,
        };

        if (!write->is_dispensable || !n->space.is_full)
                node_request_write(n, write->request, &c);
}

static unsigned count_newer(const struct store_node *directory, uint64_t created)
{
        unsigned n_newer = 0;

        for (const struct store_node *c = store_node_first(directory); c; c = store_node_next(c))
                n_newer += store_node_view(c).created > created;
        return n_newer;
}

/* The order is that of the log, so a wrong clock pushes nothing out. */
void backend_trim(struct node *n, const char *path, unsigned n_kept)
{
        const struct store_node *directory;

        if (store_get(n->store, path, &directory) != STORE_OK ||
            count_newer(directory, 0) <= n_kept)
                return;
        for (const struct store_node *c = store_node_first(directory); c; c = store_node_next(c)) {
                struct store_view key = store_node_view(c);
                const struct store_key_command removal = { .action = STORE_DELETE,
                                                           .path = key.path,
                                                           .system = true };

                if (count_newer(directory, key.created) >= n_kept)
                        node_request_write(n, 0, &removal);
        }
}

void backend_report(struct node *n, const char *service, const struct failover_report *report)
{
        const struct raft_members *m = raft_members(n->raft);

        for (unsigned i = 0; i < m->n_voters; i++) {
                struct buffer *b;

                if (m->voters[i] == n->config.self)
                        continue;
                b = node_send(n, m->voters[i], NODE_MESSAGE_REPORT);
                buffer_put_string(b, service);
                service_report_put(b, report);
                node_send_end(n);
        }
}

void backend_tell_reach(struct node *n, const struct buffer *results)
{
        const struct raft_members *m = raft_members(n->raft);
        bool votes = false;

        for (unsigned i = 0; i < m->n_voters; i++)
                votes |= m->voters[i] == n->config.self;
        for (unsigned i = 0; votes && i < m->n_voters; i++) {
                if (m->voters[i] == n->config.self)
                        continue;
                buffer_put(node_send_extension(n, m->voters[i], NODE_EXTENSION_REACH),
                           results->bytes, results->n);
                node_send_end(n);
        }
}

bool backend_is_linked(const struct node *n, node_id member)
{
        return node_link_answers(n, member);
}

void backend_effect(struct node *n, const struct node_effect *effect)
{
        *node_add(n, effect->type) = *effect;
}

void backend_note(struct node *n, const struct node_note *note, const char *text)
{
        struct node_note *added = node_note(n, note->type);

        *added = *note;
        added->term = raft_term(n->raft);
        (void)snprintf(added->text, sizeof(added->text), "%s", text ? text : "");
}

void backend_answer(struct node *n, uint64_t request, const char *objection)
{
        node_answer(n, request, objection ? NODE_REFUSED : NODE_OK, NULL, objection);
}

/* What the services are told. */

static bool is_ours(const struct node *n, const struct store_origin *origin)
{
        return origin->node == n->config.self && origin->incarnation == n->config.incarnation;
}

/* With etcd, a request may have waited here for earlier transactions. */
static struct instant sent_at(const struct node *n)
{
        return n->etcd.is_applying ? n->etcd.asked_at : INSTANT_NEVER;
}

static void tell_grant(struct node *n, const struct store_result *r)
{
        size_t service = service_find(n->services, r->service);
        bool is_own = is_ours(n, &r->origin);

        if (is_own && service < n->config.n_services)
                node_renewal_forget(n, service);
        service_lease_event(n->services, &(struct service_lease_event){
                                                 .result = SERVICE_LEASE_GRANTED,
                                                 .service = r->service,
                                                 .epoch = r->epoch,
                                                 .member = r->origin.node,
                                                 .request = is_own ? r->origin.sequence : 0,
                                                 .sent = sent_at(n) });
}

/* Rules E3 and E5: a renewal in etcd does not by itself revive a lease that has run out. */
static void judge_revival(const struct node *n, struct service_lease_event *e)
{
        size_t service = service_find(n->services, e->service);
        struct node_service_view v;

        if (service == n->config.n_services)
                return;
        service_view(n->services, service, n->now, &v);
        if (!instant_reached(v.valid_until, n->now))
                return;
        if (!node_may_continue(n, service))
                e->result = SERVICE_LEASE_REFUSED;
        else if (node_etcd_is_wary(n, e->service, service_config(n->services, service)->ttl) &&
                 !node_renewal_is_confirmed(n, service, n->etcd.trusted_since))
                e->request = 0;
}

static void tell_outcome(struct node *n, const struct store_result *r,
                         const struct store_outcome *o)
{
        struct service_lease_event e = { .service = o->name, .epoch = o->epoch };

        if (r->type == STORE_RENEW && is_ours(n, &r->origin)) {
                e.result = o->accepted ? SERVICE_LEASE_RENEWED : SERVICE_LEASE_REFUSED;
                e.request = o->sequence;
                e.sent = sent_at(n);
                if (n->config.has_etcd && o->accepted)
                        judge_revival(n, &e);
                service_lease_event(n->services, &e);
        } else if (r->type == STORE_EXPIRE && o->kind == STORE_LEASE_MASTER && o->accepted) {
                e.result = SERVICE_LEASE_EXPIRED;
                service_lease_event(n->services, &e);
        }
}

void node_backend_applied(struct node *n, const struct store_result *result)
{
        service_leases_changed(n->services);
        switch (result->type) {
        case STORE_ACQUIRE:
                if (result->accepted)
                        tell_grant(n, result);
                break;
        case STORE_RENEW:
        case STORE_EXPIRE:
                for (size_t i = 0; i < result->n_outcomes; i++)
                        tell_outcome(n, result, &result->outcomes[i]);
                break;
        case STORE_RELEASE:
        case STORE_FENCED:
                if (result->accepted)
                        service_lease_event(n->services, &(struct service_lease_event){
                                                                 .result = SERVICE_LEASE_RELEASED,
                                                                 .service = result->service,
                                                                 .epoch = result->epoch,
                                                                 .member = result->origin.node });
                break;
        case STORE_CLOSE:
        case STORE_KEY:
                break;
        }
}

void node_backend_members_changed(struct node *n)
{
        struct service_members members = { 0 };

        memcpy(members.names, n->names, sizeof(members.names));
        for (unsigned i = 0; i < n->members.n; i++) {
                const struct member *m = &n->members.list[i];

                members.present |= node_set_of(m->id);
                if (m->kind == MEMBER_FULL && !m->is_learning)
                        members.full |= node_set_of(m->id);
        }
        service_members_changed(n->services, &members);
}

/* What the daemon asks of the services. */

/* Only voters get reports. A version that does not rest does not report that it is kept either. */
static bool hears_of_keeping(const struct node *n, node_id holder)
{
        const struct node_presence *p = &n->presences[holder];

        return !(n->config.rests && p->is_told && !p->rests) &&
               raft_is_voter(raft_members(n->raft), n->config.self);
}

void node_service_view(const struct node *n, size_t service, struct instant now,
                       struct node_service_view *ret)
{
        service_view(n->services, service, now, ret);
        ret->is_keep_pending = ret->is_keep_pending && hears_of_keeping(n, ret->holder);
}

bool node_service_is_removed(const struct node *n, size_t service)
{
        return service_is_removed(n->services, service);
}

struct node_drain_view node_drain_view(const struct node *n)
{
        return service_drain_view(n->services);
}

unsigned node_why_not(const struct node *n, size_t service, struct instant now,
                      struct failover_verdict *ret)
{
        return service_why_not(n->services, service, now, ret);
}

void node_history_add(struct node *n, const struct history_event *event)
{
        service_history_add(n->services, event);
}

bool node_history_is_pending(const struct node *n)
{
        return service_history_is_pending(n->services);
}

void node_history_visit_unwritten(const struct node *n,
                                  void (*visit)(const struct history_event *event, void *userdata),
                                  void *userdata)
{
        service_history_visit_unwritten(n->services, visit, userdata);
}
