/* The part of MariaDB and MySQL in the automatic password and TLS. */
#include "actions/agent/protection.h"

#include <string.h>

#include "actions/agent/jobs/certificate.h"
#include "actions/mysql/jobs/base/base.h"
#include "actions/mysql/jobs/jobs.h"
#include "election/base/cleanup.h"
#include "election/base/words.h"

#define MYSQL_OWN_CERTIFICATE "server-cert.pem" /* which it makes with its data directory */

static int find_path(struct work *w, MYSQL *m, const char *variable, const char **ret)
{
        char path[PATH_SIZE];

        TRY(sql_get(w, m, work_text("SELECT @@global.%s", variable), path, sizeof(path)));
        *ret = path[0] == '\0' || path[0] == '/' ? work_text("%s", path) : work_file(w, path);
        return 0;
}

/*
 * MySQL's own certificate names no host. It gets the address from the same CA, so that clients which verify it notice
 * nothing. Returns 1 if the server is to read @path again.
 */
static int renew(struct work *w, MYSQL *m, const char *path, const char *ca)
{
        const struct certificate_files files = { path, ca, work_file(w, "ca-key.pem") };
        _cleanup_(freep) char *before = NULL;
        _cleanup_(freep) char *after = NULL;
        bool is_mysql = sql_dialect(m)->family == FAMILY_MYSQL;

        if (!w->settings->has_automatic_tls ||
            strcmp(path, work_file(w, is_mysql ? MYSQL_OWN_CERTIFICATE : SERVER_CERTIFICATE)) != 0)
                return 0;
        TRY(work_read_or_empty(w, path, &before));
        TRY(is_mysql ? certificate_add_address(w, &files, "MySQL_Server_*_Auto_Generated_*")
                     : member_login_provide_certificate(w));
        TRY(work_read_or_empty(w, path, &after));
        /* The previous agent may have ended between the two steps. */
        return strcmp(before, after) != 0 || w->protection.terms.tls != TERMS_VERIFIED;
}

static bool offers_tls(MYSQL *m)
{
        unsigned long capabilities = 0;

        (void)mariadb_get_infov(m, MARIADB_CONNECTION_SERVER_CAPABILITIES,
                                &capabilities); /* or none */
        return capabilities & CLIENT_SSL;
}

static void explain(struct work *w, const char *path)
{
        struct protection_found *found = &w->protection;
        struct options o;

        found->needs_restart = path[0] == '\0' && w->settings->has_automatic_tls &&
                               options_read(w, &o) == 0 && member_login_gets_certificate(w, &o);
        words_print(found->flaw, TEXT_SIZE, "%s",
                    found->needs_restart ? "TLS is pending until its database is restarted"
                    : found->terms.tls == TERMS_PLAIN
                            ? "its database has no TLS; set ssl_cert and ssl_key, and restart it"
                            : PROTECTION_UNVERIFIED);
}

static int secure_server(struct work *w)
{
        struct terms *terms = &w->protection.terms;
        _cleanup_(sql_closep) MYSQL *m = NULL;
        const char *path = "", *ca = "";
        int r;

        TRY(sql_connect_here(w, &m));
        TRY(find_path(w, m, "ssl_cert", &path));
        TRY(find_path(w, m, "ssl_ca", &ca));
        r = offers_tls(m) ? renew(w, m, path, ca) : 0;
        /* Neither goes into the binary log, where it would be an errant transaction. */
        if (r > 0)
                r = sql_run(w, m, "%s",
                            sql_dialect(m)->family == FAMILY_MYSQL ? "ALTER INSTANCE RELOAD TLS"
                                                                   : "FLUSH LOCAL SSL");
        if (r < 0)
                return r;
        if (!offers_tls(m))
                terms->tls = TERMS_PLAIN;
        else if (certificate_find_authority(w, path, ca, terms->authority))
                terms->tls = TERMS_VERIFIED;
        else
                terms->tls = TERMS_ENCRYPTED;
        if (terms->tls != TERMS_VERIFIED)
                explain(w, path);
        return 0;
}

static int is_receiver_current(struct work *w, bool *ret)
{
        _cleanup_(sql_closep) MYSQL *source = NULL;

        if (!member_login_is_automatic(w))
                return 0;
        TRY(sql_probe_member(w, &w->order.primary, &source));
        *ret = member_login_is_as_noted(w, source);
        return 0;
}

const struct protection_ways mysql_protection = {
        .passfile_prefix = "",
        .has_password = accounts_have_password,
        .secure_server = secure_server,
        .is_receiver_current = is_receiver_current,
};
