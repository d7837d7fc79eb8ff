/* Google Cloud: an alias IP range of the first network interface. Its former instance has to lose it first. */
#include "actions/cloud/provider.h"

#define NIC "networkInterfaces.0."
#define PERMISSION "compute.instances.updateNetworkInterface"

static bool has_alias(struct cloud *c, const json_t *instance)
{
        return is_at(instance, NIC "network", text_at(c->seen, NIC "network")) &&
               find_by(at(instance, NIC "aliasIpRanges"), "ipCidrRange", cloud_prefix(c));
}

static int look(struct cloud *c)
{
        TRY(gcp_get_instance(c, &c->seen));
        return has_alias(c, c->seen) ? HELD
                                     : cloud_say(c, NOT_HELD, "it is not assigned to %s",
                                                 text_at(c->seen, "name"));
}

static const json_t *owner_among(struct cloud *c, json_t *zones)
{
        json_t *zone, *instance;
        const char *name;
        size_t i;

        json_object_foreach(zones, name, zone) {
                json_array_foreach(at(zone, "instances"), i, instance)
                        if (has_alias(c, instance))
                                return instance;
        }
        return NULL;
}

/* NULL: no instance has it. */
static int find_owner(struct cloud *c, const json_t **ret)
{
        const char *list = gcp_in_project(
                c, "aggregated/instances?maxResults=100&returnPartialSuccess=true");

        for (const char *url = list;;) {
                struct call call = { .url = url };

                TRY(call_api(c, &call));
                *ret = owner_among(c, at(call.answer, "items"));
                if (*ret || is_at(call.answer, "nextPageToken", ""))
                        return 0;
                url = cloud_text(c, "%s&pageToken=%s", list,
                                 call_escape(c, text_at(call.answer, "nextPageToken")));
        }
}

/* Other ranges stay. By the fingerprint it fails if the interface has changed since it was read. */
static int set_alias(struct cloud *c, const json_t *instance, bool is_wanted)
{
        json_t *ranges = all_but(at(instance, NIC "aliasIpRanges"), "ipCidrRange", cloud_prefix(c));
        struct call call = { .method = "PATCH" };

        if (is_wanted)
                append(ranges, json_pack("{s:s}", "ipCidrRange", cloud_prefix(c)));
        call.url = cloud_text(c, "/%s/updateNetworkInterface?networkInterface=%s",
                              gcp_name(text_at(instance, "selfLink")),
                              text_at(instance, NIC "name"));
        call.json = json_pack("{s:o, s:s}", "aliasIpRanges", ranges, "fingerprint",
                              text_at(instance, NIC "fingerprint"));
        return gcp_change(c, &call);
}

/* The detaching has changed the fingerprint. */
static int put_back(struct cloud *c, const json_t *owner)
{
        struct call call = { .url = cloud_text(c, "/%s", gcp_name(text_at(owner, "selfLink"))) };

        TRY(call_api(c, &call));
        return at(call.answer, NIC "fingerprint") ? set_alias(c, call.answer, true)
                                                  : provider_misses(c, "fingerprint");
}

static int check_owner(struct cloud *c, const json_t *owner)
{
        if (is_at(owner, NIC "subnetwork", text_at(c->seen, NIC "subnetwork")))
                return 0;
        return cloud_say(c, -EACCES, "it is outside this node's subnet, in %s",
                         last_part(text_at(owner, NIC "subnetwork")));
}

static int claim(struct cloud *c)
{
        const json_t *owner = NULL;

        TRY(find_owner(c, &owner));
        if (!owner)
                return set_alias(c, c->seen, true);
        if (is_at(owner, "selfLink", text_at(c->seen, "selfLink")))
                return 0; /* an earlier call has taken effect meanwhile */
        TRY(check_owner(c, owner));
        TRY(set_alias(c, owner, false));
        return provider_undo(c, set_alias(c, c->seen, true), put_back, owner);
}

static int release(struct cloud *c)
{
        return set_alias(c, c->seen, false);
}

static int test_permission(struct cloud *c, const json_t *instance)
{
        struct call call = { .url = cloud_text(c, "/%s/testIamPermissions",
                                               gcp_name(text_at(instance, "selfLink"))),
                             .json = json_pack("{s:[s]}", "permissions", PERMISSION),
                             .is_harmless = true };

        TRY(call_api(c, &call));
        if (!find_by(at(call.answer, "permissions"), "", PERMISSION))
                return cloud_say(c, -EACCES, "refused: " PERMISSION " is not granted on %s",
                                 text_at(instance, "name"));
        return 0;
}

static int check_subnet(struct cloud *c)
{
        const char *subnet = gcp_name(text_at(c->seen, NIC "subnetwork"));
        struct call call = { .url = cloud_text(c, "/%s", subnet) };
        int r;

        if (!subnet[0]) /* a legacy network has none */
                return 0;
        r = call_api(c, &call);
        return r < 0 ? provider_skips(c, r, "the subnet")
                     : provider_check_subnet(c, text_at(call.answer, "ipCidrRange"));
}

static int prove(struct cloud *c)
{
        const json_t *owner = NULL;

        TRY(find_owner(c, &owner));
        if (owner)
                TRY(check_owner(c, owner));
        TRY(check_subnet(c));
        if (owner)
                TRY(test_permission(c, owner));
        TRY(test_permission(c, c->seen));
        return cloud_say(c, 0, PERMISSION " is granted");
}

const struct provider provider_gcp_alias = {
        .name = "gcp-alias",
        .endpoint = GCP_ENDPOINT,
        .prepare = gcp_prepare,
        .look = look,
        .claim = claim,
        .release = release,
        .prove = prove,
};
