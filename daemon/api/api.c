/* The HTTP interface of the engine: which path goes where, and requests that wait for the core. */
#include "daemon/api/api.h"

#include <errno.h>
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "daemon/api/auth/gate.h"
#include "daemon/api/etcd/members.h"
#include "daemon/api/routes.h"
#include "daemon/api/tls.h"
#include "system/clock.h"

/* Answers. */

void api_reply_json(struct http_request *r, int status, json_t *body)
{
        char *text = body ? json_dumps(body, JSON_COMPACT) : NULL;

        json_decref(body);
        if (text)
                http_reply(r, status, "application/json", text, strlen(text));
        else
                http_reply(r, HTTP_SERVUNAVAIL, "application/json", "{\"error\":\"out of memory\"}",
                           25);
        free(text);
}

void api_reply_error(struct http_request *r, int status, const char *format, ...)
{
        char text[512];
        va_list ap;

        va_start(ap, format);
        (void)vsnprintf(text, sizeof(text), format, ap);
        va_end(ap);
        api_reply_json(r, status, json_pack("{s:o}", "error", api_json_string(text)));
}

void api_reply_text(struct http_request *r, int status, const char *text)
{
        http_reply(r, status, "text/plain; charset=utf-8", text, strlen(text));
}

void api_reply_not_allowed(struct http_request *r, const char *allowed)
{
        http_header(r, "Allow", allowed);
        api_reply_text(r, HTTP_BADMETHOD, "Method Not Allowed\n");
}

void api_reply_unknown_path(struct http_request *r)
{
        if (strncmp(r->path, "/v1/", 4) == 0)
                api_reply_error(r, HTTP_NOTFOUND, "unknown path");
        else
                api_reply_text(r, HTTP_NOTFOUND, "404 page not found\n");
}

void api_reply_outcome(struct http_request *r, const struct node_effect *answer)
{
        switch (answer->outcome) {
        case NODE_REFUSED:
                api_reply_json(r, 409,
                               json_pack("{s:o, s:b}", "error", api_json_string(answer->text),
                                         "refused", 1));
                return;
        case NODE_NO_QUORUM:
                api_reply_error(r, HTTP_SERVUNAVAIL, "unknown: no quorum");
                return;
        case NODE_OVERLOADED:
                api_reply_error(r, HTTP_SERVUNAVAIL, API_NO_ROOM);
                return;
        case NODE_FULL:
                api_reply_error(r, HTTP_SERVUNAVAIL, "%s", answer->text);
                return;
        case NODE_OK:
                break;
        }
        api_reply_error(r, HTTP_INTERNAL, "no answer");
}

/* Pieces of answers. */

json_t *api_json_string(const char *s)
{
        json_t *string = s ? json_string(s) : json_null();

        return string ? string : json_string("(not UTF-8)");
}

json_t *api_json_u64(uint64_t n)
{
        return json_integer((json_int_t)(n > INT64_MAX ? INT64_MAX : n));
}

json_t *api_json_msec(usec_t length)
{
        return api_json_u64(length / USEC_PER_MSEC);
}

json_t *api_json_lsn(const struct failover_position *p)
{
        char text[POSITION_TEXT_SIZE];

        position_print(p, text);
        return text[0] ? json_string(text) : json_null();
}

json_t *api_json_gtids(const struct gtid_set *s)
{
        char text[GTID_TEXT_SIZE];

        gtid_print(s, text, sizeof(text));
        return json_string(text);
}

json_t *api_json_timeline(const struct failover_position *p)
{
        return api_json_u64(p->timeline);
}

json_t *api_json_address(const struct address *a)
{
        char text[ADDRESS_SIZE];

        address_print(a, text, sizeof(text));
        return json_string(text);
}

const char *api_member_name(const struct api *a, node_id id)
{
        const struct conf_member *m = id == NODE_NOBODY ? NULL : conf_member_by_id(a->conf, id);

        return m ? m->name : NULL;
}

bool api_find_service(const struct api *a, const char *name, struct api_target *ret)
{
        for (size_t i = 0; i < a->conf->n_services; i++) {
                if (name && strcmp(a->conf->services[i]->name, name) != 0)
                        continue;
                *ret = (struct api_target){ .service = i, .conf = a->conf->services[i] };
                return true;
        }
        return false;
}

bool api_lag(const struct node_service_view *v, node_id node, uint64_t *ret)
{
        const struct failover_report *master = &v->reports[v->holder];
        const struct failover_report *own = &v->reports[node];

        if (v->holder == NODE_NOBODY || !master->known || !own->known ||
            !position_is_known(&master->position) || !position_is_known(&own->position) ||
            position_compare(&own->position, &master->position, NULL) == POSITION_OTHER_SYSTEM)
                return false;
        *ret = position_missing(&own->position, &master->position);
        return true;
}

void api_put_cluster_id(const struct api *a, struct http_request *r)
{
        char id[24];

        (void)snprintf(id, sizeof(id), "%" PRIx64, engine_cluster_id(a->engine));
        http_header(r, "X-Etcd-Cluster-Id", id);
}

/* Calls. */

bool api_may_wait(const struct http_request *r, size_t n, size_t max)
{
        return http_may_keep(r) && n + (r->is_local ? 0 : API_OWN_ROOM) < max;
}

static void call_free(struct call *c)
{
        c->api->n_calls--;
        if (c->done)
                c->done(c->data);
        free(c);
}

void call_end(struct call *c)
{
        c->is_over = true;
        if (!c->is_starting)
                call_free(c);
}

static void call_gone(struct http_request *r)
{
        struct call *c = r->userdata;
        uint64_t number = c->number;
        struct engine *e = c->api->engine;

        call_end(c);
        engine_forget(e, number);
}

struct call *call_new(struct api *a, struct http_request *r,
                      void (*answered)(struct call *c, const struct node_effect *answer),
                      void *data, void (*done)(void *data))
{
        struct call *c = calloc(1, sizeof(*c));

        if (!c) {
                if (done)
                        done(data);
                api_reply_json(r, HTTP_SERVUNAVAIL, NULL);
                return NULL;
        }
        *c = (struct call){ .api = a,
                            .request = r,
                            .answered = answered,
                            .data = data,
                            .done = done,
                            .is_starting = true };
        if (!api_may_wait(r, a->n_calls++, NODE_REQUESTS_MAX)) {
                answered(c, &(struct node_effect){ .outcome = NODE_OVERLOADED });
                call_free(c);
                return NULL;
        }
        http_on_gone(r, call_gone, c, false);
        return c;
}

void call_answered(void *call, const struct node_effect *answer)
{
        struct call *c = call;

        c->answered(c, answer);
}

bool call_started(struct call *c, uint64_t number)
{
        c->is_starting = false;
        c->number = number;
        if (c->is_over) /* the answer came at once */
                call_free(c);
        else if (number == 0)
                return false;
        return true;
}

static void enter(void *api, struct http_request *r)
{
        const struct route_match m = route_find(r->path);
        struct api *a = api;

        /* Load balancers may check health without TLS. */
        if ((m.route->check && !m.has_extra_slash) || api_tls_admits(a, r))
                gate_enter(a->gate, r, route_demand(&m, r->method));
}

/* Start and end. */

/* Whether who listens at @a is reached by 127.0.0.1 already. */
static bool covers_loopback(const struct address *a)
{
        return a->family == AF_INET &&
               (a->v4.s_addr == htonl(INADDR_LOOPBACK) || a->v4.s_addr == htonl(INADDR_ANY));
}

/* Where to listen for clients at @port; returns how many. */
static size_t places_of(const struct conf *conf, uint16_t port,
                        struct endpoint ret[static HTTP_LISTENERS_MAX])
{
        ret[0] = (struct endpoint){ conf->node.address, port };
        ret[1] = (struct endpoint){ { .family = AF_INET, .v4 = { htonl(INADDR_LOOPBACK) } }, port };
        return covers_loopback(&conf->node.address) ? 1 : 2;
}

static int api_open(struct engine *e, struct api **ret)
{
        const struct conf *conf = engine_conf(e);
        struct endpoint at[HTTP_LISTENERS_MAX];
        struct api *a = calloc(1, sizeof(*a));
        int r;

        if (!a)
                return -ENOMEM;
        a->engine = e;
        a->conf = conf;
        a->port = a->port_first = conf_member_by_id(conf, conf->self)->api_port;
        a->stats.started = clock_wall();
        a->gate = gate_new(a, route_serve);
        r = http_new(engine_base(e), at, places_of(conf, a->port, at), enter, a, &a->http);
        if (r < 0) {
                gate_free(a->gate);
                free(a);
                return r;
        }
        http_use_tls(a->http, engine_tls(e));
        api_members_changed(a);
        *ret = a;
        return 0;
}

/* Clients that know the old port are served there until the next start. */
static void follow_own_port(struct api *a)
{
        const struct member *self = members_by_name(node_members(engine_node(a->engine)),
                                                    a->conf->node.name);
        struct endpoint at[HTTP_LISTENERS_MAX];

        if (!self || self->api.port == a->port)
                return;
        a->port = self->api.port;
        http_listen_also(a->http, at,
                         a->port == a->port_first ? 0 : places_of(a->conf, a->port, at));
}

static void api_close(struct api *a)
{
        if (!a)
                return;
        http_free(a->http); /* whoever waits is told that the client has gone */
        gate_free(a->gate);
        buffer_done(&a->body);
        for (size_t i = 0; i < SERVICES_MAX; i++)
                json_decref(a->sayings[i].lines);
        free(a);
}

static void api_woken(struct api *a, const uint64_t *watchers, size_t n)
{
        if (a)
                api_keys_woken(a, watchers, n);
}

static void api_second(struct api *a)
{
        if (!a)
                return;
        gate_second(a->gate);
        api_keys_tell_progress(a);
        if (a->leader != NODE_NOBODY)
                a->stats.leader_seen = clock_wall();
        for (size_t i = 0; i < a->conf->n_services; i++)
                tally_look(&a->tallies[i], engine_node(a->engine), i, clock_now());
}

/* Raft's role, term or leader may have changed. */
static void note_leader(struct api *a)
{
        node_id leader = raft_leader(node_raft(engine_node(a->engine)));

        if (leader == a->leader)
                return;
        a->leader = leader;
        a->stats.leader_since = clock_wall();
}

/* The end of @step, which was ordered here. */
static void keep_step(struct api *a, enum failover_step step, const struct node_note *note)
{
        struct api_step *s;

        if (note->service >= SERVICES_MAX)
                return;
        s = &a->steps[note->service];
        *s = (struct api_step){ .n_ended = s->n_ended + 1, .step = step, .ok = note->ok, .took = note->took };
        (void)snprintf(s->text, sizeof(s->text), "%s", note->text);
}

static void members_changed(struct api *a)
{
        api_members_changed(a);
        follow_own_port(a);
}

static void api_noted(struct api *a, const struct node_note *note)
{
        if (!a)
                return;
        if (note->service < a->conf->n_services)
                tally_note(&a->tallies[note->service], note, clock_now());
        if (note->type == NODE_NOTE_ROLE)
                note_leader(a);
        else if (note->type == NODE_NOTE_MEMBERS)
                members_changed(a);
        else if (note->type == NODE_NOTE_RESTARTED)
                keep_step(a, FAILOVER_STEP_RESTART, note);
        else if (note->type == NODE_NOTE_STEP_ENDED &&
                 (note->step == FAILOVER_STEP_BOOTSTRAP || note->step == FAILOVER_STEP_CLONE))
                keep_step(a, note->step, note);
}

static void api_said(struct api *a, const json_t *message)
{
        struct api_target t;

        if (!a || !api_find_service(a, json_string_value(json_object_get(message, "service")), &t))
                return;
        api_keep_saying(&a->sayings[t.service], message);
}

const struct engine_api api_calls = { api_open, api_close, api_woken, api_noted, api_said, api_second,
                                      gate_judge_rpc };
