/* Whether a table is the same on a master and on its standby, while both are in use. */
#pragma once

#include "actions/mysql/jobs/base/sql.h"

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

enum difference {
        DIFFERENCE_NONE,
        DIFFERENCE_ROWS,
        DIFFERENCE_COLUMNS,
        DIFFERENCE_MISSING, /* only the master has the table */
        DIFFERENCE_EXTRA, /* only the standby has it */
};

/* Waits until the standby has applied what the master has now. Returns 0, or fails the job. */
int compare_await(const struct pair *p, unsigned seconds);

/* Fails the job if it cannot tell whether the table differs. */
int compare_table(const struct pair *p, const struct table *t, enum difference *ret);
