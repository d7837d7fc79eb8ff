/* Accounts for the members, as which they replicate and copy from this server. */
#pragma once

#include "actions/mysql/jobs/base/sql.h"

/* Makes those that are missing, or have another password. Returns 0, or fails the job. */
int accounts_make(struct work *w, MYSQL *m);

/* The temporary account of "failoverctl verify", and the lock that a run holds while it needs it. */
#define ACCOUNTS_READER "failoverd_verify"

/* Drops that account. Fails the job on a read-only server, which would diverge by it. */
int accounts_drop_reader(struct work *w, MYSQL *m);

/* The same, unless a run is using it. */
int accounts_sweep(struct work *w, MYSQL *m);
