/* Google Cloud: a route to an address outside of the subnets. Routes cannot be changed, only deleted and made. */
#include "actions/cloud/gcp.h"

static const char *route_name(struct cloud *c)
{
        char address[INET6_ADDRSTRLEN];

        address_print(&c->settings.parsed_address, address, sizeof(address));
        for (char *s = address; (s = strchr(s, '.'));)
                *s = '-';
        return cloud_text(c, "failoverd-%s", address);
}

static const char *path(struct cloud *c, const char *route)
{
        return gcp_in_project(c, cloud_text(c, "global/routes/%s", route));
}

static int prepare(struct cloud *c)
{
        json_t *instance;
        int r = gcp_prepare(c);

        if (r < 0 || cloud_fact(c, "network")[0])
                return r;
        r = gcp_get_instance(c, &instance);
        if (r == 0)
                cloud_learn(c, "network",
                            gcp_name(text_at(instance, "networkInterfaces.0.network")));
        return r;
}

static int look(struct cloud *c)
{
        struct call call = { .url = path(c, route_name(c)) };
        int r = call_api(c, &call);

        c->seen = NULL;
        if (strcmp(call.code, "notFound") == 0)
                return provider_found_at(c, "");
        if (r < 0)
                return r;
        if (!is_at(call.answer, "destRange", cloud_prefix(c)))
                return provider_misses(c, "route to this address");
        if (strcmp(gcp_name(text_at(call.answer, "network")), cloud_fact(c, "network")) != 0)
                return cloud_say(c, -EACCES, "the route %s belongs to another network",
                                 route_name(c));
        c->seen = call.answer;
        return provider_found_at(c, gcp_name(text_at(c->seen, "nextHopInstance")));
}

/* By its id: the route of a later master has the same name. */
static int release(struct cloud *c)
{
        struct call call = { .method = "DELETE", .url = path(c, text_at(c->seen, "id")) };
        int r = gcp_change(c, &call);

        return call.status == 404 ? 0 : r;
}

static struct call insertion(struct cloud *c, const char *range)
{
        return (struct call){ .url = gcp_in_project(c, "global/routes"),
                              .json = json_pack("{s:s, s:s, s:s*, s:s}", "name", route_name(c),
                                                "network", cloud_fact(c, "network"), "destRange",
                                                range, "nextHopInstance",
                                                cloud_fact(c, "instance")) };
}

static int claim(struct cloud *c)
{
        int r = c->seen ? release(c) : 0;
        struct call call;

        if (r < 0)
                return r;
        call = insertion(c, cloud_prefix(c));
        return gcp_change(c, &call);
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
        int r = gcp_get_instance(c, &instance);

        if (r == 0 && !json_is_true(at(instance, "canIpForward")))
                return cloud_say(c, -EACCES,
                                 "this instance would drop the packets: set its canIpForward");
        if (r == 0)
                r = try_in_vain(c,
                                (struct call){ .method = "DELETE",
                                               .url = path(c, "failoverd-no-such-route") },
                                404);
        if (r == 0)
                r = try_in_vain(c, insertion(c, NULL), 400);
        return r < 0 ? r
                     : cloud_say(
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
