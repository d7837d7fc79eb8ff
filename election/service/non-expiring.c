/*
 * Rule E9 of docs/design/etcd.md: the master records which members its service does not list, and which
 * standbys have long been absent. Those non-expiring members expire no lease of the service, whatever their
 * own files say, so the master can do without their confirmations.
 */
#include <inttypes.h>
#include <stdio.h>

#include "election/service/service-internal.h"

#define RETRY_INTERVAL USEC_PER_SEC

/* The key bystanders/SERVICE. All is 0 if there is none. */
struct record {
        uint64_t version;
        uint64_t epoch;
        uint64_t incarnation;
        node_set members;
};

static struct record record_of(const struct service_node *n, const char *service)
{
        struct service_value key = service_key_get(n, SERVICE_KEY_BYSTANDERS, service);
        struct record r = { .version = key.version };

        if (!key.text || sscanf(key.text, "%" SCNu64 " %" SCNu64 " %" SCNu16, &r.epoch,
                                &r.incarnation, &r.members) != 3)
                return (struct record){ .version = key.version };
        return r;
}

bool service_bystanders_include_us(const struct service_node *n, const char *service)
{
        const struct store_lease *l = backend_lease(n->node, service);
        size_t i = service_find(n, service);
        node_set members;

        if (!l || l->state == STORE_LEASE_FREE || l->holder == n->config.self)
                return false;
        if (i < n->config.n_services && n->services[i].pledge.given.epoch == l->epoch)
                return true;
        members = record_of(n, service).members;
        return node_set_has(members, n->config.self) &&
               node_set_has(backend_possible_non_expiring(n->node, members), n->config.self);
}

node_set service_bystanders_recorded(const struct service_node *n, const struct node_service *s)
{
        const struct store_lease *l = s->non_expiring.members ? service_lease(n, s) : NULL;

        if (!l || l->state == STORE_LEASE_FREE)
                return 0;
        return s->non_expiring.members &
               backend_possible_non_expiring(n->node, s->non_expiring.members) &
               (node_set)~node_set_of(l->holder);
}

bool service_bystanders_miss_master(const struct service_node *n, const struct node_service *s,
                                    struct instant now)
{
        const struct store_lease *l = service_lease(n, s);

        return l && instant_reached(instant_after(l->noted, l->ttl), now) &&
               service_bystanders_include_us(n, s->config.name);
}

void service_bystanders_read(struct service_node *n, struct node_service *s)
{
        struct record r = record_of(n, s->config.name);
        const struct store_lease *l = service_lease(n, s);

        if (r.version == s->non_expiring.version && r.members == s->non_expiring.members)
                return;
        s->non_expiring = (struct node_non_expiring){
                .version = r.version,
                .members = r.members,
                .epoch_own = r.incarnation == n->config.incarnation ? r.epoch : 0,
                .renewed_seen = l ? l->renewed : 0,
        };
}

static bool is_own(const struct node_service *s, const struct store_lease *l)
{
        return l && s->non_expiring.members != 0 && s->non_expiring.epoch_own == l->epoch &&
               l->epoch == s->holder.epoch;
}

bool service_bystanders_need_entry(const struct service_node *n, const struct node_service *s)
{
        const struct store_lease *l = service_lease(n, s);

        return is_own(s, l) && l->renewed <= s->non_expiring.renewed_seen;
}

/* An expiry that a non-expiring member proposed before it knew the record names an older renewal (rule L5). */
node_set service_non_expiring(struct service_node *n, size_t service)
{
        const struct node_service *s = &n->services[service];
        const struct store_lease *l = service_lease(n, s);

        service_order_read_all(n);
        return service_pledges_aside(s) |
               (is_own(s, l) && l->renewed > s->non_expiring.renewed_seen ? s->non_expiring.members
                                                                          : 0);
}

/* Only the version that we have seen is changed, however late the request arrives. */
static void look_at_service(struct service_node *n, struct node_service *s)
{
        struct node_non_expiring *b = &s->non_expiring;
        node_set wanted = n->members.full & backend_possible_non_expiring(n->node, b->members);
        node_set absent = 0;
        char value[SERVICE_KEY_VALUE_SIZE];

        /* Without a database, an absent standby misses nothing, and is fit as soon as it is back. */
        if (wanted != 0 && s->config.failover.has_database)
                absent = backend_absent(n->node, b->members);
        wanted &= (node_set)~node_set_of(n->config.self);
        for (unsigned i = 0; i < s->config.failover.n_members; i++)
                wanted &= (node_set)(absent | ~node_set_of(s->config.failover.members[i]));
        if (wanted == b->members && (wanted == 0 || b->epoch_own == s->holder.epoch))
                return;
        b->epoch_own = 0; /* our request may replace the record unseen */
        b->retry_at = instant_after(n->now, RETRY_INTERVAL);
        (void)snprintf(value, sizeof(value), "%" PRIu64 " %" PRIu64 " %u", s->holder.epoch,
                       n->config.incarnation, wanted);
        service_key_write(n, s, SERVICE_KEY_BYSTANDERS,
                          (struct service_write){ .action = SERVICE_PUT,
                                                  .value = value,
                                                  .if_absent = b->version == 0,
                                                  .if_version = b->version });
}

void service_bystanders_look(struct service_node *n)
{
        if (!n->current || !service_store_is_reachable(n))
                return;
        service_order_read_all(n);
        for (size_t i = 0; i < n->config.n_services; i++) {
                struct node_service *s = &n->services[i];

                if (service_lease_wanted(s) && instant_reached(s->non_expiring.retry_at, n->now))
                        look_at_service(n, s);
        }
}
