/* /v1/services/X/settings: a change is proposed, tried by the members, and then swapped in. */
#include <assert.h>
#include <string.h>

#include "daemon/api/handlers.h"
#include "daemon/engine/settings.h"
#include "election/base/cleanup.h"
#include "system/clock.h"
#include "system/link.h"

#define PROPOSAL_TTL (300 * USEC_PER_SEC)

static json_int_t revision_of(const json_t *object)
{
        return json_integer_value(json_object_get(object, "revision"));
}

/* What a node's @report says of @version under @key: NULL if nothing yet, "" if all is well. */
static const char *verdict_on(const json_t *report, const char *key, const json_t *version)
{
        const json_t *verdict = json_object_get(report, key);

        return version && revision_of(verdict) == revision_of(version)
                       ? message_get_string(verdict, "error")
                       : NULL;
}

static json_t *state_json(const json_t *report, const char *key, const json_t *version)
{
        const char *error = verdict_on(report, key, version);

        if (!version)
                return NULL;
        if (!error)
                return json_pack("{s:s}", "state", report ? "pending" : "unknown");
        return json_pack("{s:s, s:s*}", "state", *error ? "failed" : "ok", "error",
                         *error ? error : NULL);
}

bool api_has_other_database(const struct node_service_view *v, node_id id)
{
        uint64_t own = v->reports[id].position.system_id,
                 masters = v->reports[v->holder].position.system_id;

        return own != 0 && masters != 0 && own != masters;
}

/* Reading. */

void api_put_settings(const struct api *a, const struct api_target *t, node_id id, json_t *node)
{
        json_auto_t *current = settings_version(a->engine, t->conf->name, "current");
        json_auto_t *report = current ? settings_report(a->engine, t->conf->name,
                                                        api_member_name(a, id))
                                      : NULL;

        if (current)
                (void)json_object_set_new(node, "settings", state_json(report, "current", current));
}

static json_t *settings_json(const struct api *a, const struct api_target *t)
{
        json_auto_t *current = settings_version(a->engine, t->conf->name, "current");
        json_auto_t *proposed = settings_version(a->engine, t->conf->name, "proposed");
        json_t *nodes = json_array(), *sections = json_array();
        struct node_service_view v;

        for (const char *const *name = settings_sections(t->conf); name && *name; name++)
                (void)json_array_append_new(sections, json_string(*name));
        node_service_view(engine_node(a->engine), t->service, clock_now(), &v);
        for (size_t i = 0; i < t->conf->n_members; i++) {
                node_id id = t->conf->members[i];
                const char *name = api_member_name(a, id);
                json_auto_t *report = name ? settings_report(a->engine, t->conf->name, name) : NULL;
                bool takes_part = !api_has_other_database(&v, id);
                /* Its rejoin can last for the whole delay, and it tries nothing meanwhile. */
                bool is_late = v.reports[id].facts.delay > 0 && !v.reports[id].streaming;
                bool is_running = takes_part && !is_late && engine_is_up(a->engine, id) &&
                                  v.reports[id].known &&
                                  v.reports[id].database == FAILOVER_DATABASE_RUNNING;

                (void)json_array_append_new(
                        nodes,
                        json_pack("{s:s, s:b, s:o*, s:o*, s:O*}", "node", name, "running",
                                  is_running, "current", state_json(report, "current", current),
                                  "proposed",
                                  state_json(report, "proposed", takes_part ? proposed : NULL),
                                  "pending_restart", json_object_get(report, "pending_restart")));
        }
        return json_pack("{s:s, s:o, s:O?, s:O?, s:o}", "service", t->conf->name, "sections",
                         sections, "current", current, "proposed", proposed, "nodes", nodes);
}

static bool has_settings(struct http_request *r, const struct api_target *t)
{
        if (settings_sections(t->conf))
                return true;
        api_reply_error(r, HTTP_BADREQUEST,
                        "service %s has no postgres or mysql block, and so no settings to share",
                        t->conf->name);
        return false;
}

static void on_confirmed(struct call *c, const struct node_effect *answer)
{
        if (answer->outcome == NODE_OK)
                api_reply_json(c->request, HTTP_OK, settings_json(c->api, &c->target));
        else
                api_reply_outcome(c->request, answer);
        call_end(c);
}

void api_settings(struct api *a, struct http_request *r, const struct api_target *t)
{
        struct call *c = has_settings(r, t) ? call_new(a, r, on_confirmed, NULL, NULL) : NULL;

        if (!c)
                return;
        c->target = *t;
        if (!call_started(c, engine_read(a->engine, call_answered, c)))
                on_confirmed(c, &(struct node_effect){ .outcome = NODE_OVERLOADED });
}

/* Changing. */

static void on_written(struct call *c, const struct node_effect *answer)
{
        if (!api_reply_if_unwritten(c->request, answer, "the settings"))
                api_reply_json(c->request, HTTP_OK,
                               json_pack("{s:o}", "revision", api_json_u64(answer->result->index)));
        call_end(c);
}

/* A new object with just the texts of @version, or NULL if it lacks one. */
static json_t *texts_of(const struct api_target *t, const json_t *version)
{
        json_auto_t *texts = json_object();

        for (const char *const *name = settings_sections(t->conf); *name; name++)
                if (!message_get_string(version, *name) ||
                    json_object_set(texts, *name, json_object_get(version, *name)) < 0)
                        return NULL;
        return json_incref(texts);
}

/* Stores the texts of @version under @name, with the conditions of @command. */
static void store_version(struct api *a, struct http_request *r, const struct api_target *t,
                          const char *name, const json_t *version, struct store_key_command command)
{
        json_auto_t *texts = texts_of(t, version);
        _cleanup_(freep) char *value = json_dumps(texts, JSON_COMPACT);
        char path[SETTINGS_PATH_SIZE];
        struct call *c;

        if (!value || strlen(value) > SETTINGS_BYTES_MAX) {
                api_reply_error(r, HTTP_BADREQUEST, "the settings have more than %d bytes as JSON",
                                SETTINGS_BYTES_MAX);
                return;
        }
        settings_path_of(t->conf->name, name, path);
        command.action = STORE_SET;
        command.path = path;
        command.value = value;
        command.system = true;
        c = call_new(a, r, on_written, NULL, NULL);
        if (c && !call_started(c, engine_write(a->engine, &command, call_answered, c)))
                on_written(c, &(struct node_effect){ .outcome = NODE_OVERLOADED });
}

/* A body that came as a form has been decoded in place, and has lost each "+" and "%". */
static json_t *body_of(const struct http_request *r)
{
        return r->form ? NULL : json_loadb(r->body, r->n_body, JSON_REJECT_DUPLICATES, NULL);
}

void api_settings_propose(struct api *a, struct http_request *r, const struct api_target *t)
{
        const char *const *sections = settings_sections(t->conf);
        json_auto_t *body = body_of(r);
        json_auto_t *texts = sections ? texts_of(t, body) : NULL;

        if (!has_settings(r, t))
                return;
        assert(sections);
        if (!texts && sections[1])
                api_reply_error(r, HTTP_BADREQUEST,
                                "send application/json with the strings \"%s\" and \"%s\"",
                                sections[0], sections[1]);
        else if (!texts)
                api_reply_error(r, HTTP_BADREQUEST, "send application/json with the string \"%s\"",
                                sections[0]);
        else if (!store_lease(api_store(a), t->conf->name))
                api_reply_refusal(
                        r, json_string("the service has never had a master: bootstrap it first"));
        else
                store_version(a, r, t, "proposed", body,
                              (struct store_key_command){ .has_ttl = true, .ttl = PROPOSAL_TTL });
}

/* A new string, or NULL if @proposed may be applied. A member that has not answered tries it before it applies it. */
static json_t *objection(const struct api *a, const struct api_target *t, const json_t *proposed)
{
        struct node_service_view v;
        bool has_passed = false;

        node_service_view(engine_node(a->engine), t->service, clock_now(), &v);
        for (size_t i = 0; i < t->conf->n_members; i++) {
                const char *name = api_member_name(a, t->conf->members[i]);
                json_auto_t *report = name ? settings_report(a->engine, t->conf->name, name) : NULL;
                const char *error = verdict_on(report, "proposed", proposed);

                if (api_has_other_database(&v, t->conf->members[i]))
                        continue;
                if (error && *error)
                        return json_sprintf("%s refuses the settings: %s", name, error);
                has_passed |= error != NULL;
        }
        return has_passed ? NULL : json_string("no member has checked the settings yet");
}

void api_settings_apply(struct api *a, struct http_request *r, const struct api_target *t)
{
        json_auto_t *body = body_of(r);
        json_auto_t *proposed = settings_version(a->engine, t->conf->name, "proposed");
        uint64_t revision, replaces;
        json_t *why;

        if (!has_settings(r, t))
                return;
        if (!message_get_u64(body, "revision", &revision) ||
            !message_get_u64(body, "replaces", &replaces)) {
                api_reply_error(
                        r, HTTP_BADREQUEST,
                        "send application/json with the numbers \"revision\" and \"replaces\"");
                return;
        }
        why = proposed && (uint64_t)revision_of(proposed) == revision
                      ? objection(a, t, proposed)
                      : json_string(
                                "that proposal has expired, or somebody else has made another one");
        if (why)
                api_reply_refusal(r, why);
        else
                store_version(a, r, t, "current", proposed,
                              (struct store_key_command){
                                      .condition = replaces ? STORE_ANY : STORE_MUST_NOT_EXIST,
                                      .previous_index = replaces });
}
