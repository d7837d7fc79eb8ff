/* The parts of a clone, and the report of lost transactions. */
#pragma once

#include <stddef.h>
#include <stdint.h>

#include "actions/agent/jobs/place.h"
#include "actions/agent/jobs/transfer.h"
#include "actions/agent/report/loss.h"
#include "actions/agent/work.h"
#include "actions/mysql/jobs/base/sql.h"
#include "election/base/buffer.h"
#include "election/base/gtid.h"

/*
 * --- backup.c: MariaDB's programs for copies. What they say goes to a log, because their output is
 * the copy itself.
 */

struct backup {
        const char *program;
        pid_t pid;
};

/*
 * Starts @program with @args (NULL at the end); it reads from @fd_input and writes to @fd_output, or neither if that is
 * -1. Returns 0, or fails the job.
 */
int backup_begin(struct work *w, const char *program, const char *const *args, int fd_input,
                 int fd_output, struct backup *ret);

/* Waits for its end. Returns 0 if it has succeeded, or fails the job with what it complained about. */
int backup_end(struct work *w, const struct backup *b);

/*
 * --- belongings.c: What belongs to a server and is not in a clone: its own settings and keys, and
 * logs that lie elsewhere.
 */

/* Gives the clone the settings, keys, text logs, file modes and delay of the old server. Returns 0, or fails the job. */
int belongings_carry_over(struct work *w, const struct place *p);

/* Removes the logs of the data that were replaced, and gives the clone its position. Can be repeated. */
place_rest belongings_replace_logs;

/*
 * --- clone-mysql.c: Copying a running primary into a directory, which then is what a server can
 * start on.
 */

/*
 * @there is the primary; @dir is there and empty. Returns 0, or fails the job; what is in @dir
 * then is of no use.
 */
int clone_mysql(struct work *w, MYSQL *there, const char *dir);

/* Ends what a killed clone_mysql() has left here and @there. */
int clone_mysql_abandon(struct work *w, MYSQL *there);

/* Lets a MySQL server be copied. */
int clone_mysql_offer(struct work *w, MYSQL *m);

/* --- databases.c: Whether a copy has all databases of its source. Each is a directory. */

/*
 * The directories of MariaDB's databases in @data_dir, a line each, as many as fit. Those that were
 * created or altered @since_wall are left out: a copy that began then need not have them.
 */
void databases_list(const char *data_dir, usec_t since_wall, char *ret, size_t size);

/* Fails the job if the copy in @dir lacks a directory of @list. */
int databases_check(struct work *w, const char *dir, const char *list);

/*
 * --- lost-list.c: The account of lost transactions, made from what mariadb-binlog or mysqlbinlog
 * has printed of them.
 */

/*
 * Tells those in the evidence at @path, EPOCH_NAME.sql, once, and keeps their rows. By their GTIDs they are
 * @n_expected. Fails the job if the rows are not kept. If some are missing although nothing @is_purged, those
 * GTIDs have no rows, as after a torn transaction was removed.
 */
int lost_list_tell(struct work *w, const char *path, uint64_t n_expected, bool is_purged);

/* Adds those that are committed to @loss. Returns how many have begun. */
uint64_t lost_list_read(FILE *evidence, struct loss *loss);

/* --- lost-rows.c: Makes statements of the rows that those programs print as comments. */

/* The table of the row that begins with @line; NULL for another line. */
const char *lost_rows_table_of(const char *line);

struct row_writer {
        MYSQL *catalog; /* knows the columns; or NULL */
        bool is_mysql;
        char *table; /* as the programs print it */
        MYSQL_RES *answer;
        MYSQL_ROW *columns;
        size_t n_columns;
};

/* Connects to the server here, if it runs. */
void row_writer_init(struct row_writer *r, const struct work *w);
void row_writer_done(struct row_writer *r);

/* The session in which the statements mean what they should. */
#define ROW_WRITER_SESSION                                                                         \
        "SET NAMES utf8mb4; SET sql_mode = 'NO_AUTO_VALUE_ON_ZERO,ALLOW_INVALID_DATES', time_zone = '+00:00', timestamp = DEFAULT;\n"

/*
 * Appends the statement, on one line, for @lines, which are the comments of one row and are changed. Returns false if
 * there is none, or it only comes close.
 */
bool row_writer_put(struct row_writer *r, char *lines, struct buffer *ret);

/* --- lost-script.c */

/*
 * Rewrites what those programs have printed as a script that a person can read, and apply on another server. Returns 0
 * or a negative errno.
 */
int lost_script_write(FILE *evidence, struct row_writer *rows, FILE *to);

/*
 * --- work-clone-receive.c: The way of a copy from the primary into a directory here. The member that
 * wants it listens, and tells the secret through the database; the primary connects. TRANSFER_BEGIN has
 * the size of the database and its transactions, and TRANSFER_END has databases_list().
 */

/* Returns a socket on copy_port, or fails the job. */
int clone_listen(struct work *w);

/*
 * Asks the primary @there for a copy, and unpacks it in @dir, which is empty. The server here may run meanwhile. The
 * transactions that the primary had before go to @ret_before. Returns 0, or fails the job.
 */
int clone_receive(struct work *w, MYSQL *there, const char *dir,
                  char ret_before[static GTID_TEXT_SIZE]);

/* --- work-clone.c */

/* Whether a copy of order.primary, which @there leads to, may replace what is here. Changes nothing. */
int clone_check(struct work *w, MYSQL *there);
