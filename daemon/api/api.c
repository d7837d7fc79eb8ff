/* The HTTP interface of the engine: its start and end, and the events that the engine passes to it. */
#include "daemon/api/api.h"

#include <stdio.h>
#include <stdlib.h>

#include "daemon/api/auth/gate.h"
#include "daemon/api/etcd/members.h"
#include "daemon/api/monitoring/patroni-port.h"
#include "daemon/api/procedures/procedures.h"
#include "daemon/api/routes.h"
#include "daemon/api/status/history.h"
#include "daemon/api/tls.h"
#include "election/base/memory.h"
#include "system/clock.h"

static void enter(void *api, struct http_request *r)
{
        const struct route_match m = route_find(r->path);
        struct api *a = api;

        /* Load balancers may check health without TLS. */
        if ((m.route->check && !m.has_extra_slash) || api_tls_admits(a, r))
                gate_enter(a->gate, r, route_demand(&m, r->method));
}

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
        static const struct gate_calls calls = { route_serve, api_keys_unauthorized, api_keys_no_answer };
        const struct conf *conf = engine_conf(e);
        struct endpoint at[HTTP_LISTENERS_MAX];
        struct api *a = must_alloc(1, sizeof(*a));

        a->engine = e;
        a->conf = conf;
        a->port = a->port_first = conf_member_by_id(conf, conf->self)->api_port;
        a->stats.started = clock_wall();
        a->gate = gate_new(a, &calls);
        a->http = http_new(engine_base(e), at, places_of(conf, a->port, at), enter, a);
        http_use_tls(a->http, engine_tls(e));
        a->patroni_port = patroni_port_new(a);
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
        patroni_port_free(a->patroni_port);
        gate_free(a->gate);
        api_live_free(a->live);
        buffer_done(&a->body);
        for (size_t i = 0; i < SERVICES_MAX; i++) {
                json_decref(a->sayings[i].lines);
                json_decref(a->histories[i].json);
                json_decref(a->histories[i].summary);
                json_decref(a->histories[i].events);
        }
        json_decref(a->cluster_history.json);
        json_decref(a->cluster_history.events);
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
        patroni_port_look(a->patroni_port);
        api_keys_tell_progress(a);
        if (node_is_connected(engine_node(a->engine)))
                a->stats.leader_seen = clock_wall();
        for (size_t i = 0; i < a->conf->n_services; i++) {
                tally_look(&a->tallies[i], engine_node(a->engine), i, clock_now());
                api_sample_lag(a, i, clock_now());
                api_procedure_look(a, i);
        }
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
        if (note->service < a->conf->n_services) {
                tally_note(&a->tallies[note->service], note, clock_now());
                api_record_steps(a, note);
                api_record_rejoin(a, note);
        }
        if (note->type == NODE_NOTE_ROLE)
                note_leader(a);
        else if (note->type == NODE_NOTE_ETCD)
                a->stats.leader_since = clock_wall();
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
