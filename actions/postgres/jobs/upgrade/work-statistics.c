/*
 * Rebuilds the planner's statistics after an upgrade, for the tables that lack them. Large tables first get coarse ones,
 * which take a moment each. Then all get full ones, those that are read most first.
 *
 * What is left to do is in the database, so the next agent or the next master goes on: either a table lacks statistics,
 * or COARSE_MARK says that some in that database may be coarse.
 */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "actions/postgres/jobs/upgrade/upgrade.h"

/* A setting of the replication role in one database. It means nothing to the server. */
#define COARSE_MARK "failoverd.coarse_statistics"

#define TABLES_SQL                                                                                 \
        "SELECT c.oid FROM pg_class c WHERE relkind IN ('r', 'm', 'p') AND relpersistence <> 't'"
#define HAS_NONE_SQL "NOT EXISTS (SELECT FROM pg_statistic WHERE starelid = c.oid)"
/* From 18 on, pg_upgrade keeps all statistics but these. */
#define LACKS_EXTENDED_SQL                                                                         \
        "EXISTS (SELECT FROM pg_statistic_ext e WHERE stxrelid = c.oid AND NOT EXISTS"             \
        " (SELECT FROM pg_statistic_ext_data WHERE stxoid = e.oid))"
/* A full sample of a smaller table is as quick. ANALYZE of a parent would also replace its children's statistics. */
#define WANTS_COARSE_SQL                                                                           \
        " AND NOT relhassubclass AND " HAS_NONE_SQL " AND pg_relation_size(c.oid) > 8 << 20"
#define URGENT_FIRST_SQL                                                                                        \
        " ORDER BY relkind = 'p', pg_stat_get_tuples_returned(c.oid) + pg_stat_get_tuples_fetched(c.oid) DESC," \
        " relpages DESC"

struct database_pass {
        struct work *work;
        PGconn *conn;
        const char *role, *database; /* quoted */
};

/* No limit that is meant for clients applies. The backend ends with this job, and not only with its table. */
static const char settings_sql[] =
        "SET statement_timeout = 0; SET lock_timeout = 0; SET vacuum_cost_delay = 0;"
        " SET client_min_messages = error; SET client_connection_check_interval = '1s'; SELECT 1";

static int ask(const struct database_pass *p, const char *sql, PGresult **ret)
{
        *ret = PQexec(p->conn, sql);
        if (PQresultStatus(*ret) == PGRES_TUPLES_OK || PQresultStatus(*ret) == PGRES_COMMAND_OK)
                return 0;
        return work_fail(p->work, "%s", PQerrorMessage(p->conn));
}

static int run(const struct database_pass *p, const char *sql)
{
        _cleanup_(PQclearp) PGresult *result = NULL;

        return ask(p, sql, &result);
}

/* A table that cannot be analyzed, as for an index whose function fails, must not hold up the others. */
static int analyze(const struct database_pass *p, const char *oid, const char *condition,
                   const char *options)
{
        _cleanup_(PQclearp) PGresult *name = NULL;

        TRY(ask(p,
                work_text("SELECT c.oid::regclass FROM pg_class c WHERE c.oid = %s%s", oid,
                          condition),
                &name));
        if (PQntuples(name) == 0 ||
            run(p, work_text("ANALYZE %s %s", options, PQgetvalue(name, 0, 0))) == 0)
                return 0;
        if (PQstatus(p->conn) != CONNECTION_OK)
                return -EIO;
        work_log("warning", "cannot analyze %s in %s: %s", PQgetvalue(name, 0, 0), p->database,
                 p->work->error);
        p->work->error[0] = '\0';
        return 0;
}

/* The condition is tested again for each table, because autovacuum or a user may have been faster. */
static int analyze_coarsely(const struct database_pass *p)
{
        _cleanup_(PQclearp) PGresult *tables = NULL;

        TRY(ask(p, TABLES_SQL WANTS_COARSE_SQL URGENT_FIRST_SQL, &tables));
        if (PQntuples(tables) == 0)
                return 0;
        TRY(run(p, work_text("ALTER ROLE %s IN DATABASE %s SET " COARSE_MARK " = on", p->role,
                             p->database)));
        TRY(run(p, "SET default_statistics_target = 1"));
        for (int i = 0; i < PQntuples(tables); i++)
                TRY(analyze(p, PQgetvalue(tables, i, 0), " AND " HAS_NONE_SQL, "(SKIP_LOCKED)"));
        return 0;
}

static int analyze_fully(const struct database_pass *p)
{
        _cleanup_(PQclearp) PGresult *tables = NULL;
        char mark[TEXT_SIZE];

        TRY(work_ask(p->work, p->conn,
                     "SELECT 1 FROM pg_db_role_setting s JOIN pg_database d ON d.oid = setdatabase"
                     " WHERE datname = current_database() AND '" COARSE_MARK
                     "=on' = ANY (setconfig)",
                     mark));
        TRY(ask(p,
                work_text(TABLES_SQL " AND (%s OR " HAS_NONE_SQL " OR " LACKS_EXTENDED_SQL
                                     ")" URGENT_FIRST_SQL,
                          mark[0] ? "pg_relation_size(c.oid) > 8 << 20" : "false"),
                &tables));
        for (int i = 0; i < PQntuples(tables); i++)
                TRY(analyze(p, PQgetvalue(tables, i, 0), "", ""));
        if (mark[0] == '\0')
                return 0;
        return run(p, work_text("ALTER ROLE %s IN DATABASE %s RESET " COARSE_MARK, p->role,
                                p->database));
}

static int visit(struct work *w, const char *name, int (*pass)(const struct database_pass *p))
{
        _cleanup_(freep) char *role = text_sql_identifier(w->settings->replication_user);
        _cleanup_(freep) char *database = text_sql_identifier(name);
        _cleanup_(PQfinishp) PGconn *conn = NULL;
        struct database_pass p = { .work = w, .role = role, .database = database };

        TRY(work_connect_locally(w, name, NULL, &conn));
        p.conn = conn;
        TRY(run(&p, settings_sql));
        return pass(&p);
}

/* One database that does not let us in must not hold up the others. Coarse statistics are only a stopgap. */
int work_statistics(struct work *w)
{
        _cleanup_(PQclearp) PGresult *names = NULL;
        _cleanup_(PQfinishp) PGconn *conn = NULL;
        const char *error = NULL;

        TRY(work_connect_locally(w, NULL, NULL, &conn));
        TRY(ask(&(struct database_pass){ .work = w, .conn = conn },
                "SELECT datname FROM pg_database WHERE datallowconn AND datconnlimit <> -2"
                " ORDER BY datistemplate, pg_stat_get_db_numbackends(oid) DESC, oid DESC",
                &names));
        for (int i = 0; i < PQntuples(names); i++)
                (void)visit(w, PQgetvalue(names, i, 0), analyze_coarsely);
        for (int i = 0; i < PQntuples(names); i++)
                if (visit(w, PQgetvalue(names, i, 0), analyze_fully) < 0)
                        error = work_text("database %s: %s", PQgetvalue(names, i, 0), w->error);
        return error ? work_fail(w, "%s", error)
                     : work_remove(w, work_state_file(w, AFTERMATH_STATISTICS));
}
