/*
 * Blocking connections of jobs. Where there is no database `postgres`, another one has its part: the first that
 * takes connections and is no template, or template1 if that is all there is. A primary's agent sees to it that the
 * others may use it there.
 */
#pragma once

#include <libpq-fe.h>

#include "actions/postgres/jobs/jobs.h"
#include "actions/postgres/refusal.h"

/* Its name, as an SQL expression. */
#define WORK_DATABASE_SQL                                                                                     \
        "coalesce((SELECT datname::text FROM pg_catalog.pg_database WHERE datallowconn AND NOT datistemplate" \
        " AND datconnlimit <> -2 AND datname ~ '^[ -~]+$' ORDER BY datname <> 'postgres', oid LIMIT 1), 'template1')"

/*
 * Connects to @dbname of the server that @conninfo, which names no database, leads to; @whom is that server in an
 * error. Returns 0, or fails the job, with the reason in @ret_refusal unless that is NULL.
 */
int work_connect(struct work *w, const char *whom, const char *conninfo, const char *dbname,
                 enum refusal *ret_refusal, PGconn **ret);

/* Connects to @dbname, or finds out which database is used instead, and changes @dbname to that. */
int work_connect_any(struct work *w, const char *whom, const char *conninfo,
                     char dbname[static DBNAME_SIZE], enum refusal *ret_refusal, PGconn **ret);
