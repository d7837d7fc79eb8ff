/* Whose data are in the data directory: of our service, of another one, or of nobody yet. */
#pragma once

#include <mysql.h>

#include "actions/agent/work.h"

/*
 * A copy replaces only data of the same service, and a database that has no tables but the server's own. @there is the
 * primary that is to be copied. Returns 0, or fails the job.
 */
int identity_check(struct work *w, MYSQL *there);

/* Notes in @dir that its data belong to the service of @m, so that this is known when its server does not run. */
int identity_note(struct work *w, MYSQL *m, const char *dir);

/* Whether the entry @name of a data directory is certainly no database of a user. */
bool identity_is_system(const char *name);
