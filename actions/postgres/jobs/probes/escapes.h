/* How a commit can be acknowledged without being on the disk of a synchronous standby. For jobs. */
#pragma once

#include <libpq-fe.h>

#include "actions/postgres/jobs/jobs.h"

/* Records an escape that leaves no trace in the server, so that it is reported for a while. */
void escapes_note(struct work *w, const char *text);

/* Saves the offset from which the log is searched, unless there is one. Call it before commits start to wait. */
void escapes_begin(struct work *w, PGconn *conn);

/* All that is found, into w->sync_found.escape. Returns 0, or fails the job. */
int escapes_find(struct work *w, PGconn *conn);

/* The settings among these that do not even wait for the server's own disk. Returns 0, or fails the job. */
int escapes_find_unflushed(struct work *w, char ret[static TEXT_SIZE]);

/* --- role-settings.c */

struct commit_search {
        const char *values; /* of synchronous_commit, as a regular expression */
        const char *memory; /* the name of a file in the state directory */
};

/* Appends to @ret the roles and databases whose sessions may have such a value. Returns 0, or fails the job. */
int role_settings_find(struct work *w, PGconn *conn, const struct commit_search *search,
                       char ret[static TEXT_SIZE]);
