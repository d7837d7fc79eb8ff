/* Making a new, empty database. */
#pragma once

#include "actions/agent/work.h"

/* The user who owns it is its administrator. Return 0, or fail the job. */
int create_mariadb(struct work *w);
int create_mysql(struct work *w);

/* One that is thrown away after use, in another directory than that of the settings. */
int create_mysql_in(struct work *w, const char *data_dir);
