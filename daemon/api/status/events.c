/* The events of the history that are no changes of master, as JSON. */
#include <stdlib.h>
#include <string.h>

#include "daemon/api/internal.h"
#include "election/base/memory.h"
#include "election/history.h"

struct event_row {
        uint64_t wall;
        uint64_t created;
        json_t *json;
};

struct event_rows {
        struct event_row *list;
        size_t n, n_max;
};

static json_t *event_json(const struct history_event *e)
{
        return json_pack("{s:o, s:o, s:o, s:o, s:o, s:o, s:o*}", "kind", api_json_string(e->kind),
                         "service", api_json_string(e->service), "node", api_json_string(e->node),
                         "at", api_json_time(e->wall), "took_ms", api_json_msec(e->took), "text",
                         api_json_string(e->text), "details",
                         e->details ? json_loads(e->details, 0, NULL) : NULL);
}

static void add_kind(struct event_rows *rows, const struct store_node *kind, const char *service)
{
        for (const struct store_node *c = store_node_first(kind); c; c = store_node_next(c)) {
                struct store_view key = store_node_view(c);
                char *value = key.value ? must_copy(key.value, key.n_value + 1) : NULL;
                struct history_event event;

                if (value && history_event_parse(value, &event)) {
                        event.service = service;
                        event.kind = strrchr(store_node_view(kind).path, '/') + 1;
                        MUST_GROW(rows->list, rows->n, rows->n_max);
                        rows->list[rows->n++] = (struct event_row){ event.wall, key.created,
                                                                    event_json(&event) };
                }
                free(value);
        }
}

static void add_service(struct event_rows *rows, const struct store *store, const char *service)
{
        const struct store_node *kinds;
        char path[HISTORY_PATH_SIZE];

        history_directory(service, path);
        if (store_get(store, path, &kinds) != STORE_OK)
                return;
        for (const struct store_node *c = store_node_first(kinds); c; c = store_node_next(c))
                add_kind(rows, c, service);
}

static int compare_rows(const void *a, const void *b)
{
        const struct event_row *x = a, *y = b;

        if (x->wall != y->wall)
                return x->wall > y->wall ? 1 : -1;
        return (x->created > y->created) - (x->created < y->created);
}

json_t *api_events(struct api *a, const char *service)
{
        const struct store *store = node_store(engine_node(a->engine));
        struct event_rows rows = { 0 };
        json_t *events;

        add_service(&rows, store, NULL);
        if (service)
                add_service(&rows, store, service);
        if (rows.n == 0)
                return NULL;
        events = json_array();
        qsort(rows.list, rows.n, sizeof(*rows.list), compare_rows);
        for (size_t i = 0; i < rows.n; i++)
                (void)json_array_append_new(events, rows.list[i].json);
        free(rows.list);
        return events;
}
