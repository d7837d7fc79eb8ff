/* Checks what the databases need of this node's new installation: libraries and extensions. */
#include <inttypes.h>
#include <string.h>

#include "actions/postgres/jobs/preview/preview.h"

/* --- Their number and size */

static const char closed_sql[] =
        "SELECT format('the database %I is invalid', datname), format('DROP DATABASE %I', datname)"
        " FROM pg_database WHERE datconnlimit = -2"
        " UNION ALL SELECT format('pg_upgrade needs the database %I to %s connections', datname,"
        " CASE WHEN datallowconn THEN 'refuse' ELSE 'take' END),"
        " format('ALTER DATABASE %I ALLOW_CONNECTIONS %s', datname, (NOT datallowconn)::text)"
        " FROM pg_database WHERE datconnlimit <> -2 AND datallowconn = (datname = 'template0')";

/* pg_dump locks all tables at once, in a table of locks that it shares with the clients. */
static const char size_sql[] =
        "SELECT count(*), count(*) FILTER (WHERE relkind IN ('r', 'p') AND relpersistence <> 't'),"
        " current_setting('max_connections')::int + current_setting('max_prepared_transactions')::int,"
        " current_setting('max_locks_per_transaction') FROM pg_class WHERE oid >= " USERS_OID;

static uint64_t number_at(const PGresult *row, int column)
{
        return strtoull(PQgetvalue(row, 0, column), NULL, 10);
}

static int measure(struct preview *p, const char *dbname, PGconn *conn)
{
        _cleanup_(PQclearp) PGresult *row = NULL;
        uint64_t n_tables, n_sessions;

        TRY(preview_query(p, conn, size_sql, &row));
        p->n_relations += number_at(row, 0);
        n_tables = number_at(row, 1);
        n_sessions = number_at(row, 2);
        if (!(p->has & HAS_MASTER) || n_tables <= n_sessions * number_at(row, 3))
                return 0;
        p->has_too_many_tables = true;
        preview_report(p, PREVIEW_REFUSAL,
                       work_text("raise max_locks_per_transaction to %" PRIu64 ", and restart",
                                 2 * n_tables / n_sessions + 1),
                       "the database %s has %s tables, which is more than pg_upgrade can lock",
                       dbname, PQgetvalue(row, 0, 1));
        return 0;
}

/* One database that cannot be checked does not hide the findings of the others. */
static void visit_each(struct preview *p,
                       int (*visit)(struct preview *p, const char *dbname, PGconn *conn))
{
        for (int i = 0; i < PQntuples(p->databases); i++) {
                const char *dbname = PQgetvalue(p->databases, i, 0);
                _cleanup_(PQfinishp) PGconn *conn = NULL;

                if (preview_connect(p, dbname, &conn) < 0 || visit(p, dbname, conn) < 0)
                        preview_report(p, PREVIEW_REFUSAL, "correct that, and try again",
                                       "cannot check the database %s: %s", dbname, p->work->error);
        }
}

/* pg_upgrade restores template1 first. */
int check_databases(struct preview *p)
{
        if (p->has & HAS_MASTER)
                TRY(preview_report_rows(p, PREVIEW_REFUSAL, closed_sql));
        TRY(preview_query(
                p, p->old,
                "SELECT datname FROM pg_database WHERE datallowconn AND datconnlimit <> -2"
                " AND datname <> 'template0' ORDER BY datname <> 'template1', oid",
                &p->databases));
        visit_each(p, measure);
        return 0;
}

/* --- Libraries. These queries give the file, who needs it, and how to do without. */

static const char functions_sql[] =
        "SELECT DISTINCT ON (probin) probin, format('%s in database %I', coalesce('the extension ' || extname,"
        " 'the function ' || p.oid::regprocedure), current_database()),"
        " coalesce('DROP EXTENSION ' || quote_ident(extname), 'DROP ROUTINE ' || p.oid::regprocedure)"
        " FROM pg_proc p JOIN pg_language l ON l.oid = prolang AND lanname = 'c'"
        " LEFT JOIN pg_depend d ON classid = 'pg_proc'::regclass AND objid = p.oid AND deptype = 'e'"
        " LEFT JOIN pg_extension e ON e.oid = refobjid WHERE p.oid >= " USERS_OID
        " ORDER BY probin, extname";

static const char loaded_sql[] =
        "SELECT DISTINCT CASE WHEN name ~ '^local' AND file !~ '/' THEN '$libdir/plugins/' ELSE '' END || file,"
        " 'the setting ' || name, 'remove it from that setting' FROM (SELECT name, setting FROM pg_file_settings"
        "  WHERE applied UNION SELECT split_part(line, '=', 1), substr(line, strpos(line, '=') + 1)"
        "  FROM pg_db_role_setting, unnest(setconfig) line) s, unnest(string_to_array(setting, ',')) item,"
        " btrim(item, ' \"') file WHERE name ~* '^((session|local)_preload_libraries|archive_library)$' AND file <> ''"
        " UNION ALL SELECT plugin::text, 'the logical slot ' || slot_name, 'drop that slot' FROM pg_replication_slots"
        " WHERE plugin IS NOT NULL AND NOT temporary AND current_setting('server_version_num')::int >= 170000";

static int load_libraries(struct preview *p, PGconn *conn, const char *sql)
{
        _cleanup_(PQclearp) PGresult *rows = NULL;

        TRY(preview_query(p, conn, sql, &rows));
        for (int i = 0; i < PQntuples(rows); i++) {
                _cleanup_(freep) char *file = text_sql_quote(PQgetvalue(rows, i, 0));
                const char *complaint = NULL;

                TRY(scratch_try_sql(p, work_text("LOAD %s", file), &complaint));
                if (!complaint)
                        continue;
                p->lacks_library = true;
                preview_report(p, PREVIEW_REFUSAL,
                               work_text("install it for version %u, or %s", p->layout.new.version,
                                         PQgetvalue(rows, i, 2)),
                               "the new version lacks a library for %s: %s", PQgetvalue(rows, i, 1),
                               complaint);
        }
        return 0;
}

/* --- Extensions */

/* pg_upgrade needs only an extension's library, and leaves its objects at their old version. */
static int compare_extensions(struct preview *p, const char *dbname, PGconn *conn)
{
        _cleanup_(PQclearp) PGresult *rows = NULL;

        TRY(preview_query(
                p, conn,
                "SELECT extname, quote_literal(extname), quote_ident(extname), extversion,"
                " quote_ident(current_database()) FROM pg_extension ORDER BY 1",
                &rows));
        for (int i = 0; i < PQntuples(rows); i++) {
                const char *name = PQgetvalue(rows, i, 0), *version = PQgetvalue(rows, i, 3);
                char newest[TEXT_SIZE];

                TRY(work_ask(
                        p->work, p->scratch,
                        work_text(
                                "SELECT default_version FROM pg_available_extensions WHERE name = %s",
                                PQgetvalue(rows, i, 1)),
                        newest));
                if (newest[0] == '\0' &&
                    !preview_has_refused(p, work_text("extension %s in database %s:", name,
                                                      PQgetvalue(rows, i, 4))))
                        preview_report(
                                p, PREVIEW_WARNING,
                                work_text("install it for version %u", p->layout.new.version),
                                "the new version lacks the extension %s, so a dump of database %s could not be restored",
                                name, dbname);
                else if (newest[0] != '\0' && strcmp(newest, version) != 0 && (p->has & HAS_MASTER))
                        preview_report(
                                p, PREVIEW_NOTE,
                                work_text(
                                        "after the upgrade, in database %s: ALTER EXTENSION %s UPDATE",
                                        dbname, PQgetvalue(rows, i, 2)),
                                "the extension %s stays at %s, and %s is available", name, version,
                                newest);
        }
        return 0;
}

/* --- All of it */

/* pg_dump takes all that is there for a part of PostgreSQL, unless an extension owns it. */
static int find_strays(struct preview *p, const char *dbname, PGconn *conn)
{
        _cleanup_(PQclearp) PGresult *rows = NULL;

        TRY(preview_query(
                p, conn,
                "SELECT pg_describe_object(class, o.oid, 0) FROM (SELECT tableoid, oid, pronamespace FROM pg_proc"
                " UNION ALL SELECT tableoid, oid, relnamespace FROM pg_class"
                " UNION ALL SELECT tableoid, oid, typnamespace FROM pg_type WHERE typrelid = 0 AND typelem = 0"
                " UNION ALL SELECT tableoid, oid, oprnamespace FROM pg_operator"
                " UNION ALL SELECT tableoid, oid, cfgnamespace FROM pg_ts_config"
                " UNION ALL SELECT tableoid, oid, dictnamespace FROM pg_ts_dict) o(class, oid, schema)"
                " WHERE o.oid >= " USERS_OID
                " AND schema = 'pg_catalog'::regnamespace AND NOT EXISTS"
                " (SELECT FROM pg_depend WHERE (classid, objid) = (class, o.oid) AND deptype IN ('e', 'i', 'a')) LIMIT 10",
                &rows));
        for (int i = 0; i < PQntuples(rows); i++)
                preview_report(
                        p, PREVIEW_REFUSAL,
                        "drop it, and create it again after the upgrade, or in another schema",
                        "pg_upgrade leaves behind what is in pg_catalog: %s in database %s",
                        PQgetvalue(rows, i, 0), dbname);
        return 0;
}

static int compare(struct preview *p, const char *dbname, PGconn *conn)
{
        if (!(p->has & HAS_SCRATCH))
                return 0; /* a library has crashed it, which is reported */
        TRY(load_libraries(p, conn, functions_sql));
        TRY(compare_extensions(p, dbname, conn));
        if (p->has & HAS_MASTER)
                TRY(find_strays(p, dbname, conn));
        return indexes_compare(p, dbname, conn);
}

int check_contents(struct preview *p)
{
        TRY(load_libraries(p, p->old, loaded_sql));
        visit_each(p, compare);
        return 0;
}
