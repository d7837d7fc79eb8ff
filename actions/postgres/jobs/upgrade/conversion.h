/* The jobs that carry a database to a new major version, between its shutdown and the commit. */
#pragma once

#include "actions/postgres/jobs/upgrade/upgrade.h"

/* --- servers.c: The servers that an upgrade starts beside the real one. */

/* For pg_upgrade's servers. They listen only on a private socket, so the number just tells them from ours. */
unsigned upgrade_port(const struct settings *s);

/* Where the courier has its data directory. */
const char *upgrade_courier_dir(const struct layout *l);

/* Ends the server in @dir, whose data need not survive that. Returns 0, or fails the job. */
int upgrade_kill_server(struct work *w, const char *dir);

/* What the processes of pg_upgrade's servers have done, by proc_work(). */
uint64_t upgrade_measure_servers(const struct layout *l);

#define UPGRADE_OUTPUT "pg_upgrade_output.d" /* in the new data directory */
#define UPGRADE_LOG "pg_upgrade-log" /* in the state directory: that of the last run that failed */

/*
 * Ends the courier and whatever servers pg_upgrade has left, but no other server in the old data directory. Saves
 * the log of a pg_upgrade that has not succeeded. Returns 0, or fails the job.
 */
int upgrade_end_servers(struct work *w, const struct layout *l);
