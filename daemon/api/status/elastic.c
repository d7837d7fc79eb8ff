/* Elastic addresses in the answers of status and why-not. Services without any get no key. */
#include "daemon/api/internal.h"
#include "system/clock.h"

void api_put_elastic(json_t *node, const struct failover_report *r, const struct conf_service *s)
{
        static const struct failover_elastic silent = { .state = FAILOVER_ELASTIC_UNKNOWN,
                                                        .reason = "the node is silent" };
        const struct failover_elastic *e = &r->elastic;

        if (e->state == FAILOVER_ELASTIC_NONE)
                return;
        if (instant_until(clock_now(), r->heard) > s->ttl)
                e = &silent;
        (void)json_object_set_new(
                node, "elastic_ip",
                json_pack("{s:s, s:b, s:o, s:b, s:b, s:o}", "state",
                          failover_elastic_name(e->state), "stuck", e->is_stuck, "reason",
                          e->reason[0] ? api_json_string(e->reason) : json_null(), "in_place",
                          e->is_in_place, "proved", e->is_proved, "obstacle",
                          e->obstacle[0] ? api_json_string(e->obstacle) : json_null()));
}

void api_put_elastic_ips(json_t *service, const struct conf_service *s)
{
        json_t *list;

        if (s->n_elastic_ips == 0)
                return;
        list = json_array();
        for (size_t i = 0; i < s->n_elastic_ips; i++)
                (void)json_array_append_new(list, json_string(s->elastic_ips[i]->address));
        (void)json_object_set_new(service, "elastic_ips", list);
}
