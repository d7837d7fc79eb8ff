/*
 * A removed service is one that has never had a master, until the operator brings it back: no node
 * takes its lease, closes its database or fences for it. So its block can leave the nodes' files at
 * any time. The rules R1 to R5 are in docs/design/kept-masters.md.
 */
#include <inttypes.h>
#include <stdio.h>

#include "election/base/words.h"
#include "election/service/service-internal.h"

#define RETRY_INTERVAL USEC_PER_SEC

/* Any grant after @last_epoch ends the removal, unless that is 0. */
static void write_key(struct service_node *n, const struct node_service *s, node_id master,
                      uint64_t last_epoch, uint64_t request)
{
        uint64_t version = service_key_get(n, SERVICE_KEY_REMOVED, s->config.name).version;
        char value[SERVICE_KEY_VALUE_SIZE];

        words_print(value, sizeof(value), "%u %" PRIu64, (unsigned)master, last_epoch);
        service_key_write(n, s, SERVICE_KEY_REMOVED,
                          (struct service_write){ .action = SERVICE_PUT,
                                                  .value = value,
                                                  .if_absent = version == 0,
                                                  .if_version = version,
                                                  .request = request });
}

/* Rule R1. */
static const char *objection_to_removal(const struct service_node *n, struct node_service *s,
                                        bool is_dry_run)
{
        const struct failover_config *c = &s->config.failover;

        if (!n->current)
                return "this node has not caught up with the cluster yet";
        for (unsigned i = 0; i < c->n_members; i++) {
                if (s->view.reports[c->members[i]].can_leave)
                        continue;
                words_print(
                        s->objection, sizeof(s->objection),
                        "%s has not reported, so it might take over; start or remove that member",
                        service_member_name(n, c->members[i]));
                return s->objection;
        }
        if (!c->has_database)
                return NULL;
        if (s->view.follows)
                return "the service is a standby cluster; promote it first";
        if (s->view.lease == FAILOVER_LEASE_UNUSED)
                return "the service has never had a master; just delete its block";
        if (s->view.lease != FAILOVER_LEASE_OURS)
                return "run this on the master of the service";
        if (failover_state(s->failover) != FAILOVER_MASTER ||
            s->view.order.type != FAILOVER_ORDER_NONE)
                return "another operation is in progress";
        if (!is_dry_run && (!s->pause.is_alone || service_pause_is_pending(s)))
                return "the master is not kept yet; use failoverctl remove";
        return NULL;
}

/* Rule R4. The last master serves without a lease, and maybe without failoverd. */
static const char *objection_to_return(const struct service_node *n, const struct node_service *s,
                                       bool master_is_off)
{
        const struct failover_config *c = &s->config.failover;

        if (s->view.reports[n->config.self].streaming)
                return "the database here still streams from a primary; run this on that node";
        for (unsigned i = 0; i < c->n_members; i++) {
                const struct failover_report *r = service_recent_report(n, s, c->members[i]);

                if (r && c->members[i] != c->self && r->database == FAILOVER_DATABASE_RUNNING &&
                    r->role == FAILOVER_ROLE_PRIMARY)
                        return "another node still runs a primary; stop that, or run this there";
        }
        if (s->removal.master != n->config.self && !master_is_off)
                return "the last master may still accept writes; run this there, or make sure that it is off and add --master-is-off";
        return NULL;
}

const char *service_removal_objection(struct service_node *n, const struct node_order *order)
{
        struct node_service *s = &n->services[order->service];

        if (!s->removal.is_removed)
                return objection_to_removal(n, s, order->is_dry_run);
        if (order->type == NODE_ORDER_BOOTSTRAP)
                return objection_to_return(n, s, order->master_is_off);
        if (s->config.failover.has_database)
                return "the service is removed; failoverctl bootstrap --adopt brings it back";
        return order->type == NODE_ORDER_RESUME || order->type == NODE_ORDER_MASTER_IS_OFF
                       ? NULL
                       : "the service is removed; failoverctl resume brings it back";
}

void service_removal_begin(struct service_node *n, const struct node_event *event)
{
        const struct node_service *s = &n->services[event->order.service];

        write_key(n, s, s->view.holder, 0, event->request);
}

/*
 * Rule R3. An adopted primary already accepts writes. If the grant alone ended the removal, a standby
 * could succeed a master that has not heard of the grant, and that no deadline would stop.
 */
void service_removal_end(struct service_node *n, const struct node_service *s)
{
        if (s->removal.is_removed && s->holder.epoch != 0 && !s->holder.over)
                write_key(n, s, n->config.self, s->holder.epoch - 1, 0);
}

void service_removal_read(const struct service_node *n, struct node_service *s)
{
        const char *text = service_key_get(n, SERVICE_KEY_REMOVED, s->config.name).text;
        struct node_removal *r = &s->removal;
        unsigned master = 0;

        r->is_stored = text != NULL;
        if (!text || sscanf(text, "%u %" SCNu64, &master, &r->last_epoch) != 2)
                r->last_epoch = 0;
        r->master = master <= MEMBERS_MAX ? (node_id)master : NODE_NOBODY;
}

/* Rule R2. */
static void forget_mastership(struct service_node *n, size_t service)
{
        struct node_service *s = &n->services[service];

        backend_note(n->node, &(struct node_note){ .type = NODE_NOTE_FAILOVER, .service = service },
                     "the service is removed; its block can be deleted from the configuration");
        if (!s->failover)
                return;
        if (s->holder.epoch != 0)
                backend_effect(n->node, &(struct node_effect){ .type = NODE_LET_GO,
                                                               .service = service,
                                                               .epoch = s->holder.epoch,
                                                               .is_removed = true });
        s->holder = (struct node_holder){ 0 };
        s->pause.hands_rely = false;
        if (s->step_started_id != 0)
                s->config.failover.steps_before = s->step_started_id;
        failover_free(s->failover);
        s->failover = failover_new(&s->config.failover, n->now);
}

/* Rule R5. The core closes the service for a lease that it does not hold, and then releases it. */
enum failover_lease_state service_removal_lease_state(const struct service_node *n,
                                                      const struct node_service *s)
{
        const struct store_lease *l = service_lease(n, s);
        bool must_release = !s->config.failover.has_database && l && l->state != STORE_LEASE_FREE &&
                            l->holder == n->config.self && !service_lease_is_of_other_boot(n, l);

        return must_release ? FAILOVER_LEASE_EARLIER : FAILOVER_LEASE_UNUSED;
}

/*
 * Rule R5. Without a database, any node may take over after a resume, and the last master may not
 * even have heard of the removal. Returns whether @key still keeps the two apart.
 */
static bool guards_last_master(const struct service_node *n, const struct node_service *s,
                               enum service_key key)
{
        const struct store_lease *l = service_lease(n, s);

        if (key == SERVICE_KEY_KEPT && service_pause_is_respite(s)) /* rule K8 */
                return true;
        if (s->config.failover.has_database || !l)
                return false;
        if (key == SERVICE_KEY_FENCING)
                return s->view.fencing.end == FENCING_END_NONE &&
                       (l->state != STORE_LEASE_FREE || l->expired ||
                        l->holder != s->view.fencing.node);
        return (key == SERVICE_KEY_KEPT || key == SERVICE_KEY_BYSTANDERS) &&
               l->state != STORE_LEASE_FREE;
}

/* Such a record belongs to the return of the service. */
static bool is_nomination(const struct service_node *n, const struct node_service *s,
                          enum service_key key)
{
        const char *text = service_key_get(n, key, s->config.name).text;
        struct fencing_record fencing;
        struct sync_record sync;

        if (key == SERVICE_KEY_FENCING)
                return service_fencing_parse(text, &fencing) && fencing.epoch == 0;
        return key == SERVICE_KEY_SYNC && service_sync_parse(text, &sync) &&
               sync_is_nomination(&sync);
}

/* The lease then expires, and a service of the same name starts without these. */
static void delete_keys(struct service_node *n, struct node_service *s)
{
        static const enum service_key keys[] = {
                SERVICE_KEY_FENCING, SERVICE_KEY_SYNC, SERVICE_KEY_ORDER,      SERVICE_KEY_SCHEDULE,
                SERVICE_KEY_STALE,   SERVICE_KEY_KEPT, SERVICE_KEY_BYSTANDERS, SERVICE_KEY_PAUSED,
        };

        s->removal.retry_at = instant_after(n->now, RETRY_INTERVAL);
        for (size_t i = 0; i < sizeof(keys) / sizeof(keys[0]); i++) {
                uint64_t version = service_key_get(n, keys[i], s->config.name).version;

                if (is_nomination(n, s, keys[i]))
                        continue;
                if (version != 0 && !guards_last_master(n, s, keys[i]))
                        service_key_write(n, s, keys[i],
                                          (struct service_write){ .action = SERVICE_DELETE,
                                                                  .if_version = version });
        }
}

void service_removal_look(struct service_node *n, size_t service)
{
        struct node_service *s = &n->services[service];
        struct node_removal *r = &s->removal;
        const struct store_lease *l = r->is_stored ? service_lease(n, s) : NULL;
        bool was_removed = r->is_removed;

        if (!n->current)
                return;
        r->is_removed = r->is_stored && (r->last_epoch == 0 || !l || l->epoch <= r->last_epoch);
        if (l && l->holder != r->master) /* another database may have been promoted since */
                r->master = NODE_NOBODY;
        if (r->is_removed != was_removed)
                s->looked_at = false;
        if (r->is_removed && !was_removed)
                forget_mastership(n, service);
        if (r->is_removed && service_store_is_reachable(n) && instant_reached(r->retry_at, n->now))
                delete_keys(n, s);
}

bool service_is_removed(const struct service_node *n, size_t service)
{
        return n->services[service].removal.is_removed;
}
