/* The way of a copy from the primary into a directory here. */
#pragma once

#include "actions/mysql/jobs/base/sql.h"
#include "election/base/gtid.h"

/*
 * Asks the primary @there for a copy, and unpacks it in @dir, which is empty. The server here may run meanwhile. The
 * transactions that the primary had before go to @ret_before. Returns 0, or fails the job.
 */
int clone_receive(struct work *w, MYSQL *there, const char *dir,
                  char ret_before[static GTID_TEXT_SIZE]);
