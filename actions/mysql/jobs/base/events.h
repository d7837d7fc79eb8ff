/* The server's own scheduled statements. */
#pragma once

#include "actions/mysql/jobs/base/sql.h"

/*
 * Notes in a table of ours which ones run here: standbys have all of them disabled, also those that an administrator has
 * disabled himself.
 */
int events_note(struct work *w, MYSQL *m);

/* Those that ran on the last master run here. @is_wanted: the option files here say that events run. */
int events_enable(struct work *w, MYSQL *m, bool is_wanted);

/* None runs on a standby. */
int events_disable(struct work *w, MYSQL *m);
