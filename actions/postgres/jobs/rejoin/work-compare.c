/*
 * Whether a new copy has all databases. A restore tool can be set to skip some: pgBackRest then leaves
 * files of zeros, and the server streams all the same.
 */
#include <string.h>

#include "actions/postgres/jobs/base/base.h"
#include "election/base/cleanup.h"
#include "election/base/words.h"
#include "system/files.h"

/* Of a row of pg_database. A connection limit of -2 marks a database that is being dropped. */
#define IS_LISTED " FROM pg_catalog.pg_database WHERE datconnlimit <> -2"
#define HAS_FILES                                                                                  \
        " coalesce(pg_catalog.btrim(pg_catalog.pg_read_binary_file(CASE dattablespace WHEN 1663"   \
        " THEN 'base/' ELSE (SELECT pg_catalog.format('pg_tblspc/%s/PG_%s_%s/', dattablespace,"    \
        " current_setting('server_version_num')::int / 10000, catalog_version_no)"                 \
        " FROM pg_catalog.pg_control_system()) END || oid || '/pg_filenode.map', 0, 512, true),"   \
        " pg_catalog.decode('00', 'hex')), '') <> ''"

/* Which of the @suspects the primary has. One that was dropped or moved meanwhile is not missed. */
static int ask_primary(struct work *w, const char *suspects, const char *condition, PGresult **ret)
{
        char sql[1024 + TEXT_SIZE];

        words_print(sql, sizeof(sql),
                    "SELECT pg_catalog.string_agg(datname, ', ' ORDER BY datname)" IS_LISTED
                    " AND (oid, dattablespace) IN (%s) AND %s",
                    suspects, condition);
        return source_ask(w, sql, 1, ret);
}

/*
 * The copy's catalog is the primary's list as of the point of replay: what was created later arrives
 * with the WAL, files and all.
 */
int work_compare_copy(struct work *w)
{
        static const char sql[] =
                "SELECT string_agg(format('(%s,%s)', oid, dattablespace), ',') FROM"
                " (SELECT oid, dattablespace" IS_LISTED " AND NOT" HAS_FILES " LIMIT 8) missing";
        _cleanup_(PQfinishp) PGconn *conn = NULL;
        _cleanup_(PQclearp) PGresult *missing = NULL;
        const char *marker = work_state_file(w, WORK_UNCHECKED_MARK);
        char suspects[TEXT_SIZE] = "";

        TRY(work_connect_locally(w, NULL, NULL, &conn));
        TRY(work_ask(w, conn, sql, suspects));
        /* A replication user that may not rewind sees only the primary's catalog. */
        if (suspects[0] != '\0' && ask_primary(w, suspects, HAS_FILES, &missing) < 0)
                TRY(ask_primary(w, suspects, "true", &missing));
        if (missing && !PQgetisnull(missing, 0, 0)) {
                w->found->is_incomplete = true;
                (void)file_touch(marker); /* this agent remembers it anyway */
                return work_fail(w, "the clone lacks databases that %s has: %s",
                                 w->order.primary.name, PQgetvalue(missing, 0, 0));
        }
        return work_remove(w, marker);
}
