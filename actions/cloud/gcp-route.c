/*
 * Google Cloud: a route to an address outside of the subnets. Routes cannot be changed, only deleted
 * and made. While the route is replaced, a second one of lower priority bridges the gap. That one has
 * no effect beside the first, so it does no harm if it is made late or left behind.
 */
#include "actions/cloud/provider.h"

enum { PRIORITY = 1000, BRIDGE_PRIORITY = 1001 }; /* the lower number wins */

static const char *route_name(struct cloud *c)
{
        char address[INET6_ADDRSTRLEN];

        address_print(&c->settings.parsed_address, address, sizeof(address));
        for (char *s = address; (s = strchr(s, '.'));)
                *s = '-';
        return cloud_text(c, "failoverd-%s", address);
}

static const char *bridge_name(struct cloud *c)
{
        return cloud_text(c, "%s-next", route_name(c));
}

static const char *path(struct cloud *c, const char *route)
{
        return gcp_in_project(c, cloud_text(c, "global/routes/%s", route));
}

static int prepare(struct cloud *c)
{
        json_t *instance;

        TRY(gcp_prepare(c));
        if (cloud_fact(c, "network")[0])
                return 0;
        TRY(gcp_get_instance(c, &instance));
        cloud_learn(c, "network", gcp_name(text_at(instance, "networkInterfaces.0.network")));
        return 0;
}

static bool is_in_our_network(const struct cloud *c, const json_t *route)
{
        return strcmp(gcp_name(text_at(route, "network")), cloud_fact(c, "network")) == 0;
}

/* NULL: there is none of that name. */
static int get_route(struct cloud *c, const char *name, json_t **ret)
{
        struct call call = { .url = path(c, name) };
        int r = call_api(c, &call);

        if (strcmp(call.code, "notFound") == 0) {
                *ret = NULL;
                return 0;
        }
        if (r < 0)
                return r;
        if (!is_at(call.answer, "destRange", cloud_prefix(c)))
                return provider_misses(c, "route to this address");
        if (!is_in_our_network(c, call.answer))
                return cloud_say(c, -EACCES, "the route %s belongs to another network", name);
        *ret = call.answer;
        return 0;
}

static const char *next_hop(const json_t *route)
{
        return gcp_name(text_at(route, "nextHopInstance"));
}

static int look(struct cloud *c)
{
        TRY(get_route(c, route_name(c), &c->seen));
        return provider_found_at(c, next_hop(c->seen));
}

/* By its id: the route of a later master has the same name. */
static int delete_route(struct cloud *c, const json_t *route)
{
        struct call call = { .method = "DELETE", .url = path(c, text_at(route, "id")) };
        int r = gcp_change(c, &call);

        return call.status == 404 ? 0 : r;
}

static struct call insertion(struct cloud *c, int priority, const char *range)
{
        return (struct call){
                .url = gcp_in_project(c, "global/routes"),
                .json = json_pack("{s:s, s:s, s:s*, s:s, s:i}", "name",
                                  priority == PRIORITY ? route_name(c) : bridge_name(c), "network",
                                  cloud_fact(c, "network"), "destRange", range, "nextHopInstance",
                                  cloud_fact(c, "instance"), "priority", priority)
        };
}

static int insert_route(struct cloud *c, int priority)
{
        struct call call = insertion(c, priority, cloud_prefix(c));

        return gcp_change(c, &call);
}

static int build_bridge(struct cloud *c)
{
        json_t *old = NULL;

        TRY(get_route(c, bridge_name(c), &old));
        if (old && strcmp(next_hop(old), cloud_fact(c, "instance")) == 0)
                return 0;
        if (old)
                TRY(delete_route(c, old));
        return insert_route(c, BRIDGE_PRIORITY);
}

static int remove_bridge(struct cloud *c)
{
        json_t *bridge = NULL;

        TRY(get_route(c, bridge_name(c), &bridge));
        return bridge ? delete_route(c, bridge) : 0;
}

static int claim(struct cloud *c)
{
        if (c->seen) {
                TRY(build_bridge(c));
                TRY(delete_route(c, c->seen));
        }
        TRY(insert_route(c, PRIORITY));
        (void)remove_bridge(c); /* or the next move does */
        return 0;
}

static int release(struct cloud *c)
{
        TRY(remove_bridge(c));
        return delete_route(c, c->seen);
}

static bool is_rival(struct cloud *c, const json_t *route)
{
        return is_at(route, "destRange", cloud_prefix(c)) && is_in_our_network(c, route) &&
               number_at(route, "priority") <= PRIORITY && !is_at(route, "name", route_name(c));
}

/* Another route to the address would take all or a part of the traffic. */
static int check_rivals(struct cloud *c)
{
        const char *filter = call_escape(c, cloud_text(c, "destRange = \"%s\"", cloud_prefix(c)));
        const char *list = gcp_in_project(c, cloud_text(c, "global/routes?filter=%s", filter));

        for (const char *url = list;;) {
                struct call call = { .url = url };
                const json_t *route;
                size_t i;
                int r = call_api(c, &call);

                if (r < 0)
                        return provider_skips(c, r, "for other routes to it");
                json_array_foreach(at(call.answer, "items"), i, route)
                        if (is_rival(c, route))
                                return cloud_say(
                                        c, -EACCES,
                                        "the route %s takes its traffic; delete that route",
                                        text_at(route, "name"));
                if (is_at(call.answer, "nextPageToken", ""))
                        return 0;
                url = cloud_text(c, "%s&pageToken=%s", list,
                                 call_escape(c, text_at(call.answer, "nextPageToken")));
        }
}

/* There is no dry run: @call cannot succeed, and ends with @status unless it is forbidden. */
static int try_in_vain(struct cloud *c, struct call call, long status)
{
        int r;

        call.is_harmless = true;
        r = call_api(c, &call);
        return call.status == status ? 0 : r;
}

static int prove(struct cloud *c)
{
        json_t *instance;

        TRY(gcp_get_instance(c, &instance));
        if (!json_is_true(at(instance, "canIpForward")))
                return cloud_say(c, -EACCES,
                                 "this instance would drop the packets: set its canIpForward");
        TRY(try_in_vain(
                c, (struct call){ .method = "DELETE", .url = path(c, "failoverd-no-such-route") },
                404));
        TRY(try_in_vain(c, insertion(c, PRIORITY, NULL), 400));
        TRY(check_rivals(c));
        return cloud_say(
                c, 0,
                "routes may be created and deleted: test requests were invalid, not forbidden");
}

const struct provider provider_gcp_route = {
        .name = "gcp-route",
        .endpoint = GCP_ENDPOINT,
        .prepare = prepare,
        .look = look,
        .claim = claim,
        .release = release,
        .prove = prove,
};
