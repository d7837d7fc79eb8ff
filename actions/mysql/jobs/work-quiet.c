/* Before a planned end: the server stops writing, and its standbys get all that it has written. */
#include <errno.h>
#include <mysqld_error.h>
#include <stdio.h>
#include <string.h>

#include "actions/mysql/jobs/base/base.h"
#include "actions/mysql/jobs/data/data.h"
#include "actions/mysql/jobs/jobs.h"
#include "election/base/cleanup.h"
#include "election/base/words.h"
#include "system/clock.h"

enum {
        ANSWER_SECONDS = 3, /* for each statement, of which one may go to waiting for a lock */
};

#define STILL_LIMIT USEC_PER_SEC /* for killed sessions to end */
#define RESTART_SEND_LIMIT USEC_PER_SEC
#define RETURN_LIMIT (100 * USEC_PER_MSEC)

/* --- No more writes */

/*
 * Running statements and locks block read_only, so each try first disconnects more clients. KILL QUERY is
 * never used: it would end a commit's wait for a standby, and the client would be told of success.
 */
static int set_read_only(struct work *w, MYSQL *m)
{
        static int (*const ladder[])(struct work *, MYSQL *) = { clients_end_softly, clients_end,
                                                                 clients_end_all, NULL };
        int r = sql_run(w, m, "SET SESSION lock_wait_timeout = 1");

        for (size_t rung = 0; r == 0; rung++) {
                r = sql_run(w, m, "SET GLOBAL read_only = ON");
                if (r == 0 || mysql_errno(m) != ER_LOCK_WAIT_TIMEOUT || !ladder[rung])
                        break;
                if (semi_sync_is_stuck(w, m))
                        return work_fail(w, "commits wait for a standby that does not answer");
                r = ladder[rung](w, m);
        }
        return r;
}

/* Stops the administrator's replication channels, which write in spite of read_only. */
static int stop_channels(struct work *w, MYSQL *m)
{
        struct replica here;

        TRY(replica_read(w, m, &here));
        return here.others_run ? sql_run(w, m, "%s", sql_dialect(m)->stop_channels) : 0;
}

static int close_to_writes(struct work *w, MYSQL *m)
{
        TRY(set_read_only(w, m));
        TRY(clients_end(w, m));
        /* One of our own jobs may be writing too. */
        TRY(clients_end_listed(
                w, m,
                "SELECT id FROM information_schema.innodb_trx JOIN information_schema.processlist"
                " ON id = trx_mysql_thread_id WHERE trx_rows_modified > 0 AND user <> 'system user'"));
        /* Only in a switchover: a server that has lost the lease must write nothing more. */
        if (w->order.details->has_target && events_note(w, m) < 0)
                work_log("warning", "cannot record which events are enabled: %s", w->error);
        return sql_run(w, m, "%s", sql_dialect(m)->close);
}

/*
 * A running transaction may still commit after read_only and after its KILL. So @ret is final only when those
 * connections are gone and two readings agree; otherwise -ETIMEDOUT.
 */
static int await_still(struct work *w, MYSQL *m, struct gtid_set *ret)
{
        struct instant late = instant_after(clock_now(), STILL_LIMIT);

        TRY(replica_get_written(w, m, "the local server", ret));
        while (work_wait(w) && !instant_reached(late, clock_now())) {
                uint64_t before = gtid_count(ret);
                char ending[8];

                TRY(sql_get(
                        w, m,
                        "SELECT count(*) FROM information_schema.processlist WHERE command = 'Killed'",
                        ending, sizeof(ending)));
                TRY(replica_get_written(w, m, "the local server", ret));
                if (gtid_count(ret) != before)
                        TRY(clients_end_all(w, m));
                else if (strcmp(ending, "0") == 0)
                        return 0;
        }
        return -ETIMEDOUT;
}

/* --- The standbys have everything */

/*
 * Waits until this server reports that it has sent its whole log: to the target, or else to all members. Other
 * readers go on from their position later. So do the members after a restart, which clients are waiting for.
 */
static int await_sent(struct work *w, MYSQL *m)
{
        const struct details *d = w->order.details;
        struct instant late = d->before_restart ? instant_after(clock_now(), RESTART_SEND_LIMIT)
                                                : INSTANT_FOREVER;
        char sql[512], behind[8];
        int r;

        words_print(
                sql, sizeof(sql),
                "SELECT count(*) FROM information_schema.processlist"
                " WHERE command LIKE 'Binlog Dump%%' AND state NOT LIKE '%s%%' AND NOT " ENDS_DUMP
                " AND user = '%s' AND host LIKE '%s%s%%'",
                sql_dialect(m)->all_sent, w->settings->replication_user, d->target.address,
                d->has_target ? ":" : "");
        while ((r = sql_get(w, m, sql, behind, sizeof(behind))) == 0 && strcmp(behind, "0") != 0 &&
               !instant_reached(late, clock_now()))
                if (!work_wait(w))
                        return work_fail(
                                w, "the standbys have not received the remaining transactions");
        return r;
}

int work_await_sent(struct work *w)
{
        _cleanup_(sql_closep) MYSQL *m = NULL;

        TRY(sql_connect_here_within(w, ANSWER_SECONDS, &m));
        return await_sent(w, m);
}

/* Waits until the target itself reports the transactions: what was sent can be lost with the connection. */
static void await_received(struct work *w, MYSQL *there, const struct gtid_set *written)
{
        struct survey_answer target;

        while (survey_server(w, there, &target) == 0 && target.receives &&
               !survey_has_reached(&target.received, written) && work_wait(w))
                ;
}

/* --- A short end */

int work_disconnect_standbys(struct work *w)
{
        _cleanup_(sql_closep) MYSQL *m = NULL;

        TRY(sql_connect_here_within(w, ANSWER_SECONDS, &m));
        return clients_end_standbys(w, m);
}

/* A shutdown would wait for each reader of the log that is behind, for as long as it takes nothing. */
static int end_late_readers(struct work *w, MYSQL *m)
{
        return clients_end_listed(
                w, m,
                work_text("SELECT id FROM information_schema.processlist"
                          " WHERE command LIKE 'Binlog Dump%%' AND state NOT LIKE '%s%%'",
                          sql_dialect(m)->all_sent));
}

int work_end_late_readers(struct work *w)
{
        _cleanup_(sql_closep) MYSQL *m = NULL;

        TRY(sql_connect_here_within(w, ANSWER_SECONDS, &m));
        return end_late_readers(w, m);
}

/* Standbys try to come back at once, and then each second: the shutdown begins in between. */
static int turn_away(struct work *w, MYSQL *m)
{
        struct instant back = instant_after(clock_now(), RETURN_LIMIT);
        int r;

        r = sql_run(w, m, "%s", sql_dialect(m)->turn_away);
        if (r == 0)
                r = clients_end_standbys(w, m);
        while (r == 0 && !instant_reached(back, clock_now()) && work_wait(w))
                ;
        return r;
}

/* Whether all sessions that are still ending are rolling back, and so will commit nothing. */
static bool only_rolls_back(struct work *w, MYSQL *m)
{
        char answer[8];

        return sql_get(w, m,
                       "SELECT count(*) > 0 AND count(*) = count(trx_id) FROM information_schema.processlist"
                       " LEFT JOIN information_schema.innodb_trx ON trx_mysql_thread_id = id AND trx_state = 'ROLLING BACK'"
                       " WHERE command = 'Killed'",
                       answer, sizeof(answer)) == 0 &&
               strcmp(answer, "1") == 0;
}

/* MariaDB's read_only does not stop administrators. This lock does, while the session lasts. */
static bool block_commits(struct work *w, MYSQL *m)
{
        return sql_run(w, m, "BACKUP STAGE START") == 0 &&
               sql_run(w, m, "BACKUP STAGE BLOCK_COMMIT") == 0;
}

/*
 * Once its logs are on the disk, the server can be killed, and the next master need not wait for
 * its shutdown. The last statement keeps this session and its lock until then.
 */
static bool flush(struct work *w, MYSQL *m)
{
        static const char linger[] = "DO sleep(5)";
        const char *turn_away_sql = sql_dialect(m)->turn_away;

        return sql_run(w, m, "FLUSH LOCAL ENGINE LOGS, BINARY LOGS") == 0 &&
               (turn_away_sql ? sql_run(w, m, "%s", turn_away_sql) == 0 : block_commits(w, m)) &&
               replica_get_written(w, m, "the local server", &w->found->gtids) == 0 &&
               mysql_send_query(m, linger, strlen(linger)) == 0;
}

/*
 * Whether to kill the server instead of shutting it down. A shutdown waits for a rollback, which can take
 * hours. MySQL's also takes up to three seconds in any case, but that alone does not justify showing a crash
 * to a service manager.
 */
static bool is_kill_better(struct work *w, MYSQL *m, bool is_still)
{
        const struct settings *s = w->settings;
        char tables[HAZARDS_LIST_SIZE];
        bool is_slow = is_still ? sql_dialect(m)->turn_away && s->start_command.n == 0 &&
                                          s->stop_command.n == 0
                                : only_rolls_back(w, m);

        return is_slow && w->order.details->has_target && !hazards_find_tables(s->data_dir, tables);
}

static int shorten_end(struct work *w, MYSQL *m, bool is_still)
{
        /* Skips flushing pages; the next start replays the redo log instead. This needs SUPER, and may fail. */
        (void)mysql_query(m, "SET GLOBAL innodb_fast_shutdown = 2");
        w->found->is_flushed = is_kill_better(w, m, is_still) && flush(w, m);
        /* MariaDB closes its binary log first, and then needs it if it is killed; see mend_half_shutdown(). */
        if (!w->found->is_flushed)
                (void)mysql_query(m, "FLUSH LOCAL ENGINE LOGS");
        if (w->found->is_flushed)
                return 0;
        return sql_dialect(m)->turn_away ? turn_away(w, m) : end_late_readers(w, m);
}

int work_quiet(struct work *w)
{
        const struct details *details = w->order.details;
        _cleanup_(sql_closep) MYSQL *m = NULL;
        _cleanup_(sql_closep) MYSQL *there = NULL;
        struct gtid_set written = { 0 };
        bool is_still;
        int r;

        TRY(sql_connect_here_within(w, ANSWER_SECONDS, &m));
        r = close_to_writes(w, m);
        w->found->stays_open = r < 0;
        if (r == 0)
                r = stop_channels(w, m);
        if (r < 0)
                return r;
        is_still = await_still(w, m, &written) == 0;
        r = await_sent(w, m);
        if (r == 0 && details->has_target && sql_connect_member(w, &details->target, &there) == 0)
                await_received(w, there, &written);
        return r < 0 ? r : shorten_end(w, m, is_still);
}
