/*
 * Follows the work that is under way on a master to its end, before a planned change would cut it off. All that
 * does more than read is work: a statement that is no query, an open transaction with many changed rows, and a
 * lock for writing or for a backup. The state of a process does not decide, because each algorithm and phase of
 * a statement has its own.
 *
 * A busy server is never without work. So a wait is only for what ran when it began, and the caller judges by
 * its duration whether to look again.
 */
#include "actions/mysql/jobs/base/base.h"

#include <errno.h>
#include <inttypes.h>
#include <mysqld_error.h>
#include <regex.h>
#include <stdlib.h>
#include <string.h>

#include "election/base/cleanup.h"
#include "election/base/status/conditions.h"
#include "election/base/words.h"
#include "system/clock.h"

#define TIMEOUT (60 * USEC_PER_SEC) /* for work that stands still */
/* Most statements end within the first looks. InnoDB refreshes its list only after 100 ms without a reader. */
#define EAGER (100 * USEC_PER_MSEC)
#define LOOK_INTERVAL (250 * USEC_PER_MSEC)
#define TELL_AFTER USEC_PER_SEC

#define LARGE_ROWS 10000 /* a smaller transaction is cheap to roll back, and to repeat */

enum {
        FOLLOWED_MAX = 1024, /* the oldest ones */
        VERB_SIZE = 16,
};

/* A statement that waits for a row has lost nothing if it is cut off, and may wait for an idle client. */
#define SESSIONS                                                                                   \
        "SELECT id, user, greatest(time, 0), coalesce(trx_rows_modified, 0),"                      \
        " if(trx_state <=> 'LOCK WAIT', NULL, left(info, 4096)), crc32(left(info, 4096)),"         \
        " state LIKE 'Waiting for%lock' FROM information_schema.processlist"                       \
        " LEFT JOIN information_schema.innodb_trx ON trx_mysql_thread_id = id"                     \
        " WHERE (info IS NOT NULL OR trx_rows_modified > 0) AND user <> 'system user'"             \
        " AND NOT " SESSION_IS_OURS " ORDER BY time DESC"

enum column { ID, USER, SECONDS, ROWS, STATEMENT, CHECKSUM, IS_BLOCKED };

/* The first word, behind brackets and comments. A comment that begins with "!" is executed. */
#define FIRST_WORD                                                                                 \
        "^([[:space:](]|/\\*M?![0-9]*|/\\*([^*!]|\\*+[^*/]|[^*M]!)*\\*+/|(--|#)[^\n]*\n)*([a-z]+)"
enum { FIRST_WORD_GROUP = 4 };

struct client {
        uint64_t id, checksum, seconds, rows;
        char verb[VERB_SIZE]; /* of a statement that is no query; or empty */
        bool is_blocked;
};

struct follow {
        regex_t first_word;
        struct instant began, marked, advanced;
        struct client followed[FOLLOWED_MAX];
        size_t n;
        char what[UNDER_WAY_WHAT_SIZE],
                told[UNDER_WAY_WHAT_SIZE]; /* the oldest work that is left; or empty */
        usec_t age; /* of that work, at least */
};

static uint64_t number(const char *text)
{
        return text ? strtoull(text, NULL, 10) : 0;
}

/* Only the verb is ever shown: the rest can have a password in it. */
static void find_verb(const struct follow *f, const char *statement, char ret[static VERB_SIZE])
{
        static const char *const queries[] = {
                "SELECT", "WITH",    "TABLE",   "VALUES", "SHOW",
                "DO",     "HANDLER", "EXPLAIN", "CHECK",  "CHECKSUM"
        };
        regmatch_t groups[FIRST_WORD_GROUP + 1];
        const regmatch_t *word = &groups[FIRST_WORD_GROUP];

        words_print(ret, VERB_SIZE, "statement");
        if (regexec(&f->first_word, statement, FIRST_WORD_GROUP + 1, groups, 0) != 0)
                return;
        words_print(ret, VERB_SIZE, "%.*s", word->rm_eo - word->rm_so, statement + word->rm_so);
        for (size_t i = 0; i < sizeof(queries) / sizeof(queries[0]); i++)
                if (strcasecmp(ret, queries[i]) == 0)
                        ret[0] = '\0';
}

static struct client read_client(const struct follow *f, MYSQL_ROW row)
{
        struct client c = { .id = number(row[ID]),
                            .checksum = number(row[CHECKSUM]),
                            .seconds = number(row[SECONDS]),
                            .rows = number(row[ROWS]),
                            .is_blocked = number(row[IS_BLOCKED]) != 0 };

        if (row[STATEMENT])
                find_verb(f, row[STATEMENT], c.verb);
        return c;
}

static bool runs_long(const struct client *c)
{
        return c->verb[0] != '\0' && c->seconds * USEC_PER_SEC >= UNDER_WAY_LONG;
}

static const struct client *find_followed(const struct follow *f, uint64_t id)
{
        for (size_t i = 0; i < f->n; i++)
                if (f->followed[i].id == id)
                        return &f->followed[i];
        return NULL;
}

/*
 * Whether @c is still at the work of @before, which is @elapsed ago. Statements have no number, and their age
 * is in whole seconds, so young ones are told apart by their text. That of an old one changes with its triggers.
 */
static bool goes_on(const struct client *c, const struct client *before, usec_t elapsed)
{
        if (c->rows > LARGE_ROWS)
                return true;
        return c->verb[0] != '\0' && c->seconds >= elapsed / USEC_PER_SEC &&
               (runs_long(c) || c->checksum == before->checksum);
}

static void describe(struct follow *f, const struct client *c, const char *user)
{
        words_print(f->what, sizeof(f->what), "the %s of connection %" PRIu64 " (%.32s)",
                    c->rows > LARGE_ROWS && !runs_long(c) ? "large transaction" : c->verb, c->id,
                    user ? user : "");
        f->age = c->verb[0] != '\0' ? c->seconds * USEC_PER_SEC : 0;
}

/* Drops the work that has ended. If none was followed, it takes all that there is. */
static int look_at_clients(struct work *w, MYSQL *m, struct follow *f)
{
        _cleanup_(sql_freep) MYSQL_RES *result = NULL;
        struct client left[FOLLOWED_MAX];
        usec_t elapsed = f->n > 0 ? instant_until(clock_now(), f->marked) : 0;
        size_t n = 0;
        MYSQL_ROW row;

        TRY(sql_query(w, m, SESSIONS, &result));
        if (f->n == 0)
                f->marked = clock_now();
        while (result && n < FOLLOWED_MAX && (row = mysql_fetch_row(result))) {
                const struct client c = read_client(f, row);
                const struct client *before = f->n > 0 ? find_followed(f, c.id) : &c;

                if (!before || !goes_on(&c, before, elapsed))
                        continue;
                if ((runs_long(&c) && !c.is_blocked) ||
                    (c.rows > LARGE_ROWS && c.rows != before->rows))
                        f->advanced = clock_now();
                if (n == 0)
                        describe(f, &c, row[USER]);
                left[n++] = c;
        }
        memcpy(f->followed, left, n * sizeof(left[0]));
        f->n = n;
        return 0;
}

/* MariaDB lists no locks, but a backup cannot begin beside them. The attempt does not hold anybody up. */
static int try_backup(struct work *w, MYSQL *m, struct follow *f)
{
        if (mysql_query(m, "SET STATEMENT lock_wait_timeout = 0 FOR BACKUP STAGE START") == 0)
                return sql_run(w, m, "BACKUP STAGE END");
        if (mysql_errno(m) == ER_LOCK_WAIT_TIMEOUT)
                words_print(f->what, sizeof(f->what), "a backup or LOCK TABLES");
        return 0;
}

/* An account from before 1.2 may lack the privilege for this. Locks are then not waited for. */
static int list_locks(struct work *w, MYSQL *m, struct follow *f)
{
        char type[NAME_SIZE];

        if (sql_get(w, m,
                    "SELECT object_type FROM performance_schema.metadata_locks WHERE lock_status = 'GRANTED' AND"
                    " (lock_type = 'SHARED_NO_READ_WRITE' OR lock_type = 'SHARED' AND object_type IN ('GLOBAL', 'BACKUP LOCK'))",
                    type, sizeof(type)) < 0)
                w->error[0] = '\0';
        else if (type[0] != '\0')
                words_print(f->what, sizeof(f->what), "a backup or LOCK TABLES");
        return 0;
}

static int look(struct work *w, MYSQL *m, struct follow *f)
{
        f->what[0] = '\0';
        f->age = 0;
        TRY(look_at_clients(w, m, f));
        if (f->n > 0)
                return 0;
        return sql_dialect(m)->family == FAMILY_MARIADB ? try_backup(w, m, f) : list_locks(w, m, f);
}

/*
 * The journal skips the short statements that are seen beside a lock. The progress has a new figure each second, so the agent leaves the limits to this job.
 */
static void tell(struct follow *f, usec_t waited)
{
        if (strcmp(f->what, f->told) != 0 &&
            (f->n == 0 || f->age > 0 || f->followed[0].rows > LARGE_ROWS)) {
                work_log("info", "waiting for %s to end; clients are still served", f->what);
                memcpy(f->told, f->what, sizeof(f->told));
        }
        work_log("progress", "waiting for %s to end, after %" PRIu64 " s", f->what,
                 waited / USEC_PER_SEC);
}

static int refuse(struct work *w, const struct follow *f, const char *why)
{
        (void)work_fail(w, ERROR_REFUSAL_PREFIX "%s %s; let it finish or end it, and try again",
                        f->what, why);
        return -ECANCELED;
}

static bool rest(const struct work *w, usec_t waited)
{
        struct instant again = instant_after(clock_now(), waited < EAGER ? 0 : LOOK_INTERVAL);

        while (work_wait(w))
                if (instant_reached(again, clock_now()))
                        return true;
        return false;
}

static int follow(struct work *w, MYSQL *m, struct follow *f, struct under_way *u)
{
        /* Half, so that the reason is told before a deadline hides it. */
        usec_t timeout = usec_shorter(TIMEOUT, instant_until(w->order.deadline, f->began) / 2);

        for (u->took = 0;; u->took = instant_until(clock_now(), f->began)) {
                TRY(look(w, m, f));
                if (f->what[0] == '\0')
                        return 0;
                memcpy(u->what, f->what, sizeof(f->what));
                u->longest = usec_longer(u->longest, usec_longer(f->age, u->took));
                if (u->is_hurried && usec_longer(f->age, u->took) >= UNDER_WAY_LONG)
                        return refuse(w, f, "has begun at the last moment");
                if (u->took >= TELL_AFTER) {
                        /* Such commits serve nobody, and only a standby can end them. */
                        if (semi_sync_is_stuck(w, m)) {
                                u->took = 0;
                                return 0;
                        }
                        tell(f, u->took);
                }
                if (instant_until(clock_now(), f->advanced) >= timeout)
                        return refuse(w, f, "does not advance");
                if (!rest(w, u->took))
                        return refuse(w, f, "has not ended in time");
        }
}

int under_way_await(struct work *w, MYSQL *m, struct under_way *u)
{
        struct follow f = { .began = clock_now(), .advanced = clock_now() };
        int r;

        if (regcomp(&f.first_word, FIRST_WORD, REG_EXTENDED | REG_ICASE) != 0)
                return work_fail(w, "out of memory for a pattern");
        r = follow(w, m, &f, u);
        regfree(&f.first_word);
        return r;
}

/*
 * A killed statement holds up read_only until it is rolled back. Between its statements a transaction does not,
 * and is left to the next start, unless the server needs a clean shutdown. A commit is never killed: see clients.c.
 */
int under_way_roll_back(struct work *w, MYSQL *m, bool needs_shutdown)
{
        _cleanup_(freep) char *ids = NULL;
        _cleanup_(freep) char *left = NULL;

        TRY(sql_get_whole(
                w, m, &ids,
                "SELECT group_concat(id) FROM information_schema.processlist"
                " JOIN information_schema.innodb_trx ON trx_mysql_thread_id = id"
                " WHERE trx_rows_modified > %d AND (trx_tables_in_use > 0 OR %d) AND user <> 'system user'"
                " AND trx_state <> 'COMMITTING' AND coalesce(state, '') NOT RLIKE 'commit|semi-sync'",
                LARGE_ROWS, needs_shutdown));
        if (ids[0] == '\0' || semi_sync_is_stuck(w, m))
                return 0;
        work_log("warning",
                 "rolling back the large transaction of connection %s; clients are still served",
                 ids);
        TRY(clients_end_listed(
                w, m,
                work_text("SELECT id FROM information_schema.processlist WHERE id IN (%s)", ids)));
        while (rest(w, EAGER)) {
                TRY(sql_get_whole(w, m, &left,
                                  "SELECT sum(trx_rows_modified) FROM information_schema.innodb_trx"
                                  " WHERE trx_mysql_thread_id IN (%s)",
                                  ids));
                if (left[0] == '\0')
                        break;
                work_log("progress", "rolling back, %s rows left", left);
        }
        return 0;
}
