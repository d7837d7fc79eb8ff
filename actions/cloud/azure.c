/* Azure: who we are, a token of a managed identity or a service principal, lists and permissions. */
#include <fnmatch.h>
#include <string.h>

#include "actions/cloud/provider.h"

#define METADATA_HEADER "Metadata: true"

static int fetch_token(struct cloud *c)
{
        const char *client = call_escape(c, credential(c, "AZURE_CLIENT_ID"));
        const char *secret = call_escape(c, credential(c, "AZURE_CLIENT_SECRET"));
        const char *scheme = strstr(c->settings.endpoint, "://") ? "" : "https://";
        const char *resource = call_escape(c, cloud_text(c, "%s%s/", scheme, c->settings.endpoint));
        struct call call = { .is_harmless = true };
        int r;

        if (secret[0]) {
                call.url = cloud_text(c, "%s/%s/oauth2/v2.0/token",
                                      either(credential(c, "AZURE_AUTHORITY_HOST"),
                                             "https://login.microsoftonline.com"),
                                      credential(c, "AZURE_TENANT_ID"));
                call.form = cloud_text(
                        c,
                        "grant_type=client_credentials&client_id=%s&client_secret=%s&scope=%s.default",
                        client, secret, resource);
                r = call_run(c, &call);
        } else {
                call.url = cloud_text(
                        c, "/metadata/identity/oauth2/token?api-version=2018-02-01&resource=%s%s%s",
                        resource, client[0] ? "&client_id=" : "", client);
                call.headers[0] = METADATA_HEADER;
                r = call_metadata(c, &call);
        }
        return r < 0 ? r
                     : token_take(c, text_at(call.answer, "access_token"),
                                  number_at(call.answer, "expires_in"));
}

static int find_interface(struct cloud *c)
{
        int r = call_learn(
                c, "machine",
                "/metadata/instance/compute/resourceId?api-version=2021-02-01&format=text",
                METADATA_HEADER);
        struct call call = { .url = cloud_text(c, "%s?api-version=2024-03-01",
                                               cloud_fact(c, "machine")) };
        const json_t *list, *nic;
        size_t i;

        if (r == 0)
                r = call_api(c, &call);
        if (r < 0)
                return r;
        list = at(call.answer, "properties.networkProfile.networkInterfaces");
        json_array_foreach(list, i, nic)
                if (i == 0 || json_is_true(at(nic, "properties.primary")))
                        cloud_learn(c, "instance", text_at(nic, "id"));
        return cloud_fact(c, "instance")[0] ? 0 : provider_misses(c, "network interface");
}

int azure_prepare(struct cloud *c)
{
        int r = token_refresh(c, fetch_token);

        return r < 0 || cloud_fact(c, "instance")[0] ? r : find_interface(c);
}

int azure_find(struct cloud *c, const char *url,
               bool (*is_it)(const json_t *element, const void *userdata), const void *userdata,
               json_t **ret)
{
        json_t *found = NULL, *element;
        size_t i;

        while (url && !found) {
                struct call call = { .url = url };
                int r = call_api(c, &call);

                if (r < 0)
                        return r;
                if (!at(call.answer, "value"))
                        return provider_misses(c, "list");
                json_array_foreach(at(call.answer, "value"), i, element)
                        if (is_it(element, userdata))
                                found = element;
                /* Without its host: the token goes to the endpoint only. */
                url = strstr(text_at(call.answer, "nextLink"), "/subscriptions/");
        }
        *ret = found;
        return 0;
}

static bool is_listed(const json_t *patterns, const char *action)
{
        const json_t *pattern;
        size_t i;

        json_array_foreach(patterns, i, pattern)
                if (fnmatch(text_at(pattern, ""), action, FNM_CASEFOLD) == 0)
                        return true;
        return false;
}

static bool grants(const json_t *role, const void *action)
{
        return is_listed(at(role, "actions"), action) && !is_listed(at(role, "notActions"), action);
}

int azure_test_permission(struct cloud *c, const char *resource, const char *action)
{
        const char *url = cloud_text(
                c, "%s/providers/Microsoft.Authorization/permissions?api-version=2022-04-01",
                resource);
        json_t *role = NULL;
        int r = azure_find(c, url, grants, action, &role);

        return r < 0 || role ? r
                             : cloud_say(c, -EACCES, "refused: %s is not granted on %s", action,
                                         last_part(resource));
}
