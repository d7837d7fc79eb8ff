/*
 * "pause --keep-master": a master that needs neither a quorum nor failoverd, because its lease is not
 * expired until it has itself agreed to that again. The rules K1 to K5 are in docs/design/kept-masters.md.
 */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "election/base/words.h"
#include "election/service/service-internal.h"

#define RETRY_INTERVAL USEC_PER_SEC

/* The key kept/SERVICE. All is 0 if there is none. */
struct claim {
        uint64_t version;
        uint64_t epoch;
        uint64_t incarnation;
        struct instant stamp; /* only for a respite */
};

static struct claim claim_of(const struct service_node *n, const char *service)
{
        struct service_value key = service_key_get(n, SERVICE_KEY_KEPT, service);
        struct claim c = { .version = key.version };

        if (!key.text || sscanf(key.text, "%" SCNu64 " %" SCNu64 " %" SCNu64, &c.epoch,
                                &c.incarnation, &c.stamp.usec) < 2)
                c.epoch = 0;
        return c;
}

bool service_pause_spares(const struct service_node *n, const char *service, uint64_t epoch)
{
        return epoch != 0 && claim_of(n, service).epoch == epoch;
}

bool service_pause_is_respite(const struct node_service *s)
{
        return s->pause.stamp.usec != INSTANT_NEVER.usec;
}

bool service_pause_is_indefinite(const struct service_node *n, const struct node_service *s)
{
        struct claim c = claim_of(n, s->config.name);

        return c.epoch != 0 && c.epoch == s->view.epoch && c.stamp.usec == INSTANT_NEVER.usec;
}

const char *service_pause_objection(const struct service_node *n, const struct node_order *order)
{
        const struct node_service *s = &n->services[order->service];
        const struct store_lease *l = service_lease(n, s);

        if (!n->current)
                return "this node has not caught up with the cluster yet";
        if (!l || l->state != STORE_LEASE_HELD)
                return "the service has no master to keep";
        if (!backend_all_spare_kept(n->node))
                return "a member has never been heard by this node: it might replace the master";
        if (order->type == NODE_ORDER_KEEP_ALONE && !s->view.reports[l->holder].can_leave)
                return "the master has not reported to this node";
        return NULL;
}

/* Rule K4. After a reboot, the master's database may feed a standby without being a primary. */
const char *service_pause_doubts_death(const struct service_node *n, struct node_service *s)
{
        const struct failover_report *master = service_recent_report(n, s, s->view.holder);
        const struct failover_config *c = &s->config.failover;

        if (s->view.lease == FAILOVER_LEASE_FREE ||
            !service_pause_spares(n, s->config.name, s->view.epoch) ||
            (master && master->role == FAILOVER_ROLE_STANDBY))
                return NULL;
        for (unsigned i = 0; i < c->n_members; i++) {
                const struct failover_report *r = service_recent_report(n, s, c->members[i]);

                if (!r || !r->streaming || r->upstream != s->view.holder)
                        continue;
                words_print(
                        s->objection, sizeof(s->objection),
                        "%s still streams from the master; if that really is off, wait for the replication to time out, or add --force",
                        service_member_name(n, c->members[i]));
                return s->objection;
        }
        return NULL;
}

void service_pause_read(struct service_node *n, struct node_service *s, const char *pause)
{
        struct claim c = claim_of(n, s->config.name);
        struct node_pause *k = &s->pause;
        const struct store_lease *l;

        k->is_alone = pause && strcmp(pause, SERVICE_PAUSE_ALONE) == 0;
        k->is_ordered = k->is_alone || (pause && strcmp(pause, SERVICE_PAUSE_KEEPS) == 0);
        if (c.version == k->version)
                return;
        l = service_lease(n, s);
        k->version = c.version;
        k->renewed_seen = l ? l->renewed : 0;
        k->epoch_own = c.incarnation == n->config.incarnation ? c.epoch : 0;
        k->stamp = c.stamp;
        k->is_withdrawn = false;
        k->retry_at = n->now;
        if (k->epoch_own != 0)
                s->holder.renew_at = n->now;
}

static bool is_wanted(const struct service_node *n, const struct node_service *s,
                      const struct store_lease *l)
{
        return s->pause.is_ordered && service_lease_wanted(s) && l &&
               l->state == STORE_LEASE_HELD && l->holder == n->config.self &&
               l->epoch == s->holder.epoch;
}

static bool is_claimed(const struct node_service *s)
{
        return s->pause.epoch_own == s->holder.epoch && !s->pause.is_withdrawn &&
               !service_pause_is_respite(s);
}

bool service_pause_needs_entry(const struct service_node *n, const struct node_service *s)
{
        const struct store_lease *l = service_lease(n, s);

        return is_wanted(n, s, l) && is_claimed(s) && l->renewed <= s->pause.renewed_seen;
}

/* Rule K2. */
static bool may_extend(const struct service_node *n, const struct node_service *s)
{
        const struct store_lease *l = service_lease(n, s);

        return is_wanted(n, s, l) && is_claimed(s) && l->renewed > s->pause.renewed_seen &&
               s->holder.old_incarnation == 0 && backend_is_lasting(n->node, s->pause.version);
}

bool service_pause_extends(struct service_node *n, struct node_service *s)
{
        service_order_read_all(n);
        if (!may_extend(n, s))
                return false;
        s->pause.hands_rely = true;
        return true;
}

bool service_pause_keeps(const struct service_node *n, const struct node_service *s)
{
        return service_lease_wanted(s) && service_lease_lasts(n, s) &&
               lease_lasts(s->holder.hands_close_by, n->now);
}

/* Without a quorum, or without failoverd, nobody could release commits from a standby that goes. */
bool service_pause_waives_sync(const struct node_service *s)
{
        return s->pause.is_alone ||
               (s->pause.is_ordered && s->config.failover.options.sync.mode != SYNC_STRICT);
}

bool service_pause_is_pending(const struct node_service *s)
{
        const struct failover_report *master = &s->view.reports[s->view.holder];
        const struct sync_order *order = &s->view.sync.order;

        if (s->pause.is_ordered && !master->is_kept)
                return true;
        return service_pause_waives_sync(s) && master->can_leave && master->writable &&
               (order->number > 0 || master->sync_id != order->id);
}

/* A hold from before the lasting one ends earlier than recalled_by, however late it is confirmed. */
void service_pause_acknowledged(struct service_node *n, struct node_service *s)
{
        struct instant close_by = s->holder.hands_close_by;

        if (!s->pause.hands_rely || service_lease_lasts(n, s) || lease_lasts(close_by, n->now) ||
            instant_reached(close_by, s->pause.recalled_by))
                return;
        s->pause.hands_rely = false;
        s->pause.extended_at = n->now;
}

/* Only the version that we have seen is changed, however late the request arrives. */
static void change_claim(struct service_node *n, struct node_service *s, enum service_action action)
{
        char value[SERVICE_KEY_VALUE_SIZE];

        (void)snprintf(value, sizeof(value), "%" PRIu64 " %" PRIu64, s->holder.epoch,
                       n->config.incarnation);
        s->pause.retry_at = instant_after(n->now, RETRY_INTERVAL);
        service_key_write(n, s, SERVICE_KEY_KEPT,
                          (struct service_write){ .action = action,
                                                  .value = action == SERVICE_PUT ? value : NULL,
                                                  .if_absent = s->pause.version == 0,
                                                  .if_version = s->pause.version });
}

/*
 * Of a hold that this process has not adopted, only a release proves the end. After a reboot there is
 * none: a copy of the machine has the same name, and cannot know that the master has stopped (L13).
 */
static bool may_still_last(const struct service_node *n, const struct node_service *s,
                           const struct store_lease *l)
{
        return l->state != STORE_LEASE_FREE && service_pause_spares(n, s->config.name, l->epoch) &&
               (s->pause.hands_rely || s->holder.epoch != l->epoch);
}

/* Rule K3. An earlier process may have extended its hold until this one started. */
static bool may_withdraw(const struct service_node *n, const struct node_service *s,
                         const struct store_lease *l)
{
        struct instant last = instant_later(s->pause.extended_at, n->started);

        return l && l->holder == n->config.self && !may_still_last(n, s, l) &&
               !service_respite_needs_key(n, s) &&
               instant_reached(instant_after(last, l->ttl), n->now);
}

static void look_at_service(struct service_node *n, struct node_service *s)
{
        const struct store_lease *l = service_lease(n, s);

        if (is_wanted(n, s, l)) {
                /* An earlier process that claimed this epoch has heard all members. */
                if (!is_claimed(s) && (backend_all_spare_kept(n->node) ||
                                       service_pause_spares(n, s->config.name, l->epoch)))
                        change_claim(n, s, SERVICE_PUT);
        } else if (s->pause.version != 0 && may_withdraw(n, s, l)) {
                s->pause.is_withdrawn = true;
                change_claim(n, s, SERVICE_DELETE);
        }
}

void service_pause_look(struct service_node *n)
{
        if (!n->current || !service_store_is_reachable(n))
                return;
        service_order_read_all(n);
        for (size_t i = 0; i < n->config.n_services; i++) {
                struct node_service *s = &n->services[i];

                service_respite_look(n, i);
                if ((s->pause.is_ordered || s->pause.version != 0) &&
                    instant_reached(s->pause.retry_at, n->now))
                        look_at_service(n, s);
        }
}
