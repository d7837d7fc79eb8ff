/*
 * Settings that MySQL keeps in its data directory. They count for more than option files and arguments, so that one of
 * them could open a server that has to start closed.
 */
#pragma once

#include "actions/agent/work.h"

/* Removes what would open the next server, let it replicate by itself, or discard its relay log. Returns 0, or fails the job. */
int persisted_close(struct work *w);
