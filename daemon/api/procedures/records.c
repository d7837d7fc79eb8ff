/* The records of procedures in the store, and in the status. */
#include <string.h>

#include "daemon/api/auth/gate.h"
#include "daemon/api/procedures/procedures.h"
#include "election/base/charset.h"
#include "election/base/cleanup.h"
#include "election/base/words.h"
#include "system/clock.h"
#include "system/json.h"

#define RECORDS_KEY STORE_SYSTEM_DIRECTORY "/procedures/%s"
#define ATTENDED_KEY STORE_SYSTEM_DIRECTORY "/attended/%s"
#define ATTENDED_TTL (10 * USEC_PER_SEC)

/* --- In the store */

struct records records_read(struct api *a, const struct api_target *t)
{
        struct records all = { .api = a, .target = *t };
        const struct store_node *node;
        char path[HISTORY_PATH_SIZE];

        words_print(path, sizeof(path), RECORDS_KEY, t->conf->name);
        if (store_get(api_store(a), path, &node) == STORE_OK) {
                struct store_view key = store_node_view(node);

                all.by_node = json_loadb(key.value, key.n_value, 0, NULL);
                all.index = key.modified;
        }
        if (!json_is_object(all.by_node)) {
                json_decref(all.by_node);
                all.by_node = json_object();
        }
        return all;
}

void records_done(struct records *all)
{
        json_decref(all->by_node);
}

static void ignore_answer(void *userdata, const struct node_effect *answer)
{
        (void)userdata;
        (void)answer;
}

void records_reply_outdated(struct http_request *r)
{
        api_reply_json(r, 412, json_pack("{s:s}", "error", "the record has changed meanwhile"));
}

static void on_written(struct call *c, const struct node_effect *answer)
{
        if (answer->outcome != NODE_OK || !answer->result)
                api_reply_outcome(c->request, answer);
        else if (answer->result->error == STORE_OK)
                api_reply_json(c->request, HTTP_OK,
                               json_pack("{s:b, s:O}", "ok", 1, "procedure", c->data));
        else if (answer->result->error == STORE_TEST_FAILED ||
                 answer->result->error == STORE_NODE_EXIST)
                records_reply_outdated(c->request);
        else
                api_reply_error(c->request, HTTP_INTERNAL, "%s",
                                store_error_message(answer->result->error));
        call_end(c);
}

static void release_json(void *json)
{
        json_decref(json);
}

void records_write(const struct records *all, json_t *record, struct http_request *r)
{
        _cleanup_(freep) char *value = NULL;
        char path[HISTORY_PATH_SIZE];
        struct store_key_command command = { .action = STORE_SET,
                                             .path = path,
                                             .system = true,
                                             .condition = all->index ? STORE_ANY
                                                                     : STORE_MUST_NOT_EXIST,
                                             .previous_index = all->index };
        struct engine *e = all->api->engine;
        struct call *c;

        (void)json_object_set_new(record, "revision", api_json_u64(all->index + 1));
        value = json_dumps(all->by_node, JSON_COMPACT);
        command.value = value;
        words_print(path, sizeof(path), RECORDS_KEY, all->target.conf->name);
        if (!r) {
                (void)engine_write(e, &command, ignore_answer, NULL); /* it is tried again */
                return;
        }
        c = call_new(all->api, r, on_written, json_incref(record), release_json);
        if (c && !call_started(c, engine_write(e, &command, call_answered, c)))
                on_written(c, &(struct node_effect){ .outcome = NODE_OVERLOADED });
}

void records_set_attended(struct api *a, struct http_request *r, const char *runner, bool is_there)
{
        char path[HISTORY_PATH_SIZE];
        const struct store_key_command command = { .action = is_there ? STORE_SET : STORE_DELETE,
                                                   .path = path,
                                                   .value = is_there ? "1" : NULL,
                                                   .system = true,
                                                   .has_ttl = is_there,
                                                   .ttl = is_there ? ATTENDED_TTL : 0 };

        words_print(path, sizeof(path), ATTENDED_KEY, runner);
        if (r)
                call_write_own_key(a, r, command);
        else
                (void)engine_write(a->engine, &command, ignore_answer, NULL); /* the next one may */
}

bool record_is_attended(struct api *a, const json_t *record)
{
        const struct store_node *node;
        char path[HISTORY_PATH_SIZE];

        words_print(path, sizeof(path), ATTENDED_KEY, text_at(record, "runner"));
        return name_is_valid(text_at(record, "runner")) &&
               store_get(api_store(a), path, &node) == STORE_OK;
}

/* --- Their life */

const char *record_state(struct api *a, const json_t *record)
{
        if (has_value(record, "end"))
                return "ended";
        if (record_is_attended(a, record))
                return "running";
        if (!has_value(record, "work"))
                return "unfinished";
        return engine_is_up(a->engine, conf_member_id(a->conf, text_at(record, "node"))) ? "running"
                                                                                         : "silent";
}

json_t *records_author(const struct api *a, const struct http_request *r)
{
        const struct gate_request *v = r->gate_request;
        char who[CALLER_TEXT_SIZE];

        (void)caller_print(&v->entry.who, who);
        charset_make_plain(who);
        return json_sprintf("%s via %s", who, a->conf->node.name);
}

void record_end(json_t *record, bool ok, const char *text)
{
        (void)json_object_set_new(
                record, "end", json_pack("{s:i, s:o}", "exit", !ok, "text", api_json_string(text)));
}

void records_begin(struct records *all, json_t *record, const struct http_request *r)
{
        const char *node;
        json_t *other;

        (void)json_object_set_new(record, "ordered_by", records_author(all->api, r));
        (void)json_object_set_new(record, "began_ms", api_json_msec(clock_wall()));
        json_object_foreach(all->by_node, node, other)
                if (is_at(other, "name", text_at(record, "name")) &&
                    bool_at(record, "covers_service") && !is_at(record, "name", "remove") &&
                    strcmp(record_state(all->api, other), "unfinished") == 0)
                        record_end(other, false, "it was begun again on another node");
        (void)json_object_set(all->by_node, text_at(record, "node"), record);
}

/* --- In the status */

void api_put_procedures(struct api *a, const struct api_target *t, json_t *service)
{
        _cleanup_(records_done) struct records all = records_read(a, t);
        json_t *list = json_array(), *record;
        struct node_service_view v;
        const char *node;

        json_object_foreach(all.by_node, node, record) {
                if (!conf_member_by_name(a->conf, node))
                        continue;
                (void)json_object_update_new(record, json_pack("{s:s, s:b}", "state",
                                                               record_state(a, record), "attended",
                                                               record_is_attended(a, record)));
                (void)json_array_append(list, record);
        }
        node_service_view(engine_node(a->engine), t->service, clock_now(), &v);
        (void)json_object_update_new(
                service, json_pack("{s:o, s:s?, s:o}", "procedures", list, "work_here",
                                   v.work == FAILOVER_STEP_NONE ? NULL : failover_step_name(v.work),
                                   "recorded_timeline", api_json_timeline(&v.recorded)));
}
