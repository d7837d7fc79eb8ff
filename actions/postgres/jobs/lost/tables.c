/*
 * Names the tables of lost transactions. Both servers are asked: only this one knows the tables that they
 * have created, and only the primary those that they have dropped.
 */
#include <inttypes.h>
#include <search.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "actions/postgres/jobs/base/base.h"
#include "actions/postgres/jobs/lost/lost.h"
#include "election/base/cleanup.h"
#include "election/base/memory.h"

#define DATABASE_SQL "SELECT datname FROM pg_database WHERE oid = $2"

static const char table_sql[] =
        "SELECT CASE WHEN relkind NOT IN ('r', 'p', 'm')"
        " OR oid IN ('pg_statistic'::regclass, 'pg_statistic_ext_data'::regclass) THEN ''"
        " WHEN relisshared THEN 'pg_catalog'"
        " WHEN relnamespace = 'pg_catalog'::regnamespace THEN format('%I.pg_catalog', current_database())"
        " ELSE format('%I.%s.%I', current_database(), relnamespace::regnamespace, relname) END"
        " FROM pg_class WHERE oid = " TABLES_OID_SQL;

enum { TYPE_OID = 26 };

struct table {
        struct wal_relation relation;
        char name[TEXT_SIZE];
};

void tables_done(struct tables *t)
{
        PQfinish(t->here.conn);
        PQfinish(t->primary.conn);
        tdestroy(t->names, free);
}

bool tables_answer_here(const struct tables *t)
{
        _cleanup_(PQfinishp) PGconn *conn = NULL;
        struct work w = *t->work; /* its failure is not the job's */

        return t->runs_here && work_connect_locally(&w, NULL, NULL, &conn) == 0;
}

PGresult *tables_ask(PGconn *conn, const char *sql, const struct wal_relation *relation)
{
        static const Oid types[] = { TYPE_OID, TYPE_OID, TYPE_OID };
        char tablespace[16], database[16], number[16];
        const char *const values[] = { tablespace, database, number };

        (void)snprintf(tablespace, sizeof(tablespace), "%" PRIu32, relation->tablespace);
        (void)snprintf(database, sizeof(database), "%" PRIu32, relation->database);
        (void)snprintf(number, sizeof(number), "%" PRIu32, relation->number);
        return PQexecParams(conn, sql, 3, types, values, NULL, NULL, 0);
}

static bool ask(PGconn *conn, const char *sql, const struct wal_relation *relation,
                char ret[static TEXT_SIZE])
{
        PGresult *result = tables_ask(conn, sql, relation);
        bool is_found = PQntuples(result) == 1;

        if (is_found)
                (void)snprintf(ret, TEXT_SIZE, "%s", PQgetvalue(result, 0, 0));
        PQclear(result);
        return is_found;
}

/* To @dbname, or with NULL to any database. Without a connection nothing is found, which fails no job. */
static void connect_to(struct tables *t, struct catalog *c, const char *dbname)
{
        struct work w = *t->work;
        const struct member *primary = &w.order.primary;
        _cleanup_(freep) char *conninfo = work_conninfo(&w, primary, NULL);

        PQfinish(c->conn);
        c->conn = NULL;
        if (c == &t->here)
                (void)work_connect_locally(&w, dbname, NULL, &c->conn);
        else if (dbname)
                (void)work_connect(&w, primary->name, conninfo, dbname, NULL, &c->conn);
        else
                (void)work_connect_any(&w, primary->name, conninfo, w.settings->own->primary_dbname,
                                       NULL, &c->conn);
        PQclear(PQexec(
                c->conn,
                "SET search_path = pg_catalog; SET client_encoding = UTF8; SET statement_timeout = '5s'"));
}

static bool look_up(struct tables *t, struct catalog *c, struct table *table)
{
        const struct wal_relation *relation = &table->relation;
        char dbname[TEXT_SIZE];

        if (!c->is_asked || c->database != relation->database) {
                c->is_asked = true;
                c->database = relation->database;
                if (!c->conn)
                        connect_to(t, c, NULL);
                if (ask(c->conn, DATABASE_SQL, relation, dbname))
                        connect_to(t, c, dbname);
                else if (relation->database != 0)
                        PQfinish(TAKE_PTR(c->conn));
        }
        return ask(c->conn, table_sql, relation, table->name);
}

static bool is_own(const struct tables *t, uint32_t oid)
{
        return oid - t->first_own_oid < t->n_own_oids;
}

static PGconn *find_server(struct tables *t, struct table *table)
{
        const struct wal_relation *r = &table->relation;

        if (t->runs_here && look_up(t, &t->here, table))
                return t->here.conn;
        if (!is_own(t, r->database) && !is_own(t, r->number) && look_up(t, &t->primary, table))
                return t->primary.conn;
        return NULL;
}

PGconn *tables_find_server(struct tables *t, const struct wal_relation *relation)
{
        return find_server(t, &(struct table){ .relation = *relation });
}

static void find_name(struct tables *t, struct table *table)
{
        const struct wal_relation *r = &table->relation;

        if (find_server(t, table))
                return;
        t->has_unknown = true;
        if (r->tablespace != 0)
                (void)snprintf(table->name, sizeof(table->name),
                               "file %" PRIu32 "/%" PRIu32 "/%" PRIu32, r->tablespace, r->database,
                               r->number);
}

static int compare_relations(const void *a, const void *b)
{
        return memcmp(a, b, sizeof(struct wal_relation));
}

const char *tables_name(struct tables *t, const struct wal_relation *relation)
{
        struct table *const *known = tfind(relation, &t->names, compare_relations);
        struct table *table;

        if (known)
                return (*known)->name;
        table = must_alloc(1, sizeof(*table));
        table->relation = *relation;
        find_name(t, table);
        if (!tsearch(table, &t->names, compare_relations))
                memory_end(0);
        return table->name;
}
