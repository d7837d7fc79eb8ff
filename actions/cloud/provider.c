/* The table of providers, and what several of them do alike. */
#include "actions/cloud/provider.h"

static const struct provider *const providers[] = {
        &provider_aws,          &provider_aws_private_ip, &provider_aws_route,
        &provider_azure_ip,     &provider_azure_probe,    &provider_command,
        &provider_digitalocean, &provider_gcp_alias,      &provider_gcp_route,
        &provider_hetzner,      &provider_openstack,
};

const struct provider *provider_find(const char *name)
{
        for (size_t i = 0; i < sizeof(providers) / sizeof(providers[0]); i++)
                if (strcmp(providers[i]->name, name) == 0)
                        return providers[i];
        return NULL;
}

int provider_look_anew(struct cloud *c)
{
        cloud_begin_round(c);
        TRY(credentials_load(c));
        if (c->provider->prepare)
                TRY(c->provider->prepare(c));
        return c->provider->look(c);
}

int provider_undo(struct cloud *c, int r, int (*put_back)(struct cloud *, const json_t *),
                  const json_t *owner)
{
        const char *why = cloud_text(c, "%s", c->why);
        bool is_turned_down = c->is_turned_down;

        if (r == 0 || (r != -EACCES && !is_turned_down))
                return r;
        c->has_put_back = put_back(c, owner) == 0; /* or the next round finds it unassigned */
        c->is_turned_down = is_turned_down;
        return cloud_say(c, r, "%s", why);
}

int provider_found_at(struct cloud *c, const char *owner)
{
        if (!owner[0])
                return cloud_say(c, NOT_HELD, "it is not assigned");
        if (strcmp(owner, cloud_fact(c, "instance")) != 0)
                return cloud_say(c, NOT_HELD, "it is assigned to %s", last_part(owner));
        return HELD;
}

int provider_found_at_number(struct cloud *c, const json_t *owner)
{
        if (json_is_null(owner))
                return provider_found_at(c, "");
        if (!json_is_integer(owner))
                return provider_misses(c, "owner");
        return provider_found_at(c, cloud_text(c, "%" PRIu64, number_at(owner, "")));
}

int provider_misses(struct cloud *c, const char *what)
{
        return cloud_say(c, -EAGAIN, "the answer has no %s", what);
}

int provider_check_subnet(struct cloud *c, const char *cidr)
{
        const char *slash = strchr(cidr, '/');
        unsigned long length = slash ? strtoul(slash + 1, NULL, 10) : 0;
        struct address network;

        if (length == 0 || length > 32 ||
            address_parse(cloud_text(c, "%.*s", (int)(slash - cidr), cidr), &network) < 0 ||
            network.family != AF_INET)
                return provider_misses(c, "range of the subnet");
        if (ntohl(network.v4.s_addr ^ c->settings.parsed_address.v4.s_addr) >> (32 - length) != 0)
                return cloud_say(c, -EACCES, "it is outside this node's subnet, %s", cidr);
        return 0;
}

int provider_is_taken(struct cloud *c, const char *other)
{
        return cloud_say(c, -EACCES, "this node has the public address %s, and cannot have both",
                         other);
}

int provider_skips(struct cloud *c, int r, const char *what)
{
        if (r != -EACCES)
                return r;
        c->untested = cloud_text(c, "cannot test %s: %s", what, c->why);
        return 0;
}

int provider_await(struct cloud *c, const struct operation *o, const json_t *answer)
{
        for (unsigned attempt = 0;; attempt++) {
                const char *error = o->error ? text_at(answer, o->error) : "";
                struct call call = { .url = o->url };
                int r;

                c->is_turned_down = error[0] || (o->failed && is_at(answer, o->status, o->failed));
                if (c->is_turned_down)
                        return cloud_say(c, -EAGAIN, "the operation has failed: %s",
                                         either(error, "no reason is given"));
                if (is_at(answer, o->status, o->succeeded))
                        return 0;
                if (!at(answer, o->status))
                        return provider_misses(c, o->status);
                r = cloud_pause(c, attempt);
                if (r == 0)
                        r = call_api(c, &call);
                c->is_turned_down =
                        false; /* the operation goes on, whatever became of the question */
                if (r < 0)
                        return r;
                answer = call.answer;
        }
}
