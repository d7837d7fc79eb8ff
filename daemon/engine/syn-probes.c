/* Between the core's ways to a database, and the endpoints at which the executor probes. */
#include <assert.h>

#include "daemon/engine/internal.h"
#include "system/json.h"
#include "system/link.h"

static_assert(CONF_VIPS_MAX + CONF_ELASTIC_IPS_MAX <= REACH_ADDRESSES_MAX,
              "a way for each address");

void engine_knocks_configure(const struct conf_service *s, struct node_doors *ret)
{
        *ret = (struct node_doors){ .port = s->database ? s->database->port : 0 };
        for (size_t i = 0; i < s->n_vips; i++)
                ret->addresses[ret->n_addresses++] = s->vips[i]->address;
        for (size_t i = 0; i < s->n_elastic_ips; i++) {
                struct address *next = &ret->addresses[ret->n_addresses];
                bool is_new = address_parse(s->elastic_ips[i]->address, next) == 0;

                /* A virtual IP is often an elastic one too. */
                for (const struct address *a = ret->addresses; is_new && a < next; a++)
                        is_new = !address_equal(a, next);
                ret->n_addresses += is_new;
                ret->n_elastic += is_new;
        }
}

/* An empty text if the member has no known address, which the executor answers as untried. */
static json_t *endpoint_of(const struct engine *e, const struct node_doors *doors, node_id master,
                           unsigned way)
{
        struct endpoint at = { .port = doors->port };
        char text[ADDRESS_SIZE] = "";

        if (way >= REACH_WAY_ADDRESS) {
                at.address = doors->addresses[way - REACH_WAY_ADDRESS];
        } else {
                const struct conf_member *m = conf_member_by_id(
                        e->conf, way == REACH_WAY_MASTER ? master : (node_id)way);

                if (m)
                        at.address = m->address;
        }
        if (at.address.family != AF_UNSPEC)
                endpoint_print(&at, text, sizeof(text));
        return json_string(text);
}

void engine_knocks_ask(struct engine *e, const struct node_effect *effect)
{
        const struct conf_service *s = e->conf->services[effect->service];
        const struct node_syn_probe *probe = &effect->knock;
        json_t *endpoints = json_array();
        struct node_doors doors;

        engine_knocks_configure(s, &doors);
        for (unsigned way = 0; way < REACH_WAY_ADDRESS + doors.n_addresses; way++)
                (void)json_array_append_new(endpoints,
                                            probe->ways & UINT64_C(1) << way
                                                    ? endpoint_of(e, &doors, probe->master, way)
                                                    : json_null());
        /* Without an answer, the core asks again. */
        (void)link_send(e->link, json_pack("{s:s, s:s, s:I, s:I, s:o}", "type", "knock", "service",
                                           s->name, "id", (json_int_t)probe->id, "limit",
                                           (json_int_t)probe->limit, "endpoints", endpoints));
}

void engine_knocks_answered(struct engine *e, const json_t *message)
{
        struct node_event event = { .type = NODE_KNOCKED,
                                    .knock = {
                                            .id = (uint64_t)integer_at(message, "id"),
                                            .ways = (uint64_t)integer_at(message, "ended"),
                                            .open = (uint64_t)integer_at(message, "open"),
                                            .closed = (uint64_t)integer_at(message, "closed") } };

        for (size_t i = 0; i < e->conf->n_services; i++) {
                if (!is_at(message, "service", e->conf->services[i]->name))
                        continue;
                event.service = i;
                engine_feed(e, &event);
        }
}
