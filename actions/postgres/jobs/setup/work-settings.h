/* The settings without which nobody can replicate from a server; bootstrap writes those that are missing. */
#pragma once

#include <libpq-fe.h>

#include "actions/postgres/jobs/jobs.h"

/*
 * Lists those that the server at @conn lacks, or with NULL one that would start with its files as they are. work_look()
 * comes first. Returns 0, or fails the job.
 */
int work_list_missing_settings(struct work *w, PGconn *conn, char ret[static TEXT_SIZE]);
