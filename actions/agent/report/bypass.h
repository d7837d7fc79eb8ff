/*
 * What a master remembers about commits that were acknowledged without a synchronous standby. Its reports
 * may not reach anybody before it dies. So the notes are on its disk, and the comparison after a failover
 * asks them whether a client may have seen the discarded commits succeed. For jobs.
 */
#pragma once

#include <stdint.h>

#include "actions/agent/work.h"

/* Records a bypass that has just been found, in place of the one before. */
void bypass_note(const struct work *w, const char *text);
/* The last one, if it was found at @wall or later, in microseconds since 1970; or NULL. */
const char *bypass_recall(const struct work *w, uint64_t wall);

/* Records why a cancelled commit could go unnoticed from now on. NULL: it would be noticed. */
void bypass_note_unwatched(const struct work *w, const char *why);
/* That reason, or NULL. */
const char *bypass_recall_unwatched(const struct work *w);
