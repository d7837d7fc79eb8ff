/* Serves a few of the API's routes where load balancers and monitoring used to find Patroni. */
#include "daemon/api/monitoring/patroni-port.h"

#include <string.h>

#include "daemon/api/handlers.h"
#include "daemon/api/monitoring/patroni-answers.h"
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
        char options[4 * CONF_VALUE_MAX + 4]; /* with which it was opened */
        char problem[TLS_PROBLEM_SIZE]; /* as it was last logged */
        unsigned n_looks;
};

enum { FORBIDDEN = 403 };

static bool begins_with_part(const char *path, const char *part)
{
        const char *rest = text_after(path, part);

        return rest && (*rest == '\0' || *rest == '/');
}

/* Patroni looks for these words anywhere in a path, in this order, so "/primary/" and "/healthz" work too. */
static health_answer *find_check(const char *path)
{
        static const char *const words[] = { "/standby_leader", "/standby-leader", "/leader",
                                             "/master",         "/primary",        "/read-write",
                                             "/replica",        "/read-only",      "/health" };
        health_answer *check = route_find(path).route->check;

        for (size_t i = 0; !check && i < sizeof(words) / sizeof(words[0]); i++)
                if (strstr(path, words[i] + 1))
                        check = route_find(words[i]).route->check;
        return text_after(path, "/v1/") ? NULL : check; /* Patroni knew no other service */
}

static void reply_check(struct api *a, struct http_request *r, const struct api_target *t,
                        health_answer *check)
{
        char cause[FORM_CAUSE_SIZE], reason[HEALTH_REASON_SIZE];
        struct health_facts f;
        struct form form;
        bool ok;

        api_health_find(a, r, t, &f);
        if (form_parse(NULL, 0, r->query, &form, cause) < 0 ||
            !health_parse(&form, &f.question, reason)) {
                api_reply_error(r, HTTP_BADREQUEST, "the query is not valid");
                return;
        }
        ok = health_check(check, &f.question, reason);
        patroni_answer_send(r, ok ? HTTP_OK : HTTP_SERVUNAVAIL,
                            r->method == HTTP_OPTIONS ? NULL
                                                      : patroni_answer_state(a, t, &f.question));
}

static void serve_as_patroni(struct api *a, struct http_request *r, const struct api_target *t)
{
        health_answer *check = find_check(r->path);
        struct node_service_view v;

        if (begins_with_part(r->path, "/metrics")) {
                api_patroni_metrics(a, r);
        } else if (begins_with_part(r->path, "/cluster")) {
                node_service_view(engine_node(a->engine), t->service, clock_now(), &v);
                patroni_answer_send(r, HTTP_OK, patroni_answer_cluster(a, t, &v));
        } else if (check) {
                reply_check(a, r, t, check);
        } else {
                api_reply_unknown_path(r);
        }
}

static void serve(void *api, struct http_request *r)
{
        struct api *a = api;
        const struct conf_patroni_api *c = &a->conf->patroni_api;
        const struct route *route = route_find(r->path).route;
        struct api_target t;
        bool has_service = api_find_service(a, NULL, &t);

        if ((c->require_tls || c->ca_file[0]) && !http_is_encrypted(r))
                api_reply_error(r, FORBIDDEN, "this port needs HTTPS");
        else if (http_method_changes(r->method))
                api_reply_not_allowed(r, "GET,HEAD,OPTIONS");
        else if (has_service && begins_with_part(r->path, "/patroni"))
                reply_check(a, r, &t, health_is_alive);
        else if (has_service && c->version[0])
                serve_as_patroni(a, r, &t);
        else if (route->check || route->service == api_cluster || route->plain == api_metrics)
                route_serve(a, r);
        else
                api_reply_unknown_path(r);
}

static void read_certificate(struct patroni_port *p)
{
        const struct conf_patroni_api *c = &p->api->conf->patroni_api;
        const struct tls_files files = { c->cert_file, c->key_file[0] ? c->key_file : c->cert_file,
                                         c->ca_file };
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

        words_print(options, sizeof(options), "%s\n%s\n%s\n%s", c->listen, c->cert_file,
                    c->key_file, c->ca_file);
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
