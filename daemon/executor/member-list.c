/* Reading the member list, for the executor and for programs that run beside it. */
#include "daemon/executor/member-list.h"

#include <jansson.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>

static const char *string_of(const json_t *o, const char *key)
{
        return json_string_value(json_object_get(o, key));
}

static bool read_place(const json_t *o, struct conf_place *ret)
{
        const char *name = string_of(o, "name"), *role = string_of(o, "role");
        const char *peer = string_of(o, "peer"), *api = string_of(o, "api");

        if (!name || !name_is_valid(name) || !peer || endpoint_parse(peer, 0, &ret->peer) < 0 ||
            !api || endpoint_parse(api, 0, &ret->api) < 0)
                return false;
        (void)snprintf(ret->name, sizeof(ret->name), "%s", name); /* fits */
        (void)snprintf(ret->role, sizeof(ret->role), "%s", role ? role : "");
        return true;
}

size_t member_list_parse(const json_t *list, struct conf_place ret[static MEMBERS_MAX])
{
        size_t n = 0;

        for (size_t i = 0; i < json_array_size(list) && n < MEMBERS_MAX; i++)
                n += read_place(json_array_get(list, i), &ret[n]);
        return n;
}

size_t member_list_read(const struct conf *conf, struct conf_place ret[static MEMBERS_MAX])
{
        json_auto_t *note = NULL;
        const char *cluster;
        char path[PATH_MAX];

        (void)snprintf(path, sizeof(path), "%s/members", conf->node.run_dir); /* fits */
        note = json_load_file(path, 0, NULL);
        cluster = string_of(note, "cluster");
        /* The files of another cluster may be looked at here, too. */
        if (!cluster || strcmp(cluster, conf->cluster.name) != 0)
                return 0;
        return member_list_parse(json_object_get(note, "members"), ret);
}
