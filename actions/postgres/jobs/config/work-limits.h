/*
 * Settings of which a standby needs as much as its primary has. Where the administrator's files say less, our
 * file raises them, as far as the control file says, which is in the WAL before anything that needs it. They stay
 * raised when the standby becomes the primary, until those files say more, or something else than they did.
 */
#pragma once

#include <libpq-fe.h>

#include "actions/postgres/jobs/jobs.h"
#include "election/base/buffer.h"

/* Writes them into the configuration in @dir for the next start as a standby. */
int work_raise_limits(struct work *w, const char *dir);

/* For the next start as the primary: takes back what is not to stay. */
int work_review_limits(struct work *w, const char *dir);

/* Appends those that @conf, our file as it was, has. */
void work_keep_limits(const char *conf, struct buffer *b);

/* Puts the first one of which the server at @conn has too little into @ret, or nothing. */
int work_compare_limits(struct work *w, PGconn *conn, char ret[static TEXT_SIZE]);

/*
 * Puts into @ret the first one that others meant to change by a restart of the server at @conn, and that our file
 * has kept as it was, or nothing. A standby only gets more.
 */
int work_find_hidden_limit(struct work *w, PGconn *conn, bool is_standby,
                           char ret[static TEXT_SIZE]);

/* Lists in found->pending_restart all settings that a restart of the server at @conn is to change. */
int work_list_pending_restart(struct work *w, PGconn *conn);
