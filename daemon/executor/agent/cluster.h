/* Killing a database without its agent. */
#pragma once

#include <stdbool.h>

struct agent;

/* Whether the postmaster that we know is alive. */
bool cluster_is_alive(const struct agent *a);

/* Whether @directory is the configured data directory, under any name. */
bool cluster_is_in(const struct agent *a, const char *directory);

/* Kills only the postmaster, and proves nothing. */
void cluster_kill_postmaster(const struct agent *a);

/*
 * Kills the postmaster and every process that works in the data directory, without the agent's
 * help. When it is proved that none is left, database_closed() is called.
 */
void cluster_kill(struct agent *a);

/* Stops doing that. */
void cluster_kill_cancel(struct agent *a);
