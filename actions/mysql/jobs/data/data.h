/* Whether a standby has the same data as its master. */
#pragma once

#include "actions/mysql/jobs/base/sql.h"

/*
 * --- compare.c: Whether a table is the same on a master and on its standby, while both are in use.
 */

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

/*
 * --- differences.c: The standbys that verify has found to differ from their master. The record is
 * a replicated table, so it outlasts a change of master. A later verify that finds the two equal
 * removes it.
 */

/* On the master. Returns 0, or fails the job. */
int differences_note(struct work *w, const struct member *standby, bool differs);

/*
 * 1 if @standby was found to differ from the master or from an earlier one, 0 if not, below 0 if the
 * record cannot be read. Once an operator has made such a standby the master, it is the others that differ.
 */
int differences_find(struct work *w, MYSQL *m, const char *standby);

/* For the operator: who differs and what to do, or an empty text. */
int differences_describe(struct work *w, MYSQL *m, char ret[static TEXT_SIZE]);

/*
 * --- drift.c: Settings that would give an application other results after a failover.
 */

struct drift {
        const char *name, *master, *standby; /* a setting and its two values */
};

typedef void drift_function(struct work *w, const struct drift *d);

/* Calls @tell for each one in which the server here differs from @master. Returns 0, or fails the job. */
int drift_find(struct work *w, MYSQL *master, drift_function *tell);

/*
 * --- hazards.c: What can make a standby differ from its master while their GTIDs agree. A table
 * without transactions is "fragile": a crash can leave rows in it that are in no binary log, and
 * MySQL's clone plugin does not copy it.
 */

enum { HAZARDS_LIST_SIZE = 100 };

/* The first column of the answer to @sql, as a list for the operator. */
int hazards_list(struct work *w, MYSQL *m, const char *sql, char ret[static HAZARDS_LIST_SIZE]);

/* Whether there are fragile tables, by their files. @ret is like "shop.log (MyISAM) and 3 more". */
bool hazards_find_tables(const char *data_dir, char ret[static HAZARDS_LIST_SIZE]);

/* For the operator: what is wrong and what to do, or an empty text. */
void hazards_describe_tables(const struct work *w, const struct dialect *d,
                             char ret[static TEXT_SIZE]);
/* MEMORY tables have no files, so the server looks at every table: not for periodic use. */
int hazards_describe_memory(struct work *w, MYSQL *m, char ret[static TEXT_SIZE]);

/* Fails the job if the primary @there has tables that MySQL's clone plugin would leave empty. */
int hazards_check_donor(struct work *w, MYSQL *there);

/* Before a server starts: marks the data if the last one crashed with fragile tables. */
int hazards_note_crash(struct work *w);
/* The same for a change that has no GTID because the log is torn, so that no comparison would find it. */
int hazards_note_tear(struct work *w);

/* Fails the job, as diverged, if the data have that mark. A clone removes it. */
int hazards_refuse_torn(struct work *w);

/* The data become the master's as they are. */
int hazards_accept_torn(struct work *w);

/* --- privileged.c: MariaDB's accounts that could write to a standby. */

/* Takes that privilege from them, and on a standby ends their sessions. */
work_job work_revoke_privileged;
/* For the operator: the accounts that this job cannot stop, and what to do; or an empty text. */
int privileged_describe_rest(struct work *w, MYSQL *m, char ret[static TEXT_SIZE]);
/* The same, or else whom it will stop. */
int privileged_describe_revocation(struct work *w, MYSQL *m, char ret[static TEXT_SIZE]);
