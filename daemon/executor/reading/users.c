/* Users to JSON and back. */
#include "daemon/executor/reading/users.h"

#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "daemon/base/message-bytes.h"
#include "election/base/cleanup.h"
#include "election/base/words.h"

static json_t *user_json(const struct user *u)
{
        json_t *groups = json_array();
        json_t *o = json_pack("{s:s, s:I, s:I, s:o}", "name", u->name, "uid", (json_int_t)u->uid,
                              "gid", (json_int_t)u->gid, "groups", groups);

        if (!o || message_set_bytes(o, "home", u->home, strlen(u->home)) < 0)
                return json_integer(-EILSEQ);
        for (int i = 0; i < u->n_groups; i++)
                (void)json_array_append_new(groups, json_integer(u->groups[i]));
        return o;
}

void users_add(json_t *table, const char *name)
{
        struct user user;
        int r;

        if (json_object_get(table, name))
                return;
        r = geteuid() == 0 && name[0] ? user_lookup(name, &user) : user_self(&user);
        (void)json_object_set_new(table, name, r < 0 ? json_integer(r) : user_json(&user));
}

int users_find(const json_t *table, const char *name, struct user *ret)
{
        json_t *o = json_object_get(table, name), *groups;
        _cleanup_(buffer_done) struct buffer home = { 0 };
        json_int_t uid, gid;

        if (json_integer_value(o) < 0)
                return (int)json_integer_value(o);
        if (json_unpack(o, "{s:s, s:I, s:I, s:o}", "name", &name, "uid", &uid, "gid", &gid,
                        "groups", &groups) < 0 ||
            json_array_size(groups) > USER_GROUPS_MAX || !message_get_bytes(o, "home", &home))
                return -ENODATA;
        buffer_put_u8(&home, '\0');
        *ret = (struct user){ .uid = (uid_t)uid, .gid = (gid_t)gid };
        words_print(ret->name, sizeof(ret->name), "%s", name);
        words_print(ret->home, sizeof(ret->home), "%s", (const char *)home.bytes);
        for (size_t i = 0; i < json_array_size(groups); i++)
                ret->groups[ret->n_groups++] = (gid_t)json_integer_value(json_array_get(groups, i));
        return 0;
}
