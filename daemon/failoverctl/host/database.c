/* What all kinds of databases have in common. */
#include <fnmatch.h>

#include "daemon/failoverctl/host/host.h"
#include "daemon/tls/certificate.h"
#include "system/files.h"

/* clang-format off */
const struct field database_fields[] = {
        FIELD(struct database, kind),        FIELD(struct database, title),       FIELD(struct database, user),
        FIELD(struct database, data_dir),    FIELD(struct database, config_file), FIELD(struct database, socket),
        FIELD(struct database, port),        FIELD(struct database, exists),      FIELD(struct database, has_data),
        FIELD(struct database, is_running),  FIELD(struct database, certificate), FIELD(struct database, key),
        FIELD(struct database, ca),          FIELD(struct database, version),     FIELD(struct database, bin_dir),
        FIELD(struct database, listen),      FIELD(struct database, system_id),   FIELD(struct database, real_dir),
        FIELD(struct database, is_standby),  FIELD(struct database, is_mariadb),  FIELD(struct database, has_log),
        FIELD(struct database, has_own_files), FIELD(struct database, unit), { 0 },
};
/* clang-format on */

struct database *database_new(struct host *h, const char *kind)
{
        struct database *db = host_alloc(h, sizeof(*db));

        fields_read(h, database_fields, NULL, db);
        db->kind = kind;
        return db;
}

struct database *database_find(struct database *list, size_t offset, const char *text)
{
        while (list && !streq(*(const char **)(void *)((char *)list + offset), text))
                list = list->next;
        return list;
}

const char *database_path(struct host *h, const struct database *db, const char *path)
{
        return host_text(h, path[0] && path[0] != '/' ? host_print(h, "%s/%s", db->data_dir, path)
                                                      : path);
}

bool database_has_file(struct host *h, const struct database *db, const char *name)
{
        return file_exists(host_print(h, "%s/%s", db->data_dir, name));
}

static bool is_chosen(const char *path)
{
        _cleanup_(certificates_freep) STACK_OF(X509) *chain = NULL;
        _cleanup_(freep) char *real = realpath(path, NULL);
        char problem[TLS_PROBLEM_SIZE], name[COMMON_NAME_SIZE];

        if (!real || strcmp(basename(real), "ssl-cert-snakeoil.pem") == 0 ||
            certificates_read(path, &chain, problem) < 0)
                return false;
        certificate_name(sk_X509_value(chain, 0), name);
        return fnmatch("MySQL_Server_*_Auto_Generated_Server_Certificate", name, 0) != 0;
}

bool database_take_certificate(struct host *h, struct database *db, const char *certificate,
                               const char *key)
{
        if (!is_chosen(database_path(h, db, certificate)))
                return false;
        db->certificate = database_path(h, db, certificate);
        db->key = database_path(h, db, key);
        return true;
}
