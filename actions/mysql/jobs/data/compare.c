/*
 * A table is read in chunks, by its primary key, and without locks. A chunk whose checksums differ
 * may just have been written to. So it is read again while the master keeps writers out of it and
 * the standby catches up: then both have it at one position.
 */
#include "actions/mysql/jobs/data/data.h"

#include <errno.h>
#include <poll.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "actions/mysql/base/base.h"
#include "election/base/cleanup.h"
#include "election/base/memory.h"
#include "system/clock.h"

enum {
        CHUNK_ROWS = 10000,
        LAG_SECONDS = 30, /* how long to wait for the standby to catch up */
        LOCKED_LAG_SECONDS = 1, /* the same while writers wait */
        LOCK_TRIES = 5,
};

#define LOCKABLE (500 * USEC_PER_MSEC) /* a chunk that takes longer to read is never locked */

/* The server ends the session, and its locks, if this process or the standby hangs. */
#define LOCK_LIMITS                                                                                \
        "SET SESSION wait_timeout = 3, lock_wait_timeout = 1, innodb_lock_wait_timeout = 1"

/* Parts of statements. */
struct scan {
        const struct pair *pair;
        const struct table *table;
        char *columns; /* a checksum of each */
        char *key; /* its columns; NULL: the table is one chunk */
        char *bound; /* SQL that yields, for a row, the condition "after this row" */
        char *after, *beyond; /* such conditions: the chunk is between them */
};

static void scan_done(struct scan *s)
{
        free(s->columns);
        free(s->key);
        free(s->bound);
        free(s->after);
        free(s->beyond);
}

static int get_goal(const struct pair *p, char **goal)
{
        return sql_get_whole(p->work, p->master, goal, "%s", sql_dialect(p->master)->goal_sql);
}

int compare_await(const struct pair *p, unsigned seconds)
{
        _cleanup_(freep) char *goal = NULL;
        _cleanup_(freep) char *answer = NULL;
        int r = get_goal(p, &goal);

        for (unsigned i = 0; r == 0 && i < seconds; i++) {
                r = sql_get_whole(p->work, p->standby, &answer, "SELECT %s('%s', 1)",
                                  sql_dialect(p->standby)->wait, goal);
                if (r == 0 && strcmp(answer, "0") == 0)
                        return 0;
        }
        return r < 0 ? r : work_fail(p->work, "the standby is more than %u s behind", seconds);
}

/* --- Columns and key */

/* A FLOAT prints only six digits, and a DOUBLE all of them. */
static int get_columns(const struct scan *s, MYSQL *m, char **columns)
{
        return sql_get_whole(
                s->pair->work, m, columns,
                "SELECT group_concat('ifnull(crc32(cast(', " QUOTED(
                        "column_name") ", if(data_type = 'float', ' + 0e0', ''), ' AS BINARY)), -1)'"
                                       " ORDER BY ordinal_position) FROM information_schema.columns WHERE %s",
                s->table->condition);
}

static int compare_columns(struct scan *s, enum difference *ret)
{
        _cleanup_(freep) char *theirs = NULL;
        _cleanup_(freep) char *again = NULL;
        const struct pair *p = s->pair;

        TRY(get_columns(s, p->master, &s->columns));
        TRY(compare_await(p, LAG_SECONDS));
        TRY(get_columns(s, p->standby, &theirs));
        TRY(get_columns(s, p->master, &again));
        if (strcmp(s->columns, again) != 0)
                return work_fail(p->work, "it is being altered");
        if (strcmp(s->columns, theirs) == 0)
                *ret = DIFFERENCE_NONE;
        else if (theirs[0] == '\0')
                *ret = DIFFERENCE_MISSING;
        else
                *ret = s->columns[0] == '\0' ? DIFFERENCE_EXTRA : DIFFERENCE_COLUMNS;
        return 0;
}

/* Replaces *@text, which is NULL or allocated, and may be among the arguments. */
__attribute__((format(printf, 2, 3))) static void set_text(char **text, const char *format, ...)
{
        va_list args;
        char *made;

        va_start(args, format);
        if (vasprintf(&made, format, args) < 0)
                memory_end(0);
        va_end(args);
        free(*text);
        *text = made;
}

/* Puts a column before the key so far. @row has its name, that name as a string, and its type. */
static void prepend_to_key(struct scan *s, MYSQL_ROW row)
{
        _cleanup_(freep) char *literal = NULL;

        if (rows_list_has("tinyint, smallint, mediumint, int, bigint, decimal", row[2]))
                set_text(&literal, "%s", row[0]);
        else if (strstr(row[2], "binary") || strstr(row[2], "blob"))
                set_text(&literal, "concat('x', quote(hex(%s)))", row[0]);
        else
                set_text(&literal, "quote(convert(%s USING utf8mb4))", row[0]);
        set_text(&s->bound, "'(', %s, ' > ', %s, ' OR ', %s, ' = ', %s, ' AND ', %s, ')'", row[1],
                 literal, row[1], literal, s->key ? s->bound : "'FALSE'");
        set_text(&s->key, "%s%s%s", row[0], s->key ? ", " : "", s->key ? s->key : "");
}

/* The key ends before a column whose values do not compare as they sort, or cannot be written exactly. */
static int find_key(struct scan *s)
{
        _cleanup_(sql_freep) MYSQL_RES *result = NULL;
        _cleanup_(freep) char *sql = NULL;
        int r;

        set_text(
                &sql,
                "SELECT " QUOTED("column_name") ", quote(" QUOTED(
                        "column_name") "),"
                                       " (SELECT data_type FROM information_schema.columns c WHERE %s AND c.column_name = s.column_name)"
                                       " FROM information_schema.statistics s WHERE %s AND index_name = 'PRIMARY' ORDER BY seq_in_index DESC",
                s->table->condition, s->table->condition);
        r = sql_query(s->pair->work, s->pair->master, sql, &result);
        for (MYSQL_ROW row; result && (row = mysql_fetch_row(result));) {
                if (row[2] && !rows_list_has("enum, set, float, double, bit", row[2])) {
                        prepend_to_key(s, row);
                } else {
                        free(s->key);
                        s->key = NULL;
                }
        }
        return r;
}

/* --- A chunk */

static int get_checksum(const struct scan *s, MYSQL *m, const char *lock, char **checksum)
{
        return sql_get_whole(
                s->pair->work, m, checksum,
                "SELECT concat_ws(' ', count(*), sum(crc32(concat_ws(',', %s)))) FROM %s%s WHERE %s AND NOT %s%s",
                s->columns, s->table->name, s->table->history, s->after, s->beyond, lock);
}

static int compare_once(const struct scan *s, bool is_locked, bool *ret_same)
{
        _cleanup_(freep) char *ours = NULL;
        _cleanup_(freep) char *theirs = NULL;
        const struct pair *p = s->pair;

        TRY(get_checksum(s, p->master,
                         is_locked && s->table->has_row_locks ? " LOCK IN SHARE MODE" : "", &ours));
        TRY(compare_await(p, is_locked ? LOCKED_LAG_SECONDS : LAG_SECONDS));
        TRY(get_checksum(s, p->standby, "", &theirs));
        *ret_same = strcmp(ours, theirs) == 0;
        return 0;
}

static int compare_locked(const struct scan *s, bool *ret_same)
{
        struct work *w = s->pair->work;
        MYSQL *m = s->pair->master;
        bool by_rows = s->table->has_row_locks;
        int r = sql_run(w, m, LOCK_LIMITS);

        if (r == 0 && by_rows)
                r = sql_run(w, m, "SET TRANSACTION ISOLATION LEVEL REPEATABLE READ");
        if (r == 0)
                r = by_rows ? sql_run(w, m, "START TRANSACTION")
                            : sql_run(w, m, "LOCK TABLES %s READ", s->table->name);
        if (r == 0)
                r = compare_once(s, true, ret_same);
        /* MySQL counts a transaction a moment after it has released its locks. */
        if (r == 0 && !*ret_same && work_wait(w))
                r = compare_once(s, true, ret_same);
        if (sql_run(w, m, "%s", by_rows ? "ROLLBACK" : "UNLOCK TABLES") < 0)
                return -EIO;
        return sql_run(w, m, SESSION_SETUP) < 0 ? -EIO : r;
}

/* Without a lock, a difference counts only if the master has written nothing at all. */
static int compare_idle(const struct scan *s, bool *ret_same)
{
        _cleanup_(freep) char *before = NULL;
        _cleanup_(freep) char *after = NULL;

        TRY(get_goal(s->pair, &before));
        TRY(compare_once(s, false, ret_same));
        TRY(get_goal(s->pair, &after));
        if (*ret_same || strcmp(before, after) == 0)
                return 0;
        return work_fail(
                s->pair->work,
                "its checksums differ, but the master is busy and reading the rows would lock them for too long");
}

/* Each pause is as long as the work before it, so that the servers are left alone half of the time. */
static int compare_chunk(const struct scan *s, bool *ret_same)
{
        int r = 0;

        for (unsigned i = 0; i < LOCK_TRIES; i++) {
                struct instant begun = clock_now();
                usec_t took;

                r = compare_once(s, false, ret_same);
                took = instant_until(clock_now(), begun);
                if (r < 0)
                        return r;
                if (!*ret_same)
                        r = took < LOCKABLE ? compare_locked(s, ret_same)
                                            : compare_idle(s, ret_same);
                (void)poll(NULL, 0, (int)(instant_until(clock_now(), begun) / USEC_PER_MSEC));
                if (r == 0)
                        break;
        }
        return r;
}

/* The last chunk ends at FALSE. Whatever the bounds between are, each row is in some chunk. */
static int find_chunk(struct scan *s)
{
        int r = 0;

        set_text(&s->after, "%s", s->beyond ? s->beyond : "TRUE");
        if (s->key)
                r = sql_get_whole(
                        s->pair->work, s->pair->master, &s->beyond,
                        "SELECT concat(%s) FROM (SELECT %s FROM %s WHERE %s ORDER BY %s LIMIT %d, 1) AS t",
                        s->bound, s->key, s->table->name, s->after, s->key, CHUNK_ROWS - 1);
        if (!s->key || s->beyond[0] == '\0' || strcmp(s->beyond, s->after) == 0)
                set_text(&s->beyond, "FALSE");
        return r;
}

int compare_table(const struct pair *p, const struct table *t, enum difference *ret)
{
        _cleanup_(scan_done) struct scan s = { .pair = p, .table = t };
        enum difference difference = DIFFERENCE_NONE;
        bool is_same = true;

        TRY(compare_columns(&s, &difference));
        if (difference != DIFFERENCE_NONE || s.columns[0] == '\0') { /* or it has been dropped */
                *ret = difference;
                return 0;
        }
        TRY(find_key(&s));
        while (is_same && (!s.beyond || strcmp(s.beyond, "FALSE") != 0)) {
                TRY(find_chunk(&s));
                TRY(compare_chunk(&s, &is_same));
        }
        *ret = is_same ? DIFFERENCE_NONE : DIFFERENCE_ROWS;
        return 0;
}
