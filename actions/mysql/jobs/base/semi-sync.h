/* Commits that wait until a standby has them, by the order of the service or else by the option files. */
#pragma once

#include "actions/mysql/jobs/base/sql.h"

enum semi_sync_side { SEMI_SYNC_SOURCE, SEMI_SYNC_REPLICA };

/*
 * No commit here waits any more: neither those that a standby applies, which nobody replicates from, nor the first one of
 * a new master.
 */
int semi_sync_end(struct work *w, MYSQL *m);

/*
 * On a master: commits wait as long as a standby is there to wait for. Clients that wait for one to come would take all
 * connections, also the one with which it comes. @is_wanted: the option files say that commits wait.
 */
int semi_sync_follow(struct work *w, MYSQL *m, bool is_wanted);

/* On a master, or one that is about to be: puts the order in force, if there is one. */
int semi_sync_enforce(struct work *w, MYSQL *m);

/* On a standby: from the next start of its receiver on it acknowledges or not, as the order says, if there is one. */
int semi_sync_acknowledge(struct work *w, MYSQL *m);

/* The number in Rpl_semi_sync_@side_@name of SHOW STATUS; ON is 1, and one that is not there 0. */
int semi_sync_get_status(struct work *w, MYSQL *m, enum semi_sync_side side, const char *name,
                         unsigned long *ret);

/* Lets the commits through that wait now; later ones wait again. Only for MySQL's plugins. */
int semi_sync_release(struct work *w, MYSQL *m);

/* The commits that go through in the next seconds without an acknowledgement have no client any more. */
void semi_sync_excuse(const struct work *w);
bool semi_sync_is_excused(const struct work *w);

/* Whether it was off in the last ten minutes, so that no poll misses that. @is_off: it is now. */
bool semi_sync_was_off(const struct work *w, bool is_off);

/* Whether commits wait, and no acknowledgement comes within a moment. */
bool semi_sync_is_stuck(struct work *w, MYSQL *m);
