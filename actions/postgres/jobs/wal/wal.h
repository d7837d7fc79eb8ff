/* The archive, restores, paused replay and logical slots, for jobs. */
#pragma once

#include <sys/types.h>

#include "actions/agent/work.h"
#include "actions/postgres/jobs/base/base.h"
#include "actions/postgres/jobs/jobs.h"

/* --- library.c */

/*
 * Archiving by archive_library, which works only inside a server that is a primary. So a throwaway
 * server starts with this node's settings and an empty database, and finds the files in its pg_wal.
 */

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

/* --- work-archive.c */

/*
 * WAL that this server wrote as the primary, and had not archived by its shutdown. The new primary assumes
 * that it is archived, and a standby archives nothing, so the archive would have a gap. We copy such files
 * into the state directory and mark them .done in pg_wal; work_archive() archives the copies. So either the
 * server or the agent is responsible for each file at all times.
 */

/*
 * Before the stopped server is rewound or replaced: keeps what the archive lacks of the history of @s. What cannot be kept
 * is archived at once. If that fails too, so does the job, and the data directory must stay as it is.
 * w->found->control must be that of the data directory.
 */
int archive_save(struct work *w, const struct source *s);

/* The same before a start as a standby, as far as a moment allows: work_keep_unarchived() does the rest. */
void archive_save_some(struct work *w, const struct source *s);

/* A rewind also copies the archive status of its source: what waits there is not for this server to archive. */
void archive_leave_to_source(struct work *w);

/*
 * For a primary that has shut down for the last time: archives the files up to its last checkpoint that the server has
 * left. w->found->control must be that of the data directory. Returns 0, or fails the job.
 */
int archive_send_rest(struct work *w);
/* The name of the last of those, or NULL if there is none. */
const char *archive_last_of_rest(const struct work *w);

/* --- work-logical.c */

/* The job that keeps failover slots ready: on a standby of order.primary, or without that on the primary. */

/* For how long subscribers wait for a standby that has gone. A primary that is cut off is closed by then. */
enum { LOGICAL_TIMEOUT_SEC = 30 };

work_job work_logical;

/* --- work-pause.c */

/*
 * Whoever pauses the replay of a delayed standby wants data that the next WAL destroys, and PostgreSQL
 * forgets a pause when it restarts. So a paused standby gets the longest possible delay in its files.
 * That holds replay up, whoever starts the server, until the agent has paused it again.
 */

/* Brings the files into line with the pause, or after a restart the pause with the files. */
work_job work_keep_pause;

/* --- work-restore.c */

/* Recovers a restored backup, by its recovery.signal and its recovery settings. */

/* Leaves the recovery to the administrator's settings alone, and finds out whether they have a target. */
int restore_prepare(struct work *w);

/*
 * Backup tools write restore_command into postgresql.auto.conf, where it would overrule ARCHIVE_OFF for the rest of
 * this database's life. Moves it into failoverd.conf.
 */
int restore_move_command(struct work *w);
