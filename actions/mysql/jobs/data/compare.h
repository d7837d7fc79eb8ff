/* Whether a table is the same on a master and on its standby, while both are in use. */
#pragma once

#include "actions/mysql/jobs/sql.h"

/* For a query: the name in @column, as an identifier. */
#define QUOTED(column) "concat('`', replace(" column ", '`', '``'), '`')"

struct pair {
        struct work *work;
        MYSQL *master, *standby;
};

struct table {
        const char *name; /* with its database, quoted */
        const char *condition; /* selects it in information_schema */
        bool has_row_locks;
        const char *history; /* the clause that adds past rows, or empty */
};

/* Waits until the standby has applied what the master has now. Returns 0, or fails the job. */
int compare_await(const struct pair *p, unsigned seconds);

/* @ret is what differs, "columns" or "rows", or NULL. Fails the job if that cannot be told. */
int compare_table(const struct pair *p, const struct table *t, const char **ret);
