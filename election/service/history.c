/*
 * Events on their way into the history. They wait here until the store has them, since much that is worth telling
 * happens while there is no quorum. One is written at a time, so that no flood of them delays a renewal.
 */
#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "election/base/crc32c.h"
#include "election/base/memory.h"
#include "election/service/service-internal.h"

enum { ID_SIZE = 32 };

struct node_history_entry {
        struct node_history_entry *next;
        char service[NAME_SIZE]; /* empty for an event of the cluster */
        char kind[NAME_SIZE];
        char directory[HISTORY_PATH_SIZE + NAME_SIZE]; /* of its kind */
        char id[ID_SIZE];
        char *value;
        struct instant write_at;
};

static void drop(struct node_history_entry **link)
{
        struct node_history_entry *entry = *link;

        *link = entry->next;
        free(entry->value);
        free(entry);
}

/* No more wait of a kind than the store keeps. The first of all is not counted: it may be in the store already. */
static void enqueue(struct service_node *n, struct node_history_entry *entry)
{
        struct node_history_entry **link = &n->history, **oldest = NULL;
        unsigned n_alike = 0;

        for (; *link; link = &(*link)->next) {
                if (*link == n->history || strcmp((*link)->directory, entry->directory) != 0)
                        continue;
                if (n_alike++ == 0)
                        oldest = link;
        }
        *link = entry;
        if (n_alike >= HISTORY_KIND_MAX)
                drop(oldest);
}

void service_history_add(struct service_node *n, const struct history_event *event)
{
        struct node_history_entry *entry = must_alloc(1, sizeof(*entry));
        struct history_event whole = *event;
        char kinds[HISTORY_PATH_SIZE];

        assert(name_is_valid(event->kind));
        if (!whole.node)
                whole.node = service_member_name(n, n->config.self);
        if (whole.wall == 0)
                whole.wall = n->wall;
        *entry = (struct node_history_entry){ .value = history_event_print(&whole),
                                              .write_at = n->now };
        (void)snprintf(entry->service, sizeof(entry->service), "%s",
                       event->service ? event->service : "");
        (void)snprintf(entry->kind, sizeof(entry->kind), "%s", event->kind);
        history_directory(event->service, kinds);
        (void)snprintf(entry->directory, sizeof(entry->directory), "%s/%s", kinds, event->kind);
        (void)snprintf(entry->id, sizeof(entry->id), "%" PRIu64 "-%08" PRIx32, whole.wall,
                       crc32c(0, entry->value, strlen(entry->value)));
        enqueue(n, entry);
}

static void write_entry(struct service_node *n, struct node_history_entry *entry, const char *path)
{
        entry->write_at = instant_after(n->now, n->config.request_timeout);
        backend_write(n->node, &(struct service_write){ .action = SERVICE_PUT,
                                                        .path = path,
                                                        .value = entry->value,
                                                        .if_absent = true,
                                                        .ttl = HISTORY_TTL,
                                                        .is_dispensable = true });
}

void service_history_look(struct service_node *n)
{
        while (n->history) {
                struct node_history_entry *entry = n->history;
                char path[sizeof(entry->directory) + ID_SIZE];

                (void)snprintf(path, sizeof(path), "%s/%s", entry->directory, entry->id);
                if (backend_get(n->node, path).version == 0) {
                        if (instant_reached(entry->write_at, n->now))
                                write_entry(n, entry, path);
                        return;
                }
                backend_trim(n->node, entry->directory, HISTORY_KIND_MAX);
                drop(&n->history);
        }
}

bool service_history_is_pending(const struct service_node *n)
{
        return n->history != NULL;
}

void service_history_visit_unwritten(const struct service_node *n,
                                     void (*visit)(const struct history_event *event,
                                                   void *userdata),
                                     void *userdata)
{
        struct history_event event;

        for (size_t i = 0; i < n->config.n_services; i++)
                if (service_is_suspended(&n->services[i])) {
                        event = service_suspend_cut_short(n, &n->services[i]);
                        visit(&event, userdata);
                }
        for (const struct node_history_entry *entry = n->history; entry; entry = entry->next) {
                char *value = must_copy(entry->value, strlen(entry->value) + 1);

                if (history_event_parse(value, &event)) {
                        event.service = entry->service[0] ? entry->service : NULL;
                        event.kind = entry->kind;
                        visit(&event, userdata);
                }
                free(value);
        }
}

struct instant service_history_deadline(const struct service_node *n)
{
        return n->history ? n->history->write_at : INSTANT_FOREVER;
}

void service_history_done(struct service_node *n)
{
        while (n->history)
                drop(&n->history);
}
