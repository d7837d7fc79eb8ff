/* Whether an account has the rights that rights.h says. */
#pragma once

#include "actions/mysql/jobs/base/sql.h"

/* What the account of @m lacks, separated by commas, or nothing. Returns 0, or fails the job. */
int preflight_find_missing(struct work *w, MYSQL *m, const struct right *rights,
                           char ret[static TEXT_SIZE]);

/* Tells about the agent's own account. @runs_events: on the master, as the option files say. */
void preflight_rights(struct work *w, MYSQL *here, bool runs_events);

/* The command that makes all accounts, and where. Returns @ret of @size bytes. */
const char *preflight_grants(const struct work *w, const struct dialect *d, char *ret, size_t size);
