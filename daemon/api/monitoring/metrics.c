/* /metrics: walks the tables of metrics over the status of this moment. */
#include "daemon/api/monitoring/metrics.h"

#include <string.h>

#include "daemon/api/handlers.h"
#include "system/json.h"

static void put_one(const struct metric *m, struct series s, const json_t *object,
                    const struct label *labels)
{
        s.object = object;
        s.labels = labels;
        if (m->key)
                series_put(&s, series_read(object, m->key));
        else
                m->put(&s);
}

static void put_peers(const struct metric *m, struct series s, const json_t *members)
{
        const struct conf *conf = s.api->conf;

        for (size_t i = 0; i < conf->cluster.n_members; i++)
                if (conf->cluster.members[i]->id != conf->self)
                        put_one(m, s, json_array_get(members, i),
                                &(struct label){ s.labels, "peer",
                                                 conf->cluster.members[i]->name });
}

static void put_service(const struct metric *m, struct series s)
{
        const struct conf_service *conf = s.api->conf->services[s.index];
        const struct label service = { s.labels, "service", conf->name };
        const struct label scope = { NULL, "scope", conf->name };
        bool is_postgres = conf->database && strcmp(conf->database->kind, "postgres") == 0;

        if (m->scope == OF_SERVICE) {
                put_one(m, s, s.service, &service);
                return;
        }
        for (size_t i = 0; i < conf->n_members; i++) {
                const json_t *node = json_array_get(json_object_get(s.service, "nodes"), i);
                const char *name = api_member_name(s.api, conf->members[i]);
                bool is_self = conf->members[i] == s.api->conf->self;

                if (m->scope == OF_NODE && name)
                        put_one(m, s, node, &(struct label){ &service, "node", name });
                else if (m->scope == OF_SELF && is_self)
                        put_one(m, s, node, &service);
                else if (m->scope == OF_POSTGRES && is_self && is_postgres)
                        put_one(m, s, node,
                                &(struct label){ &scope, "name", s.api->conf->node.name });
        }
}

static void put_services(const struct metric *m, struct series s, const json_t *services)
{
        for (s.index = 0; s.index < s.api->conf->n_services; s.index++) {
                s.service = find_by(services, "name", s.api->conf->services[s.index]->name);
                if (s.service) /* or it is removed */
                        put_service(m, s);
        }
}

static void put_table(const struct metric *table, struct series s, const json_t *status)
{
        for (const struct metric *m = table; m->name; m++) {
                exposition_begin(s.out, m->name, m->help);
                if (m->scope == OF_DAEMON)
                        put_one(m, s, status, s.labels);
                else if (m->scope == OF_PEER)
                        put_peers(m, s, json_object_get(status, "members"));
                else
                        put_services(m, s, json_object_get(status, "services"));
        }
}

static void reply(struct api *a, struct http_request *r, bool has_own)
{
        struct buffer text = { 0 };
        struct exposition out = { .text = &text };
        const struct label cluster = { NULL, "cluster", a->conf->cluster.name };
        const struct series s = { .out = &out, .labels = &cluster, .api = a };
        json_t *status;

        status = api_status_json(a);
        if (has_own)
                put_table(metrics_own, s, status);
        if (!has_own || a->conf->node.patroni_metrics)
                put_table(metrics_patroni, s, status);
        http_reply(r, HTTP_OK, EXPOSITION_CONTENT_TYPE, text.bytes, text.n);
        json_decref(status);
        buffer_done(&text);
}

void api_metrics(struct api *a, struct http_request *r)
{
        reply(a, r, true);
}

void api_patroni_metrics(struct api *a, struct http_request *r)
{
        reply(a, r, false);
}
