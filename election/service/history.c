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
#include "election/node-internal.h"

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

/* No more wait of a kind than the store keeps. The first of all is not counted: it may be in the log already. */
static void enqueue(struct node *n, struct node_history_entry *entry)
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

void node_history_add(struct node *n, const struct history_event *event)
{
        struct node_history_entry *entry = must_alloc(1, sizeof(*entry));
        struct history_event whole = *event;
        char kinds[HISTORY_PATH_SIZE];

        assert(name_is_valid(event->kind));
        if (!whole.node)
                whole.node = node_name(n, n->config.self);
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

static unsigned count_newer(const struct store_node *directory, uint64_t created)
{
        unsigned n_newer = 0;

        for (const struct store_node *c = store_node_first(directory); c; c = store_node_next(c))
                n_newer += store_node_view(c).created > created;
        return n_newer;
}

/* Deletes all but the newest of a kind. The order is that of the log, so a wrong clock pushes nothing out. */
static void trim(struct node *n, const char *path)
{
        const struct store_node *directory;

        if (store_get(n->store, path, &directory) != STORE_OK ||
            count_newer(directory, 0) <= HISTORY_KIND_MAX)
                return;
        for (const struct store_node *c = store_node_first(directory); c; c = store_node_next(c)) {
                struct store_view key = store_node_view(c);
                const struct store_key_command removal = { .action = STORE_DELETE,
                                                           .path = key.path,
                                                           .system = true };

                if (count_newer(directory, key.created) >= HISTORY_KIND_MAX)
                        node_request_write(n, 0, &removal);
        }
}

static void write_entry(struct node *n, struct node_history_entry *entry, const char *path)
{
        entry->write_at = instant_after(n->now, n->config.request_timeout);
        if (n->space.is_full)
                return; /* what is left on the disk is for leases */
        node_request_write(n, 0,
                           &(struct store_key_command){ .action = STORE_SET,
                                                        .path = path,
                                                        .value = entry->value,
                                                        .condition = STORE_MUST_NOT_EXIST,
                                                        .system = true,
                                                        .has_ttl = true,
                                                        .ttl = HISTORY_TTL });
}

void node_history_look(struct node *n)
{
        while (n->history) {
                struct node_history_entry *entry = n->history;
                char path[sizeof(entry->directory) + ID_SIZE];
                const struct store_node *key;

                (void)snprintf(path, sizeof(path), "%s/%s", entry->directory, entry->id);
                if (store_get(n->store, path, &key) != STORE_OK) {
                        if (instant_reached(entry->write_at, n->now))
                                write_entry(n, entry, path);
                        return;
                }
                trim(n, entry->directory);
                drop(&n->history);
        }
}

bool node_history_is_pending(const struct node *n)
{
        return n->history != NULL;
}

void node_history_visit_unwritten(const struct node *n,
                                  void (*visit)(const struct history_event *event, void *userdata),
                                  void *userdata)
{
        struct history_event event;

        for (size_t i = 0; i < n->config.n_services; i++)
                if (node_is_suspended(&n->services[i])) {
                        event = node_suspend_cut_short(n, &n->services[i]);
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

struct instant node_history_deadline(const struct node *n)
{
        return n->history ? n->history->write_at : INSTANT_FOREVER;
}

void node_history_done(struct node *n)
{
        while (n->history)
                drop(&n->history);
}
