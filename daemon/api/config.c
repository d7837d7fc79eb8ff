/* /v1/config: a change is proposed, tried by all members that are up, and then becomes the next version. */
#include "daemon/engine/config.h"

#include <stdlib.h>
#include <string.h>

#include "daemon/api/auth/gate.h"
#include "daemon/api/handlers.h"
#include "election/base/words.h"
#include "system/clock.h"
#include "system/json.h"

#define PROPOSAL_TTL (600 * USEC_PER_SEC)

/* --- Reading */

static json_t *last_change(const json_t *current)
{
        const json_t *changes = value_at(current, "changes");

        return json_array_get(changes, json_array_size(changes) - 1);
}

/* A new array with each member's report, "node" and "up". */
static json_t *nodes_json(const struct api *a)
{
        json_t *nodes = json_array();

        for (size_t i = 0; i < a->conf->cluster.n_members; i++) {
                const struct conf_member *m = a->conf->cluster.members[i];
                json_auto_t *report = config_report(a->engine, m->name);
                json_t *node = json_pack("{s:s, s:b}", "node", m->name, "up",
                                         engine_is_up(a->engine, m->id));

                (void)json_object_update_missing(node, report); /* there may be none */
                (void)json_array_append_new(nodes, node);
        }
        return nodes;
}

static void on_confirmed(struct call *c, const struct node_effect *answer)
{
        json_auto_t *current = config_value(c->api->engine, CONFIG_CURRENT_KEY);

        if (answer->outcome == NODE_OK)
                api_reply_json(c->request, HTTP_OK,
                               json_pack("{s:I, s:O?, s:o?, s:o}", "version",
                                         (json_int_t)integer_at(current, "version"), "last",
                                         last_change(current), "proposed",
                                         config_value(c->api->engine, CONFIG_PROPOSED_KEY), "nodes",
                                         nodes_json(c->api)));
        else
                api_reply_outcome(c->request, answer);
        call_end(c);
}

void api_config(struct api *a, struct http_request *r)
{
        struct call *c = call_new(a, r, on_confirmed, NULL, NULL);

        if (c && !call_started(c, engine_read(a->engine, call_answered, c)))
                on_confirmed(c, &(struct node_effect){ .outcome = NODE_OVERLOADED });
}

/* A new string, or NULL. A member needs a moment for a change, and so is not late at once. */
static json_t *why_behind(const json_t *report, int64_t version, bool runs_1_2)
{
        const usec_t grace = 30 * USEC_PER_SEC;
        bool is_late = clock_wall() > (uint64_t)version * USEC_PER_MSEC + grace;

        if (has_text(report, "error"))
                return json_incref(value_at(report, "error"));
        if (has_text(report, "reverted"))
                return json_sprintf("its files have the former value of %s again",
                                    text_at(report, "reverted"));
        if (is_late && bool_at(report, "restart_due"))
                return json_string("it restarts its engine when all members are up");
        return runs_1_2 ? json_string("it runs failoverd 1.2") : NULL;
}

void api_put_config(const struct api *a, json_t *members)
{
        json_auto_t *current = config_value(a->engine, CONFIG_CURRENT_KEY);

        for (size_t i = 0; current && i < a->conf->cluster.n_members; i++) {
                const struct conf_member *m = a->conf->cluster.members[i];
                json_auto_t *report = config_report(a->engine, m->name);
                json_t *member = json_array_get(members, i);

                if (engine_is_up(a->engine, m->id))
                        (void)json_object_set_new(
                                member, "config_behind",
                                why_behind(report, integer_at(current, "version"),
                                           node_runs_1_2(engine_node(a->engine), m->id)));
        }
}

/* --- Changing */

static void on_written(struct call *c, const struct node_effect *answer)
{
        if (!api_reply_if_unwritten(c->request, answer, "the configuration"))
                api_reply_json(
                        c->request, HTTP_OK,
                        c->data ? json_incref(c->data)
                                : json_pack("{s:o}", "id", api_json_u64(answer->result->index)));
        call_end(c);
}

/* Takes @reply; without one, the answer has the index of the key. */
static void store(struct api *a, struct http_request *r, struct store_key_command command,
                  json_t *reply)
{
        struct call *c = call_new(a, r, on_written, reply, call_free_json);

        command.action = STORE_SET;
        command.system = true;
        if (c && !call_started(c, engine_write(a->engine, &command, call_answered, c)))
                on_written(c, &(struct node_effect){ .outcome = NODE_OVERLOADED });
}

/* A body that came as a form has been decoded in place. */
static json_t *body_of(const struct http_request *r)
{
        return r->form || r->n_body > CONFIG_PROPOSED_BYTES_MAX
                       ? NULL
                       : json_loadb(r->body, r->n_body, JSON_REJECT_DUPLICATES, NULL);
}

static bool are_edits(json_t *edits)
{
        const char *name;
        json_t *value;

        json_object_foreach(edits, name, value)
                if (!json_is_string(value) && !json_is_null(value))
                        return false;
        return json_is_object(edits);
}

static const char *find_member_on_1_2(const struct api *a)
{
        for (size_t i = 0; i < a->conf->cluster.n_members; i++)
                if (node_runs_1_2(engine_node(a->engine), a->conf->cluster.members[i]->id))
                        return a->conf->cluster.members[i]->name;
        return NULL;
}

/* Which options may be changed is for each node's executor to say: it must not trust an engine. */
void api_config_propose(struct api *a, struct http_request *r)
{
        json_auto_t *body = body_of(r), *other = config_value(a->engine, CONFIG_PROPOSED_KEY);
        json_auto_t *proposal = json_pack("{s:O?, s:I, s:b}", "edits", value_at(body, "edits"),
                                          "replaces", (json_int_t)integer_at(body, "replaces"),
                                          "undoes", bool_at(body, "undoes"));
        _cleanup_(freep) char *text = json_dumps(proposal, JSON_COMPACT);

        if (!are_edits(value_at(body, "edits")))
                api_reply_error(
                        r, HTTP_BADREQUEST,
                        "send application/json of at most %d bytes, with the object \"edits\" of strings and nulls",
                        CONFIG_PROPOSED_BYTES_MAX);
        else if (find_member_on_1_2(a))
                api_reply_refusal(
                        r,
                        json_sprintf(
                                "%s runs failoverd 1.2; upgrade it, or edit the files on each node",
                                find_member_on_1_2(a)));
        else if (other &&
                 json_object_size(value_at(body, "edits")) == 0) /* it has the same effect */
                api_reply_json(r, HTTP_OK, json_pack("{s:O}", "id", value_at(other, "id")));
        else
                store(a, r,
                      (struct store_key_command){ .path = CONFIG_PROPOSED_KEY,
                                                  .value = text,
                                                  .has_ttl = true,
                                                  .ttl = PROPOSAL_TTL },
                      NULL);
}

/* A new string, or NULL if all members that are up have tried @proposed with success. */
static json_t *objection(const json_t *nodes, const json_t *proposed)
{
        const json_t *node;
        size_t i;

        json_array_foreach(nodes, i, node) {
                bool has_tried = integer_at(node, "trial.id") == integer_at(proposed, "id");

                if (has_tried && has_text(node, "trial.error"))
                        return json_sprintf("%s refuses the change: %s", text_at(node, "node"),
                                            text_at(node, "trial.error"));
                if (!has_tried && bool_at(node, "up"))
                        return json_sprintf("%s has not checked the change yet",
                                            text_at(node, "node"));
        }
        return NULL;
}

/* A new object: what each node that has tried @proposed has for @name. */
static json_t *values_before(const json_t *nodes, const json_t *proposed, const char *name)
{
        const char *dot = strrchr(name, '.');
        json_t *values = json_object();
        const json_t *node;
        size_t i;

        json_array_foreach(nodes, i, node) {
                json_t *value = json_object_get(value_at(node, "options"), name);

                if (integer_at(node, "trial.id") == integer_at(proposed, "id") && dot &&
                    value_of_key(value_at(node, "blocks"), name, (size_t)(dot - name)))
                        (void)json_object_set(values, text_at(node, "node"),
                                              value ? value : json_null());
        }
        return values;
}

static json_t *change_json(const json_t *nodes, const json_t *proposed, int64_t version)
{
        json_t *edits = value_at(proposed, "edits"), *before = json_object(), *value;
        const char *name;

        json_object_foreach(edits, name, value)
                (void)json_object_set_new(before, name, values_before(nodes, proposed, name));
        return json_pack("{s:I, s:O, s:O, s:o, s:b}", "version", (json_int_t)version, "proposal",
                         value_at(proposed, "id"), "edits", edits, "before", before, "undoes",
                         bool_at(proposed, "undoes"));
}

/* The value of the key with @change, which it takes, and as many earlier ones as fit; or NULL. */
static char *next_version(const json_t *current, json_t *change)
{
        json_t *changes = json_array();
        json_auto_t *next = json_pack("{s:O, s:o, s:I}", "version", value_at(change, "version"),
                                      "changes", changes, "forgotten",
                                      (json_int_t)integer_at(current, "forgotten"));

        (void)json_array_extend(changes, value_at(current, "changes")); /* there may be none */
        (void)json_array_append_new(changes, change);
        while (json_dumpb(next, NULL, 0, JSON_COMPACT) > CONFIG_CURRENT_BYTES_MAX) {
                (void)json_object_set(next, "forgotten", value_at(changes, "0.version"));
                (void)json_array_remove(changes, 0);
        }
        return json_array_size(changes) > 0 ? json_dumps(next, JSON_COMPACT) : NULL;
}

/* For the history, which adds who has asked. */
static void describe_order(struct http_request *r, const json_t *proposed)
{
        struct gate_request *request = r->gate_request;
        _cleanup_(buffer_done) struct buffer b = { 0 };
        const char *name;
        json_t *value;

        json_object_foreach(value_at(proposed, "edits"), name, value) {
                buffer_put_text(&b, b.n > 0 ? ", " : "");
                buffer_put_text(&b, name);
                buffer_put_text(&b, json_is_null(value) ? " removed" : " = ");
                buffer_put_text(&b, text_at(value, ""));
        }
        words_print(request->entry.words, sizeof(request->entry.words), "%s (%.*s)",
                    bool_at(proposed, "undoes") ? "a change of the configuration was undone"
                                                : "the configuration was changed",
                    (int)b.n, (const char *)b.bytes);
}

static void commit(struct api *a, struct http_request *r, const json_t *current,
                   const json_t *proposed)
{
        json_auto_t *nodes = nodes_json(a);
        json_t *why = objection(nodes, proposed);
        int64_t now = (int64_t)(clock_wall() / USEC_PER_MSEC),
                last = integer_at(current, "version");
        int64_t version = now > last ? now : last + 1;
        _cleanup_(freep) char *text = next_version(current, change_json(nodes, proposed, version));

        if (why || !text) {
                api_reply_refusal(
                        r, why ? why : json_string("the change is too large; make it in parts"));
                return;
        }
        describe_order(r, proposed);
        store(a, r,
              (struct store_key_command){ .path = CONFIG_CURRENT_KEY,
                                          .value = text,
                                          .condition = current ? STORE_ANY : STORE_MUST_NOT_EXIST,
                                          .previous_index = (uint64_t)integer_at(current, "id") },
              json_pack("{s:I}", "version", (json_int_t)version));
}

void api_config_apply(struct api *a, struct http_request *r)
{
        json_auto_t *body = body_of(r), *current = config_value(a->engine, CONFIG_CURRENT_KEY);
        json_auto_t *proposed = config_value(a->engine, CONFIG_PROPOSED_KEY);
        int64_t id = integer_at(body, "id");

        if (id <= 0)
                api_reply_error(r, HTTP_BADREQUEST, "send application/json with the number \"id\"");
        else if (id == integer_at(last_change(current), "proposal"))
                api_reply_json(r, HTTP_OK,
                               json_pack("{s:O, s:b}", "version", value_at(current, "version"),
                                         "changed", false));
        else if (id != integer_at(proposed, "id"))
                api_reply_refusal(
                        r,
                        json_string(
                                "that proposal has expired, or somebody else has made another one"));
        else if (json_object_size(value_at(proposed, "edits")) == 0)
                api_reply_refusal(r, json_string("that proposal has no edits"));
        else if (integer_at(proposed, "replaces") != integer_at(current, "version"))
                api_reply_refusal(
                        r, json_string("somebody else has changed the configuration meanwhile"));
        else
                commit(a, r, current, proposed);
}
