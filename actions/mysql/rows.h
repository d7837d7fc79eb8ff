/* Reading what the server answers. */
#pragma once

#include <mysql.h>

#include "election/base/gtid.h"

/* The value of the column that is called @name; empty if there is none, or it is null. */
const char *rows_text(MYSQL_RES *result, MYSQL_ROW row, const char *name);

/* The first column of a replica's status by which it leaves out or moves changes; or NULL. */
const char *rows_find_filter(MYSQL_RES *result, MYSQL_ROW row);

/* Adds what a server prints as "0-1-5,1-2-7"; nothing if it is not that. */
void rows_add_gtids(struct gtid_set *set, const char *text);
