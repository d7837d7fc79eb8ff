/* What handlers look up in the configuration and in the core. */
#include <string.h>

#include "daemon/api/internal.h"

struct store *api_store(struct api *a)
{
        return node_store(engine_node(a->engine));
}

const char *api_member_name(const struct api *a, node_id id)
{
        const struct conf_member *m = id == NODE_NOBODY ? NULL : conf_member_by_id(a->conf, id);

        return m ? m->name : NULL;
}

bool api_find_service(const struct api *a, const char *name, struct api_target *ret)
{
        if (!name)
                name = engine_default_service(a->engine);
        for (size_t i = 0; i < a->conf->n_services; i++) {
                if (name && strcmp(a->conf->services[i]->name, name) != 0)
                        continue;
                *ret = (struct api_target){ .service = i, .conf = a->conf->services[i] };
                return true;
        }
        return false;
}

bool api_is_recent(const struct failover_report *r, usec_t ttl, struct instant now)
{
        return r->known && instant_until(now, r->heard) <= ttl;
}

bool api_is_lease_stuck(const struct api *a, const struct node_service_view *v, struct instant now)
{
        struct node *n = engine_node(a->engine);
        const struct store_lease *l = store_lease(node_store(n), v->name);
        const struct failover_report *r = &v->reports[v->holder];

        if (!l || l->state != STORE_LEASE_HELD || v->holds ||
            (r->state == FAILOVER_MASTER && api_is_recent(r, l->ttl, now)))
                return false;
        return node_is_connected(n) && node_etcd_view(n).is_refused &&
               instant_reached(instant_after(l->noted, l->ttl), now);
}

bool api_last_lag(const struct node_service_view *v, node_id node, uint64_t *ret)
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

bool api_lag(const struct node_service_view *v, node_id node, uint64_t *ret)
{
        return !v->is_position_stale && api_last_lag(v, node, ret);
}

const char *api_tls_scheme(const struct api *a, const struct http_request *r)
{
        return conf_tls_is_required_of_clients(a->conf) || http_is_encrypted(r) ? "https" : "http";
}
