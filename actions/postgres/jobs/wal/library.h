/*
 * Archiving by archive_library, which works only inside a server that is a primary. So a throwaway
 * server starts with this node's settings and an empty database, and finds the files in its pg_wal.
 */
#pragma once

#include <sys/types.h>

#include "actions/postgres/jobs/jobs.h"

struct library {
        char dir[PATH_SIZE]; /* the server's data directory; empty before library_start() */
        pid_t pid; /* of the server, or 0 */
};

/* In the directory @name of the state directory. w->found->control must be that of the database. */
int library_start(struct work *w, const char *name, struct library *l);

/* Returns 0 when the library has archived the file at @path as @name, or fails the job. */
int library_archive(struct work *w, struct library *l, const char *path, const char *name);

/* Ends the server, and removes its directory. */
void library_done(struct library *l);
