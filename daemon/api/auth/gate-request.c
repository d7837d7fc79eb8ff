/* The life of a request at the gate: its beginning, what it waits for, and its end. */
#include <string.h>
#include <utlist.h>

#include "daemon/api/auth/gate.h"
#include "election/base/memory.h"

enum {
        WAITING_MAX = 1024, /* requests whose callers are not known yet */
        WAITING_EACH_MAX = 128, /* of them, from one address */
        KEPT_BYTES_MAX = 64 << 20, /* of large requests that are put aside */
        SMALL_BYTES_MAX = 4096, /* of one that is not large */
};

static void stop_waiting(struct gate_request *v)
{
        if (v->is_waiting)
                DL_DELETE2(v->gate->waiting, v, prev_waiting, next_waiting);
        v->is_waiting = false;
}

static void gate_request_free(struct gate_request *v)
{
        v->gate->n_bytes_kept -= v->kept.n;
        buffer_done(&v->kept);
        free((char *)v->key.path);
        free(v);
}

static void on_ended(struct http_request *r, int status, const void *body, size_t n)
{
        struct gate_request *v = r->gate_request;
        char result[AUDIT_TEXT_SIZE];

        if (v->entry.command && !audit_took_effect(status, body, n))
                v->entry.command = NULL;
        /* An order that needs no right brings its own secret, which the handler judges. */
        if (v->is_admitted && v->demand.right == RIGHT_NONE && status / 100 != 2)
                audit_refusal(&v->gate->audit, &v->entry, audit_result(status, body, n, result));
        else if (v->is_admitted)
                audit_order(&v->gate->audit, &v->entry, audit_result(status, body, n, result));
        stop_waiting(v);
        DL_DELETE(v->gate->requests, v);
        v->request = NULL;
        if (!v->is_on_stack)
                gate_request_free(v);
}

/* A handler may use the strings of its request until it returns, even when it has answered. */
static void on_turn(struct http_request *r)
{
        struct gate_request *v = r->gate_request;
        enum login login = gate_identify(v);

        v->is_on_stack = true;
        if (login != LOGIN_DONE)
                gate_request_wait(v, login);
        else if (!gate_judge(v))
                gate_request_confirm(v);
        v->is_on_stack = false;
        if (!v->request)
                gate_request_free(v);
}

void gate_enter(struct gate *g, struct http_request *r, struct demand demand)
{
        struct gate_request *v = must_alloc(1, sizeof(*v));

        v->gate = g;
        v->request = r;
        v->demand = demand;
        v->entry.from = r->from;
        DL_APPEND(v->gate->requests, v);
        r->gate_request = v;
        r->ended = on_ended;
        on_turn(r);
}

/* Putting aside. */

static size_t size_of(const char *s)
{
        return s ? strlen(s) + 1 : 0;
}

/* There is room for it. */
static char *keep_bytes(struct buffer *b, const char *bytes, size_t n)
{
        if (!bytes)
                return NULL;
        buffer_put(b, bytes, n);
        return (char *)b->bytes + b->n - n;
}

/* Makes the request's strings outlive the call of the server; false if there is no room. */
static bool keep(struct gate_request *v)
{
        struct http_request *r = v->request;
        struct buffer *b = &v->kept;
        size_t n = size_of(r->path) + size_of(r->query) + size_of(r->content_type) +
                   size_of(r->authorization) + r->n_body + 1;
        char *body;

        if (b->bytes)
                return true;
        if (!http_may_keep(r) ||
            (n > SMALL_BYTES_MAX && v->gate->n_bytes_kept + n > KEPT_BYTES_MAX))
                return false;
        *b = (struct buffer){ .bytes = must_malloc(n), .n_max = n };
        r->path = keep_bytes(b, r->path, size_of(r->path));
        r->query = keep_bytes(b, r->query, size_of(r->query));
        r->content_type = keep_bytes(b, r->content_type, size_of(r->content_type));
        r->authorization = keep_bytes(b, r->authorization, size_of(r->authorization));
        r->body = body = keep_bytes(b, r->body, r->n_body + 1);
        r->form = r->form ? body : NULL;
        v->gate->n_bytes_kept += b->n;
        return true;
}

static void give_up(struct gate_request *v, const struct node_effect *answer)
{
        if (v->demand.kind == DEMAND_KEYS)
                v->gate->calls->fail_key(v->gate->api, v->request, answer);
        else
                api_reply_outcome(v->request, answer);
}

void gate_request_repeat(struct gate_request *v)
{
        http_on_gone(v->request, NULL, NULL, false);
        http_wait_turn(v->request, on_turn, false);
}

static void on_confirmed(struct call *c, const struct node_effect *answer)
{
        struct gate_request *v = c->request->gate_request;

        v->is_confirmed = answer->outcome == NODE_OK;
        if (v->is_confirmed)
                gate_request_repeat(v);
        else
                give_up(v, answer);
        call_end(c);
}

void gate_request_confirm(struct gate_request *v)
{
        const struct node_effect no_room = { .outcome = NODE_OVERLOADED };
        struct api *a = v->gate->api;
        struct call *c;

        if (!keep(v)) {
                give_up(v, &no_room);
                return;
        }
        c = call_new(a, v->request, on_confirmed, NULL, NULL);
        if (c && !call_started(c, engine_read(a->engine, call_answered, c)))
                on_confirmed(c, &no_room);
}

static bool may_wait(const struct gate_request *v)
{
        const struct gate_request *other;
        size_t n = 0, n_same = 0;

        DL_FOREACH2(v->gate->waiting, other, next_waiting)
        {
                n++;
                n_same += address_equal(&other->entry.from, &v->entry.from);
        }
        return n_same < WAITING_EACH_MAX && api_may_wait(v->request, n, WAITING_MAX);
}

void gate_request_wait(struct gate_request *v, enum login login)
{
        if (login == LOGIN_BUSY || !may_wait(v) || !keep(v)) {
                give_up(v, &(struct node_effect){ .outcome = NODE_OVERLOADED });
                return;
        }
        v->is_waiting = true;
        DL_APPEND2(v->gate->waiting, v, prev_waiting, next_waiting);
}

static void wake_requests(void *gate)
{
        struct gate *g = gate;

        while (g->waiting) {
                gate_request_repeat(g->waiting);
                stop_waiting(g->waiting);
        }
}

struct gate *gate_new(struct api *a, const struct gate_calls *calls)
{
        struct gate *g = must_alloc(1, sizeof(*g));

        *g = (struct gate){ .api = a,
                            .calls = calls,
                            .logins = logins_new(engine_base(a->engine), wake_requests, g),
                            .audit = { .engine = a->engine },
                            .policy_entry = gate_find_policy_entry(engine_node(a->engine)) };
        tls_on_refusal(engine_tls(a->engine), audit_tls_connection, &g->audit);
        return g;
}

void gate_free(struct gate *g)
{
        tls_on_refusal(engine_tls(g->api->engine), NULL, NULL);
        logins_free(g->logins);
        audit_done(&g->audit);
        json_decref(g->policy);
        json_decref(g->closed_policy);
        free(g);
}
