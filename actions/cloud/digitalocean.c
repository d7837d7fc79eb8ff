/* DigitalOcean: a reserved IP is assigned to a droplet. */
#include "actions/cloud/provider.h"

static int prepare(struct cloud *c)
{
        TRY(token_from_credential(c, "DIGITALOCEAN_TOKEN"));
        return call_learn(c, "instance", "/metadata/v1/id", NULL);
}

static const char *path(struct cloud *c, const char *rest)
{
        return cloud_text(c, "/v2/reserved_ips/%s%s", c->settings.address, rest);
}

static int look(struct cloud *c)
{
        struct call call = { .url = path(c, "") };
        int r = call_api(c, &call);
        const json_t *droplet = at(call.answer, "reserved_ip.droplet");

        if (r < 0)
                return r;
        if (!is_at(call.answer, "reserved_ip.ip", c->settings.address))
                return provider_misses(c, "such reserved IP");
        c->seen = at(call.answer, "reserved_ip");
        return provider_found_at_number(c, json_is_object(droplet) ? at(droplet, "id") : droplet);
}

static int act(struct cloud *c, json_t *body)
{
        struct operation action = { .status = "action.status",
                                    .succeeded = "completed",
                                    .failed = "errored" };
        struct call call = { .url = path(c, "/actions"), .json = body };

        TRY(call_api(c, &call));
        action.url = path(c,
                          cloud_text(c, "/actions/%" PRIu64, number_at(call.answer, "action.id")));
        return provider_await(c, &action, call.answer);
}

static int claim(struct cloud *c)
{
        return act(c, json_pack("{s:s, s:I}", "type", "assign", "droplet_id",
                                (json_int_t)number_at(c->facts, "instance")));
}

static int release(struct cloud *c)
{
        return act(c, json_pack("{s:s}", "type", "unassign"));
}

/* A droplet can have one reserved IP. */
static int check_vacancy(struct cloud *c)
{
        for (unsigned page = 1;; page++) {
                struct call call = { .url = cloud_text(c, "/v2/reserved_ips?page=%u&per_page=200",
                                                       page) };
                const json_t *entry;
                size_t i;
                int r = call_api(c, &call);

                if (r < 0)
                        return provider_skips(c, r, "whether this droplet has another reserved IP");
                json_array_foreach(at(call.answer, "reserved_ips"), i, entry)
                        if (number_at(entry, "droplet.id") == number_at(c->facts, "instance") &&
                            !is_at(entry, "ip", c->settings.address))
                                return provider_is_taken(c, text_at(entry, "ip"));
                if (!at(call.answer, "links.pages.next"))
                        return 0;
        }
}

/* The metadata are not asked if the configuration names the droplet. */
static int check_region(struct cloud *c)
{
        const char *home = text_at(c->seen, "region.slug");
        int r;

        if (!home[0] || c->settings.instance[0])
                return 0;
        r = call_learn(c, "region", "/metadata/v1/region", NULL);
        if (r < 0)
                return provider_skips(c, r, "the region");
        if (!is_at(c->facts, "region", home))
                return cloud_say(c, -EACCES, "it belongs to the region %s, and this node is in %s",
                                 home, cloud_fact(c, "region"));
        return 0;
}

/* There is no dry run. An action without a type is forbidden to a token without the scope, and invalid for one with it. */
static int prove(struct cloud *c)
{
        struct call call = { .url = path(c, "/actions"),
                             .json = json_object(),
                             .is_harmless = true };
        int r = call_api(c, &call);

        if (r < 0 && call.status != 400 && call.status != 422)
                return r;
        TRY(check_region(c));
        TRY(check_vacancy(c));
        return cloud_say(
                c, 0,
                "the token has write access: an empty action was rejected as invalid, not as forbidden");
}

const struct provider provider_digitalocean = {
        .name = "digitalocean",
        .endpoint = "https://api.digitalocean.com",
        .prepare = prepare,
        .look = look,
        .claim = claim,
        .release = release,
        .prove = prove,
};
