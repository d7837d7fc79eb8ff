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

        if (secret[0]) {
                call.url = cloud_text(c, "%s/%s/oauth2/v2.0/token",
                                      either(credential(c, "AZURE_AUTHORITY_HOST"),
                                             "https://login.microsoftonline.com"),
                                      credential(c, "AZURE_TENANT_ID"));
                call.form = cloud_text(
                        c,
                        "grant_type=client_credentials&client_id=%s&client_secret=%s&scope=%s.default",
                        client, secret, resource);
                TRY(call_run(c, &call));
        } else {
                call.url = cloud_text(
                        c, "/metadata/identity/oauth2/token?api-version=2018-02-01&resource=%s%s%s",
                        resource, client[0] ? "&client_id=" : "", client);
                call.headers[0] = METADATA_HEADER;
                TRY(call_metadata(c, &call));
        }
        return token_take(c, text_at(call.answer, "access_token"),
                          number_at(call.answer, "expires_in"));
}

static int find_interface(struct cloud *c)
{
        struct call call = { 0 };
        const json_t *list, *nic;
        size_t i;

        TRY(call_learn(c, "machine",
                       "/metadata/instance/compute/resourceId?api-version=2021-02-01&format=text",
                       METADATA_HEADER));
        call.url = cloud_text(c, "%s?api-version=2024-03-01", cloud_fact(c, "machine"));
        TRY(call_api(c, &call));
        list = at(call.answer, "properties.networkProfile.networkInterfaces");
        json_array_foreach(list, i, nic)
                if (i == 0 || json_is_true(at(nic, "properties.primary")))
                        cloud_learn(c, "instance", text_at(nic, "id"));
        return cloud_fact(c, "instance")[0] ? 0 : provider_misses(c, "network interface");
}

int azure_prepare(struct cloud *c)
{
        TRY(token_refresh(c, fetch_token));
        return cloud_fact(c, "instance")[0] ? 0 : find_interface(c);
}

int azure_find(struct cloud *c, const char *url,
               bool (*is_it)(const json_t *element, const void *userdata), const void *userdata,
               json_t **ret)
{
        json_t *found = NULL, *element;
        size_t i;

        while (url && !found) {
                struct call call = { .url = url };

                TRY(call_api(c, &call));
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

        TRY(azure_find(c, url, grants, action, &role));
        return role ? 0
                    : cloud_say(c, -EACCES, "refused: %s is not granted on %s", action,
                                last_part(resource));
}
