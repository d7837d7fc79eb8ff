/* Compares what one function returns on both servers. The replication user could not read all of it by itself. */
#include <string.h>

#include "actions/postgres/jobs/base/base.h"
#include "actions/postgres/jobs/config/config.h"
#include "election/base/cleanup.h"
#include "election/base/words.h"

#define HBA "pg_hba.conf"
#define ARCHIVING "archiving"

enum column { COLUMN_NAME, COLUMN_VALUE, COLUMN_ADDRESS, COLUMNS };

/*
 * Settings that change what clients get, or what survives. Sizes and paths may rightly differ between machines. What
 * the session or its role has set hides the server's value, and is left out. The function itself hides
 * search_path, so that comes from the files. The probes report default_transaction_read_only on either server.
 * The remaining options of pg_hba.conf may hold secrets.
 */
const char differences_sql[] =
        "CREATE OR REPLACE FUNCTION " DIFFERENCES_FUNCTION
        " RETURNS TABLE (name text, value text, address text)"
        " LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $f$" DIFFERENCES_VERSION
        " WITH files AS (SELECT * FROM pg_file_settings)"
        " SELECT name, current_setting(name), '' FROM pg_settings"
        " WHERE source IN ('default', 'configuration file', 'command line')"
        " AND name IN ('wal_level', 'fsync', 'full_page_writes', 'track_commit_timestamp', 'shared_preload_libraries',"
        " 'session_preload_libraries', 'ssl', 'password_encryption', 'TimeZone', 'DateStyle', 'IntervalStyle',"
        " 'lc_monetary', 'lc_numeric', 'lc_time', 'bytea_output', 'standard_conforming_strings', 'row_security',"
        " 'default_text_search_config', 'default_transaction_isolation', 'default_toast_compression',"
        " 'statement_timeout', 'lock_timeout', 'transaction_timeout', 'idle_in_transaction_session_timeout',"
        " 'idle_session_timeout')"
        " UNION ALL SELECT name, coalesce((SELECT f.setting FROM files f WHERE lower(f.name) = s.name"
        " ORDER BY seqno DESC LIMIT 1), boot_val), '' FROM pg_settings s WHERE name = 'search_path'"
        " AND NOT EXISTS (SELECT FROM files f WHERE f.name IS NULL)" /* a syntax error hides settings */
        " UNION ALL SELECT '" ARCHIVING "', CASE WHEN current_setting('archive_mode') <> 'off' AND"
        " concat(current_setting('archive_command'), current_setting('archive_library', true)) <> ''"
        " THEN 'on' ELSE 'off' END, ''"
        " UNION ALL SELECT '" HBA "', concat_ws(' ', type, array_to_string(database, ','),"
        " array_to_string(user_name, ','), address, netmask, auth_method, (SELECT string_agg(o, ' ')"
        " FROM unnest(options) o WHERE o ~ '^(clientcert|map|include_realm|krb_realm|pamservice)=')),"
        " address FROM pg_hba_file_rules"
        " WHERE type LIKE 'host%' AND NOT (database = '{replication}' AND auth_method = 'reject') $f$;\n";

/* It first undoes what work_connect() has set. */
static const char question[] = "SET LOCAL default_transaction_isolation TO DEFAULT;"
                               " SET LOCAL standard_conforming_strings TO DEFAULT;"
                               " SELECT name, value, address FROM " DIFFERENCES_FUNCTION;

static bool is(const PGresult *rows, int i, enum column column, const char *text)
{
        return strcmp(PQgetvalue(rows, i, (int)column), text) == 0;
}

/* The value of @name in @rows, or NULL. With @value, only that one is found. */
static const char *find(const PGresult *rows, const char *name, const char *value)
{
        for (int i = 0; i < PQntuples(rows); i++)
                if (is(rows, i, COLUMN_NAME, name) && (!value || is(rows, i, COLUMN_VALUE, value)))
                        return PQgetvalue(rows, i, COLUMN_VALUE);
        return NULL;
}

/* Lines for a member's address often differ on purpose, and the probes of the members' logins cover ours. */
static bool is_for_member(const struct settings *s, const char *address)
{
        for (size_t i = 0; i < s->n_members; i++)
                if (strcmp(s->members[i].address, address) == 0)
                        return true;
        return false;
}

/* Two names of a time zone are the same if they agree on the local time throughout fifty years. */
static const char same_zone_sql[] =
        "SELECT WHERE (SELECT bool_and(timezone($1, t) = timezone($2, t))"
        " FROM generate_series(timestamptz '1990-01-01Z', '2040-01-01Z', '200 hours') t)";

/* The server prints most values in one form, but keeps these as they were written. */
static const char same_words_sql[] =
        "SELECT WHERE (SELECT count(DISTINCT words) = 1 FROM unnest(ARRAY[$1, $2]) v, LATERAL (SELECT array_agg("
        "  regexp_replace(regexp_replace(w, '^(\\$libdir/|pg_catalog\\.)|\\.so$', '', 'g'), '^POSIX$', 'C') ORDER BY n)"
        "  FROM regexp_split_to_table(regexp_replace(translate(v, ' \"', ''), 'utf-?8', 'utf8', 'gi'), ',')"
        "  WITH ORDINALITY AS l (w, n)) AS a (words))";

static bool means_the_same(PGconn *conn, const char *name, const char *const values[static 2])
{
        _cleanup_(PQclearp) PGresult *rows = PQexecParams(
                conn, strcmp(name, "TimeZone") == 0 ? same_zone_sql : same_words_sql, 2, NULL,
                values, NULL, NULL, 0);

        return PQntuples(rows) == 1;
}

/* Whether row @i of the primary, @there, is not matched @here. */
static bool describe(const struct work *w, PGconn *conn, const PGresult *there, int i,
                     const PGresult *here, char ret[static TEXT_SIZE])
{
        const char *name = PQgetvalue(there, i, COLUMN_NAME),
                   *value = PQgetvalue(there, i, COLUMN_VALUE);
        const char *primary = w->order.primary.name, *own = find(here, name, NULL);

        if (find(here, name, value))
                return false;
        if (strcmp(name, HBA) == 0) {
                words_print(ret, TEXT_SIZE, "its " HBA " lacks a line that %s has: %s", primary,
                            value);
                return !is_for_member(w->settings, PQgetvalue(there, i, COLUMN_ADDRESS));
        }
        if (strcmp(name, ARCHIVING) == 0) {
                words_print(ret, TEXT_SIZE, "it would not archive WAL, but %s does", primary);
                return strcmp(value, "on") == 0;
        }
        words_print(ret, TEXT_SIZE, "%s is '%s' here, but '%s' on %s", name, own ? own : "", value,
                    primary);
        return own && !means_the_same(conn, name, (const char *const[]){ own, value });
}

static bool is_extra_reject(const PGresult *here, int i, const PGresult *there)
{
        const char *line = PQgetvalue(here, i, COLUMN_VALUE);

        return is(here, i, COLUMN_NAME, HBA) && strcmp(strrchr(line, ' '), " reject") == 0 &&
               !find(there, HBA, line);
}

void differences_find(struct work *w, PGconn *conn, void (*tell)(const char *text, void *userdata),
                      void *userdata)
{
        struct own_settings *own = w->settings->own;
        _cleanup_(PQclearp) PGresult *here = NULL;
        _cleanup_(PQclearp) PGresult *there = NULL;
        char text[TEXT_SIZE];

        /* Asking for a missing function would fill the server's log. A delayed standby may have an older one. */
        here = PQexec(
                conn,
                "SELECT FROM pg_catalog.pg_proc WHERE oid = to_regprocedure('" DIFFERENCES_FUNCTION
                "') AND strpos(prosrc, '" DIFFERENCES_VERSION "') > 0");
        if (!w->order.has_primary || PQntuples(here) == 0)
                return;
        PQclear(here);
        here = PQexec(conn, question);
        memcpy(own->primary_dbname, own->dbname, sizeof(own->dbname));
        if (PQnfields(here) != COLUMNS || source_ask(w, question, COLUMNS, &there) < 0) {
                w->error[0] = '\0';
                w->is_server_full = false;
                return;
        }
        for (int i = 0; i < PQntuples(there); i++)
                if (describe(w, conn, there, i, here, text))
                        tell(text, userdata);
        for (int i = 0; i < PQntuples(here); i++) {
                if (!is_extra_reject(here, i, there))
                        continue;
                words_print(text, sizeof(text), "its " HBA " has a line that %s lacks: %s",
                            w->order.primary.name, PQgetvalue(here, i, COLUMN_VALUE));
                tell(text, userdata);
        }
}
