/*
 * The standbys that verify has found to differ from their master. The record is a replicated table, so
 * it outlasts a change of master. A later verify that finds the two equal removes it.
 */
#pragma once

#include "actions/mysql/jobs/base/sql.h"

/* On the master. Returns 0, or fails the job. */
int differences_note(struct work *w, const struct member *standby, bool differs);

/*
 * 1 if @standby was found to differ from the master or from an earlier one, 0 if not, below 0 if the
 * record cannot be read. Once an operator has made such a standby the master, it is the others that differ.
 */
int differences_find(struct work *w, MYSQL *m, const char *standby);

/* For the operator: who differs and what to do, or an empty text. */
int differences_describe(struct work *w, MYSQL *m, char ret[static TEXT_SIZE]);
