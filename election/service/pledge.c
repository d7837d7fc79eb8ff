/*
 * Rules P1 to P4 of docs/design/etcd.md. Without etcd, a master needs its standby: to confirm its lease
 * and, with synchronous replication, its commits. A standby that is about to stop, or that receives
 * nothing, therefore pledges not to take over, and the master does without it.
 */
#include <string.h>

#include "election/service/service-internal.h"

#define APART_MIN USEC_PER_SEC /* a master whose machine has died renews nothing for so long */
#define RETRY_INTERVAL (200 * USEC_PER_MSEC)

/* The standby's side. */

struct service_pledge service_pledge_of(const struct service_node *n, size_t service)
{
        return n->services[service].pledge.given;
}

static void set_pledge(struct service_node *n, struct node_service *s, struct service_pledge pledge)
{
        s->pledge = (struct node_pledge){ .given = pledge };
        n->has_read_keys = false;
        backend_remember(n->node);
}

void service_pledge_recall(struct service_node *n, size_t service, struct service_pledge pledge)
{
        set_pledge(n, &n->services[service], pledge);
}

void service_pledges_stored(struct service_node *n)
{
        for (size_t i = 0; i < n->config.n_services; i++)
                n->services[i].pledge.is_stored = true;
}

static bool lacks_store(const struct service_node *n, const struct node_service *s, node_id id)
{
        return backend_may_acquire_at(n->node, id, s->config.ttl).usec == INSTANT_FOREVER.usec;
}

bool service_pledge_is_due(const struct service_node *n, const struct node_service *s)
{
        return service_drain_of(n, (size_t)(s - n->services)) == FAILOVER_DRAIN_STOP &&
               s->view.lease == FAILOVER_LEASE_THEIRS && lacks_store(n, s, n->config.self) &&
               lacks_store(n, s, s->view.holder);
}

static bool commits_wait_for_us(const struct service_node *n, const struct node_service *s)
{
        return s->config.failover.options.sync.mode == SYNC_SYNC && s->view.sync.order.number > 0 &&
               node_set_has(s->sync_stored.members, n->config.self);
}

/* Whether the master's commits have been waiting for us in vain, and it cannot record that. */
static bool stalls_commits(struct service_node *n, struct node_service *s)
{
        if (!commits_wait_for_us(n, s) || s->status.streaming ||
            s->status.state == FAILOVER_DATABASE_UNKNOWN ||
            !s->view.reports[s->view.holder].writable || !lacks_store(n, s, n->config.self) ||
            !lacks_store(n, s, s->view.holder))
                s->pledge.apart_since = INSTANT_NEVER;
        else if (s->pledge.apart_since.usec == INSTANT_NEVER.usec)
                s->pledge.apart_since = n->now;
        else
                return instant_until(n->now, s->pledge.apart_since) >= APART_MIN + s->view.slack;
        return false;
}

enum service_stance service_pledge_answer(struct service_node *n, size_t service, uint64_t epoch,
                                          struct instant stamp)
{
        struct node_service *s = &n->services[service];
        struct node_pledge *p = &s->pledge;
        bool is_needed = s->failover && (stalls_commits(n, s) || service_pledge_is_due(n, s));
        struct service_pledge wanted = { epoch,
                                         p->given.gives_up_sync || commits_wait_for_us(n, s) };

        if (is_needed && epoch == s->view.epoch &&
            (p->given.epoch != epoch || p->given.gives_up_sync != wanted.gives_up_sync))
                set_pledge(n, s, wanted);
        if (!service_pledge_exists(p->given) || !p->is_stored ||
            (epoch == s->answered.epoch && instant_reached(stamp, s->answered.stamp)))
                return SERVICE_STANDS_BY;
        s->answered = (struct service_statement){ .epoch = epoch, .stamp = stamp };
        if (p->given.epoch == epoch &&
            (is_needed || (p->given.gives_up_sync && lacks_store(n, s, n->config.self)))) {
                p->is_told = true;
                p->return_epoch = 0;
                return p->given.gives_up_sync ? SERVICE_STANDS_ASIDE_FROM_SYNC
                                              : SERVICE_STANDS_ASIDE;
        }
        if (p->return_epoch != epoch)
                p->return_stamp = stamp;
        p->return_epoch = epoch;
        return p->given.gives_up_sync ? SERVICE_RETURNS_TO_SYNC : SERVICE_RETURNS;
}

/* Rule P3. */
bool service_pledge_released(struct service_node *n, size_t service, uint64_t epoch,
                             struct instant stamp)
{
        struct node_service *s = &n->services[service];

        if (epoch != s->pledge.return_epoch || !instant_reached(s->pledge.return_stamp, stamp))
                return false;
        set_pledge(n, s, (struct service_pledge){ 0 });
        return true;
}

void service_pledge_void(struct service_node *n, struct node_service *s)
{
        set_pledge(n, s, (struct service_pledge){ .gives_up_sync = s->pledge.given.gives_up_sync });
}

static void end_outdated(struct service_node *n, struct node_service *s)
{
        const struct service_pledge *p = &s->pledge.given;
        const struct store_lease *l = service_lease(n, s);

        if (p->gives_up_sync &&
            (!sync_exists(&s->sync_stored) || s->sync_stored.master == n->config.self))
                set_pledge(n, s, (struct service_pledge){ .epoch = p->epoch });
        else if (p->epoch != 0 && l &&
                 (l->epoch > p->epoch || (l->epoch == p->epoch && l->state == STORE_LEASE_FREE)))
                service_pledge_void(n, s);
}

/* The master's side. */

void service_pledges_forget(struct service_node *n, node_id id)
{
        for (size_t i = 0; i < n->config.n_services; i++) {
                n->services[i].pledges.stances[id] = SERVICE_STANDS_BY;
                n->services[i].pledges.stamps[id] = n->now;
        }
}

static node_set with_stance(const struct node_service *s, enum service_stance stance)
{
        node_set set = 0;

        for (node_id id = 1; s->pledges.epoch == s->holder.epoch && id <= MEMBERS_MAX; id++)
                if (s->pledges.stances[id] == stance)
                        set |= node_set_of(id);
        return set;
}

node_set service_pledges_aside(const struct node_service *s)
{
        return with_stance(s, SERVICE_STANDS_ASIDE) |
               with_stance(s, SERVICE_STANDS_ASIDE_FROM_SYNC);
}

bool service_pledge_heard(struct service_node *n, size_t service,
                          const struct service_statement *told)
{
        struct node_service *s = &n->services[service];
        struct node_pledges *p = &s->pledges;
        bool is_released = told->stance == SERVICE_RETURNS ||
                           (told->stance == SERVICE_RETURNS_TO_SYNC && p->is_record_true);

        /* Rule P2: while the lease is valid, the member cannot have proposed its expiry. */
        if (told->epoch != s->holder.epoch || !service_lease_is_confirmable(n, service) ||
            instant_reached(told->stamp, p->stamps[told->from]))
                return false;
        if (p->epoch != told->epoch)
                memset(p->stances, 0, sizeof(p->stances));
        p->epoch = told->epoch;
        p->stamps[told->from] = told->stamp;
        p->stances[told->from] = is_released ? SERVICE_STANDS_BY : told->stance;
        return is_released;
}

/* Rule P4. Any earlier write of the record fails once the store has the one that says "alone". */
static void look_as_master(struct service_node *n, struct node_service *s)
{
        const struct sync_record *r = &s->sync_stored;
        struct node_pledges *p = &s->pledges;
        node_set others = r->members & (node_set)~node_set_of(n->config.self);
        bool may_be_alone = s->config.failover.options.sync.mode == SYNC_SYNC;
        struct sync_record next = *r;

        if (!p->is_alone && may_be_alone && r->epoch == s->holder.epoch && r->order.number > 0 &&
            others != 0 && (others & ~with_stance(s, SERVICE_STANDS_ASIDE_FROM_SYNC)) == 0) {
                p->is_alone = true;
                p->is_record_true = n->has_read_keys = false;
                service_order_read_all(n);
        }
        p->is_record_true = p->is_record_true || (!p->is_alone && r->copies == 0);
        if (p->is_record_true || !(p->is_alone || with_stance(s, SERVICE_RETURNS_TO_SYNC)) ||
            !service_store_is_reachable(n) || !instant_reached(p->write_at, n->now))
                return;
        p->write_at = instant_after(n->now, RETRY_INTERVAL);
        next.copies = 0;
        service_sync_write(n, s, may_be_alone ? sync_alone(next) : next);
}

void service_pledge_look(struct service_node *n)
{
        service_order_read_all(n);
        for (struct node_service *s = n->services;
             n->current && s < n->services + n->config.n_services; s++) {
                if (service_pledge_exists(s->pledge.given))
                        end_outdated(n, s);
                if (s->view.lease == FAILOVER_LEASE_OURS)
                        look_as_master(n, s);
                else
                        s->pledges.is_record_true = false;
        }
}

/* Both sides. */

struct sync_record service_pledge_amend(const struct service_node *n, struct node_service *s)
{
        struct sync_record r = s->sync_stored;

        if (r.order.number == 0 || r.master != n->config.self)
                s->pledges.is_alone = false;
        if (s->pledges.is_alone) {
                r = sync_alone(r);
                r.order.id++; /* the database takes only a newer order, and the next version is such */
        } else if (s->pledge.given.gives_up_sync && r.master != n->config.self) {
                r.members &= (node_set)~node_set_of(n->config.self);
                r.copies = 0;
        }
        if (r.copies != s->sync_stored.copies)
                r.since = s->view.sync.copies == 0 && s->view.sync.since > r.since
                                  ? s->view.sync.since
                                  : n->wall;
        return r;
}
