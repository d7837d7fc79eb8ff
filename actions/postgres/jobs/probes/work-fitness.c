/*
 * Checks that a standby could serve as its primary does: the limits that replay needs, the libraries of
 * extensions, and the versions of glibc and ICU. Indexes are sorted by the primary's collation library, so
 * with another sort order, queries would miss rows after a failover.
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "actions/postgres/formats/formats.h"
#include "actions/postgres/jobs/base/base.h"
#include "actions/postgres/jobs/config/config.h"
#include "election/base/cleanup.h"
#include "election/base/words.h"

enum {
        DATABASES_MAX = 100, /* that are looked at */
        VERSION_WITH_PROVIDERS = 15, /* a database has a provider of its own, and a version of it */
};

static const char databases_sql[] =
        "SELECT datname FROM pg_database WHERE datallowconn ORDER BY oid LIMIT %d";

/* The versions that the server's libraries have now: glibc, ICU. */
static const char versions_old_sql[] =
        "SELECT max(v) FILTER (WHERE p = 'c'), max(v) FILTER (WHERE p = 'i') FROM"
        " (SELECT collprovider, pg_catalog.pg_collation_actual_version(oid) FROM pg_catalog.pg_collation"
        "  WHERE collprovider = 'c' OR collname IN ('und-x-icu', 'de-x-icu')) AS c (p, v)";
static const char versions_sql[] =
        "SELECT max(v) FILTER (WHERE p = 'c'), max(v) FILTER (WHERE p = 'i') FROM"
        " (SELECT collprovider, pg_catalog.pg_collation_actual_version(oid) FROM pg_catalog.pg_collation"
        "  WHERE collprovider = 'c' OR collname IN ('und-x-icu', 'de-x-icu') UNION ALL"
        "  SELECT datlocprovider, pg_catalog.pg_database_collation_actual_version(oid)"
        "  FROM pg_catalog.pg_database WHERE datlocprovider = 'c') AS c (p, v)";

/* Whether indexes and partitions of this database are in an order of glibc or ICU; %s is the database's own. */
static const char used_sql[] =
        "SELECT coalesce(bool_or(p = 'c'), false), coalesce(bool_or(p = 'i'), false) FROM"
        " (SELECT CASE c.collprovider WHEN 'd' THEN %s ELSE c.collprovider::text END"
        "  FROM (SELECT unnest(indcollation) FROM pg_index"
        "   UNION SELECT unnest(partcollation) FROM pg_partitioned_table) AS i (oid)"
        "  JOIN pg_collation c ON c.oid = i.oid"
        "  WHERE c.collprovider <> 'c' OR pg_collation_actual_version(c.oid) IS NOT NULL) AS u (p)";
static const char own_old_sql[] =
        "(SELECT CASE WHEN datcollate !~* '^(C|POSIX)(\\.|$)' THEN 'c' END"
        " FROM pg_database WHERE datname = current_database())";
static const char own_sql[] =
        "(SELECT datlocprovider::text FROM pg_database WHERE datname = current_database()"
        " AND pg_database_collation_actual_version(oid) IS NOT NULL)";

/* Finds the shared libraries of functions that are not installed here. */
static const char missing_sql[] =
        "SELECT string_agg(DISTINCT substr(p.probin, 9), ', ') FROM pg_proc p, pg_config() c"
        " WHERE c.name = 'PKGLIBDIR' AND current_setting('dynamic_library_path') = '$libdir'"
        " AND p.probin ~ '^\\$libdir/[^/]+$' AND (pg_stat_file("
        "  c.setting || regexp_replace(substr(p.probin, 8), '\\.so$', '') || '.so', true)).size IS NULL";

struct uses {
        bool libc, icu;
        char missing[TEXT_SIZE / 2];
};

static void add_doubt(struct work *w, const char *text)
{
        size_t n = strlen(w->found->doubt);

        words_print(w->found->doubt + n, sizeof(w->found->doubt) - n, "%s%s", n > 0 ? "; " : "",
                    text);
}

static int ask(struct work *w, PGconn *conn, const char *sql, PGresult **ret)
{
        PQclear(*ret);
        *ret = PQexec(conn, sql);
        if (PQresultStatus(*ret) == PGRES_TUPLES_OK)
                return 0;
        return work_fail(w, "the server reports: %s", PQresultErrorMessage(*ret));
}

static int look_at_database(struct work *w, const char *name, struct uses *uses)
{
        bool old = w->settings->own->major < VERSION_WITH_PROVIDERS;
        _cleanup_(PQfinishp) PGconn *conn = NULL;
        _cleanup_(PQclearp) PGresult *result = NULL;
        char sql[sizeof(used_sql) + sizeof(own_old_sql) + sizeof(own_sql)];

        TRY(work_connect_locally(w, name, NULL, &conn));
        snprintf(sql, sizeof(sql), used_sql, old ? own_old_sql : own_sql);
        TRY(ask(w, conn, sql, &result));
        uses->libc |= strcmp(PQgetvalue(result, 0, 0), "t") == 0;
        uses->icu |= strcmp(PQgetvalue(result, 0, 1), "t") == 0;
        TRY(ask(w, conn, missing_sql, &result));
        if (uses->missing[0] == '\0')
                snprintf(uses->missing, sizeof(uses->missing), "%s", PQgetvalue(result, 0, 0));
        return 0;
}

static int look_at_databases(struct work *w, PGconn *conn, struct uses *uses)
{
        _cleanup_(PQclearp) PGresult *result = NULL;
        char sql[sizeof(databases_sql) + 16];

        snprintf(sql, sizeof(sql), databases_sql, DATABASES_MAX);
        TRY(ask(w, conn, sql, &result));
        for (int i = 0; i < PQntuples(result); i++)
                TRY(look_at_database(w, PQgetvalue(result, i, 0), uses));
        return 0;
}

static void compare_version(struct work *w, const char *library, const char *here,
                            const char *there)
{
        char text[TEXT_SIZE / 2];

        if (*here == '\0' || *there == '\0' || strcmp(here, there) == 0)
                return;
        snprintf(text, sizeof(text),
                 "%s is %.20s here, and %.20s on the primary: a takeover needs REINDEX", library,
                 here, there);
        add_doubt(w, text);
}

static int compare_libraries(struct work *w, PGconn *conn)
{
        const char *sql = w->settings->own->major < VERSION_WITH_PROVIDERS ? versions_old_sql
                                                                           : versions_sql;
        _cleanup_(PQclearp) PGresult *here = NULL;
        _cleanup_(PQclearp) PGresult *there = NULL;
        char text[TEXT_SIZE];
        struct uses uses = { 0 };

        TRY(look_at_databases(w, conn, &uses));
        if (uses.missing[0] != '\0') {
                snprintf(text, sizeof(text), "not installed here: library %s", uses.missing);
                add_doubt(w, text);
        }
        if (!w->order.has_primary || (!uses.libc && !uses.icu))
                return 0;
        TRY(ask(w, conn, sql, &here));
        TRY(source_ask(w, sql, 2, &there));
        if (uses.libc)
                compare_version(w, "glibc", PQgetvalue(here, 0, 0), PQgetvalue(there, 0, 0));
        if (uses.icu)
                compare_version(w, "ICU", PQgetvalue(here, 0, 1), PQgetvalue(there, 0, 1));
        return 0;
}

static int find_hidden_limit(struct work *w, PGconn *conn, bool is_standby)
{
        char text[TEXT_SIZE];

        TRY(work_find_hidden_limit(w, conn, is_standby, text));
        if (text[0] == '\0')
                return 0;
        w->found->limits_hidden = true;
        add_doubt(w, text);
        return 0;
}

static int compare_limits(struct work *w, PGconn *conn)
{
        char too_low[TEXT_SIZE] = "", text[TEXT_SIZE * 2];

        TRY(work_look(w, w->settings->data_dir));
        TRY(work_compare_limits(w, conn, too_low));
        if (too_low[0] == '\0')
                return find_hidden_limit(w, conn, true);
        w->found->limits_low = true;
        snprintf(text, sizeof(text), "replay has stopped: %s", too_low);
        add_doubt(w, text);
        return 0;
}

int work_fitness(struct work *w)
{
        _cleanup_(PQfinishp) PGconn *conn = NULL;
        _cleanup_(PQclearp) PGresult *paused = NULL;

        TRY(work_connect_locally(w, NULL, NULL, &conn));
        TRY(compare_limits(w, conn));
        if (w->found->limits_low)
                return 0;
        TRY(ask(w, conn, "SELECT pg_is_wal_replay_paused()", &paused));
        if (strcmp(PQgetvalue(paused, 0, 0), "t") == 0)
                add_doubt(w, WORK_REPLAY_PAUSED);
        return compare_libraries(w, conn);
}

int work_limits(struct work *w)
{
        _cleanup_(PQfinishp) PGconn *conn = NULL;

        TRY(work_connect_locally(w, NULL, NULL, &conn));
        return compare_limits(w, conn);
}

int work_hidden_limits(struct work *w)
{
        _cleanup_(PQfinishp) PGconn *conn = NULL;

        TRY(work_connect_locally(w, NULL, NULL, &conn));
        return find_hidden_limit(w, conn, false);
}
