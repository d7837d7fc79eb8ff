/* The verdict on each request. */
#include "daemon/api/auth/gate.h"

#include <stdio.h>
#include <string.h>
#include <utlist.h>

#include "election/base/memory.h"
#include "system/clock.h"

/* Refusals. */

/* Why @v may not have what it asks for; NULL if it may. */
static const char *objection(const struct visit *v)
{
        static const char *const needs[] = {
                [RIGHT_HEALTH] = "health checks need credentials here",
                [RIGHT_READ] = "this needs the role read",
                [RIGHT_OPERATE] = "this needs the role operate",
                [RIGHT_ADMIN] = "this needs the role admin",
        };
        const json_t *policy = gate_policy(v->gate);
        const char *doubt = policy_doubt(policy, &v->entry.who, clock_wall());

        if (doubt)
                return doubt;
        if (v->request->is_from_page && !v->request->is_from_own_page &&
            v->demand.right > RIGHT_READ)
                return "web pages of other sites may not send commands";
        if (policy_right(policy, &v->entry.who) < v->demand.right)
                return needs[v->demand.right];
        if (v->key.path && !policy_allows_key(policy, &v->entry.who, &v->key))
                return v->key.is_write ? "no role allows writing this key"
                                       : "no role allows reading this key";
        return NULL;
}

/* 401 asks for credentials, and is the only refusal that etcd's clients know. */
static int status_of_refusal(const struct visit *v)
{
        const json_t *policy = gate_policy(v->gate);

        if (v->demand.kind == DEMAND_KEYS || policy_doubt(policy, &v->entry.who, clock_wall()))
                return 401;
        if (!policy_is_enabled(policy))
                return 403;
        return policy_account(policy, &v->entry.who) && strncmp(v->request->path, "/v2/", 4) != 0
                       ? 403
                       : 401;
}

static void refuse(struct visit *v, const char *why)
{
        struct http_request *r = v->request;
        enum caller_kind kind = v->entry.who.kind;
        const char *advice = "";
        int status = status_of_refusal(v);

        v->is_admitted = false;
        audit_refusal(&v->gate->audit, &v->entry, why);
        /* The status page has its own form, and Basic would make the browser open another one. */
        if (status == 401)
                http_header(r, "WWW-Authenticate",
                            r->is_from_own_page ? "Bearer realm=\"failoverd\""
                                                : "Basic realm=\"failoverd\"");
        if (v->demand.kind == DEMAND_KEYS) {
                v->gate->calls->refuse_key(v->gate->api, r);
                return;
        }
        api_put_cluster_id(v->gate->api, r);
        if (kind == CALLER_ANONYMOUS || kind == CALLER_LOCAL)
                advice =
                        "; pass a token, or run failoverctl on a member as root or in the group " LOGINS_GROUP;
        api_reply_json(r, status,
                       json_pack("{s:s+, s:s+}", "error", why, advice, "message",
                                 status == 401 ? "Insufficient credentials" : why,
                                 status == 401 ? "" : advice));
}

static void turn_away(struct visit *v, const char *why)
{
        const json_t *policy = gate_policy(v->gate);
        bool is_guess = policy_is_enabled(policy) &&
                        policy_doubt(policy, &v->entry.who, clock_wall());

        if (v->demand.kind == DEMAND_UNKNOWN_PATH && !is_guess) {
                api_reply_unknown_path(v->request);
        } else if (v->demand.kind == DEMAND_UNKNOWN_METHOD && !is_guess) {
                api_reply_not_allowed(v->request, "GET");
        } else {
                audit_describe(v->gate->api, v->request, v->demand.kind == DEMAND_ORDER, &v->entry);
                refuse(v, why);
        }
}

/* Verdicts. */

/* Whether our policy may be too old for @v: a member that was away must not pass on what is forbidden by now. */
static bool needs_confirmation(const struct visit *v)
{
        if (v->is_confirmed || v->entry.who.is_trusted || v->demand.kind == DEMAND_OPEN ||
            v->demand.right == RIGHT_HEALTH)
                return false;
        if (gate_is_behind(v->gate))
                return true;
        if (v->demand.kind == DEMAND_KEYS)
                return http_method_changes(v->request->method) &&
                       !node_is_current(engine_node(v->gate->api->engine));
        return v->demand.kind == DEMAND_ORDER && v->demand.right != RIGHT_NONE && !objection(v);
}

bool gate_judge(struct visit *v)
{
        const char *why = objection(v);

        if (!why && v->demand.kind == DEMAND_ORDER) {
                audit_describe(v->gate->api, v->request, true, &v->entry);
                audit_name_command(v->gate->api, &v->entry);
                v->is_admitted = true;
        }
        if (needs_confirmation(v))
                return false;
        if (why)
                turn_away(v, why);
        else
                v->gate->calls->serve(v->gate->api, v->request);
        return true;
}

bool gate_admits_key(struct http_request *r, const struct key_use *use)
{
        struct visit *v = r->visit;
        const char *why = "the access policy cannot be accessed as a key";

        free((char *)v->key.path);
        v->key = *use;
        v->key.path = must_copy(use->path, strlen(use->path));
        if (strncmp(use->path, GATE_POLICY_KEY, strlen(GATE_POLICY_KEY)) != 0)
                why = objection(v);
        if (!why)
                return true;
        (void)snprintf(v->entry.what, sizeof(v->entry.what), "%s /v2/keys%s",
                       http_method_name(r->method), use->path);
        refuse(v, why);
        return false;
}

/* Answers that go on. */

static void review(struct gate *g)
{
        struct visit *v;

        g->reviewed_index = g->policy_index;
        DL_FOREACH(g->visits, v) {
                if (v->request->is_streaming && objection(v))
                        http_stream_cut(v->request);
        }
}

void gate_review(struct gate *g)
{
        if (policy_is_enabled(gate_policy(g)) && g->reviewed_index != g->policy_index)
                review(g);
}

void gate_second(struct gate *g)
{
        if (policy_is_enabled(gate_policy(g)))
                review(g); /* tokens expire */
        audit_second(&g->audit);
}
