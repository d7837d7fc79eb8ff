/* What the policy says about a caller. */
#include "daemon/access/policy.h"

#include <stdio.h>
#include <string.h>

#include "election/base/time.h"

/* clang-format off */
static const struct {
        const char *title;
        const char *table; /* of the policy */
} kinds[] = {
        [CALLER_ANONYMOUS]   = { "anonymous",    NULL },
        [CALLER_USER]        = { "user ",        "users" },
        [CALLER_TOKEN]       = { "token ",       "tokens" },
        [CALLER_CERTIFICATE] = { "certificate ", "certificates" },
        [CALLER_LOCAL]       = { "local user ",  NULL },
        [CALLER_MEMBER]      = { "member ",      NULL },
};

static const struct built_in {
        const char *name; /* a directory follows if it ends with a colon */
        enum right right;
        bool reads, writes; /* keys */
} built_ins[] = {
        { "root",    RIGHT_ADMIN,   true,  true },
        { "admin",   RIGHT_ADMIN,   true,  true },
        { "operate", RIGHT_OPERATE, false, false },
        { "read",    RIGHT_READ,    false, false },
        { "keys",    RIGHT_HEALTH,  true,  true },
        { "keys:",   RIGHT_HEALTH,  true,  true },
        { "read:",   RIGHT_HEALTH,  true,  false },
};
/* clang-format on */

const char *caller_print(const struct caller *c, char ret[static CALLER_TEXT_SIZE])
{
        (void)snprintf(ret, CALLER_TEXT_SIZE, "%s%s", kinds[c->kind].title, c->name);
        return ret;
}

static const char *text_of(const json_t *string)
{
        return json_is_string(string) ? json_string_value(string) : "";
}

/* Roles. */

static const struct built_in *find_built_in(const char *role)
{
        for (size_t i = 0; i < sizeof(built_ins) / sizeof(built_ins[0]); i++) {
                const char *name = built_ins[i].name;
                size_t n = strlen(name);

                if (strncmp(role, name, n) == 0 && role[n] == (name[n - 1] == ':' ? '/' : '\0'))
                        return &built_ins[i];
        }
        return NULL;
}

bool role_is_built_in(const char *role)
{
        return find_built_in(role) != NULL;
}

/* The directory of a built-in role without a final slash, so that the root is empty. */
static const char *directory_of(const char *role, size_t *ret_n)
{
        const char *directory = strchrnul(role, '/');
        size_t n = strlen(directory);

        *ret_n = n > 0 && directory[n - 1] == '/' ? n - 1 : n;
        return directory;
}

json_t *role_patterns(const char *role)
{
        const struct built_in *b = find_built_in(role);
        size_t n;
        const char *directory = directory_of(role, &n);
        json_auto_t *pattern = json_sprintf("%.*s/*", (int)n, directory);

        return json_pack("{s:[O*], s:[O*]}", "read", b && b->reads ? pattern : NULL, "write",
                         b && b->writes ? pattern : NULL);
}

/*
 * As in etcd, a star stands for all the rest and a backslash quotes. A star behind a slash covers that
 * directory, too: etcd lets it pass when it is written with a final slash, and Patroni relies on that.
 */
static bool pattern_covers(const char *pattern, const struct key_use *use)
{
        const char *path = use->path;

        for (; *pattern != '*'; pattern++, path++) {
                if (*path == '\0')
                        return *pattern ? strncmp(pattern, "/*", 2) == 0 : !use->is_recursive;
                pattern += *pattern == '\\';
                if (*pattern != *path)
                        return false;
        }
        return true;
}

static bool role_covers(const json_t *policy, const char *role, const struct key_use *use)
{
        const struct built_in *b = find_built_in(role);
        const json_t *entry, *pattern;
        size_t i, n;

        if (b) {
                const char *directory = directory_of(role, &n);

                return (use->is_write ? b->writes : b->reads) &&
                       strncmp(use->path, directory, n) == 0 &&
                       (use->path[n] == '\0' || use->path[n] == '/');
        }
        entry = json_object_get(json_object_get(policy, "roles"), role);
        json_array_foreach(json_object_get(entry, use->is_write ? "write" : "read"), i, pattern) {
                if (pattern_covers(text_of(pattern), use))
                        return true;
        }
        return false;
}

/* Callers. */

json_t *policy_parse(const char *text)
{
        json_t *policy = text ? json_loads(text, 0, NULL) : NULL;

        if (json_is_object(policy))
                return policy;
        json_decref(policy);
        return json_pack("{s:b, s:s}", "enabled", text != NULL, "anonymous", "health");
}

bool policy_is_enabled(const json_t *policy)
{
        return !json_is_false(json_object_get(policy, "enabled"));
}

static bool has_open_guest(const json_t *policy)
{
        json_auto_t *all = role_patterns("keys");

        return json_equal(json_object_get(json_object_get(policy, "roles"), "guest"), all);
}

bool policy_opens_keys(const json_t *policy)
{
        return !policy_is_enabled(policy) || has_open_guest(policy);
}

bool policy_is_closed(const json_t *policy)
{
        return json_is_true(json_object_get(policy, "closed"));
}

void policy_close(json_t *policy)
{
        if (policy_is_closed(policy))
                return;
        if (has_open_guest(policy))
                (void)json_object_del(json_object_get(policy, "roles"), "guest"); /* it is there */
        (void)json_object_set_new(policy, "enabled", json_true()); /* these need no memory */
        (void)json_object_set_new(policy, "closed", json_true());
}

const json_t *policy_account(const json_t *policy, const struct caller *c)
{
        const char *table = kinds[c->kind].table;

        return table ? json_object_get(json_object_get(policy, table), c->name) : NULL;
}

const char *policy_hash(const json_t *policy, const struct caller *c)
{
        return text_of(json_object_get(policy_account(policy, c), "hash"));
}

const char *policy_doubt(const json_t *policy, const struct caller *c, uint64_t wall)
{
        const json_t *expires = json_object_get(policy_account(policy, c), "expires");

        if (c->kind != CALLER_USER && c->kind != CALLER_TOKEN)
                return NULL;
        if (!c->hash[0] || !secret_equal(c->hash, policy_hash(policy, c)))
                return c->kind == CALLER_USER ? "wrong user name or password"
                                              : "the token is wrong, or was removed";
        if (expires && json_integer_value(expires) <= (json_int_t)(wall / USEC_PER_SEC))
                return "the token has expired";
        return NULL;
}

enum right policy_right(const json_t *policy, const struct caller *c)
{
        const json_t *account = policy_account(policy, c), *role;
        enum right right = RIGHT_READ;
        size_t i;

        if (c->is_trusted)
                return RIGHT_ADMIN;
        if (policy_is_enabled(policy) &&
            (!right_parse(text_of(json_object_get(policy, "anonymous")), &right) ||
             right > RIGHT_READ))
                right = RIGHT_NONE;
        if (c->runs_database)
                right = RIGHT_READ;
        if (account && right < RIGHT_HEALTH)
                right = RIGHT_HEALTH;
        json_array_foreach(json_object_get(account, "roles"), i, role) {
                const struct built_in *b = find_built_in(text_of(role));

                if (b && b->right > right)
                        right = b->right;
        }
        return right;
}

static bool account_covers(const json_t *policy, const json_t *account, const struct key_use *use)
{
        const json_t *role;
        size_t i;

        json_array_foreach(json_object_get(account, "roles"), i, role) {
                if (role_covers(policy, text_of(role), use))
                        return true;
        }
        return false;
}

bool policy_allows_key(const json_t *policy, const struct caller *c, const struct key_use *use)
{
        const json_t *account = policy_account(policy, c);

        if (c->is_trusted || !policy_is_enabled(policy))
                return true;
        return account ? account_covers(policy, account, use) : role_covers(policy, "guest", use);
}

bool policy_has_reader(const json_t *policy, const struct key_use *use)
{
        const json_t *account;
        const char *name;

        for (enum caller_kind kind = CALLER_USER; kind <= CALLER_CERTIFICATE; kind++)
                json_object_foreach(json_object_get(policy, kinds[kind].table), name, account)
                        if (account_covers(policy, account, use))
                                return true;
        return role_covers(policy, "guest", use);
}

bool policy_allows_members(const json_t *policy, const struct caller *c)
{
        return !policy_is_closed(policy) || policy_account(policy, c) ||
               policy_right(policy, c) >= RIGHT_READ ||
               json_object_get(json_object_get(policy, "roles"), "guest");
}
