/* Changes of the policy. Statuses, and the messages that etcd has too, are those of its protocol. */
#include "daemon/access/edit.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "election/base/charset.h"
#include "election/base/time.h"
#include "system/json.h"

#define TTL_MAX_SEC INT64_C(3153600000) /* a century */

static const char *const uses[] = { "read", "write" };
static const char *const account_tables[] = { "users", "tokens", "certificates" };

bool edit_refuse(struct edit *e, int status, const char *format, ...)
{
        char text[512];
        va_list ap;

        va_start(ap, format);
        (void)vsnprintf(text, sizeof(text), format, ap);
        va_end(ap);
        charset_make_plain(text);
        json_decref(e->answer);
        e->status = status;
        e->answer = json_pack("{s:s+}", "message", "auth: ", text);
        return false;
}

static bool answer(struct edit *e, int status, json_t *body)
{
        e->status = status;
        e->answer = body;
        return true;
}

/* Tables, and lists of strings. Nothing fails in them but for memory, which ends the process. */

static void set(json_t *object, const char *key, json_t *value)
{
        (void)json_object_set_new(object, key, value);
}

static bool is_in(const struct edit *e, const char *table)
{
        return strcmp(e->table, table) == 0;
}

static json_t *find(const struct edit *e, const char *table, const char *name)
{
        return json_object_get(json_object_get(e->policy, table), name);
}

static json_t *insert(struct edit *e, const char *table, const char *name, json_t *entry)
{
        if (!json_is_object(json_object_get(e->policy, table)))
                set(e->policy, table, json_object());
        set(json_object_get(e->policy, table), name, entry);
        return find(e, table, name);
}

/* Whether the sorted @list has @s; @ret is where it belongs. */
static bool list_find(const json_t *list, const char *s, size_t *ret)
{
        const json_t *item;

        json_array_foreach(list, (*ret), item) {
                int order = json_is_string(item) ? strcmp(json_string_value(item), s) : -1;

                if (order >= 0)
                        return order == 0;
        }
        return false;
}

static bool list_add(json_t *list, const char *s)
{
        size_t i;

        return !list_find(list, s, &i) && json_array_insert_new(list, i, json_string(s)) == 0;
}

static bool list_remove(json_t *list, const char *s)
{
        size_t i;

        return list_find(list, s, &i) && json_array_remove(list, i) == 0;
}

/* What a request may hold. */

static bool check_list(struct edit *e, const json_t *object, const char *key)
{
        const json_t *list = json_object_get(object, key), *item;
        bool is_good = !list || json_is_null(list) || json_is_array(list);
        size_t i;

        json_array_foreach(list, i, item)
                is_good &= json_string_length(item) > 0;
        return is_good || edit_refuse(e, 400, "\"%s\" must be a list of non-empty strings", key);
}

/* "user", for the table "users". */
static const char *singular(const struct edit *e, char ret[static NAME_SIZE])
{
        (void)snprintf(ret, NAME_SIZE, "%.*s", (int)strlen(e->table) - 1, e->table);
        return ret;
}

static bool refuse_entry(struct edit *e, int status, const char *what)
{
        char kind[NAME_SIZE];

        (void)singular(e, kind);
        return edit_refuse(e, status, "%c%s %.64s %s", kind[0] - 'a' + 'A', kind + 1, e->name,
                           what);
}

static bool check_name(struct edit *e)
{
        char key[NAME_SIZE];
        const char *again = json_string_value(json_object_get(e->body, singular(e, key)));
        bool is_good = strlen(e->name) < NAME_SIZE;

        if (is_in(e, "tokens") && !name_is_valid(e->name))
                return edit_refuse(e, 400,
                                   "a token's name is 1 to 63 letters, digits, '.', '_' and '-'");
        for (const char *s = e->name; *s; s++)
                is_good &= *s >= ' ' && *s <= '~' &&
                           (!strchr(":/", *s) || is_in(e, "certificates"));
        if (!is_good)
                return edit_refuse(e, 400,
                                   "a name is 1 to 63 ASCII characters, without ':' and '/'");
        return !again || strcmp(again, e->name) == 0 ||
               edit_refuse(e, 400, "\"%s\" in the body is not the name in the URL", key);
}

static bool check_role(struct edit *e, const char *role)
{
        if (role_is_built_in(role) && (strchr(role, '*') || strstr(role, "//")))
                return edit_refuse(e, 400, "%s: name a directory, as in keys:/service/demo", role);
        return role_is_built_in(role) || find(e, "roles", role) ||
               edit_refuse(e, 404,
                           "Role %.64s does not exist. The built-in roles are read, operate, "
                           "admin, keys, keys:/DIRECTORY and read:/DIRECTORY.",
                           role);
}

/* Showing. No hash ever leaves here. */

static json_t *show_role(const struct edit *e, const char *role)
{
        json_t *entry = find(e, "roles", role);

        return json_pack("{s:s, s:{s:o}}", "role", role, "permissions", "kv",
                         entry ? json_incref(entry) : role_patterns(role));
}

static json_t *show_account(const struct edit *e, const char *name)
{
        const json_t *entry = find(e, e->table, name);
        char key[NAME_SIZE];

        return json_pack("{s:s, s:O*, s:O*}", singular(e, key), name, "roles",
                         json_object_get(entry, "roles"), "expires",
                         json_object_get(entry, "expires"));
}

/*
 * One user has the names of its roles, as up to etcd 2.2: python-etcd reads nothing else, and etcdctl both
 * forms. In a list, etcdctl wants the roles themselves.
 */
static json_t *show_listed_account(const struct edit *e, const char *name)
{
        json_t *account = show_account(e, name), *roles = json_array(), *role;
        size_t i;

        json_array_foreach(json_object_get(account, "roles"), i, role) {
                if (json_is_string(role))
                        (void)json_array_append_new(roles, show_role(e, json_string_value(role)));
        }
        set(account, "roles", roles);
        return account;
}

bool edit_list(struct edit *e)
{
        json_t *table = json_object_get(e->policy, e->table), *entry;
        json_auto_t *list = json_array();
        const char *name;

        json_object_foreach(table, name, entry) {
                (void)json_array_append_new(list, is_in(e, "roles") ? show_role(e, name)
                                                                    : show_listed_account(e, name));
        }
        if (is_in(e, "roles"))
                (void)json_array_append_new(list, show_role(e, "root"));
        return answer(e, 200, json_pack("{s:O?}", e->table, json_array_size(list) ? list : NULL));
}

bool edit_show(struct edit *e)
{
        bool is_role = is_in(e, "roles");

        if (!find(e, e->table, e->name) && !(is_role && role_is_built_in(e->name)))
                return refuse_entry(e, 404, "does not exist.");
        return answer(e, 200, is_role ? show_role(e, e->name) : show_account(e, e->name));
}

/* Users, tokens and certificates. */

static bool has_items(const json_t *object, const char *key)
{
        return json_array_size(json_object_get(object, key)) > 0;
}

static bool grant_roles(struct edit *e, json_t *account, const char *key)
{
        const json_t *item;
        size_t i;

        json_array_foreach(json_object_get(e->body, key), i, item) {
                const char *role = json_string_value(item);

                if (!check_role(e, role))
                        return false;
                if (!list_add(json_object_get(account, "roles"), role))
                        return edit_refuse(e, 409, "%s already has the role %s", e->name, role);
        }
        return true;
}

static bool revoke_roles(struct edit *e, json_t *account)
{
        const json_t *item;
        size_t i;

        json_array_foreach(json_object_get(e->body, "revoke"), i, item) {
                const char *role = json_string_value(item);

                if (!list_remove(json_object_get(account, "roles"), role))
                        return edit_refuse(e, 409, "%s does not have the role %s", e->name, role);
        }
        return true;
}

static bool complete_token(struct edit *e, json_t *account)
{
        const json_t *ttl = json_object_get(e->body, "ttl");
        json_int_t seconds = json_integer_value(ttl);
        char token[SECRET_SIZE], hash[SECRET_HASH_SIZE];
        bool is_given = has_value(e->body, "secret");
        json_t *shown;

        if (is_given && !secret_is_token_of(text_at(e->body, "secret"), e->name))
                return edit_refuse(
                        e, 400, "\"secret\" must be \"fod.%s.\" and 64 random hexadecimal digits",
                        e->name);
        if (ttl && (seconds < 1 || seconds > TTL_MAX_SEC))
                return edit_refuse(e, 400,
                                   "\"ttl\" must be a number of seconds, from 1 to a century");
        if (ttl)
                set(account, "expires",
                    json_integer((json_int_t)(e->wall / USEC_PER_SEC) + seconds));
        secret_make_token(e->name, token);
        secret_digest(is_given ? text_at(e->body, "secret") : token, hash);
        set(account, "hash", json_string(hash));
        shown = show_account(e, e->name);
        if (!is_given)
                set(shown, "secret", json_string(token));
        return answer(e, 201, shown);
}

static bool create_account(struct edit *e)
{
        json_t *account;

        if (is_in(e, "users") && !e->hash)
                return refuse_entry(e, 400, "needs a password.");
        account = insert(e, e->table, e->name, json_pack("{s:[], s:s*}", "roles", "hash", e->hash));
        if (!grant_roles(e, account, "roles"))
                return false;
        if (is_in(e, "tokens"))
                return complete_token(e, account);
        if (is_in(e, "users") && strcmp(e->name, "root") == 0)
                (void)list_add(json_object_get(account, "roles"), "root"); /* or it was named */
        return answer(e, 201, show_account(e, e->name));
}

/* An account that is not as it was asked for must not pass as done. */
static bool keep_account(struct edit *e, const json_t *account)
{
        json_auto_t *wanted = json_pack("{s:[]}", "roles");
        const char *hash = e->hash;
        char digest[SECRET_HASH_SIZE];

        if (!grant_roles(e, wanted, "roles"))
                return false;
        if (is_in(e, "users") && strcmp(e->name, "root") == 0)
                (void)list_add(value_at(wanted, "roles"), "root"); /* or it was named */
        if (!json_equal(value_at(wanted, "roles"), value_at(account, "roles")))
                return refuse_entry(e, 409, "already exists, with other roles.");
        if (has_value(e->body, "secret")) {
                secret_digest(text_at(e->body, "secret"), digest);
                hash = digest;
        }
        if (hash && !secret_equal(hash, text_at(account, "hash")))
                return refuse_entry(e, 409, "already exists, with another secret.");
        if (has_value(account, "expires") &&
            (uint64_t)integer_at(account, "expires") <= e->wall / USEC_PER_SEC)
                return refuse_entry(e, 409, "already exists, and has expired.");
        return !answer(e, 200, show_account(e, e->name));
}

bool edit_put_account(struct edit *e)
{
        json_t *account = find(e, e->table, e->name);
        const json_t *is_new = json_object_get(e->body, "new"); /* etcd's clients leave it open */
        bool changes_roles = has_items(e->body, "grant") || has_items(e->body, "revoke");

        if (!check_name(e) || !check_list(e, e->body, "roles") ||
            !check_list(e, e->body, "grant") || !check_list(e, e->body, "revoke"))
                return false;
        if (e->hash && !is_in(e, "users"))
                return edit_refuse(e, 400, "only users have a \"password\"");
        if (changes_roles && has_items(e->body, "roles"))
                return edit_refuse(e, 400,
                                   "\"roles\" cannot be combined with \"grant\" or \"revoke\"");
        if (!account)
                return changes_roles || json_is_false(is_new)
                               ? refuse_entry(e, 404, "does not exist.")
                               : create_account(e);
        if (bool_at(e->body, "if_needed") && !changes_roles)
                return keep_account(e, account);
        if (json_is_true(is_new) || has_items(e->body, "roles") || (!changes_roles && !e->hash))
                return refuse_entry(e, 409, "already exists.");
        if (e->hash)
                set(account, "hash", json_string(e->hash));
        return grant_roles(e, account, "grant") && revoke_roles(e, account) &&
               answer(e, 200, show_account(e, e->name));
}

/* Roles. */

/* @key is "permissions", "grant" or "revoke". */
static const json_t *patterns_at(const struct edit *e, const char *key)
{
        return json_object_get(json_object_get(e->body, key), "kv");
}

static bool has_patterns(const struct edit *e, const char *key)
{
        return has_items(patterns_at(e, key), "read") || has_items(patterns_at(e, key), "write");
}

static bool grant_pattern(struct edit *e, json_t *list, const char *pattern)
{
        if (pattern[0] != '/' && pattern[0] != '*')
                return edit_refuse(e, 400, "%s: a path begins with '/', as in /service/*", pattern);
        return list_add(list, pattern) || edit_refuse(e, 409, "%s is already granted", pattern);
}

static bool change_patterns(struct edit *e, json_t *role, const char *key)
{
        const json_t *item;
        size_t i;

        for (size_t use = 0; use < 2; use++) {
                json_t *list = json_object_get(role, uses[use]);

                if (!check_list(e, patterns_at(e, key), uses[use]))
                        return false;
                json_array_foreach(json_object_get(patterns_at(e, key), uses[use]), i, item) {
                        if (strcmp(key, "revoke") == 0) /* etcd passes over what is not there */
                                (void)list_remove(list, json_string_value(item));
                        else if (!grant_pattern(e, list, json_string_value(item)))
                                return false;
                }
        }
        return true;
}

static bool update_role(struct edit *e, json_t *role)
{
        json_auto_t *before = json_deep_copy(role);

        if (has_patterns(e, "permissions"))
                return edit_refuse(
                        e, 400, "\"permissions\" cannot be combined with \"grant\" or \"revoke\"");
        if (!change_patterns(e, role, "grant") || !change_patterns(e, role, "revoke"))
                return false;
        if (json_equal(role, before))
                return refuse_entry(e, 400,
                                    "does not have the permission that you want to revoke.");
        return answer(e, 200, show_role(e, e->name));
}

bool edit_put_role(struct edit *e)
{
        json_t *role = find(e, "roles", e->name);

        if (role_is_built_in(e->name))
                return refuse_entry(e, 403, "is built in and cannot be changed.");
        if (!check_name(e))
                return false;
        if (has_patterns(e, "grant") || has_patterns(e, "revoke"))
                return role ? update_role(e, role) : refuse_entry(e, 404, "does not exist.");
        if (role && bool_at(e->body, "if_needed") && !has_patterns(e, "permissions"))
                return !answer(e, 200, show_role(e, e->name));
        if (role)
                return refuse_entry(e, 409, "already exists.");
        role = insert(e, "roles", e->name, json_pack("{s:[], s:[]}", "read", "write"));
        return change_patterns(e, role, "permissions") && answer(e, 201, show_role(e, e->name));
}

/* A later role of the same name must not find holders. */
static void revoke_from_all(struct edit *e)
{
        for (size_t i = 0; i < sizeof(account_tables) / sizeof(account_tables[0]); i++) {
                json_t *table = json_object_get(e->policy, account_tables[i]), *account;
                const char *name;

                json_object_foreach(table, name, account)
                        (void)list_remove(json_object_get(account, "roles"), e->name);
        }
}

bool edit_remove(struct edit *e)
{
        if (is_in(e, "roles") && role_is_built_in(e->name))
                return refuse_entry(e, 403, "is built in and cannot be removed.");
        if (json_object_del(json_object_get(e->policy, e->table), e->name) < 0)
                return refuse_entry(e, 404, "does not exist.");
        if (is_in(e, "users") && strcmp(e->name, "root") == 0 && policy_is_enabled(e->policy))
                return refuse_entry(e, 403, "cannot be removed while authentication is enabled.");
        if (is_in(e, "roles"))
                revoke_from_all(e);
        return answer(e, 200, NULL);
}

/* On and off. */

bool edit_enable(struct edit *e)
{
        /* A script for a new etcd must neither fail here, nor open the keys to guests. */
        if (policy_is_closed(e->policy)) {
                set(e->policy, "enabled", json_true());
                return answer(e, 200, NULL);
        }
        if (policy_is_enabled(e->policy))
                return edit_refuse(e, 409, "already enabled");
        if (!find(e, "users", "root"))
                return edit_refuse(e, 409, "No root user available, please create one");
        if (!find(e, "roles", "guest"))
                (void)insert(e, "roles", "guest", role_patterns("keys"));
        set(e->policy, "enabled", json_true());
        return answer(e, 200, NULL);
}

bool edit_disable(struct edit *e)
{
        if (!policy_is_enabled(e->policy))
                return edit_refuse(e, 409, "already disabled");
        set(e->policy, "enabled", json_false());
        return answer(e, 200, NULL);
}

bool edit_settings(struct edit *e)
{
        json_t *enabled = json_object_get(e->body, "enabled");
        json_t *anonymous = json_object_get(e->body, "anonymous");
        enum right right;

        if (enabled ? !json_is_boolean(enabled) : !anonymous)
                return edit_refuse(e, 400, "\"enabled\" must be true or false");
        if (anonymous && (!right_parse(json_string_value(anonymous), &right) || right > RIGHT_READ))
                return edit_refuse(e, 400, "\"anonymous\" must be none, health or read");
        if (enabled)
                set(e->policy, "enabled", json_incref(enabled));
        if (anonymous)
                set(e->policy, "anonymous", json_incref(anonymous));
        return answer(e, 200, NULL);
}
