/* Replicas that are no members, and whose acknowledgements the master takes like any others. */
#pragma once

#include "actions/mysql/jobs/base/sql.h"

/*
 * On a master whose commits wait: names such a replica in w->sync_found.stranger, or leaves that as
 * it is. Returns 0, or fails the job.
 */
int strangers_find(struct work *w, MYSQL *m);
