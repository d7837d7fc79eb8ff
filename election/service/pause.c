/*
 * "pause --keep-master": a master that needs no quorum, because its lease is not expired until it
 * has itself agreed to that again. The rules K1 to K4 are in docs/leases.md.
 */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "election/node-internal.h"
#include "election/service/keys.h"

#define RETRY_INTERVAL USEC_PER_SEC

/* The key kept/SERVICE. All is 0 if there is none. */
struct claim {
        uint64_t version;
        uint64_t epoch;
        uint64_t incarnation;
};

static struct claim claim_of(const struct node *n, const char *service)
{
        char path[SERVICE_KEY_PATH_SIZE];
        const struct store_node *node;
        struct store_view view;
        struct claim c = { 0 };

        service_key_path(SERVICE_KEY_KEPT, service, path);
        if (store_get(n->store, path, &node) != STORE_OK)
                return c;
        view = store_node_view(node);
        if (!view.value ||
            sscanf(view.value, "%" SCNu64 " %" SCNu64, &c.epoch, &c.incarnation) != 2)
                c.epoch = 0;
        c.version = view.modified;
        return c;
}

bool node_pause_spares(const struct node *n, const char *service, uint64_t epoch)
{
        return epoch != 0 && claim_of(n, service).epoch == epoch;
}

const char *node_pause_objection(const struct node *n, size_t service)
{
        const struct store_lease *l = store_lease(n->store, n->services[service].config.name);

        if (!n->current)
                return "this node has not caught up with the cluster yet";
        if (!l || l->state != STORE_LEASE_HELD)
                return "the service has no master to keep";
        if (!node_presence_of_all(n))
                return "a member runs an earlier version, or has not been heard since this node "
                       "started: it might replace the master";
        return NULL;
}

void node_pause_read(struct node *n, struct node_service *s, const char *pause)
{
        struct claim c = claim_of(n, s->config.name);
        struct node_pause *k = &s->pause;

        k->is_ordered = pause && strcmp(pause, SERVICE_PAUSE_KEEPS) == 0;
        if (c.version == k->version)
                return;
        k->version = c.version;
        k->index_seen = n->index_applied;
        k->epoch_own = c.incarnation == n->config.incarnation ? c.epoch : 0;
        k->is_withdrawn = false;
        k->retry_at = n->now;
        if (k->epoch_own != 0)
                s->holder.renew_at = n->now;
}

static bool is_wanted(const struct node *n, const struct node_service *s,
                      const struct store_lease *l)
{
        return s->pause.is_ordered && node_lease_wanted(s) && l && l->state == STORE_LEASE_HELD &&
               l->holder == n->config.self && l->epoch == s->holder.epoch;
}

static bool is_claimed(const struct node_service *s)
{
        return s->pause.epoch_own == s->holder.epoch && !s->pause.is_withdrawn;
}

bool node_pause_needs_entry(const struct node *n, const struct node_service *s)
{
        const struct store_lease *l = store_lease(n->store, s->config.name);

        return is_wanted(n, s, l) && is_claimed(s) && l->renewed <= s->pause.index_seen;
}

/* Rule K2. */
bool node_pause_keeps(const struct node *n, const struct node_service *s)
{
        const struct store_lease *l = store_lease(n->store, s->config.name);

        return is_wanted(n, s, l) && is_claimed(s) && l->renewed > s->pause.index_seen &&
               s->holder.old_incarnation == 0;
}

/* Only voters get reports. A version that does not rest does not report this either. */
bool node_pause_is_pending(const struct node *n, const struct node_service *s)
{
        const struct node_presence *holder = &n->presences[s->view.holder];

        if (n->config.rests && holder->is_told && !holder->rests)
                return false;
        return s->pause.is_ordered && !s->view.reports[s->view.holder].is_kept &&
               raft_is_voter(raft_members(n->raft), n->config.self);
}

bool node_pause_extends(struct node *n, struct node_service *s)
{
        node_order_read_all(n);
        if (!node_pause_keeps(n, s))
                return false;
        s->pause.extended_at = n->now;
        return true;
}

/* Only the version that we have seen is changed, however late the request arrives. */
static void change_claim(struct node *n, struct node_service *s, enum store_key_action action)
{
        char path[SERVICE_KEY_PATH_SIZE], value[SERVICE_KEY_VALUE_SIZE];
        struct store_key_command c = { .action = action,
                                       .path = path,
                                       .value = action == STORE_SET ? value : NULL,
                                       .condition = s->pause.version == 0 ? STORE_MUST_NOT_EXIST
                                                                          : STORE_ANY,
                                       .previous_index = s->pause.version,
                                       .system = true };

        service_key_path(SERVICE_KEY_KEPT, s->config.name, path);
        (void)snprintf(value, sizeof(value), "%" PRIu64 " %" PRIu64, s->holder.epoch,
                       n->config.incarnation);
        s->pause.retry_at = instant_after(n->now, RETRY_INTERVAL);
        node_request_write(n, 0, &c);
}

/* Rule K3. An earlier process may have extended its hold until this one started. */
static bool may_withdraw(const struct node *n, const struct node_service *s,
                         const struct store_lease *l)
{
        struct instant last = instant_later(s->pause.extended_at, n->started);

        return l && l->holder == n->config.self &&
               instant_reached(instant_after(last, l->ttl), n->now);
}

static void look_at_service(struct node *n, struct node_service *s)
{
        const struct store_lease *l = store_lease(n->store, s->config.name);

        if (is_wanted(n, s, l)) {
                /* An earlier process that claimed this epoch has heard all members. */
                if (!is_claimed(s) &&
                    (node_presence_of_all(n) || node_pause_spares(n, s->config.name, l->epoch)))
                        change_claim(n, s, STORE_SET);
        } else if (s->pause.version != 0 && may_withdraw(n, s, l)) {
                s->pause.is_withdrawn = true;
                change_claim(n, s, STORE_DELETE);
        }
}

void node_pause_look(struct node *n)
{
        if (!n->current || raft_leader(n->raft) == NODE_NOBODY)
                return;
        node_order_read_all(n);
        for (size_t i = 0; i < n->config.n_services; i++) {
                struct node_service *s = &n->services[i];

                if ((s->pause.is_ordered || s->pause.version != 0) &&
                    instant_reached(s->pause.retry_at, n->now))
                        look_at_service(n, s);
        }
}
