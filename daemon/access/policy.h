/*
 * The policy: who is known and what they may do. It is one JSON document, so that every change is atomic:
 *
 *   { "enabled": true, "anonymous": "health", "closed": true,
 *     "users":        { NAME: { "roles": [ROLE], "hash": HASH } },
 *     "tokens":       { NAME: { "roles": [ROLE], "hash": HASH, "expires": SECONDS } },
 *     "certificates": { NAME: { "roles": [ROLE] } },
 *     "roles":        { NAME: { "read": [PATTERN], "write": [PATTERN] } } }
 *
 * What is missing in it grants nothing, and what is unknown is kept. No clock, no input or output.
 */
#pragma once

#include <jansson.h>

#include "daemon/access/rights.h"
#include "daemon/access/secret.h"

enum {
        POLICY_BYTES_MAX = 128 * 1024, /* it is read on the event loop after each change */
        CALLER_TEXT_SIZE = NAME_SIZE + 16,
};

enum caller_kind {
        CALLER_ANONYMOUS,
        CALLER_USER,
        CALLER_TOKEN,
        CALLER_CERTIFICATE,
        CALLER_LOCAL, /* a user of this machine */
        CALLER_MEMBER, /* by its certificate */
};

/* Who asks. */
struct caller {
        enum caller_kind kind;
        char name[NAME_SIZE];
        char hash[SECRET_HASH_SIZE]; /* of a user or a token: that of the secret that was shown */
        bool is_trusted; /* may do everything, whatever the policy says */
        bool runs_database; /* a local user who may read the status, likewise */
};

/* "token deploy". Returns @ret. */
const char *caller_print(const struct caller *c, char ret[static CALLER_TEXT_SIZE]);

struct key_use {
        const char *path; /* clean */
        bool is_write;
        bool is_recursive;
};

/* Never NULL. Without @text it is that of a new cluster; one that cannot be read lets nobody in. */
json_t *policy_parse(const char *text);

/*
 * What closing the cluster does to it, once: authentication is enabled, and a role "guest" goes if it has
 * all keys, as etcdctl makes it. The next change stores that.
 */
void policy_close(json_t *policy);
bool policy_is_closed(const json_t *policy);

bool policy_is_enabled(const json_t *policy);
/* Whether anybody may use all keys. */
bool policy_opens_keys(const json_t *policy);
/* Whether a guest or some account may do that. */
bool policy_has_reader(const json_t *policy, const struct key_use *use);
/* The entry of a user, a token or a certificate, or NULL. */
const json_t *policy_account(const json_t *policy, const struct caller *c);
/* The hash in it, or "". */
const char *policy_hash(const json_t *policy, const struct caller *c);

/* Why @c is not believed at @wall, in microseconds since 1970; NULL if it is. */
const char *policy_doubt(const json_t *policy, const struct caller *c, uint64_t wall);
/* For a caller that is believed. */
enum right policy_right(const json_t *policy, const struct caller *c);
bool policy_allows_key(const json_t *policy, const struct caller *c, const struct key_use *use);
/* Whoever may use any key must be able to find the members. */
bool policy_allows_members(const json_t *policy, const struct caller *c);

/* root, admin, operate, read, keys, keys:/DIRECTORY and read:/DIRECTORY. */
bool role_is_built_in(const char *role);
/* What a built-in role gives of the keys, in the form of an entry of "roles". */
json_t *role_patterns(const char *role);
