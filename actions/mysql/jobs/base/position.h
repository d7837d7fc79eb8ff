/*
 * Which transactions a copy has: its binary log begins anew, so they stand in a file beside the data until a server has
 * been told.
 */
#pragma once

#include "actions/mysql/jobs/base/sql.h"
#include "election/base/gtid.h"

/*
 * Writes the file into @dir, a copy that the backup programs have made of @there. @before
 * is the state of its binary log from when they began. Returns 0, or fails the job.
 */
int position_note(struct work *w, MYSQL *there, const char *dir, const char *before);

/*
 * Puts it where the server reads it at its first start, before any client can write. @log_base is
 * the path of its binary log, which has no files yet.
 */
int position_install(struct work *w, const char *log_base);

/* Makes sure that the server here knows its position. To be done before it writes or receives anything. */
int position_settle(struct work *w, MYSQL *m);

/*
 * Before data are taken back to @goal, and when they are there. In between they are at no position,
 * and position_settle() refuses them, also behind a power failure. Return 0, or fail the job.
 */
int position_leave(struct work *w, const struct gtid_set *goal);
int position_arrive(struct work *w, MYSQL *m);
