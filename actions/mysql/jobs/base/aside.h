/*
 * Where a data directory has to stay, the copy in the making and what the last copy has replaced are in it. A server reads
 * every directory in its own when it starts, and MySQL's does not start if it finds a tablespace twice: so these are
 * closed to it meanwhile.
 */
#pragma once

#include "actions/agent/work.h"

/* Before a server starts. */
void aside_close(const struct work *w);

/* Before they are moved or removed. */
void aside_open(const struct work *w);
