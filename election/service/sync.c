/* The record of synchronous replication on its way: into the store, into the view, to the database, to people. */
#include <stdio.h>
#include <string.h>

#include "election/node-internal.h"
#include "election/service/history-keys.h"
#include "election/service/keys.h"

#define ORDER_RETRY (500 * USEC_PER_MSEC) /* a new agent has not heard it */

static bool flips(const struct sync_record *before, const struct sync_record *after)
{
        return !sync_exists(before) || (before->copies == 0) != (after->copies == 0);
}

void node_sync_write(struct node *n, const struct node_service *s, struct sync_record record)
{
        char path[SERVICE_KEY_PATH_SIZE], value[SERVICE_KEY_VALUE_SIZE];
        struct store_key_command key = { .action = STORE_DELETE,
                                         .path = path,
                                         .system = true,
                                         .condition = sync_exists(&record) ? STORE_ANY
                                                                           : STORE_MUST_NOT_EXIST,
                                         .previous_index = record.order.id };

        service_key_path(SERVICE_KEY_SYNC, s->config.name, path);
        if (record.members != 0) {
                record.since = flips(&s->view.sync, &record) ? n->wall : s->view.sync.since;
                service_sync_print(&record, value);
                key.action = STORE_SET;
                key.value = value;
        }
        node_request_write(n, 0, &key);
}

static void tell_span(struct node *n, size_t service, const struct sync_record *before)
{
        const struct node_service *s = &n->services[service];
        const struct sync_record *now = &s->view.sync;
        struct node_note *note = node_note(n, NODE_NOTE_FAILOVER);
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
        }
        note->service = service;
        note->epoch = now->epoch;
        (void)snprintf(note->text, sizeof(note->text), "%s", event.text);
        node_history_add(n, &event);
}

void node_sync_read(struct node *n, size_t service, const struct store_view *key)
{
        struct node_service *s = &n->services[service];
        struct sync_record before = s->view.sync, *now = &s->view.sync;

        if (key->modified == before.order.id)
                return;
        *now = (struct sync_record){ 0 };
        /* one that cannot be read has no members, and admits nobody */
        (void)service_sync_parse(key->value, now);
        now->order.id = key->modified;
        s->sync_order_at = INSTANT_NEVER;
        /* What a start finds in the store is no news. */
        if (n->current && now->master == n->config.self && flips(&before, now) &&
            (sync_exists(&before) || now->copies == 0))
                tell_span(n, service, &before);
}

void node_sync_order(struct node *n, size_t service)
{
        struct node_service *s = &n->services[service];
        struct node_effect *e;

        if (s->status.sync.id == s->view.sync.order.id ||
            !instant_reached(s->sync_order_at, n->now))
                return;
        s->sync_order_at = instant_after(n->now, ORDER_RETRY);
        e = node_add(n, NODE_SYNC);
        e->service = service;
        e->epoch = s->view.epoch;
        e->sync = sync_order_for(&s->view.sync, n->config.self);
}
