/*
 * A session takes the settings of its role and database when it logs in, and keeps them. So such a
 * setting counts until the last session from before its removal has ended. A file in the state
 * directory remembers the settings as JSON, each with the time at which it was first missed.
 */
#include <string.h>

#include "actions/postgres/jobs/base/base.h"
#include "actions/postgres/jobs/probes/escapes.h"
#include "election/base/cleanup.h"
#include "election/base/words.h"
#include "system/files.h"

static const char sql[] =
        "WITH present AS (SELECT setrole, setdatabase, line FROM pg_db_role_setting, unnest(setconfig) line"
        "  WHERE line ~* ('^synchronous_commit=' || $1 || '$')),"
        " removed AS (SELECT setrole, setdatabase, line, coalesce(until, now()) AS until"
        "  FROM json_to_recordset($2::json) AS kept (setrole oid, setdatabase oid, line text, until timestamptz)"
        "  WHERE (setrole, setdatabase, line) NOT IN (TABLE present)),"
        " found AS (SELECT *, NULL::timestamptz AS until FROM present UNION ALL SELECT * FROM removed"
        "  WHERE EXISTS (SELECT FROM pg_stat_activity WHERE backend_type = 'client backend'"
        "   AND application_name NOT IN ('failoverd', '" WORK_PROBE_NAME
        "') AND backend_start < until"
        "   AND setrole IN (0, usesysid) AND setdatabase IN (0, datid)))"
        " SELECT coalesce(json_agg(found ORDER BY found), '[]'), string_agg(replace(line, '=', ' = ') || ' for ' ||"
        "  CASE WHEN until IS NULL THEN '' ELSE 'older sessions of ' END ||"
        "  coalesce(nullif(concat_ws(' in ', 'role ' || rolname, 'database ' || datname), ''), 'all roles'), '; ')"
        " FROM found LEFT JOIN pg_roles r ON r.oid = setrole LEFT JOIN pg_database d ON d.oid = setdatabase"
        " WHERE NOT pg_is_in_recovery()";

int role_settings_find(struct work *w, PGconn *conn, const struct commit_search *search,
                       char ret[static TEXT_SIZE])
{
        _cleanup_(PQclearp) PGresult *result = NULL;
        _cleanup_(freep) char *saved = NULL;
        const char *path = work_state_file(w, search->memory), *before, *now;
        size_t n = strlen(ret);

        before = file_read(path, &saved) == 0 ? saved : "[]";
        result = PQexecParams(conn, sql, 2, NULL, (const char *const[]){ search->values, before },
                              NULL, NULL, 0);
        if (PQresultStatus(result) != PGRES_TUPLES_OK) {
                if (PQstatus(conn) == CONNECTION_OK)
                        (void)file_remove(path); /* in case it is damaged */
                return work_fail(w, "%s", PQerrorMessage(conn));
        }
        now = PQgetvalue(result, 0, 0);
        if (strcmp(before, now) != 0)
                (void)file_write(path, now, 0600); /* a full disk must not hide what was found */
        if (!PQgetisnull(result, 0, 1))
                words_print(ret + n, TEXT_SIZE - n, "%s%s", n > 0 ? "; " : "",
                            PQgetvalue(result, 0, 1));
        return 0;
}
