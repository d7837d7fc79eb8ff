/* The links between the members in the status: one entry for each pair of which anything is known. */
#include "daemon/api/internal.h"

static const char *const states[] = {
        [NODE_LINK_DOWN] = "down",
        [NODE_LINK_DROPS_LARGE] = "drops_large_packets",
        [NODE_LINK_UNPROBED] = "up",
        [NODE_LINK_UP] = "up",
};

static json_t *trip_json(const struct node_link_view *link, usec_t trip)
{
        return trip == 0 || link->state == NODE_LINK_DOWN ? json_null() : api_json_msec(trip);
}

/* Each member knows only what it loses itself. NULL if that is nothing. */
static json_t *loss_json(const struct api *a, node_id one, node_id other)
{
        unsigned percent = 0;

        if (one == a->conf->self || other == a->conf->self)
                percent = engine_packet_loss(a->engine, one == a->conf->self ? other : one);
        return percent > 0 ? json_integer(percent) : NULL;
}

json_t *api_links_json(const struct api *a)
{
        const struct node *n = engine_node(a->engine);
        const struct members *members = node_members(n);
        const struct member *end = members->list + members->n;
        json_t *list = json_array();

        for (const struct member *one = members->list; one < end; one++) {
                for (const struct member *other = one + 1; other < end; other++) {
                        struct node_link_view link = node_link_view(n, one->id, other->id);

                        if (link.state == NODE_LINK_UNKNOWN)
                                continue;
                        (void)json_array_append_new(
                                list, json_pack("{s:[s, s], s:s, s:o, s:o, s:o*}", "between",
                                                one->name, other->name, "state", states[link.state],
                                                "round_trip_ms", trip_json(&link, link.round_trip),
                                                "slow_trip_ms", trip_json(&link, link.slow_trip),
                                                "loss_percent", loss_json(a, one->id, other->id)));
                }
        }
        return list;
}
