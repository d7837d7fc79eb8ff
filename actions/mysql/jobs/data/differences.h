/*
 * The standbys that verify has found to differ from their master. The record is a replicated table, so
 * it outlasts a change of master. A later verify that finds the two equal removes it.
 */
#pragma once

#include "actions/mysql/jobs/sql.h"

/* On the master. Returns 0, or fails the job. */
int differences_note(struct work *w, const struct member *standby, bool differs);

/*
 * On the master: whether @standby was found to differ from it or from an earlier master. False if the
 * record cannot be read. If a failover has chosen such a standby, the way back to its old master is open.
 */
bool differences_has(struct work *w, MYSQL *m, const struct member *standby);

/* For the operator: who differs and what to do, or an empty text. */
int differences_describe(struct work *w, MYSQL *m, char ret[static TEXT_SIZE]);
