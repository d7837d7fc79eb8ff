/* The role as which the members replicate, copy and rewind. */
#pragma once

#include "actions/postgres/jobs/jobs.h"

/* The statements that make it, with password and rights, each on a line of its own; free() it. Returns 0, or fails the job. */
int work_make_role_sql(struct work *w, char **ret);
