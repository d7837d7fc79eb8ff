/* The verdict on each request. */
#include "daemon/api/auth/gate.h"

#include <stdio.h>
#include <string.h>
#include <utlist.h>

#include "election/base/memory.h"
#include "system/clock.h"

/* Refusals. */

static const char *objection(const struct gate_request *v)
{
        return gate_objection(v, gate_policy(v->gate), &v->entry.who);
}

/* 401 asks for credentials, and is the only refusal that etcd's clients know. */
static int status_of_refusal(const struct gate_request *v)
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

static void refuse(struct gate_request *v, const char *why)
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

static void turn_away(struct gate_request *v, const char *why)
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
static bool needs_confirmation(const struct gate_request *v)
{
        if (v->is_confirmed || v->entry.who.is_trusted || gate_is_open(v) ||
            v->demand.right == RIGHT_HEALTH)
                return false;
        if (gate_is_behind(v->gate))
                return true;
        if (v->demand.kind == DEMAND_KEYS)
                return http_method_changes(v->request->method) &&
                       !node_is_current(engine_node(v->gate->api->engine));
        return v->demand.kind == DEMAND_ORDER && v->demand.right != RIGHT_NONE && !objection(v);
}

bool gate_judge(struct gate_request *v)
{
        const char *why = objection(v);

        if (!why && v->demand.kind == DEMAND_ORDER) {
                audit_describe(v->gate->api, v->request, true, &v->entry);
                audit_name_command(v->gate->api, &v->entry);
                v->is_admitted = true;
        }
        if (needs_confirmation(v))
                return false;
        if (!why && v->demand.kind != DEMAND_KEYS)
                gate_watch(v);
        if (why)
                turn_away(v, why);
        else
                v->gate->calls->serve(v->gate->api, v->request);
        return true;
}

bool gate_admits_key(struct http_request *r, const struct key_use *use)
{
        struct gate_request *v = r->gate_request;
        const char *why = "the access policy cannot be accessed as a key";

        free((char *)v->key.path);
        v->key = *use;
        v->key.path = must_copy(use->path, strlen(use->path));
        if (strncmp(use->path, GATE_POLICY_KEY, strlen(GATE_POLICY_KEY)) != 0)
                why = objection(v);
        if (!why) {
                gate_watch(v);
                return true;
        }
        (void)snprintf(v->entry.what, sizeof(v->entry.what), "%s /v2/keys%s",
                       http_method_name(r->method), use->path);
        refuse(v, why);
        return false;
}

/* Answers that go on. */

static void review(struct gate *g)
{
        struct gate_request *v;

        g->reviewed_index = g->policy_index;
        DL_FOREACH(g->requests, v) {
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
        gate_watch_second(g);
        audit_second(&g->audit);
}
