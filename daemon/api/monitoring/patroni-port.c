/* Serves a few of the API's routes where load balancers and monitoring used to find Patroni. */
#include "daemon/api/monitoring/patroni-port.h"

#include <string.h>

#include "daemon/api/handlers.h"
#include "daemon/api/routes.h"
#include "daemon/base/journal.h"
#include "daemon/tls/tls.h"
#include "election/base/memory.h"
#include "election/base/words.h"
#include "system/clock.h"

enum { LOOKS_PER_READING = 60 }; /* of the certificate, which may have been renewed */

struct patroni_port {
        struct api *api;
        struct http *http; /* NULL: there is no such port */
        struct tls *tls;
        char options[3 * CONF_VALUE_MAX + 3]; /* with which it was opened */
        char problem[TLS_PROBLEM_SIZE]; /* as it was last logged */
        unsigned n_looks;
};

/* The fields of Patroni's /patroni by which programs find a node's role. */
static void reply_state(struct api *a, struct http_request *r, const struct api_target *t)
{
        struct node_service_view v;
        struct health_question q = { .view = &v, .conf = a->conf, .service = t->conf };
        const struct failover_report *own = &v.reports[a->conf->self];
        const char *role = "replica";
        char reason[HEALTH_REASON_SIZE];
        json_t *body;

        node_service_view(engine_node(a->engine), t->service, clock_now(), &v);
        if (health_is_leader(&q, reason))
                role = v.follows ? "standby_leader" : "primary";
        body = json_pack("{s:s, s:s, s:o, s:{s:s, s:s}}", "state",
                         failover_database_state_name(own->database), "role", role, "timeline",
                         api_json_timeline(&own->position), "patroni", "scope", t->conf->name,
                         "name", a->conf->node.name);
        /* Without memory, the answer lacks a field. */
        if (own->streaming)
                (void)json_object_set_new(body, "replication_state", json_string("streaming"));
        if (v.paused)
                (void)json_object_set_new(body, "pause", json_true());
        api_reply_json(r, HTTP_OK, body);
}

static void serve(void *api, struct http_request *r)
{
        const struct route *route = route_find(r->path).route;
        struct api_target t;

        if (http_method_changes(r->method))
                api_reply_not_allowed(r, "GET,HEAD,OPTIONS");
        else if (route->check || route->service == api_cluster || route->plain == api_metrics)
                route_serve(api, r);
        else if (strcmp(r->path, "/patroni") == 0 && api_find_service(api, NULL, &t))
                reply_state(api, r, &t);
        else
                api_reply_unknown_path(r);
}

static void read_certificate(struct patroni_port *p)
{
        const struct conf_patroni_api *c = &p->api->conf->patroni_api;
        const struct tls_files files = { c->cert_file,
                                         c->key_file[0] ? c->key_file : c->cert_file };
        char problem[TLS_PROBLEM_SIZE];

        if (!files.cert[0] || tls_show(p->tls, &files, problem) == 0) {
                p->problem[0] = '\0';
        } else if (strcmp(problem, p->problem) != 0) {
                (void)log_error(0, "patroni_api: %s", problem);
                memcpy(p->problem, problem, sizeof(problem));
        }
}

static void close_port(struct patroni_port *p)
{
        http_free(TAKE_PTR(p->http));
        tls_free(TAKE_PTR(p->tls));
}

void patroni_port_look(struct patroni_port *p)
{
        const struct conf_patroni_api *c = &p->api->conf->patroni_api;
        char options[sizeof(p->options)];
        struct endpoint at;

        words_print(options, sizeof(options), "%s\n%s\n%s", c->listen, c->cert_file, c->key_file);
        if (strcmp(options, p->options) == 0) {
                if (p->http && ++p->n_looks % LOOKS_PER_READING == 0)
                        read_certificate(p);
                return;
        }
        memcpy(p->options, options, sizeof(options));
        close_port(p);
        if (endpoint_parse(c->listen, 0, &at) < 0)
                return;
        p->tls = tls_new_public(p->api->conf);
        read_certificate(p);
        p->http = http_new(engine_base(p->api->engine), &at, 1, serve, p->api);
        http_use_tls(p->http, p->tls);
}

struct patroni_port *patroni_port_new(struct api *a)
{
        struct patroni_port *p = must_alloc(1, sizeof(*p));

        p->api = a;
        patroni_port_look(p);
        return p;
}

void patroni_port_free(struct patroni_port *p)
{
        close_port(p);
        free(p);
}
