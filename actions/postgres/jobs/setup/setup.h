/* The parts of bootstrap, grants and preflight. */
#pragma once

#include <libpq-fe.h>

#include "actions/postgres/jobs/jobs.h"

/* --- preflight-members.c */

/* Logging in to the members' databases as they will do it when one of them becomes the primary. */

/* @runs_here: so this member has a server, too. */
void preflight_members(struct work *w, bool runs_here);

/* --- work-role.c: The role as which the members replicate, copy and rewind. */

/* The statements that make it, with password and rights, each on a line of its own; free() it. Returns 0, or fails the job. */
int work_make_role_sql(struct work *w, char **ret);
