/* The lag of each standby over the last hour, as this member has seen it. */
#include "daemon/api/handlers.h"
#include "system/clock.h"

static bool is_running(const struct failover_report *r, usec_t ttl, struct instant now)
{
        return api_is_recent(r, ttl, now) && r->database == FAILOVER_DATABASE_RUNNING;
}

void api_sample_lag(struct api *a, size_t service, struct instant now)
{
        const struct conf_service *conf = a->conf->services[service];
        struct node_service_view v;

        if (!conf->database || !node_is_current(engine_node(a->engine)))
                return;
        node_service_view(engine_node(a->engine), service, now, &v);
        if (!is_running(&v.reports[v.holder], conf->ttl, now))
                return;
        for (size_t i = 0; i < conf->n_members; i++) {
                node_id id = conf->members[i];
                uint64_t lag;

                if (id != v.holder && is_running(&v.reports[id], conf->ttl, now) &&
                    api_lag(&v, id, &lag))
                        lag_series_add(&a->lags[service][id], lag, now);
        }
}

void api_lag_series(struct api *a, struct http_request *r, const struct api_target *t)
{
        struct instant now = clock_now();
        json_t *nodes = json_object();

        for (size_t i = 0; i < t->conf->n_members; i++) {
                node_id id = t->conf->members[i];

                (void)json_object_set_new(nodes, api_member_name(a, id),
                                          lag_series_json(&a->lags[t->service][id], now));
        }
        api_reply_json(r, HTTP_OK,
                       json_pack("{s:s, s:o, s:o}", "service", t->conf->name, "step_ms",
                                 api_json_msec(LAG_STEP), "nodes", nodes));
}
