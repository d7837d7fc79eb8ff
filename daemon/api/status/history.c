/* The history of a service: its changes of master, and the events beside them. */
#include <stdlib.h>

#include "daemon/api/handlers.h"
#include "election/base/memory.h"
#include "election/service-keys.h"

/* NULL if the value is something else. */
static json_t *change_json(const char *value)
{
        struct service_change change;

        if (!service_change_parse(value, &change))
                return NULL;
        return json_pack("{s:o, s:o, s:o, s:o, s:s, s:o}", "epoch", api_json_u64(change.epoch),
                         "node", api_json_string(change.node), "at", api_json_time(change.wall),
                         "took_ms", api_json_msec(change.took), "cause",
                         failover_cause_name(change.cause), "text", api_json_string(change.text));
}

static int compare_created(const void *a, const void *b)
{
        const struct store_view *x = a, *y = b;

        return (x->created > y->created) - (x->created < y->created);
}

static json_t *changes_json(const struct store_node *directory)
{
        struct store_view *views = NULL;
        size_t n = 0, n_max = 0;
        json_t *list = json_array();

        for (const struct store_node *c = store_node_first(directory); c; c = store_node_next(c)) {
                MUST_GROW(views, n, n_max);
                views[n++] = store_node_view(c);
        }
        if (n > 0)
                qsort(views, n, sizeof(*views), compare_created);
        for (size_t i = 0; i < n; i++) {
                json_t *change = change_json(views[i].value);

                if (change)
                        (void)json_array_append_new(list, change);
        }
        free(views);
        return list;
}

void api_history(struct api *a, struct http_request *r, const struct api_target *t)
{
        const struct store_node *node;
        char path[SERVICE_KEY_PATH_SIZE];
        bool exists;

        service_key_path(SERVICE_KEY_HISTORY, t->conf->name, path);
        exists = store_get(node_store(engine_node(a->engine)), path, &node) == STORE_OK;
        api_reply_json(r, HTTP_OK,
                       json_pack("{s:s, s:o, s:o*}", "service", t->conf->name, "history",
                                 exists ? changes_json(node) : json_array(), "events",
                                 api_events(a, t->conf->name)));
}

void api_cluster_history(struct api *a, struct http_request *r, const struct form *form)
{
        (void)form;
        api_reply_json(r, HTTP_OK, json_pack("{s:o*}", "events", api_events(a, NULL)));
}
