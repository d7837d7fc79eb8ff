/* The record of synchronous replication on its way: into the store, into the view, to the database, to people. */
#include <stdio.h>
#include <string.h>

#include "election/service/service-internal.h"

#define ORDER_RETRY (500 * USEC_PER_MSEC) /* a new agent has not heard it */

static bool flips(const struct sync_record *before, const struct sync_record *after)
{
        return !sync_exists(before) || sync_is_nomination(before) ||
               (before->copies == 0) != (after->copies == 0);
}

void service_sync_write(struct service_node *n, const struct node_service *s,
                        struct sync_record record)
{
        char value[SERVICE_KEY_VALUE_SIZE];
        struct service_write write = { .action = SERVICE_DELETE,
                                       .if_absent = !sync_exists(&record),
                                       .if_version = s->pledges.is_alone ? s->sync_stored.order.id
                                                                         : record.order.id };

        if (record.members != 0) {
                if (s->pledges.is_alone) /* rule P4 */
                        record = sync_alone(record);
                record.since = flips(&s->view.sync, &record) ? n->wall : s->view.sync.since;
                service_sync_print(&record, value);
                write.action = SERVICE_PUT;
                write.value = value;
        }
        service_key_write(n, s, SERVICE_KEY_SYNC, write);
}

static void tell_span(struct service_node *n, size_t service, const struct sync_record *before)
{
        const struct node_service *s = &n->services[service];
        const struct sync_record *now = &s->view.sync;
        struct history_event event = {
                .service = s->config.name,
                .kind = "unprotected",
                .wall = now->since,
                .text = "no synchronous standby: commits are safe on this machine only"
        };

        if (now->copies > 0) {
                event.kind = "protected";
                event.text = "acknowledged commits are on a synchronous standby, too";
                event.took = now->since > before->since ? now->since - before->since : 0;
        } else if (s->view.reports[n->config.self].conditions & CONDITION_FOREIGN_ACKS) {
                event.text =
                        "something other than a standby can acknowledge commits: they are safe on this machine only";
                event.details = "{\"foreign_acks\":true}";
        }
        backend_note(n->node,
                     &(struct node_note){
                             .type = NODE_NOTE_FAILOVER, .service = service, .epoch = now->epoch },
                     event.text);
        service_history_add(n, &event);
}

void service_sync_read(struct service_node *n, size_t service)
{
        struct node_service *s = &n->services[service];
        struct service_value key = service_key_get(n, SERVICE_KEY_SYNC, s->config.name);
        struct sync_record before = s->view.sync, *now = &s->view.sync;

        if (key.version != s->sync_stored.order.id) {
                s->sync_stored = (struct sync_record){ 0 };
                /* one that cannot be read has no members, and admits nobody */
                (void)service_sync_parse(key.text, &s->sync_stored);
                s->sync_stored.order.id = key.version;
        }
        *now = service_pledge_amend(n, s);
        if (now->order.id == before.order.id)
                return;
        s->sync_order_at = INSTANT_NEVER;
        /* What a start finds in the store is no news. */
        if (n->current && now->master == n->config.self && !sync_is_nomination(now) &&
            flips(&before, now) && (sync_exists(&before) || now->copies == 0))
                tell_span(n, service, &before);
}

static void send_order(struct service_node *n, size_t service, bool measures_stall)
{
        const struct node_service *s = &n->services[service];
        struct node_effect e = { .type = NODE_SYNC,
                                 .service = service,
                                 .epoch = s->view.epoch,
                                 .sync = sync_order_for(&s->view.sync, n->config.self) };

        e.sync.measures_stall = measures_stall;
        backend_effect(n->node, &e);
}

void service_sync_ask_for_stall(struct service_node *n, size_t service)
{
        struct node_service *s = &n->services[service];

        if (!failover_suspects_standby(s->failover)) {
                s->stall_asked_at = INSTANT_NEVER;
        } else if (s->stall_asked_at.usec == INSTANT_NEVER.usec ||
                   instant_reached(instant_after(s->stall_asked_at, ORDER_RETRY), n->now)) {
                s->stall_asked_at = n->now;
                send_order(n, service, true);
        }
}

void service_sync_order(struct service_node *n, size_t service)
{
        struct node_service *s = &n->services[service];

        if (s->status.sync.id == s->view.sync.order.id || sync_is_nomination(&s->view.sync) ||
            !instant_reached(s->sync_order_at, n->now))
                return;
        s->sync_order_at = instant_after(n->now, ORDER_RETRY);
        send_order(n, service, false);
}
