/* OpenStack: keystone v3 gives a token, and neutron associates a floating IP with a port. */
#include "actions/cloud/provider.h"

/* The user or the project, by OS_@what_ID or by @name within a domain. */
static json_t *reference(struct cloud *c, const char *what, const char *name)
{
        const char *id = credential(c, cloud_text(c, "OS_%s_ID", what));
        const char *domain_id = credential(c, cloud_text(c, "OS_%s_DOMAIN_ID", what));
        const char *domain = credential(c, cloud_text(c, "OS_%s_DOMAIN_NAME", what));

        if (id[0])
                return json_pack("{s:s}", "id", id);
        return json_pack("{s:s, s:{s:s}}", "name", name, "domain", domain[0] ? "name" : "id",
                         either(domain, either(domain_id, "default")));
}

static json_t *login(struct cloud *c)
{
        const char *id = credential(c, "OS_APPLICATION_CREDENTIAL_ID");
        json_t *user;

        if (id[0])
                return json_pack("{s:{s:[s], s:{s:s, s:s}}}", "identity", "methods",
                                 "application_credential", "application_credential", "id", id,
                                 "secret", credential(c, "OS_APPLICATION_CREDENTIAL_SECRET"));
        user = reference(c, "USER", credential(c, "OS_USERNAME"));
        put(user, "password", json_string(credential(c, "OS_PASSWORD")));
        return json_pack("{s:{s:[s], s:{s:o}}, s:{s:o}}", "identity", "methods", "password",
                         "password", "user", user, "scope", "project",
                         reference(c, "PROJECT", credential(c, "OS_PROJECT_NAME")));
}

/* URLs of services are written with their version and without. */
static const char *with_version(struct cloud *c, const char *url, const char *version)
{
        url = cloud_text(c, "%.*s", (int)strlen(url) - !last_part(url)[0], url);
        return strcmp(last_part(url), version) == 0 ? url : cloud_text(c, "%s/%s", url, version);
}

/* As for keystoneauth, "publicURL" means "public". */
static const char *interface_name(struct cloud *c)
{
        const char *name = either(credential(c, "OS_INTERFACE"), "public"),
                   *end = strstr(name, "URL");

        return end ? cloud_text(c, "%.*s", (int)(end - name), name) : name;
}

static const char *find_neutron(struct cloud *c, const json_t *catalog)
{
        const char *region = either(c->settings.region, credential(c, "OS_REGION_NAME"));
        const json_t *endpoints = at(find_by(catalog, "type", "network"), "endpoints"), *e;
        size_t i;

        json_array_foreach(endpoints, i, e)
                if (is_at(e, "interface", interface_name(c)) &&
                    (!region[0] || is_at(e, "region_id", region)))
                        return text_at(e, "url");
        return "";
}

static int fetch_token(struct cloud *c)
{
        const char *url = credential(c, "OS_AUTH_URL");
        struct call call = { .is_harmless = true };

        if (!url[0])
                return cloud_say(
                        c, -EACCES,
                        "no OS_AUTH_URL: set credentials to a file with the OS_ variables");
        call.url = cloud_text(c, "%s/auth/tokens", with_version(c, url, "v3"));
        call.json = json_pack("{s:o}", "auth", login(c));
        TRY(call_run(c, &call));
        url = either(c->settings.endpoint, find_neutron(c, at(call.answer, "token.catalog")));
        if (!url[0])
                return provider_misses(c, "network service for this region and interface");
        if (!c->settings.endpoint[0] && call_is_plain(url) && !call_is_plain(call.url))
                return cloud_say(
                        c, -EACCES,
                        "neutron lacks TLS; to send the token in plaintext, set endpoint = \"%s\" and restart failoverd",
                        url);
        cloud_learn(c, "neutron", with_version(c, url, "v2.0"));
        return token_take(c, call.subject_token,
                          seconds_until(c, text_at(call.answer, "token.expires_at")));
}

static int call_neutron(struct cloud *c, struct call *call)
{
        call->url = cloud_text(c, "%s%s", cloud_fact(c, "neutron"), call->url);
        call->headers[1] = cloud_text(c, "X-Auth-Token: %s", cloud_fact(c, "token"));
        return call_run(c, call);
}

static int find_port(struct cloud *c)
{
        struct call server = { .url = "/openstack/latest/meta_data.json" }, ports = { 0 };
        size_t n;

        TRY(call_metadata(c, &server));
        if (is_at(server.answer, "uuid", ""))
                return provider_misses(c, "uuid");
        ports.url = cloud_text(c, "/ports?device_id=%s",
                               call_escape(c, text_at(server.answer, "uuid")));
        TRY(call_neutron(c, &ports));
        n = json_array_size(at(ports.answer, "ports"));
        if (n != 1)
                return cloud_say(c, -EACCES,
                                 "this server has %zu ports: set instance to the id of one", n);
        cloud_learn(c, "instance", text_at(ports.answer, "ports.0.id"));
        return 0;
}

static int prepare(struct cloud *c)
{
        TRY(token_refresh(c, fetch_token));
        return cloud_fact(c, "instance")[0] ? 0 : find_port(c);
}

static int look(struct cloud *c)
{
        struct call call = { .url = cloud_text(c, "/floatingips?floating_ip_address=%s",
                                               c->settings.address) };
        const char *fixed = c->settings.private_address;
        int r = call_neutron(c, &call);

        if (r < 0)
                return r;
        if (!at(call.answer, "floatingips"))
                return provider_misses(c, "floatingips");
        c->seen = find_by(at(call.answer, "floatingips"), "floating_ip_address",
                          c->settings.address);
        if (!c->seen)
                return cloud_say(c, -EACCES, "the project has no such floating IP");
        r = provider_found_at(c, text_at(c->seen, "port_id"));
        if (r == HELD && fixed[0] && !is_at(c->seen, "fixed_ip_address", fixed))
                return cloud_say(c, NOT_HELD, "it maps to %s",
                                 text_at(c->seen, "fixed_ip_address"));
        return r;
}

/* It names the revision that was seen, so it fails if anybody has changed the floating IP since. */
static int update(struct cloud *c, json_t *fields)
{
        struct call call = { .method = "PUT",
                             .url = cloud_text(c, "/floatingips/%s", text_at(c->seen, "id")),
                             .json = json_pack("{s:o}", "floatingip", fields) };

        if (at(c->seen, "revision_number"))
                call.headers[0] = cloud_text(c, "If-Match: revision_number=%" PRIu64,
                                             number_at(c->seen, "revision_number"));
        return call_neutron(c, &call);
}

static int claim(struct cloud *c)
{
        return update(c, json_pack("{s:s, s:s*}", "port_id", cloud_fact(c, "instance"),
                                   "fixed_ip_address", either(c->settings.private_address, NULL)));
}

static int release(struct cloud *c)
{
        return update(c, json_pack("{s:n}", "port_id"));
}

/* The private address that neutron would map the floating IP to; "" if the port lacks it. */
static const char *fixed_address(const struct cloud *c, const json_t *port)
{
        const char *wanted = c->settings.private_address;
        const json_t *entry;
        size_t i;

        json_array_foreach(at(port, "fixed_ips"), i, entry)
                if (wanted[0] ? is_at(entry, "ip_address", wanted)
                              : !strchr(text_at(entry, "ip_address"), ':'))
                        return text_at(entry, "ip_address");
        return "";
}

/* A private address can have one floating IP from each external network. */
static int check_vacancy(struct cloud *c)
{
        struct call port = { .url = cloud_text(c, "/ports/%s", cloud_fact(c, "instance")) };
        struct call list = { .url = cloud_text(c, "/floatingips?port_id=%s",
                                               cloud_fact(c, "instance")) };
        const json_t *other;
        const char *fixed;
        size_t i;

        TRY(call_neutron(c, &port));
        TRY(call_neutron(c, &list));
        if (!at(port.answer, "port.fixed_ips"))
                return provider_misses(c, "fixed_ips");
        fixed = fixed_address(c, at(port.answer, "port"));
        if (!fixed[0])
                return cloud_say(c, -EACCES, "this node's port lacks %s",
                                 either(c->settings.private_address, "an IPv4 address"));
        json_array_foreach(at(list.answer, "floatingips"), i, other)
                if (is_at(other, "fixed_ip_address", fixed) &&
                    !is_at(other, "id", text_at(c->seen, "id")) &&
                    is_at(other, "floating_network_id", text_at(c->seen, "floating_network_id")))
                        return provider_is_taken(c, text_at(other, "floating_ip_address"));
        return 0;
}

/*
 * Neutron checks the policy before the revision. A revision that never comes keeps the update from
 * counting as a change, which would fail a move. An empty update would not do: it disassociates.
 */
static int try_in_vain(struct cloud *c)
{
        struct call call = { .method = "PUT",
                             .url = cloud_text(c, "/floatingips/%s", text_at(c->seen, "id")),
                             .headers = { "If-Match: revision_number=2147483647" },
                             .json = json_pack("{s:{s:s}}", "floatingip", "description",
                                               text_at(c->seen, "description")),
                             .is_harmless = true };
        int r = call_neutron(c, &call);

        return call.status == 412 ? 0 : r;
}

static int prove(struct cloud *c)
{
        TRY(check_vacancy(c));
        TRY(try_in_vain(c));
        return cloud_say(c, 0, "failoverd may update it: a test request was not refused");
}

const struct provider provider_openstack = {
        .name = "openstack",
        .prepare = prepare,
        .look = look,
        .claim = claim,
        .release = release,
        .prove = prove,
};
