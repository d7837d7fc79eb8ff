/* How a commit can be acknowledged without being on the disk of a synchronous standby. For jobs. */
#pragma once

#include <libpq-fe.h>

#include "actions/postgres/jobs/jobs.h"

/* Appends the last escape that has left no trace in the server, if it is recent. */
void escapes_add_note(const struct work *w, char escape[static TEXT_SIZE]);

/* All that is found, into w->sync_found.escape. Returns 0, or fails the job. */
int escapes_find(struct work *w, PGconn *conn);

/* The settings among these that do not even wait for the server's own disk. Returns 0, or fails the job. */
int escapes_find_unflushed(struct work *w, char ret[static TEXT_SIZE]);

/* --- cancels.c */

/*
 * Searches what the server @order.server has logged since the last run, and goes on while the log grows. A
 * cancelled commit ends the job, and is named in w->sync_found.escape, which is otherwise empty.
 */
work_job cancels_follow;
/* Searches the last lines of a former master's log, before its lost transactions are told. */
void cancels_catch_up(const struct work *w);
/*
 * Notes whether the log would show a cancelled commit, and where the first search begins. Call it before
 * commits start to wait. Returns 0, or fails the job.
 */
int cancels_check_log(struct work *w, PGconn *conn);

/* --- role-settings.c */

struct commit_search {
        const char *values; /* of synchronous_commit, as a regular expression */
        const char *memory; /* the name of a file in the state directory */
};

/* Appends to @ret the roles and databases whose sessions may have such a value. Returns 0, or fails the job. */
int role_settings_find(struct work *w, PGconn *conn, const struct commit_search *search,
                       char ret[static TEXT_SIZE]);
