/*
 * "failoverd-mysql observe": reports on a server of a cluster that elects for itself (docs/databases/galera.md). Of the
 * agent protocol it speaks hello and status. It has no steps, keeps no deadline, and ends with its input.
 */
#pragma once

/* Returns the exit status. */
int observer_main(void);
