/* Jobs' connections to the server that runs here, and what its settings are whether it runs or not. */
#pragma once

#include <libpq-fe.h>

#include "actions/postgres/jobs/base/work-connect.h"

/*
 * Connects as the database's owner to @dbname, or with NULL to the one that our connections use. Messages are in
 * English, whatever the server speaks. Returns 0, or fails the job, with the reason in @ret_refusal unless NULL.
 */
int work_connect_locally(struct work *w, const char *dbname, enum refusal *ret_refusal,
                         PGconn **ret);

#define WORK_PROBE_NAME "failoverd probe" /* its application_name */

/* The same for the test commit, with the synchronous_commit that clients get. */
int work_connect_as_probe(struct work *w, PGconn **ret);

/* The first value of what @sql gives, cut if it is long; empty if there is none. Returns 0, or fails the job. */
int work_ask(struct work *w, PGconn *conn, const char *sql, char ret[static TEXT_SIZE]);

/* What a setting is: of the server at @conn, or with NULL of the one that the files would make. free() it. */
int work_get_setting(struct work *w, PGconn *conn, const char *name, char **ret);
