/* Azure: a secondary IP configuration goes from one network interface to another of the same resource group. */
#include "actions/cloud/provider.h"

#define VERSION "?api-version=2024-05-01"
#define CONFIGURATIONS "properties.ipConfigurations"
#define SUBNET CONFIGURATIONS ".0.properties.subnet.id"
#define STATE "properties.provisioningState"
#define ADDRESS "properties.privateIPAddress"
#define WRITE "Microsoft.Network/networkInterfaces/write"

static json_t *configuration_of(const struct cloud *c, const json_t *nic)
{
        return find_by(at(nic, CONFIGURATIONS), ADDRESS, c->settings.address);
}

static int look(struct cloud *c)
{
        struct call call = { .url = cloud_text(c, "%s" VERSION, cloud_fact(c, "instance")) };

        TRY(call_api(c, &call));
        c->seen = call.answer;
        if (!at(c->seen, SUBNET))
                return provider_misses(c, "IP configuration");
        if (!configuration_of(c, c->seen))
                return cloud_say(c, NOT_HELD, "it is not assigned to %s", text_at(c->seen, "name"));
        if (is_at(c->seen, STATE, "Succeeded"))
                return HELD;
        return cloud_say(c, is_at(c->seen, STATE, "Failed") ? NOT_HELD : -EAGAIN,
                         "%s is in the state %s", text_at(c->seen, "name"),
                         text_at(c->seen, STATE));
}

static bool is_other_owner(const json_t *nic, const void *userdata)
{
        const struct cloud *c = userdata;

        return configuration_of(c, nic) &&
               strcasecmp(text_at(nic, SUBNET), text_at(c->seen, SUBNET)) == 0 &&
               strcasecmp(text_at(nic, "id"), text_at(c->seen, "id")) != 0;
}

static int find_owner(struct cloud *c, json_t **ret)
{
        const char *id = cloud_fact(c, "instance");

        return azure_find(c, cloud_text(c, "%.*s" VERSION, (int)(last_part(id) - id) - 1, id),
                          is_other_owner, c, ret);
}

static json_t *new_configuration(struct cloud *c)
{
        json_t *properties = json_pack("{s:s, s:s, s:b, s:{s:s}}", "privateIPAddress",
                                       c->settings.address, "privateIPAllocationMethod", "Static",
                                       "primary", false, "subnet", "id", text_at(c->seen, SUBNET));

        /* All configurations of an interface must be in the same groups. */
        put(properties, "applicationSecurityGroups",
            json_incref(at(c->seen, CONFIGURATIONS ".0.properties.applicationSecurityGroups")));
        if (c->settings.public_ip_id[0])
                put(properties, "publicIPAddress",
                    json_pack("{s:s}", "id", c->settings.public_ip_id));
        return json_pack("{s:s, s:o}", "name", cloud_text(c, "failoverd-%s", c->settings.address),
                         "properties", properties);
}

/* Only the operation knows why it has failed. If that may not be read, the interface tells when it ends. */
static int await_update(struct cloud *c, const char *nic_url, const struct call *update)
{
        /* Without its host: the token goes to the endpoint only. */
        const struct operation operation = { .url = strstr(update->operation_url,
                                                           "/subscriptions/"),
                                             .status = "status",
                                             .succeeded = "Succeeded",
                                             .failed = "Failed",
                                             .error = "error.message" };
        const struct operation interface = {
                .url = nic_url, .status = STATE, .succeeded = "Succeeded", .failed = "Failed"
        };
        int r = -EACCES;

        if (operation.url)
                r = provider_await(c, &operation,
                                   cloud_keep(c, json_pack("{s:s}", "status", "InProgress")));
        return r == -EACCES ? provider_await(c, &interface, update->answer) : r;
}

/*
 * Gives @nic the configuration @wanted, or with NULL takes the address from it. The whole interface is
 * written back. By its etag that fails if it has changed since it was read.
 */
static int set_address(struct cloud *c, const json_t *nic, json_t *wanted)
{
        const char *url = cloud_text(c, "%s" VERSION, text_at(nic, "id"));
        struct call call = { .method = "PUT",
                             .url = url,
                             .headers = { cloud_text(c, "If-Match: %s", text_at(nic, "etag")) } };
        json_t *list;

        if (json_is_true(at(configuration_of(c, nic), "properties.primary")))
                return cloud_say(c, -EACCES, "it is the primary address of %s",
                                 text_at(nic, "name"));
        list = all_but(at(nic, CONFIGURATIONS), ADDRESS, c->settings.address);
        if (wanted)
                append(list, json_incref(wanted));
        call.json = json_deep_copy(nic);
        put(at(call.json, "properties"), "ipConfigurations", list);
        TRY(call_api(c, &call));
        return await_update(c, url, &call);
}

/* The detaching has changed the etag. */
static int put_back(struct cloud *c, const json_t *owner)
{
        struct call call = { .url = cloud_text(c, "%s" VERSION, text_at(owner, "id")) };

        TRY(call_api(c, &call));
        return at(call.answer, SUBNET) ? set_address(c, call.answer, configuration_of(c, owner))
                                       : provider_misses(c, "IP configuration");
}

static int claim(struct cloud *c)
{
        json_t *owner = NULL;
        int r;

        TRY(find_owner(c, &owner));
        if (owner)
                TRY(set_address(c, owner, NULL));
        r = set_address(c, c->seen, cloud_keep(c, new_configuration(c)));
        return owner ? provider_undo(c, r, put_back, owner) : r;
}

static int release(struct cloud *c)
{
        return set_address(c, c->seen, NULL);
}

static int check_subnet(struct cloud *c)
{
        struct call call = { .url = cloud_text(c, "%s" VERSION, text_at(c->seen, SUBNET)) };
        const json_t *prefix;
        size_t i;
        int r = call_api(c, &call);

        if (r < 0)
                return provider_skips(c, r, "the subnet");
        r = provider_check_subnet(c, text_at(call.answer, "properties.addressPrefix"));
        json_array_foreach(at(call.answer, "properties.addressPrefixes"), i, prefix)
                if (r < 0 && !strchr(text_at(prefix, ""), ':'))
                        r = provider_check_subnet(c, text_at(prefix, ""));
        return r;
}

static int prove(struct cloud *c)
{
        json_t *owner = NULL;
        int r = find_owner(c, &owner);
        const struct {
                const char *resource;
                const char *action;
        } needs[] = {
                { text_at(c->seen, "id"), WRITE },
                { text_at(owner, "id"), WRITE },
                { text_at(c->seen, SUBNET),
                  "Microsoft.Network/virtualNetworks/subnets/join/action" },
                { text_at(c->seen, "properties.networkSecurityGroup.id"),
                  "Microsoft.Network/networkSecurityGroups/join/action" },
                { c->settings.public_ip_id, "Microsoft.Network/publicIPAddresses/join/action" },
        };

        for (size_t i = 0; r == 0 && i < sizeof(needs) / sizeof(needs[0]); i++)
                if (needs[i].resource[0])
                        r = azure_test_permission(c, needs[i].resource, needs[i].action);
        if (r == 0)
                r = check_subnet(c);
        return r < 0 ? r
                     : cloud_say(c, 0,
                                 "the credentials may update the interfaces and join their subnet");
}

const struct provider provider_azure_ip = {
        .name = "azure-ip",
        .endpoint = "https://management.azure.com",
        .prepare = azure_prepare,
        .look = look,
        .claim = claim,
        .release = release,
        .prove = prove,
};
