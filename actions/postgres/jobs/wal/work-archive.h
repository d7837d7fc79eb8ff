/*
 * WAL that this server wrote as the primary, and had not archived when it was closed. Its successor takes all that it
 * has received for archived, and a standby archives nothing. So the files leave pg_wal for a directory of ours, laid out
 * like it, and work_archive() hands them to the archive from there. What has a copy there is marked .done in pg_wal: each
 * file is always either the server's business or ours.
 */
#pragma once

#include "actions/postgres/jobs/base/work-source.h"

/*
 * Before the stopped server is rewound or replaced: keeps what the archive lacks of the history of @s. What cannot be kept
 * is archived at once. If that fails too, so does the job, and the data directory must stay as it is.
 * w->found->control must be that of the data directory.
 */
int archive_save(struct work *w, const struct source *s);

/* The same before a start as a standby, as far as a moment allows: work_keep_unarchived() does the rest. */
void archive_save_some(struct work *w, const struct source *s);

/* Behind a rewind, which brings the marks of the source, too: what waits there is not for this server to archive. */
void archive_leave_to_source(struct work *w);
