/* The history of a service: its changes of master, and the events beside them. */
#include "daemon/api/status/history.h"

#include <stdlib.h>

#include "daemon/api/handlers.h"
#include "daemon/api/procedures/procedures.h"
#include "daemon/problems/problems.h"
#include "election/base/memory.h"
#include "election/service/history-keys.h"
#include "election/service/keys.h"
#include "system/clock.h"
#include "system/json.h"

enum { RECENT_MAX = 20 }; /* entries */
enum { SUMMARY_CHANGES_MAX = 8 }; /* that are read with their steps */

/* NULL if there is none. */
static json_t *account_json(const struct failover_account *a)
{
        if (!a->from[0])
                return NULL;
        return json_pack("{s:o, s:s, s:o, s:s, s:o, s:s, s:o, s:b, s:o*, s:o*, s:o*}", "from",
                         api_json_string(a->from), "trigger",
                         failover_trigger_name(a->departure.trigger), "detail",
                         api_json_string(a->departure.detail), "certainty",
                         failover_certainty_name(a->certainty), "behind", api_json_u64(a->behind),
                         "unit", a->counts_transactions ? "transactions" : "bytes", "unseen_ms",
                         api_json_msec(a->unseen), "crashed", a->departure.crashed, "doubt",
                         a->doubt[0] ? api_json_string(a->doubt) : NULL, "emptied",
                         a->has_emptied ? json_true() : NULL, "stranded",
                         a->has_stranded ? json_true() : NULL);
}

/* NULL if the value is something else. */
static json_t *change_json(const char *value)
{
        struct service_change change;

        if (!service_change_parse(value, &change))
                return NULL;
        return json_pack("{s:o, s:o, s:o, s:o, s:s, s:o, s:o*}", "epoch",
                         api_json_u64(change.epoch), "node", api_json_string(change.node), "at",
                         api_json_time(change.wall), "took_ms", api_json_msec(change.took), "cause",
                         failover_cause_name(change.cause), "text", api_json_string(change.text),
                         "account", account_json(&change.account));
}

/* The entry of a master that was cut off can arrive after its successor's. Each begins with its epoch. */
static int compare_changes(const void *a, const void *b)
{
        const struct store_view *x = a, *y = b;
        uint64_t x_epoch = strtoull(x->value, NULL, 10), y_epoch = strtoull(y->value, NULL, 10);

        if (x_epoch != y_epoch)
                return x_epoch > y_epoch ? 1 : -1;
        return (x->created > y->created) - (x->created < y->created);
}

/* NULL if there is none. */
static const struct store_node *first_change(struct api *a, const char *service)
{
        const struct store_node *directory;
        char path[SERVICE_KEY_PATH_SIZE];

        if (!service)
                return NULL;
        service_key_path(SERVICE_KEY_HISTORY, service, path);
        return store_get(api_store(a), path, &directory) == STORE_OK ? store_node_first(directory)
                                                                     : NULL;
}

static void add_outages(json_t *changes)
{
        json_t *change;
        size_t i;

        json_array_foreach(changes, i, change) {
                json_int_t outage = problems_outage_msec(change);

                if (outage >= 0)
                        (void)json_object_set_new(change, "outage_ms", json_integer(outage));
                else
                        (void)json_object_del(change, "outage_ms"); /* the first master ends none */
        }
}

/*
 * The changes that were recorded from the index @since on, oldest first; @ret_n says how many.
 * Some earlier ones precede them, without their steps, because their losses may still be open.
 */
static json_t *changes_json(struct api *a, const char *service, uint64_t since, size_t *ret_n)
{
        json_t *list = json_array(), *steps;
        struct store_view *views = NULL;
        size_t n = 0, n_max = 0;
        uint64_t steps_since = 0;
        bool is_wanted = false;

        for (const struct store_node *c = first_change(a, service); c; c = store_node_next(c)) {
                MUST_GROW(views, n, n_max);
                views[n] = store_node_view(c);
                n += !views[n].directory;
        }
        if (n > 0)
                qsort(views, n, sizeof(*views), compare_changes);
        *ret_n = 0;
        for (size_t i = 0; i < n; i++) {
                is_wanted |= views[i].created >= since;
                if ((is_wanted || n - i <= HISTORY_KIND_MAX) &&
                    json_array_append_new(list, change_json(views[i].value)) == 0)
                        *ret_n += is_wanted;
                if (!is_wanted && n - i > SUMMARY_CHANGES_MAX)
                        steps_since = views[i].created;
        }
        free(views);
        steps = api_events(
                a, (struct events_choice){ service, .only_steps = true, .since = steps_since });
        steps_attach(list, steps);
        json_decref(steps);
        add_outages(list);
        return list;
}

static bool has_database(const struct api *a, const char *service)
{
        return service && conf_service_by_name(a->conf, service)->database;
}

void api_history(struct api *a, struct http_request *r, const struct api_target *t)
{
        const char *name = t->conf->name;
        json_t *events = api_events(a, (struct events_choice){ name, .with_cluster = true });
        size_t n;
        json_t *changes = changes_json(a, name, 0, &n);

        problems_explain_history(changes, events, has_database(a, name));
        api_reply_json(r, HTTP_OK,
                       json_pack("{s:s, s:o, s:o*}", "service", name, "history", changes, "events",
                                 events));
}

void api_cluster_history(struct api *a, struct http_request *r, const struct form *form)
{
        json_t *events = api_events(a, (struct events_choice){ 0 });

        (void)form;
        problems_explain_history(NULL, events, false);
        api_reply_json(r, HTTP_OK, json_pack("{s:o*}", "events", events));
}

static int compare_indexes(const void *a, const void *b)
{
        const uint64_t *x = a, *y = b;

        return (*x > *y) - (*x < *y);
}

/* The oldest of the @max newest among @indexes, which are sorted for that; 0 if there are no more. */
static uint64_t first_of_newest(size_t max, uint64_t *indexes, size_t n)
{
        if (n <= max)
                return 0;
        qsort(indexes, n, sizeof(*indexes), compare_indexes);
        return indexes[n - max];
}

static void add_events(struct api *a, struct events_choice choice, json_t *list)
{
        json_auto_t *events = api_events(a, choice);

        (void)json_array_extend(list, events); /* may be none */
}

/*
 * Sets the entries from the index @since on, and the summary. Parsing whole histories would hold up
 * the loop, so of the earlier events only the kinds are read that tell of a loss, a crash or an order.
 */
static void read_recent(struct api *a, const char *service, uint64_t since,
                        struct recent_history *ret)
{
        static const char *const kinds[] = { "lost",
                                             PROBLEMS_COMPARED_KIND,
                                             PROBLEMS_ACKNOWLEDGED_KIND,
                                             PROBLEMS_CRASH_KIND,
                                             "order",
                                             "result",
                                             "drill" };
        json_t *shown = api_events(a, (struct events_choice){ service, .since = since }),
               *events = json_array();
        size_t n;
        json_t *changes = changes_json(a, service, since, &n);
        json_auto_t *all = json_pack("{s:o, s:o}", "history", changes, "events", events);

        for (size_t i = 0; since > 0 && i < sizeof(kinds) / sizeof(kinds[0]); i++)
                add_events(a, (struct events_choice){ service, .kind = kinds[i], .before = since },
                           events);
        if (service)
                add_events(a, (struct events_choice){ .kind = "order", .since = since }, events);
        (void)json_array_extend(events, shown); /* may be none */
        problems_explain_history(changes, events, has_database(a, service));
        ret->summary = service ? problems_recent(all) : NULL;
        ret->events = json_incref(events);
        while (json_array_size(changes) > n)
                (void)json_array_remove(changes, 0);
        ret->json = json_pack("{s:O, s:o*, s:b}", "history", changes, "events", shown, "more",
                              since > 0);
}

void api_update_recent_history(struct api *a, const char *service, struct recent_history *recent)
{
        _cleanup_(buffer_done) struct buffer found = { 0 };
        struct recent_history next = { .store_index = store_index(api_store(a)) };
        uint64_t *indexes;
        size_t n_entries;

        if (recent->json && recent->store_index == next.store_index)
                return;
        recent->store_index = next.store_index;
        for (const struct store_node *c = first_change(a, service); c; c = store_node_next(c)) {
                const struct store_view key = store_node_view(c);

                buffer_put(&found, &key.created, sizeof(key.created));
        }
        api_events_indexes(a, (struct events_choice){ .service = service }, &found);
        n_entries = found.n / sizeof(*indexes);
        api_events_indexes(a, (struct events_choice){ service, .only_steps = true }, &found);
        indexes = (void *)found.bytes;
        next.n_keys = found.n / sizeof(*indexes);
        for (size_t i = 0; i < next.n_keys; i++)
                next.newest = indexes[i] > next.newest ? indexes[i] : next.newest;
        if (recent->json && next.n_keys == recent->n_keys && next.newest == recent->newest)
                return;

        read_recent(a, service, first_of_newest(RECENT_MAX, indexes, n_entries), &next);
        json_decref(recent->json);
        json_decref(recent->summary);
        json_decref(recent->events);
        *recent = next;
}

static void add_open(json_t *times, const json_t *entries)
{
        const json_t *entry;
        size_t i;

        json_array_foreach(entries, i, entry)
                if (!json_is_true(json_object_get(entry, "acknowledged")))
                        (void)json_array_append(times, json_object_get(entry, "time_ms"));
}

static void record_acknowledgement(struct api *a, const struct http_request *r,
                                   const struct api_target *t, json_t *times)
{
        json_auto_t *fields = json_pack("{s:O, s:o}", "losses", times, "by", records_author(a, r));
        json_auto_t *text = json_sprintf("%s has taken note of what was or may have been lost",
                                         text_at(fields, "by"));
        _cleanup_(freep) char *details = json_dumps(fields, JSON_COMPACT);

        engine_history_add(a->engine, &(struct history_event){ .service = t->conf->name,
                                                               .kind = PROBLEMS_ACKNOWLEDGED_KIND,
                                                               .text = text_at(text, ""),
                                                               .details = details });
}

/* It names each loss, so that it never covers one that is recorded later. */
void api_acknowledge_lost(struct api *a, struct http_request *r, const struct api_target *t)
{
        const char *uninformed = engine_why_uninformed(a->engine);
        json_t *times;

        if (uninformed) {
                api_reply_error(r, HTTP_SERVUNAVAIL, "%s %s", a->conf->node.name, uninformed);
                return;
        }
        api_update_recent_history(a, t->conf->name, &a->histories[t->service]);
        times = json_array();
        add_open(times, json_object_get(a->histories[t->service].summary, "doubts"));
        add_open(times, json_object_get(a->histories[t->service].summary, "losses"));
        if (json_array_size(times) == 0) {
                api_reply_json(r, HTTP_OK, json_pack("{s:o}", "losses", times));
                return;
        }
        record_acknowledgement(a, r, t, times);
        api_reply_json(r, 202, json_pack("{s:o}", "losses", times));
}

void api_record_steps(struct api *a, const struct node_note *note)
{
        const struct conf_service *conf = a->conf->services[note->service];
        json_t *steps = steps_note(&a->change_steps[note->service], note,
                                   (struct steps_moment){ clock_now(), clock_wall(), conf->ttl });
        _cleanup_(freep) char *details = NULL;
        _cleanup_(freep) char *text = NULL;

        if (note->history_kind)
                engine_history_add(a->engine, &(struct history_event){ .service = conf->name,
                                                                       .kind = note->history_kind,
                                                                       .text = note->text });
        if (!steps)
                return;
        details = json_dumps(steps, JSON_COMPACT);
        text = steps_describe(steps);
        json_decref(steps);
        engine_history_add(a->engine, &(struct history_event){ .service = conf->name,
                                                               .kind = STEPS_KIND,
                                                               .text = text,
                                                               .details = details });
}
