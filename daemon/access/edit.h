/* What administrators ask of the policy and do to it, in the forms of etcd's /v2/auth. */
#pragma once

#include "daemon/access/policy.h"

struct edit {
        json_t *policy; /* is changed in place; to be thrown away after a refusal */
        const char *table; /* "users", "tokens", "certificates" or "roles" */
        const char *name; /* of an entry there */
        const json_t *body; /* of the request */
        const char *hash; /* of the password in it; or NULL */
        uint64_t wall; /* microseconds since 1970 */

        int status; /* of HTTP */
        json_t *answer; /* the caller's to release; NULL: there is nothing to say */
};

/* Each sets @status and @answer, and returns false if that is a refusal, or a change is not needed. */
typedef bool edit_action(struct edit *e);

edit_action edit_list; /* the table */
edit_action edit_show; /* the entry */
edit_action edit_put_account;
edit_action edit_put_role;
edit_action edit_remove;
edit_action
        edit_enable; /* in an open cluster as etcd does: it needs the user root, and leaves all keys to guests */
edit_action edit_disable;
edit_action edit_settings; /* "enabled" and "anonymous" */

bool edit_refuse(struct edit *e, int status, const char *format, ...)
        __attribute__((format(printf, 3, 4)));
