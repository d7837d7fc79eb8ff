/* Copying a running primary into a directory, which then is what a server can start on. */
#pragma once

#include "actions/mysql/jobs/base/sql.h"

/*
 * @there is the primary; @dir is there and empty. Returns 0, or fails the job; what is in @dir
 * then is of no use.
 */
int clone_mysql(struct work *w, MYSQL *there, const char *dir);

/* Lets a MySQL server be copied. */
int clone_mysql_offer(struct work *w, MYSQL *m);
