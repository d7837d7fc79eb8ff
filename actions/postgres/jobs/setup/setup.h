/* The parts of bootstrap, grants and preflight. */
#pragma once

#include <libpq-fe.h>

#include "actions/postgres/jobs/jobs.h"

/* --- preflight-members.c */

/* Logging in to the members' databases as they will do it when one of them becomes the primary. */

/* @runs_here: so this member has a server, too. */
void preflight_members(struct work *w, bool runs_here);

/* --- work-bootstrap.c: What it checks before it changes anything. preflight runs the same. */

int bootstrap_check(struct work *w, bool adopts);
/* Appends listen_addresses if the server must be restarted for it. */
int bootstrap_find_listen(struct work *w, PGconn *conn, char ret_missing[static TEXT_SIZE]);

/* --- preflight-files.c. Both return 0, or fail the job. */

/* Lists the settings that failoverd overrides here, or will. */
int preflight_overrides(struct work *w, PGconn *conn);
/* Prints the command that puts the members' lines back into pg_hba.conf, if they are gone. */
int preflight_hba(struct work *w, PGconn *conn);

/* --- work-role.c: The role as which the members replicate, copy and rewind. */

/*
 * The statements that create the role, with its password and rights, one on each line; free() the result.
 * Returns 0, or fails the job.
 */
int work_make_role_sql(struct work *w, char **ret);
