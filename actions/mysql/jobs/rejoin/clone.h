/* Copying a running primary into a directory, which then is what a server can start on. */
#pragma once

#include "actions/mysql/jobs/base/sql.h"

/*
 * For the table in dialect.c. @there is the primary; @dir is there and empty. Return 0, or fail the job; what is in @dir
 * then is of no use.
 */
int clone_mariadb(struct work *w, MYSQL *there, const char *dir);
int clone_mysql(struct work *w, MYSQL *there, const char *dir);

/* Lets a MySQL server be copied. */
int clone_mysql_offer(struct work *w, MYSQL *m);
