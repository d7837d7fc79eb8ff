/* Terms as JSON, and as files. */
#include "actions/agent/terms.h"

#include <errno.h>
#include <string.h>

#include "election/base/cleanup.h"
#include "election/base/try.h"
#include "election/base/words.h"
#include "system/files.h"

static const char *const tls_names[] = { "unknown", "plain", "encrypted", "bound", "verified" };

static enum terms_tls tls_by_name(const char *name)
{
        enum terms_tls tls = TERMS_VERIFIED;

        while (tls > TERMS_UNKNOWN && strcmp(name, tls_names[tls]) != 0)
                tls--;
        return tls;
}

json_t *terms_to_json(const struct terms *t)
{
        return json_pack("{s:s, s:b, s:b, s:b, s:s, s:s}", "password", t->password, "master",
                         t->is_master, "demands_password", t->demands_password, "ready",
                         t->is_ready, "tls", tls_names[t->tls], "authority", t->authority);
}

int terms_from_json(const json_t *object, struct terms *ret)
{
        const char *password = json_string_value(json_object_get(object, "password"));
        const char *authority = json_string_value(json_object_get(object, "authority"));
        const char *tls = json_string_value(json_object_get(object, "tls"));

        if (!password || !authority || !tls || strlen(password) >= TERMS_PASSWORD_SIZE ||
            strpbrk(password, ":\\\r\n") || strlen(authority) >= TERMS_AUTHORITY_SIZE)
                return -EINVAL;
        *ret = (struct terms){
                .is_master = json_is_true(json_object_get(object, "master")),
                .demands_password = json_is_true(json_object_get(object, "demands_password")),
                .is_ready = json_is_true(json_object_get(object, "ready")),
                .tls = tls_by_name(tls),
        };
        words_print(ret->password, sizeof(ret->password), "%s", password);
        words_print(ret->authority, sizeof(ret->authority), "%s", authority);
        return 0;
}

bool terms_equal(const struct terms *a, const struct terms *b)
{
        return strcmp(a->password, b->password) == 0 && a->is_master == b->is_master &&
               a->demands_password == b->demands_password && a->is_ready == b->is_ready &&
               a->tls == b->tls && strcmp(a->authority, b->authority) == 0;
}

/* --- Files */

static const char *path_of(const struct settings *s, const char *name, char ret[static PATH_SIZE])
{
        words_print(ret, PATH_SIZE, "%s/%s", s->state_dir, name);
        return ret;
}

static const char *path_of_member(const struct settings *s, const char *member, const char *ending,
                                  char ret[static PATH_SIZE])
{
        words_print(ret, PATH_SIZE, "%s/" TERMS_PREFIX "%s.%s", s->state_dir, member, ending);
        return ret;
}

void terms_apply(struct settings *s)
{
        char path[PATH_SIZE];

        s->is_protected = file_exists(path_of(s, TERMS_PASSFILE, path));
        s->has_automatic_password = s->is_protected && settings_leave_password_open(s);
        if (s->has_automatic_password)
                memcpy(s->passfile, path, PATH_SIZE);
}

bool terms_load_password(const struct settings *s, struct terms *ret)
{
        _cleanup_(freep) char *text = NULL;
        _cleanup_(freep) char *accepted = NULL;
        char path[PATH_SIZE];
        const char *password;

        if (file_read(path_of(s, TERMS_PASSFILE, path), &text) < 0)
                return false;
        password = strrchr(text, ':') ? strrchr(text, ':') + 1 : text;
        words_print(ret->password, sizeof(ret->password), "%.*s", (int)strcspn(password, "\n"),
                    password);
        ret->demands_password = file_read(path_of(s, TERMS_ACCEPTED, path), &accepted) == 0 &&
                                strcmp(accepted, text) == 0;
        return true;
}

bool terms_demand_password(const struct settings *s)
{
        char path[PATH_SIZE];

        return s->has_automatic_password ? file_exists(path_of(s, TERMS_ACCEPTED, path))
                                         : s->passfile[0] != '\0';
}

enum terms_tls terms_find_tls(const struct settings *s, const struct member *m,
                              char ret_authority[static PATH_SIZE])
{
        _cleanup_(freep) char *name = NULL;
        char path[PATH_SIZE];

        path_of_member(s, m->name, "crt", ret_authority);
        if (!s->has_automatic_tls || m->is_upstream ||
            file_read(path_of_member(s, m->name, "tls", path), &name) < 0)
                return TERMS_UNKNOWN;
        return tls_by_name(name);
}

int terms_write(const char *path, const char *text)
{
        _cleanup_(freep) char *before = NULL;

        if (file_read(path, &before) == 0 && strcmp(before, text) == 0)
                return 0;
        TRY(file_write(path, text, 0600));
        return 1;
}

/* libpq verifies whenever the authority's file exists, so that must go with the need for it. */
int terms_store_tls(const struct settings *s, const char *member, const struct terms *t)
{
        char authority[PATH_SIZE], path[PATH_SIZE];

        if (t->tls == TERMS_UNKNOWN)
                return 0; /* what it has said earlier stands */
        path_of_member(s, member, "crt", authority);
        if (t->tls == TERMS_VERIFIED)
                TRY(terms_write(authority, t->authority));
        TRY(terms_write(path_of_member(s, member, "tls", path), tls_names[t->tls]));
        return t->tls != TERMS_VERIFIED && file_exists(authority) ? file_remove(authority) : 0;
}
