/*
 * Keeps the running server accessible. It updates the members' lines in pg_hba.conf, restores our own if
 * somebody has removed it, and grants replication_user what pg_rewind and clones need. Those grants vanish if
 * their database is dropped.
 */
#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "actions/postgres/formats/formats.h"
#include "actions/postgres/jobs/base/base.h"
#include "actions/postgres/jobs/config/config.h"
#include "election/base/cleanup.h"
#include "system/files.h"

enum {
        RELOAD_LOOKS = 50, /* at whether the server lets us in, after a reload */
};

/* With these pg_rewind reads the source's files. */
static const char *const functions[] = {
        "pg_catalog.pg_ls_dir(text, boolean, boolean)",
        "pg_catalog.pg_stat_file(text, boolean)",
        "pg_catalog.pg_read_binary_file(text)",
        "pg_catalog.pg_read_binary_file(text, bigint, bigint, boolean)",
};

/* --- Rights */

/* Our schema is never created in template1, since every new database would inherit it. */
void work_put_access_question(struct buffer *b, const struct settings *s)
{
        _cleanup_(freep) char *name = text_sql_quote(s->replication_user);

        buffer_put_text(
                b, "SELECT " WORK_DATABASE_SQL
                   ", NOT pg_is_in_recovery() AND EXISTS (SELECT FROM pg_roles r WHERE rolname = ");
        buffer_put_text(b, name);
        buffer_put_text(b,
                        " AND NOT (has_database_privilege(r.oid, current_database(), 'CONNECT')");
        for (size_t i = 0; i < sizeof(functions) / sizeof(functions[0]); i++) {
                buffer_put_text(b, " AND has_function_privilege(r.oid, '");
                buffer_put_text(b, functions[i]);
                buffer_put_text(b, "', 'EXECUTE')");
        }
        /* An earlier version has made no functions, or older ones. pg_rewind needs none of them. */
        buffer_put_text(b, ")), NOT pg_is_in_recovery() AND current_database() <> 'template1'"
                           " AND EXISTS (SELECT FROM pg_roles r WHERE rolname = ");
        buffer_put_text(b, name);
        buffer_put_text(
                b,
                " AND NOT (coalesce("
                "has_schema_privilege(r.oid, to_regnamespace('failoverd')::oid, 'USAGE') AND "
                "has_function_privilege(r.oid, to_regprocedure('failoverd.environment()')::oid, 'EXECUTE') AND "
                "has_function_privilege(r.oid, to_regprocedure('failoverd.configuration()')::oid, 'EXECUTE'), false)"
                " AND EXISTS (SELECT FROM pg_proc p JOIN pg_namespace n ON n.oid = pronamespace"
                " WHERE nspname = 'failoverd' AND proname = 'settings'"
                " AND strpos(prosrc, '" DIFFERENCES_VERSION "') > 0)))");
}

static void put_function_rights(struct buffer *b, const char *role)
{
        for (size_t i = 0; i < sizeof(functions) / sizeof(functions[0]); i++) {
                buffer_put_text(b, "GRANT EXECUTE ON FUNCTION ");
                buffer_put_text(b, functions[i]);
                buffer_put_text(b, " TO ");
                buffer_put_text(b, role);
                buffer_put_text(b, ";\n");
        }
}

static void put_schema_rights(struct buffer *b, const char *role)
{
        for (size_t i = 0; work_outside_sql[i]; i++)
                buffer_put_text(b, work_outside_sql[i]);
        buffer_put_text(b, differences_sql);
        buffer_put_text(b, "REVOKE ALL ON FUNCTION " DIFFERENCES_FUNCTION " FROM PUBLIC;\n");
        buffer_put_text(b, "GRANT USAGE ON SCHEMA failoverd TO ");
        buffer_put_text(b, role);
        buffer_put_text(
                b,
                ";\nGRANT EXECUTE ON FUNCTION failoverd.configuration(), failoverd.environment(), " DIFFERENCES_FUNCTION
                " TO ");
        buffer_put_text(b, role);
        buffer_put_text(b, ";\n");
}

void work_put_rights(struct buffer *b, const struct settings *s)
{
        _cleanup_(freep) char *role = text_sql_identifier(s->replication_user);
        _cleanup_(freep) char *database = text_sql_identifier(s->own->dbname);

        buffer_put_text(b, "GRANT CONNECT ON DATABASE ");
        buffer_put_text(b, database);
        buffer_put_text(b, " TO ");
        buffer_put_text(b, role);
        buffer_put_text(b, ";\n");
        put_function_rights(b, role);
        if (strcmp(s->own->dbname, "template1") != 0)
                put_schema_rights(b, role);
}

static int give_rights(struct work *w, PGconn *conn)
{
        _cleanup_(buffer_done) struct buffer b = { 0 };
        _cleanup_(PQclearp) PGresult *result = NULL;

        buffer_put_text(&b, "SET client_min_messages = warning;\n");
        work_put_rights(&b, w->settings);
        buffer_put_u8(&b, '\0');
        result = PQexec(conn, (const char *)b.bytes);
        if (PQresultStatus(result) != PGRES_COMMAND_OK)
                return work_fail(w, "cannot grant %s its privileges: %s",
                                 w->settings->replication_user, PQresultErrorMessage(result));
        work_log("info", "restored the privileges of %s in the database %s",
                 w->settings->replication_user, w->settings->own->dbname);
        return 0;
}

static int ask(struct work *w, PGconn *conn, PGresult **ret)
{
        _cleanup_(buffer_done) struct buffer b = { 0 };
        PGresult *result;

        work_put_access_question(&b, w->settings);
        buffer_put_u8(&b, '\0');
        result = PQexec(conn, (const char *)b.bytes);
        PQclear(*ret);
        *ret = result;
        if (PQresultStatus(result) != PGRES_TUPLES_OK)
                return work_fail(w, "cannot read the privileges from the server: %s",
                                 PQresultErrorMessage(result));
        return 0;
}

/* In the database that is to be used from now on, which may be another one than until now. */
static int look_after_rights(struct work *w, PGconn *conn)
{
        _cleanup_(PQfinishp) PGconn *other = NULL;
        _cleanup_(PQclearp) PGresult *result = NULL;

        TRY(ask(w, conn, &result));
        if (strcmp(PQgetvalue(result, 0, 0), PQdb(conn)) != 0) {
                snprintf(w->settings->own->dbname, sizeof(w->settings->own->dbname), "%s",
                         PQgetvalue(result, 0, 0));
                TRY(work_connect_locally(w, NULL, NULL, &other));
                TRY(ask(w, other, &result));
        }
        if (strcmp(PQgetvalue(result, 0, 1), "t") == 0 ||
            strcmp(PQgetvalue(result, 0, 2), "t") == 0)
                TRY(give_rights(w, other ? other : conn));
        snprintf(w->found->dbname, sizeof(w->found->dbname), "%s", w->settings->own->dbname);
        return 0;
}

/* --- pg_hba.conf */

static int renew_hba(struct work *w, PGconn *conn)
{
        _cleanup_(PQclearp) PGresult *result = NULL;
        _cleanup_(freep) char *hba = NULL;
        int r;

        TRY(work_get_setting(w, conn, "hba_file", &hba));
        r = work_renew_hba(w, hba);
        if (r <= 0)
                return r;
        work_log("info", "%s now lets the current members connect", hba);
        result = PQexec(conn, "SELECT pg_reload_conf()");
        if (PQresultStatus(result) != PGRES_TUPLES_OK)
                return work_fail(w, "cannot reload %s: %s", hba, PQerrorMessage(conn));
        return 0;
}

/* Somebody has replaced pg_hba.conf by one without our lines: puts them back. */
static int return_to_hba(struct work *w, PGconn **ret)
{
        const char *const args[] = { "reload", "-D", w->settings->data_dir, NULL };
        _cleanup_(freep) char *hba = NULL;
        int r;

        if (!work_has_file(w, WORK_REPLICATION_CONF))
                return -EIO; /* not our server yet; the login's error stands */
        TRY(work_get_setting(w, NULL, "hba_file", &hba));
        r = work_return_to_hba(w, hba);
        if (r <= 0)
                return r < 0 ? r : -EIO;
        work_log("warning", "%s refused user %s, which failoverd needs: its lines were restored",
                 hba, w->settings->user);
        r = work_run(w, "pg_ctl", args, NULL, NULL);
        for (unsigned i = 0; r == 0 && i < RELOAD_LOOKS && work_wait(w); i++)
                if (work_connect_locally(w, NULL, NULL, ret) == 0)
                        return 0;
        return -EIO;
}

int work_access(struct work *w)
{
        enum refusal refusal = REFUSAL_NONE;
        _cleanup_(PQfinishp) PGconn *conn = NULL;
        int r;

        r = work_connect_locally(w, NULL, &refusal, &conn);
        if (r < 0 && refusal == REFUSAL_ACCESS)
                r = return_to_hba(w, &conn);
        if (r < 0)
                return r;
        TRY(renew_hba(w, conn));
        if (overrides_are_stale(w, conn))
                TRY(overrides_renew(w, conn));
        TRY(look_after_rights(w, conn));
        return work_has_file(w, WORK_REPLICATION_CONF) ? work_listen_keep(w, w->settings->data_dir)
                                                       : 0;
}
