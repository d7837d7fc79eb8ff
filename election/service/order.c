/*
 * What people want of a service, and what became of it: keys of the store under the system's
 * directory, which the master reads.
 */
#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "election/base/status/outcome.h"
#include "election/base/words.h"
#include "election/service/service-internal.h"

#define SCHEDULE_GRACE (300 * USEC_PER_SEC) /* by which a scheduled switchover may be late */
#define RESTART_ASKED_TTL (10 * USEC_PER_SEC) /* a node that was away must not restart long afterwards */
#define STALE_RETRY USEC_PER_SEC
#define END_RETRY (2 * USEC_PER_SEC)
#define FAILOVER_TTL (60 * USEC_PER_SEC)
#define SWITCHOVER_TTL (80 * USEC_PER_SEC) /* it must be there for its result */
#define ORDER_RENEWAL (15 * USEC_PER_SEC) /* while the master works on it */
#define RESTART_TTL (2 * 3600 * USEC_PER_SEC)

static struct service_value system_key(const struct service_node *n, enum service_key key, const struct node_service *s)
{
        return service_key_get(n, key, s->config.name);
}

/* Writes a system key; nobody waits for the answer. */
static void write_system(struct service_node *n, const struct node_service *s, enum service_key key,
                         enum service_action action, const char *value, usec_t ttl)
{
        service_key_write(n, s, key, (struct service_write){ .action = action, .value = value, .ttl = ttl });
}

/* Fails if the key exists, so that an order never replaces another one. */
static void create_key(struct service_node *n, const struct node_event *event, enum service_key key,
                       const char *value, usec_t ttl)
{
        const struct service_write write = { .action = SERVICE_PUT, .value = value, .if_absent = true, .ttl = ttl,
                                             .request = event->request };

        service_key_write(n, &n->services[event->order.service], key, write);
}

/* The order is accepted if @objection is NULL. */
static void answer(struct service_node *n, const struct node_event *event, const char *objection)
{
        backend_answer(n->node, event->request, objection);
}

static void read_deferred(const struct service_node *n, struct node_service *s)
{
        struct service_value schedule = system_key(n, SERVICE_KEY_SCHEDULE, s), key = system_key(n, SERVICE_KEY_RESTART, s);
        struct node_deferred *d = &s->deferred;
        struct service_restart restart;
        bool is_asked = service_restart_parse(key.text, &restart) && restart.node == n->config.self &&
                        restart.stage == SERVICE_RESTART_ASKED;

        d->schedule_id = service_schedule_parse(schedule.text, &d->schedule) ? schedule.version : 0;
        d->restart_id = is_asked ? key.version : 0;
        d->is_restart_forced = is_asked && strcmp(restart.text, SERVICE_RESTART_FORCED) == 0;
}

static void read_follows(struct service_node *n, size_t service)
{
        struct node_service *s = &n->services[service];
        bool followed = s->view.follows;

        s->view.follows = system_key(n, SERVICE_KEY_FOLLOWS, s).text != NULL;
        if (!n->current || followed == s->view.follows)
                return;
        backend_note(n->node,
                     &(struct node_note){ .type = NODE_NOTE_FAILOVER,
                                          .service = service,
                                          .epoch = s->view.epoch,
                                          .ok = followed },
                     followed ? "the service is no longer a standby cluster"
                              : "the service is now a standby cluster");
}

static void read_stale(const struct service_node *n, struct node_service *s)
{
        const char *value = system_key(n, SERVICE_KEY_STALE, s).text;

        if (!value || sscanf(value, "%" SCNu64 " %" SCNu16, &s->view.stale_epoch, &s->view.stale) != 2)
                s->view.stale_epoch = s->view.stale = 0;
}

/* Replaces the key's @version, or any if that is 0. */
static void write_stale(struct service_node *n, const struct node_service *s, uint64_t epoch, node_set nodes,
                        uint64_t version)
{
        char value[SERVICE_KEY_VALUE_SIZE];

        (void)snprintf(value, sizeof(value), "%" PRIu64 " %u", epoch, (unsigned)(nodes & ~node_set_of(n->config.self)));
        service_key_write(n, s, SERVICE_KEY_STALE,
                          (struct service_write){ .action = SERVICE_PUT, .value = value, .if_version = version });
}

static void leave_stale(struct service_node *n, struct node_service *s)
{
        if (!node_set_has(s->view.stale, n->config.self) || failover_is_stale(s->failover, &s->view) ||
            !instant_reached(s->stale_retry_at, n->now))
                return;
        s->stale_retry_at = instant_after(n->now, STALE_RETRY);
        write_stale(n, s, s->view.stale_epoch, s->view.stale, system_key(n, SERVICE_KEY_STALE, s).version);
}

/*
 * The list of stale nodes is stored first, so that no standby cluster is without it, and a deposed service is cleared last.
 * The core asks until all is done.
 */
void service_order_follows(struct service_node *n, const struct node_service *s, bool follows)
{
        bool is_listed = s->view.stale_epoch == s->view.epoch && !node_set_has(s->view.stale, n->config.self);
        node_set members = 0;

        for (unsigned i = 0; i < s->config.failover.n_members; i++)
                members |= node_set_of(s->config.failover.members[i]);
        if (follows && !is_listed)
                write_stale(n, s, s->view.epoch, members, 0);
        else if (follows == s->view.follows && s->deposed.is_stored)
                write_system(n, s, SERVICE_KEY_DEPOSED, SERVICE_DELETE, "", 0);
        else
                write_system(n, s, SERVICE_KEY_FOLLOWS, follows ? SERVICE_PUT : SERVICE_DELETE, "1", 0);
}

/* A renewal gives the key a new version, but it is the same order. */
static void read_order(const struct service_node *n, struct node_service *s)
{
        struct service_value key = system_key(n, SERVICE_KEY_ORDER, s);
        struct node_deferred *d = &s->deferred;
        struct failover_order before = s->view.order, *order = &s->view.order;

        if (key.version == d->order_version)
                return;
        *order = (struct failover_order){ 0 };
        if (service_order_parse(key.text, order))
                order->id = d->is_renewing && order->type == before.type && order->epoch == before.epoch &&
                                            order->target == before.target
                                    ? before.id
                                    : key.version;
        s->view.order_from = service_order_parse_from(key.text);
        d->order_version = key.version;
        d->is_renewing = false;
        d->renew_at = instant_after(n->now, ORDER_RENEWAL);
}

void service_order_read_all(struct service_node *n)
{
        if (n->has_read_keys)
                return;
        n->has_read_keys = true;
        service_maintenance_read(n);
        service_respite_read(n);
        for (size_t i = 0; i < n->config.n_services; i++) {
                struct node_service *s = &n->services[i];
                struct service_value pause = system_key(n, SERVICE_KEY_PAUSED, s);

                read_order(n, s);
                s->view.paused = pause.text != NULL;
                s->view.pause_id = pause.version;
                service_pause_read(n, s, pause.text);
                service_removal_read(n, s);
                service_bystanders_read(n, s);
                service_sync_read(n, i);
                read_follows(n, i);
                read_stale(n, s);
                service_deposed_read(n, s);
                service_fencing_read(n, s);
                service_upgrade_read(n, i);
                read_deferred(n, s);
                s->looked_at = false;
        }
}

/* The audit log knows only that the order was accepted, and one that succeeds leaves a change of master. */
static void record_setback(struct service_node *n, const struct node_service *s, const struct failover_order *order,
                           const char *result)
{
        const char *command = order->type == FAILOVER_ORDER_FAILOVER ? "failover" : "switchover";
        bool has_target = order->target != NODE_NOBODY;
        char text[HISTORY_TEXT_SIZE], details[2 * NAME_SIZE];

        (void)snprintf(text, sizeof(text), "%s%s%s %s", command, has_target ? " to " : "",
                       has_target ? service_member_name(n, order->target) : "", result);
        (void)snprintf(details, sizeof(details), "{\"command\":\"%s\",\"outcome\":\"%s\"}", command,
                       outcome_name(outcome_parse(result)));
        service_history_add(n, &(struct history_event){ .service = s->config.name,
                                                        .kind = "result",
                                                        .text = text,
                                                        .details = details });
}

static void write_end(struct service_node *n, struct node_service *s)
{
        struct node_deferred *d = &s->deferred;

        d->ended_written_at = n->now;
        if (s->view.order.type != FAILOVER_ORDER_NONE && s->view.order.id == d->ended_id)
                service_key_write(n, s, SERVICE_KEY_ORDER,
                                  (struct service_write){ .action = SERVICE_DELETE, .value = "", .if_version = d->order_version });
        write_system(n, s, SERVICE_KEY_RESULT, SERVICE_PUT, d->ended_result, HISTORY_TTL);
}

/* The store may have been down when the order ended. A former master leaves it to its successor. */
static void look_at_ended_order(struct service_node *n, struct node_service *s)
{
        if (s->view.order.type != FAILOVER_ORDER_NONE && s->view.order.id == s->deferred.ended_id &&
            failover_state(s->failover) == FAILOVER_MASTER && service_store_is_reachable(n) &&
            instant_reached(instant_after(s->deferred.ended_written_at, END_RETRY), n->now))
                write_end(n, s);
}

/* Whoever forces a failover has accepted a loss, and is only told. */
struct failover_effect service_order_judge(const struct service_node *n, const struct node_service *s,
                                           const struct failover_effect *end)
{
        enum outcome outcome = outcome_parse(end->text);
        const char *detail = strstr(end->text, ": ");
        struct failover_effect judged = *end;

        if ((outcome != OUTCOME_DONE && outcome != OUTCOME_OVERTAKEN) || end->order.epoch >= s->view.epoch ||
            service_changes_rule_out_loss(n, s, end->order.epoch, s->view.order_from))
                return judged;
        if (outcome == OUTCOME_DONE && end->order.type == FAILOVER_ORDER_SWITCHOVER) {
                judged.ok = false;
                words_print(judged.text, sizeof(judged.text), "%s: %s has become the master by a failover, and %s",
                            outcome_name(OUTCOME_FAILED), service_member_name(n, n->config.self), OUTCOME_MAY_HAVE_LOST);
        } else {
                words_print(judged.text, sizeof(judged.text), "%s: %s%s%s", outcome_name(outcome),
                            detail ? detail + 2 : "", detail ? "; " : "", OUTCOME_MAY_HAVE_LOST);
        }
        return judged;
}

void service_order_ended(struct service_node *n, struct node_service *s, const struct failover_effect *f)
{
        const struct service_result result = { .epoch = f->order.epoch, .ok = f->ok, .text = f->text };

        s->deferred.ended_id = f->order.id;
        service_result_print(&result, s->deferred.ended_result);
        write_end(n, s);
        if (!f->ok)
                record_setback(n, s, &f->order, f->text);
}

/* Orders that come. */

static usec_t order_ttl(const struct node_service *s, enum failover_order_type type)
{
        return (type == FAILOVER_ORDER_SWITCHOVER ? SWITCHOVER_TTL : FAILOVER_TTL) + failover_hooks_limit(&s->config.failover);
}

/* An order that is carried out by whoever is or becomes master goes into the store. */
static void store_order(struct service_node *n, const struct node_event *event,
                        enum failover_order_type type)
{
        const struct node_service *s = &n->services[event->order.service];
        const struct failover_order order = { .type = type,
                                              .epoch = s->view.epoch,
                                              .target = event->order.target,
                                              .accepts_loss = event->order.accepts_loss,
                                              .is_forced = event->order.is_forced };
        char value[SERVICE_KEY_VALUE_SIZE];

        service_order_print(&order, s->view.holder, value);
        create_key(n, event, SERVICE_KEY_ORDER, value, order_ttl(s, type));
}

static void renew_order(struct service_node *n, struct node_service *s)
{
        const struct failover_order *order = &s->view.order;
        struct node_deferred *d = &s->deferred;
        char value[SERVICE_KEY_VALUE_SIZE];

        if (order->type == FAILOVER_ORDER_NONE || !failover_carries_order(s->failover) || !instant_reached(d->renew_at, n->now))
                return;
        d->is_renewing = true;
        d->renew_at = instant_after(n->now, ORDER_RENEWAL);
        service_order_print(order, s->view.order_from, value);
        service_key_write(n, s, SERVICE_KEY_ORDER,
                          (struct service_write){ .action = SERVICE_PUT, .value = value, .ttl = order_ttl(s, order->type),
                                                  .if_version = d->order_version });
}

static void delete_key(struct service_node *n, const struct node_event *event, enum service_key key)
{
        service_key_write(n, &n->services[event->order.service], key,
                          (struct service_write){ .action = SERVICE_DELETE, .value = "", .request = event->request });
}

/* A pause replaces only a weaker one. The store decides that, because the copy here may be behind. */
static void store_pause(struct service_node *n, const struct node_event *event)
{
        const struct node_service *s = &n->services[event->order.service];
        struct service_value stored = system_key(n, SERVICE_KEY_PAUSED, s);
        const char *value = service_pause_value(event->order.type);
        struct service_write write = { .action = SERVICE_PUT, .value = value, .request = event->request };

        if (stored.text && !service_pause_includes(stored.text, value))
                write.if_version = stored.version;
        else
                write.if_absent = true;
        service_key_write(n, s, SERVICE_KEY_PAUSED, write);
}

/* An order for the database of this very node; NULL if it may be begun, or why not. */
static const char *local_objection(const struct service_node *n, const struct node_event *event)
{
        const struct node_service *s = &n->services[event->order.service];

        if (!s->failover || !s->config.failover.has_database)
                return "this node has no database for that service";
        if (!n->current)
                return "this node has not caught up with the cluster yet";
        if (event->order.type == NODE_ORDER_RESTART)
                return failover_restart_objection(s->failover, &s->view);
        if (event->order.type == NODE_ORDER_BOOTSTRAP) {
                const char *objection = failover_bootstrap_objection(s->failover, &s->view,
                                                                     event->order.bootstrap);

                if (!objection && service_lacks_watchdog(n, s))
                        return "the required watchdog of this node is unusable";
                return objection || s->address_problem[0] == '\0' ? objection : s->address_problem;
        }
        if (failover_state(s->failover) == FAILOVER_MASTER)
                return "this node is the master; run this on the standby that is to be replaced";
        if (failover_state(s->failover) != FAILOVER_STANDBY)
                return "this node is busy with a change of master";
        if (s->view.lease != FAILOVER_LEASE_THEIRS)
                return "no other node is master: there is nothing to clone";
        return NULL;
}

static enum failover_event_type local_event(enum node_order_type order)
{
        if (order == NODE_ORDER_RESTART)
                return FAILOVER_EVENT_RESTART;
        return order == NODE_ORDER_BOOTSTRAP ? FAILOVER_EVENT_BOOTSTRAP : FAILOVER_EVENT_CLONE;
}

static void local_order(struct service_node *n, const struct node_event *event)
{
        answer(n, event, NULL);
        service_step(n, event->order.service,
                     &(struct failover_event){ .type = local_event(event->order.type),
                                               .bootstrap = event->order.bootstrap,
                                               .is_forced = event->order.is_forced });
}

/* It would not see an order until it is back, and would then switch over when nobody expects it. */
static bool master_lacks_store(const struct service_node *n, const struct node_service *s)
{
        return s->view.lease == FAILOVER_LEASE_THEIRS && s->view.reports[s->view.holder].known &&
               backend_may_acquire_at(n->node, s->view.holder, s->config.ttl).usec ==
                       INSTANT_FOREVER.usec;
}

/* NULL if the order may be written down, or why not. */
static const char *move_objection(const struct service_node *n, const struct node_event *event)
{
        const struct node_service *s = &n->services[event->order.service];

        if (event->order.target != NODE_NOBODY &&
            !service_has(&s->config.failover, event->order.target))
                return "this service has no member of that name";
        if (!n->current)
                return "this node has not caught up with the cluster yet";
        if (s->view.deposed)
                return REASON_DEPOSED;
        if (event->order.due != 0 && event->order.due <= n->wall)
                return "that time has passed";
        if (s->view.epoch == 0)
                return "the service has never had a master: bootstrap it first";
        if (event->order.type == NODE_ORDER_SWITCHOVER && s->view.lease == FAILOVER_LEASE_FREE)
                return "the service has no master to switch over from; "
                       "see failoverctl why-not and failoverctl failover";
        if (event->order.due == 0 && s->view.lease == FAILOVER_LEASE_THEIRS &&
            instant_reached(s->over_at, n->now) && service_pause_is_indefinite(n, s))
                return "the master does not answer, but may still be serving under pause --keep-master; "
                       "if its machine is off, run failoverctl resume --master-is-off";
        if (event->order.due == 0 && service_bystanders_miss_master(n, s, n->now))
                return "the master does not answer, but may still be serving without this node; "
                       "if its machine is off, run failoverctl resume --master-is-off";
        if (event->order.due == 0 && event->order.type == NODE_ORDER_SWITCHOVER &&
            master_lacks_store(n, s))
                return "the master cannot write to etcd, or only too slowly; see failoverctl status there";
        return NULL;
}

/* Orders that wait. */

static void store_schedule(struct service_node *n, const struct node_event *event)
{
        const struct node_service *s = &n->services[event->order.service];
        const struct service_schedule schedule = { .epoch = s->view.epoch,
                                                   .target = event->order.target,
                                                   .wall = event->order.due,
                                                   .accepts_loss = event->order.accepts_loss,
                                                   .is_forced = event->order.is_forced };
        char value[SERVICE_KEY_VALUE_SIZE];

        service_schedule_print(&schedule, value);
        create_key(n, event, SERVICE_KEY_SCHEDULE, value,
                   event->order.due - n->wall + SCHEDULE_GRACE);
}

/* It ends only the mastership that the operator saw, so it cannot happen twice. */
static void look_at_schedule(struct service_node *n, size_t service)
{
        struct node_service *s = &n->services[service];
        struct node_deferred *d = &s->deferred;
        bool is_void = d->schedule.epoch != s->view.epoch;
        bool is_late = n->wall > d->schedule.wall + SCHEDULE_GRACE; /* no key expires while the store is down */

        if (d->schedule_id == 0 || failover_state(s->failover) != FAILOVER_MASTER ||
            s->view.order.type != FAILOVER_ORDER_NONE || (!is_void && n->wall < d->schedule.wall))
                return;
        if (d->schedule_id == d->schedule_taken && !instant_reached(d->schedule_retry_at, n->now))
                return;
        d->schedule_taken = d->schedule_id;
        d->schedule_retry_at = instant_after(n->now, END_RETRY);
        service_key_write(n, s, SERVICE_KEY_SCHEDULE,
                          (struct service_write){ .action = SERVICE_DELETE, .if_version = d->schedule_id });
        if (d->schedule_refused == d->schedule_id)
                return;
        if (!is_void && !s->view.paused && !is_late) {
                store_order(n,
                            &(struct node_event){
                                    .order = { .service = service, .target = d->schedule.target, .is_forced = d->schedule.is_forced,
                                               .accepts_loss = d->schedule.accepts_loss } },
                            FAILOVER_ORDER_SWITCHOVER);
                return;
        }
        d->schedule_refused = d->schedule_id;
        service_history_add(n, &(struct history_event){
                .service = s->config.name,
                .kind = "result",
                .text = is_void ? "scheduled switchover refused: the master has changed"
                        : is_late ? "scheduled switchover refused: its time has passed"
                                : "scheduled switchover refused: the service is paused",
                .details = "{\"command\":\"switchover\",\"outcome\":\"refused\"}" });
}

static void write_restart(struct service_node *n, const struct node_service *s, const struct service_restart *restart,
                          uint64_t request)
{
        usec_t ttl = restart->stage == SERVICE_RESTART_ASKED ? RESTART_ASKED_TTL : RESTART_TTL;
        char value[SERVICE_KEY_VALUE_SIZE];

        service_restart_print(restart, value);
        service_key_write(n, s, SERVICE_KEY_RESTART,
                          (struct service_write){ .action = SERVICE_PUT, .value = value, .ttl = ttl, .request = request });
}

static void look_at_restart(struct service_node *n, size_t service)
{
        const struct node_event order = { .order = { .type = NODE_ORDER_RESTART,
                                                     .service = service } };
        struct node_service *s = &n->services[service];
        struct node_deferred *d = &s->deferred;
        const char *objection;

        if (d->restart_id <= d->restart_taken)
                return;
        d->restart_taken = d->restart_id;
        service_refresh(n, service);
        objection = service_upgrade_objection(n, &order.order);
        if (!objection)
                objection = local_objection(n, &order);
        write_restart(n, s,
                      &(struct service_restart){ .node = n->config.self,
                                                 .stage = objection ? SERVICE_RESTART_FAILED : SERVICE_RESTART_RUNNING,
                                                 .text = objection ? objection : "" },
                      0);
        if (objection)
                return;
        d->is_restarting = true;
        service_step(n, service, &(struct failover_event){ .type = FAILOVER_EVENT_RESTART, .is_forced = d->is_restart_forced });
}

void service_order_restarted(struct service_node *n, struct node_service *s, const struct failover_effect *f)
{
        if (!s->deferred.is_restarting)
                return;
        s->deferred.is_restarting = false;
        write_restart(n, s,
                      &(struct service_restart){ .node = n->config.self,
                                                 .stage = f->ok ? SERVICE_RESTART_OK : SERVICE_RESTART_FAILED,
                                                 .text = f->text },
                      0);
}

void service_order_look(struct service_node *n, size_t service)
{
        look_at_ended_order(n, &n->services[service]);
        renew_order(n, &n->services[service]);
        look_at_schedule(n, service);
        look_at_restart(n, service);
        leave_stale(n, &n->services[service]);
}

static const char *cancel_objection(const struct node_service *s)
{
        if (s->view.order.type != FAILOVER_ORDER_NONE || !s->failover || !failover_is_cloning(s->failover, &s->view))
                return NULL;
        return failover_clone_goes_on(s->failover, &s->view);
}

/* What is under way comes first. */
static void cancel(struct service_node *n, const struct node_event *event)
{
        const struct node_service *s = &n->services[event->order.service];
        bool is_scheduled = s->view.order.type == FAILOVER_ORDER_NONE && s->deferred.schedule_id != 0;

        if (upgrade_is_open(&s->view.upgrade)) {
                service_upgrade_write(n, s, upgrade_undone(s->view.upgrade, "the operator has cancelled it"), event->request);
                return;
        }
        if (s->view.order.type == FAILOVER_ORDER_NONE && s->failover && n->current && failover_may_cancel(s->failover, &s->view)) {
                answer(n, event, NULL);
                service_step(n, event->order.service, &(struct failover_event){ .type = FAILOVER_EVENT_CANCEL });
                return;
        }
        delete_key(n, event, is_scheduled ? SERVICE_KEY_SCHEDULE : SERVICE_KEY_ORDER);
}

static void ordered_move(struct service_node *n, const struct node_event *event)
{
        bool forced = event->order.type == NODE_ORDER_FAILOVER;

        if (event->order.due != 0) {
                store_schedule(n, event);
                return;
        }
        store_order(n, event, forced ? FAILOVER_ORDER_FAILOVER : FAILOVER_ORDER_SWITCHOVER);
}

/* A standby would take over, with the data from before the restore. */
static const char *resume_objection(struct node_service *s)
{
        node_id node = failover_find_restore(&s->config.failover, &s->view);

        if (node == NODE_NOBODY)
                return NULL;
        words_print(s->objection, sizeof(s->objection),
                    "a backup is being restored on %s: finish that, or stop failoverd there to give it up",
                    s->config.failover.names[node]);
        return s->objection;
}

static const char *promote_objection(struct service_node *n, size_t service)
{
        struct node_service *s = &n->services[service];
        struct failover_config judge = service_judge(n, service);

        if (!n->current)
                return "this node has not caught up with the cluster yet";
        return failover_objects_to_promotion(&judge, &s->view, s->objection) ? s->objection : NULL;
}

/* What the store and the master would say to a move that this member accepts. */
static const char *foresee_move(struct node_service *s, const struct node_order *order)
{
        const struct failover_order wish = { .type = FAILOVER_ORDER_SWITCHOVER, .target = order->target, .is_forced = order->is_forced };

        if (order->due != 0 ? s->deferred.schedule_id != 0 : s->view.order.type != FAILOVER_ORDER_NONE)
                return "another operation is in progress";
        if (order->type == NODE_ORDER_SWITCHOVER && order->due == 0 &&
            !failover_would_switch(&s->config.failover, &s->view, &wish, s->objection))
                return s->objection;
        return NULL;
}

/* NULL if the order may be carried out, or why not. Changes nothing, so a dry run ends after it. */
static const char *objection_to(struct service_node *n, const struct node_event *event)
{
        const struct node_order *order = &event->order;
        struct node_service *s = &n->services[order->service];
        const char *objection = service_upgrade_objection(n, order);

        if (objection && !s->removal.is_removed)
                return objection;
        if (order->type == NODE_ORDER_REMOVE || (s->removal.is_removed && order->type != NODE_ORDER_BOOTSTRAP))
                return service_removal_objection(n, order);
        switch (order->type) {
        case NODE_ORDER_SWITCHOVER:
        case NODE_ORDER_FAILOVER:
                objection = move_objection(n, event);
                return objection || !order->is_dry_run ? objection : foresee_move(s, order);
        case NODE_ORDER_CANCEL:
                if (!n->current && s->status.facts.cloning)
                        return "this node has not caught up with the cluster yet";
                return cancel_objection(s);
        case NODE_ORDER_RESUME:
                return resume_objection(s);
        case NODE_ORDER_MASTER_IS_OFF:
                objection = resume_objection(s);
                return objection || order->is_forced ? objection : service_pause_doubts_death(n, s);
        case NODE_ORDER_KEEP_MASTER:
        case NODE_ORDER_KEEP_ALONE:
                return service_pause_objection(n, order);
        case NODE_ORDER_PROMOTE:
                return promote_objection(n, order->service);
        case NODE_ORDER_BOOTSTRAP:
                objection = local_objection(n, event);
                return objection || !s->removal.is_removed ? objection : service_removal_objection(n, order);
        case NODE_ORDER_CLONE:
                return local_objection(n, event);
        case NODE_ORDER_RESTART:
                return order->target == NODE_NOBODY ? local_objection(n, event) : NULL;
        default:
                return NULL;
        }
}

/* Rules K4, E9 and P3. */
static void forget_master(struct service_node *n, const struct node_event *event)
{
        const struct node_service *s = &n->services[event->order.service];
        bool misses_master = service_bystanders_miss_master(n, s, n->now);
        enum service_key keys[4] = { SERVICE_KEY_PAUSED };
        size_t n_keys = 1;

        if (system_key(n, SERVICE_KEY_KEPT, s).text)
                keys[n_keys++] = SERVICE_KEY_KEPT;
        if (misses_master && system_key(n, SERVICE_KEY_BYSTANDERS, s).text)
                keys[n_keys++] = SERVICE_KEY_BYSTANDERS;
        if (s->removal.is_removed)
                keys[n_keys++] = SERVICE_KEY_REMOVED;
        if (misses_master)
                service_pledge_void(n, &n->services[event->order.service]);
        for (size_t i = 0; i + 1 < n_keys; i++)
                write_system(n, s, keys[i], SERVICE_DELETE, "", 0);
        if (misses_master && !system_key(n, keys[n_keys - 1], s).text)
                answer(n, event, NULL); /* only the pledge has changed */
        else
                delete_key(n, event, keys[n_keys - 1]); /* the answer waits for the last one */
}

void service_order_take(struct service_node *n, const struct node_event *event)
{
        const char *objection;

        if (event->order.type == NODE_ORDER_DRAIN) {
                service_drain_begin(n, event);
                answer(n, event, NULL);
                return;
        }
        assert(event->order.service < n->config.n_services);
        service_refresh(n, event->order.service);
        objection = objection_to(n, event);
        if (objection || event->order.is_dry_run) {
                answer(n, event, objection);
                return;
        }
        switch (event->order.type) {
        case NODE_ORDER_SWITCHOVER:
        case NODE_ORDER_FAILOVER:
                ordered_move(n, event);
                break;
        case NODE_ORDER_CANCEL:
                cancel(n, event);
                break;
        case NODE_ORDER_PAUSE:
        case NODE_ORDER_KEEP_MASTER:
        case NODE_ORDER_KEEP_ALONE:
                store_pause(n, event);
                break;
        case NODE_ORDER_RESUME:
                delete_key(n, event, n->services[event->order.service].removal.is_removed ? SERVICE_KEY_REMOVED : SERVICE_KEY_PAUSED);
                break;
        case NODE_ORDER_REMOVE:
                service_removal_begin(n, event);
                break;
        case NODE_ORDER_MASTER_IS_OFF:
                forget_master(n, event);
                break;
        case NODE_ORDER_PROMOTE:
                delete_key(n, event, SERVICE_KEY_FOLLOWS);
                break;
        case NODE_ORDER_BOOTSTRAP:
        case NODE_ORDER_CLONE:
                local_order(n, event);
                break;
        case NODE_ORDER_RESTART:
                if (event->order.target == NODE_NOBODY)
                        local_order(n, event);
                else
                        write_restart(n, &n->services[event->order.service],
                                      &(struct service_restart){ .node = event->order.target,
                                                                 .text = event->order.is_forced ? SERVICE_RESTART_FORCED : "" },
                                      event->request);
                break;
        case NODE_ORDER_UPGRADE:
                service_upgrade_write(n, &n->services[event->order.service],
                                      failover_order_upgrade(&n->services[event->order.service].view, event->order.version,
                                                             event->order.is_forced),
                                      event->request);
                break;
        case NODE_ORDER_DRAIN: /* of no service */
        case NODE_ORDER_SECEDE: /* never passed to us */
                break;
        }
}
