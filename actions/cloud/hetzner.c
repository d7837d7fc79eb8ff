/* Hetzner Cloud: a floating IP is assigned to a server. */
#include "actions/cloud/provider.h"

static int prepare(struct cloud *c)
{
        TRY(token_from_credential(c, "HCLOUD_TOKEN"));
        return call_learn(c, "instance", "/hetzner/v1/metadata/instance-id", NULL);
}

/* Of IPv6 a whole /64 floats. */
static const char *listed_as(struct cloud *c)
{
        struct address network = c->settings.parsed_address;
        char text[INET6_ADDRSTRLEN];

        if (network.family == AF_INET)
                return c->settings.address;
        memset(&network.v6.s6_addr[8], 0, 8);
        address_print(&network, text, sizeof(text));
        return cloud_text(c, "%s/64", text);
}

/* Sets `seen` if the address is on that page. Returns whether more pages follow, or an error. */
static int read_page(struct cloud *c, uint64_t page)
{
        const char *number = cloud_text(c, "%" PRIu64, page);
        struct call call = { .url = cloud_text(c, "/floating_ips?page=%s&per_page=50", number) };

        TRY(call_api(c, &call));
        if (!at(call.answer, "floating_ips"))
                return provider_misses(c, "floating_ips");
        c->seen = find_by(at(call.answer, "floating_ips"), "ip", listed_as(c));
        cloud_learn(c, "page", c->seen ? number : "");
        return number_at(call.answer, "meta.pagination.next_page") > page;
}

/* First where it was the last time: all nodes of a project share 3600 requests an hour. */
static int look(struct cloud *c)
{
        uint64_t known = number_at(c->facts, "page");

        c->seen = NULL;
        if (known > 1)
                TRY(read_page(c, known));
        for (uint64_t page = 1; !c->seen; page++) {
                int has_more = read_page(c, page);

                if (has_more < 0)
                        return has_more;
                if (!has_more && !c->seen)
                        return cloud_say(c, -EACCES, "the token's project has no such floating IP");
        }
        return provider_found_at_number(c, at(c->seen, "server"));
}

static const char *path(struct cloud *c, const char *rest)
{
        return cloud_text(c, "/floating_ips/%" PRIu64 "%s", number_at(c->seen, "id"), rest);
}

static int act(struct cloud *c, const char *what, json_t *body)
{
        struct operation action = { .status = "action.status",
                                    .succeeded = "success",
                                    .failed = "error",
                                    .error = "action.error.message" };
        struct call call = { .url = path(c, what), .json = body };

        TRY(call_api(c, &call));
        action.url = cloud_text(c, "/actions/%" PRIu64, number_at(call.answer, "action.id"));
        return provider_await(c, &action, call.answer);
}

static int claim(struct cloud *c)
{
        return act(c, "/actions/assign",
                   json_pack("{s:I}", "server", (json_int_t)number_at(c->facts, "instance")));
}

static int release(struct cloud *c)
{
        return act(c, "/actions/unassign", json_object());
}

/* A server stays in its network zone, so it is asked for once. */
static int check_zone(struct cloud *c)
{
        const char *home = text_at(c->seen, "home_location.network_zone"), *own;

        if (!at(c->facts, "zone")) {
                struct call call = { .url = cloud_text(c, "/servers/%s",
                                                       cloud_fact(c, "instance")) };

                TRY(call_api(c, &call));
                if (!at(call.answer, "server"))
                        return provider_misses(c, "server");
                cloud_learn(
                        c, "zone",
                        either(text_at(call.answer, "server.location.network_zone"),
                               text_at(call.answer, "server.datacenter.location.network_zone")));
        }
        own = cloud_fact(c, "zone");
        if (home[0] && own[0] && strcmp(home, own) != 0)
                return cloud_say(c, -EACCES,
                                 "it belongs to the network zone %s, and this node is in %s", home,
                                 own);
        return 0;
}

/* A token may write everything or nothing. */
static int prove(struct cloud *c)
{
        TRY(check_zone(c));
        TRY(call_api(c, &(struct call){ .method = "PUT",
                                        .url = path(c, ""),
                                        .json = json_object(),
                                        .is_harmless = true }));
        return cloud_say(c, 0, "the token has write access: an empty update was accepted");
}

const struct provider provider_hetzner = {
        .name = "hetzner",
        .endpoint = "https://api.hetzner.cloud/v1",
        .prepare = prepare,
        .look = look,
        .claim = claim,
        .release = release,
        .prove = prove,
};
