/* Where a standby's settings and pg_hba.conf would serve clients differently than its primary's. */
#pragma once

#include <libpq-fe.h>

#include "actions/postgres/jobs/jobs.h"

#define DIFFERENCES_FUNCTION "failoverd.settings()"
/* Part of the function's body. The primary replaces a function that lacks it. */
#define DIFFERENCES_VERSION "/* version 2 */"

/* Creates that function. One line, as a single-user server wants it. */
extern const char differences_sql[];

/*
 * Calls @tell for each difference between the server at @conn and order.primary. There are none if one of the two
 * cannot be asked: other probes report that, and the function comes with the primary's failoverd.
 */
void differences_find(struct work *w, PGconn *conn, void (*tell)(const char *text, void *userdata),
                      void *userdata);
