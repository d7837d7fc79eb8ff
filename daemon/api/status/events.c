/* The events of the history that are no changes of master, as JSON. */
#include <stdlib.h>
#include <string.h>

#include "daemon/api/status/history.h"
#include "election/base/memory.h"
#include "election/service/history-keys.h"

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

typedef void event_visitor(void *userdata, const struct store_view *key,
                           struct history_event where);

static void visit_service(struct api *a, struct events_choice choice, event_visitor *visit,
                          void *userdata)
{
        const struct store_node *kinds;
        char path[HISTORY_PATH_SIZE];

        history_directory(choice.service, path);
        if (store_get(api_store(a), path, &kinds) != STORE_OK)
                return;
        for (const struct store_node *k = store_node_first(kinds); k; k = store_node_next(k)) {
                const char *kind = strrchr(store_node_view(k).path, '/') + 1;

                if ((strcmp(kind, STEPS_KIND) == 0) != choice.only_steps ||
                    (choice.kind && strcmp(kind, choice.kind) != 0))
                        continue;
                for (const struct store_node *c = store_node_first(k); c; c = store_node_next(c)) {
                        const struct store_view key = store_node_view(c);

                        if (key.value && key.created >= choice.since &&
                            (!choice.before || key.created < choice.before))
                                visit(userdata, &key,
                                      (struct history_event){ .service = choice.service,
                                                              .kind = kind });
                }
        }
}

static void visit_events(struct api *a, struct events_choice choice, event_visitor *visit,
                         void *userdata)
{
        visit_service(a, choice, visit, userdata);
        choice.service = NULL;
        if (choice.with_cluster)
                visit_service(a, choice, visit, userdata);
}

static void add_row(void *userdata, const struct store_view *key, struct history_event where)
{
        _cleanup_(freep) char *value = must_copy(key->value, key->n_value + 1);
        struct event_rows *rows = userdata;
        struct history_event event;

        if (!history_event_parse(value, &event))
                return;
        event.service = where.service;
        event.kind = where.kind;
        MUST_GROW(rows->list, rows->n, rows->n_max);
        rows->list[rows->n++] = (struct event_row){ event.wall, key->created, event_json(&event) };
}

static void add_index(void *indexes, const struct store_view *key, struct history_event where)
{
        (void)where;
        buffer_put(indexes, &key->created, sizeof(key->created));
}

void api_events_indexes(struct api *a, struct events_choice choice, struct buffer *indexes)
{
        visit_events(a, choice, add_index, indexes);
}

static int compare_rows(const void *a, const void *b)
{
        const struct event_row *x = a, *y = b;

        if (x->wall != y->wall)
                return x->wall > y->wall ? 1 : -1;
        return (x->created > y->created) - (x->created < y->created);
}

json_t *api_events(struct api *a, struct events_choice choice)
{
        struct event_rows rows = { 0 };
        json_t *events;

        visit_events(a, choice, add_row, &rows);
        if (rows.n == 0)
                return NULL;
        events = json_array();
        qsort(rows.list, rows.n, sizeof(*rows.list), compare_rows);
        for (size_t i = 0; i < rows.n; i++)
                (void)json_array_append_new(events, rows.list[i].json);
        free(rows.list);
        return events;
}
