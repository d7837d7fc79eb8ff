/* /v2/auth, as in etcd, and /v1/auth for what etcd has not: the policy is read, edited, and swapped. */
#include <string.h>

#include "daemon/api/auth/gate.h"
#include "daemon/api/handlers.h"
#include "election/base/memory.h"
#include "system/clock.h"
#include "system/json.h"

enum { BODY_MAX = 16 * 1024 };

bool api_auth_is_enabled(struct edit *e)
{
        e->status = HTTP_OK;
        e->answer = json_pack("{s:b}", "enabled", policy_is_enabled(e->policy));
        return true;
}

static void show_state(struct gate *g, struct http_request *r)
{
        const struct caller *who = &((struct gate_request *)r->gate_request)->entry.who;
        const json_t *policy = gate_policy(g);
        enum right right = policy_right(policy, who);
        char name[CALLER_TEXT_SIZE];
        json_t *state = json_pack(
                "{s:b, s:s, s:o, s:s, s:O*}", "enabled", policy_is_enabled(policy), "anonymous",
                right_name(policy_right(policy, &(struct caller){ 0 })), "caller",
                api_json_string(caller_print(who, name)), "right", right_name(right), "roles",
                json_object_get(policy_account(policy, who), "roles"));

        if (right >= RIGHT_READ) {
                (void)json_object_update_new(state, api_access(g->api));
                /* Left out if there is no such role. */
                (void)json_object_set(state, "guest",
                                      json_object_get(json_object_get(policy, "roles"), "guest"));
        }
        api_reply_json(r, HTTP_OK, state);
}

static void reply(struct api *a, struct http_request *r, struct edit *e)
{
        api_put_cluster_id(a, r);
        if (e->answer)
                api_reply_json(r, e->status, TAKE_PTR(e->answer));
        else
                http_reply(r, e->status, "application/json", "", 0);
}

static void release_edit(void *edit)
{
        json_decref(((struct edit *)edit)->answer);
        free(edit);
}

static void on_written(struct call *c, const struct node_effect *answer)
{
        if (answer->outcome != NODE_OK || !answer->result)
                api_reply_outcome(c->request, answer);
        else if (answer->result->error == STORE_OK)
                reply(c->api, c->request, c->data);
        else if (answer->result->error == STORE_TEST_FAILED ||
                 answer->result->error == STORE_NODE_EXIST)
                gate_request_repeat(c->request->gate_request); /* another change came first */
        else
                api_reply_error(c->request, HTTP_INTERNAL, "%s",
                                store_error_message(answer->result->error));
        call_end(c);
}

/* Takes the answer of @e, which is sent when the new policy has replaced the one that it was made from. */
static void swap(struct api *a, struct http_request *r, struct edit *e)
{
        _cleanup_(freep) char *text = json_dumps(e->policy, JSON_COMPACT | JSON_SORT_KEYS);
        const struct store_key_command command = {
                .action = STORE_SET,
                .path = GATE_POLICY_KEY,
                .value = text,
                .system = true,
                .condition = a->gate->policy_index ? STORE_ANY : STORE_MUST_NOT_EXIST,
                .previous_index = a->gate->policy_index,
        };
        struct call *c;

        if (e->table && r->method == HTTP_PUT && strlen(text) > POLICY_BYTES_MAX) {
                (void)edit_refuse(
                        e, 409,
                        "users, tokens, certificates and roles would exceed %d KiB; remove some",
                        POLICY_BYTES_MAX / 1024);
                reply(a, r, e);
                return;
        }
        c = call_new(a, r, on_written, must_copy(e, sizeof(*e)), release_edit);
        if (c && !call_started(c, engine_write(a->engine, &command, call_answered, c)))
                on_written(c, &(struct node_effect){ .outcome = NODE_OVERLOADED });
}

/* NULL after a refusal. A complaint does not quote the body, which may have a password. */
static json_t *read_body(const struct http_request *r, struct edit *e)
{
        json_error_t error = { .line = 1 };
        json_auto_t *body = NULL;
        const json_t *password;

        if (r->n_body == 0)
                return json_object();
        if (r->n_body > BODY_MAX) {
                (void)edit_refuse(e, 413, "the body has more than %d KiB", BODY_MAX / 1024);
                return NULL;
        }
        body = json_loadb(r->body, r->n_body, JSON_REJECT_DUPLICATES, &error);
        password = json_object_get(body, "password");
        if (!body)
                (void)edit_refuse(e, 400, "the body is not valid JSON: line %d, column %d",
                                  error.line, error.column);
        else if (!json_is_object(body))
                (void)edit_refuse(e, 400, "the body must be a JSON object");
        else if (password && !json_is_null(password) &&
                 (!json_is_string(password) || json_string_length(password) >= SECRET_SIZE))
                (void)edit_refuse(e, 400, "\"password\" must be a string of at most %d bytes",
                                  SECRET_SIZE - 1);
        return e->answer ? NULL : TAKE_PTR(body);
}

static void change(struct api *a, struct http_request *r, edit_action *action, struct edit e)
{
        json_auto_t *body = read_body(r, &e);
        json_auto_t *policy = NULL;
        const json_t *compared = bool_at(body, "if_needed")
                                         ? json_object_get(value_at(e.policy, "users"), e.name)
                                         : NULL;
        const struct password password = { .from = r->from,
                                           .user = e.name,
                                           .text = json_string_value(
                                                   json_object_get(body, "password")),
                                           .like = compared ? text_at(compared, "hash") : "new" };
        char hash[SECRET_HASH_SIZE];

        if (password.text && password.text[0]) {
                enum login login = logins_hash(a->gate->logins, &password, hash);

                if (login != LOGIN_DONE) {
                        gate_request_wait(r->gate_request, login);
                        return;
                }
                e.hash = hash;
        }
        e.body = body;
        policy = json_deep_copy(e.policy);
        e.policy = policy;
        if (body && action(&e))
                swap(a, r, &e);
        else
                reply(a, r, &e);
}

void api_auth(struct api *a, struct http_request *r, const struct auth_resource *resource,
              const char *name)
{
        edit_action *action = r->method == HTTP_GET   ? resource->get
                              : r->method == HTTP_PUT ? resource->put
                                                      : resource->delete;
        struct gate_request *v = r->gate_request;
        struct edit e = { .policy = (json_t *)gate_policy(a->gate), /* a change works on a copy */
                          .table = resource->table,
                          .name = name,
                          .wall = clock_wall() };

        if (!action) {
                show_state(a->gate, r);
        } else if (!v->is_confirmed && action != api_auth_is_enabled) {
                gate_request_confirm(v);
        } else if (r->method == HTTP_GET) {
                (void)action(&e); /* a refusal is an answer like another */
                reply(a, r, &e);
        } else {
                change(a, r, action, e);
        }
}
