/* Accounts for the members, as which they replicate and copy from this server. */
#pragma once

#include "actions/mysql/jobs/sql.h"

/* Makes those that are missing, or have another password. Returns 0, or fails the job. */
int accounts_make(struct work *w, MYSQL *m);

/* For the table in dialect.c; one account. */
int accounts_let_into_mariadb(struct work *w, MYSQL *m, const char *account, const char *password);
int accounts_let_into_mysql(struct work *w, MYSQL *m, const char *account, const char *password);
