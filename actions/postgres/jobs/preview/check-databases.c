/* Checks what the databases need of this node's new installation: libraries, extensions and collations. */
#include <inttypes.h>
#include <string.h>

#include "actions/postgres/jobs/preview/preview.h"

#define USERS_OID "16384" /* FirstNormalObjectId: initdb has made all below it */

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

/* --- Collations. Both versions use this machine's libc, but each may be built with its own ICU. */

/* Each collation in use, with an object, and whether that is stored in the collation's order. */
#define USED_SQL                                                                                                      \
        "WITH indexes AS (SELECT i.* FROM pg_index i JOIN pg_class c ON c.oid = indexrelid"                           \
        "  JOIN pg_am a ON a.oid = relam WHERE indexrelid >= " USERS_OID " AND amname <> 'hash'),"                    \
        " used (coll, object, is_ordered) AS (SELECT unnest(indcollation::oid[]), indexrelid, true FROM indexes"      \
        " UNION SELECT coalesce(attcollation, refobjid), indexrelid, true FROM indexes"                               \
        "  JOIN pg_depend ON classid = 'pg_class'::regclass AND objid = indexrelid"                                   \
        "  LEFT JOIN pg_attribute ON refclassid = classid AND attrelid = refobjid AND attnum = refobjsubid"           \
        "  WHERE (indpred IS NOT NULL OR indexprs IS NOT NULL)"                                                       \
        "  AND (refclassid = 'pg_collation'::regclass OR attcollation <> 0)"                                          \
        " UNION SELECT unnest(partcollation::oid[]), partrelid, true FROM pg_partitioned_table WHERE partstrat = 'r'" \
        " UNION SELECT attcollation, attrelid, false FROM pg_attribute JOIN pg_class c ON c.oid = attrelid"           \
        "  WHERE attrelid >= " USERS_OID " AND relkind IN ('r', 'm') AND NOT attisdropped)"

/* The locale, its version, one object, and the number of ordered ones. 100 stands for the database's collation. */
static const char collations_sql[] = USED_SQL
        ", icu (coll, locale, version) AS (SELECT oid, coalesce(j->>'colllocale', j->>'colliculocale', j->>'collcollate'),"
        "  pg_collation_actual_version(oid) FROM pg_collation c, to_jsonb(c) j"
        "  WHERE collprovider = 'i' AND oid IN (SELECT coll FROM used)"
        " UNION ALL SELECT 100, coalesce(j->>'datlocale', j->>'daticulocale'), %s FROM pg_database d, to_jsonb(d) j"
        "  WHERE datname = current_database() AND j->>'datlocprovider' = 'i')"
        " SELECT locale, version, (array_agg(object ORDER BY is_ordered DESC, object))[1]::regclass,"
        " count(DISTINCT object) FILTER (WHERE is_ordered) FROM icu JOIN used USING (coll) GROUP BY 1, 2";

static int compare_collation(struct preview *p, const char *dbname, const PGresult *rows, int i)
{
        const char *locale = PQgetvalue(rows, i, 0), *old = PQgetvalue(rows, i, 1);
        const char *object = PQgetvalue(rows, i, 2), *n_ordered = PQgetvalue(rows, i, 3);
        _cleanup_(freep) char *quoted = text_sql_quote(locale);
        char new[TEXT_SIZE];
        const char *change;
        int r;

        r = work_ask(p->work, p->scratch,
                     work_text("BEGIN; CREATE COLLATION probe (provider = icu, locale = %s);"
                               " SELECT pg_collation_actual_version('probe'::regcollation)",
                               quoted),
                     new);
        PQclear(PQexec(p->scratch, "ROLLBACK"));
        if (r < 0) {
                preview_report(
                        p, PREVIEW_REFUSAL, "install a build of the new version that has it",
                        "the new version lacks the ICU locale %s, which %s in database %s uses: %s",
                        locale, object, dbname, p->work->error);
                return 0;
        }
        if (strcmp(old, new) == 0)
                return 0;
        change = work_text("the ICU collation %s changes from version %s to %s", locale, old, new);
        if (strcmp(n_ordered, "0") == 0)
                preview_report(p, PREVIEW_WARNING, "check that the application can take that",
                               "%s, so %s in database %s may sort differently", change, object,
                               dbname);
        else
                preview_report(
                        p, PREVIEW_REFUSAL,
                        "install a build of the new version with the same ICU; or drop those "
                        "indexes, and create them again after the upgrade",
                        "%s, so searches could miss rows in %s of database %s (indexes and partition keys with it: %s)",
                        change, object, dbname, n_ordered);
        return 0;
}

static int compare_collations(struct preview *p, const char *dbname, PGconn *conn)
{
        _cleanup_(PQclearp) PGresult *rows = NULL;
        const char *of_database = p->layout.old.version >= 15
                                          ? "pg_database_collation_actual_version(oid)"
                                          : "NULL";

        TRY(preview_query(p, conn, work_text(collations_sql, of_database), &rows));
        for (int i = 0; i < PQntuples(rows); i++)
                TRY(compare_collation(p, dbname, rows, i));
        return 0;
}

static int compare(struct preview *p, const char *dbname, PGconn *conn)
{
        if (!(p->has & HAS_SCRATCH))
                return 0; /* a library has crashed it, which is reported */
        TRY(load_libraries(p, conn, functions_sql));
        TRY(compare_extensions(p, dbname, conn));
        return compare_collations(p, dbname, conn);
}

int check_contents(struct preview *p)
{
        TRY(load_libraries(p, p->old, loaded_sql));
        visit_each(p, compare);
        return 0;
}
