/* /v1/services/X/survey: the question to all nodes that comes before a major upgrade, or before its old files go. */
#include "daemon/engine/survey.h"

#include <string.h>

#include "daemon/api/handlers.h"
#include "election/base/cleanup.h"
#include "election/base/units.h"
#include "election/base/words.h"
#include "system/clock.h"
#include "system/json.h"

#define REQUEST_TTL (15 * USEC_PER_SEC)

enum { BODY_BYTES_MAX = 1024, VERSION_MAX = 99 };

/* A node whose database does not run as a copy of the master's has nothing to test with. */
static bool is_awaited(const struct api *a, const struct node_service_view *v, node_id id,
                       const json_t *request)
{
        if (!engine_is_up(a->engine, id) || !v->reports[id].known)
                return false;
        return !has_value(request, "to") || (v->reports[id].database == FAILOVER_DATABASE_RUNNING &&
                                             !api_has_other_database(v, id));
}

static json_t *survey_json(const struct api *a, const struct api_target *t)
{
        json_auto_t *request = survey_request(a->engine, t->conf->name);
        json_t *nodes = json_array();
        struct node_service_view v;

        node_service_view(engine_node(a->engine), t->service, clock_now(), &v);
        for (size_t i = 0; request && i < t->conf->n_members; i++) {
                node_id id = t->conf->members[i];
                const char *name = api_member_name(a, id);

                if (name)
                        (void)json_array_append_new(
                                nodes,
                                json_pack("{s:s, s:b, s:o?}", "node", name, "awaited",
                                          is_awaited(a, &v, id, request), "answer",
                                          survey_answer(a->engine, t->conf->name, request, name)));
        }
        return json_pack("{s:s, s:O?, s:o}", "service", t->conf->name, "request", request, "nodes",
                         nodes);
}

static bool is_complete(const json_t *survey)
{
        const json_t *node;
        size_t i;

        json_array_foreach(value_at(survey, "nodes"), i, node)
                if (bool_at(node, "awaited") && !bool_at(node, "answer.done"))
                        return false;
        return true;
}

/* --- Asking */

static bool is_request(const json_t *body)
{
        if (is_at(body, "action", "measure") || is_at(body, "action", "remove"))
                return !has_value(body, "to");
        return (is_at(body, "action", "check") || is_at(body, "action", "prepare")) &&
               integer_at(body, "to") > 0 && integer_at(body, "to") <= VERSION_MAX;
}

static bool asks_the_same(const json_t *a, const json_t *b)
{
        return is_at(a, "action", text_at(b, "action")) &&
               integer_at(a, "to") == integer_at(b, "to") &&
               bool_at(a, "force") == bool_at(b, "force");
}

static void on_stored(struct call *c, const struct node_effect *answer)
{
        if (answer->outcome != NODE_OK || !answer->result)
                api_reply_outcome(c->request, answer);
        else if (answer->result->error == STORE_OK)
                api_reply_json(c->request, HTTP_OK, json_incref(c->data));
        else
                api_reply_error(c->request, HTTP_NOTFOUND,
                                "that survey has expired, or another one has replaced it");
        call_end(c);
}

/* Answers @r with @request. Unless that is new, the key must still have it. */
static void store(struct api *a, struct http_request *r, const struct api_target *t,
                  json_t *request, struct store_key_command command)
{
        _cleanup_(freep) char *value = json_dumps(request, JSON_COMPACT);
        struct call *c = call_new(a, r, on_stored, json_incref(request), call_free_json);
        char path[SURVEY_PATH_SIZE];

        words_print(path, sizeof(path), SURVEY_REQUEST_KEY, t->conf->name);
        command.path = path;
        command.system = true;
        command.has_ttl = command.action == STORE_SET;
        command.ttl = command.has_ttl ? REQUEST_TTL : 0;
        command.value = command.has_ttl ? value : NULL;
        command.previous_value = command.condition == STORE_MUST_EXIST ? value : NULL;
        if (c && !call_started(c, engine_write(a->engine, &command, call_answered, c)))
                on_stored(c, &(struct node_effect){ .outcome = NODE_OVERLOADED });
}

/*
 * The same question joins one that is under way, and another one has to wait. A finished one is asked anew, since a
 * fault may have been mended.
 */
static void begin(struct api *a, struct http_request *r, const struct api_target *t,
                  const json_t *body)
{
        json_auto_t *survey = survey_json(a, t), *request = NULL;
        bool is_same = asks_the_same(value_at(survey, "request"), body);

        if (is_same && !is_complete(survey)) {
                api_reply_json(r, HTTP_OK, json_incref(value_at(survey, "request")));
                return;
        }
        if (!is_same && (!is_complete(survey) || is_at(survey, "request.action", "prepare"))) {
                api_reply_error(r, 409, "the nodes are answering another command about an upgrade");
                return;
        }
        request = json_pack("{s:o, s:s, s:O*, s:b}", "id", api_json_u64(clock_wall()), "action",
                            text_at(body, "action"), "to", value_at(body, "to"), "force",
                            bool_at(body, "force"));
        store(a, r, t, request, (struct store_key_command){ .action = STORE_SET });
}

static json_t *body_of(const struct http_request *r)
{
        return r->form || r->n_body > BODY_BYTES_MAX ? NULL
                                                     : json_loadb(r->body, r->n_body, 0, NULL);
}

void api_survey(struct api *a, struct http_request *r, const struct api_target *t)
{
        json_auto_t *body = r->method == HTTP_POST ? body_of(r) : NULL;

        if (!conf_service_postgres(t->conf))
                api_reply_error(
                        r, HTTP_BADREQUEST,
                        "service %s has no postgres block; only PostgreSQL can be upgraded this way",
                        t->conf->name);
        else if (r->method != HTTP_POST)
                api_reply_json(r, HTTP_OK, survey_json(a, t));
        else if (!is_request(body))
                api_reply_error(
                        r, HTTP_BADREQUEST,
                        "send application/json with the \"action\" check or prepare and the major version \"to\", or with the \"action\" measure or remove");
        else if (survey_is_held(a->engine, t->service))
                api_reply_error(r, 409, "an upgrade is in progress");
        else
                begin(a, r, t, body);
}

void api_survey_renew(struct api *a, struct http_request *r, const struct api_target *t)
{
        json_auto_t *body = body_of(r), *request = survey_request(a->engine, t->conf->name);

        if (!json_is_integer(value_at(body, "id")))
                api_reply_error(r, HTTP_BADREQUEST, "send application/json with the number \"id\"");
        else if (integer_at(request, "id") != integer_at(body, "id") || !request)
                api_reply_error(r, HTTP_NOTFOUND,
                                "that survey has expired, or another one has replaced it");
        else
                store(a, r, t, request,
                      (struct store_key_command){ .action = bool_at(body, "withdraw") ? STORE_DELETE
                                                                                      : STORE_SET,
                                                  .condition = STORE_MUST_EXIST });
}

/* --- What follows from the answers */

bool api_survey_objects(const struct api *a, const struct api_target *t, unsigned version,
                        bool is_forced, char ret_why[static PROBLEM_TEXT_SIZE])
{
        json_auto_t *survey = survey_json(a, t);
        json_auto_t *wanted = json_pack("{s:s, s:i, s:b}", "action", "prepare", "to", (int)version,
                                        "force", is_forced);
        const json_t *node;
        size_t i;

        if (!asks_the_same(value_at(survey, "request"), wanted) || !is_complete(survey)) {
                words_print(ret_why, PROBLEM_TEXT_SIZE,
                            "the nodes have not prepared this upgrade; see /v1/services/%s/survey",
                            t->conf->name);
                return true;
        }
        json_array_foreach(value_at(survey, "nodes"), i, node) {
                const json_t *refusal = find_by(value_at(node, "answer.findings"), "level",
                                                "refusal");

                if (!refusal)
                        continue;
                words_print(ret_why, PROBLEM_TEXT_SIZE, "%s: %s", text_at(node, "node"),
                            text_at(refusal, "text"));
                return true;
        }
        return false;
}
