/*
 * The test commit. A commit waits for the disk and for standbys only if its transaction has
 * written WAL, so this one locks a catalog row that nobody changes. That leaves no data, and unlike
 * a logical message it does not reach subscribers.
 *
 * Commits of clients prove nothing here: the server does not tell which of them have waited for a
 * standby.
 */
#include <poll.h>
#include <stdio.h>
#include <string.h>

#include "actions/postgres/jobs/base/base.h"
#include "election/base/cleanup.h"
#include "system/clock.h"

#define COMMIT_LIMIT (3 * USEC_PER_SEC) /* until then it is only slow */
#define NEXT_XID "txid_snapshot_xmax(txid_current_snapshot())"
#define HAS_ARCHIVE_TIMEOUT                                                                        \
        "(current_setting('archive_mode') <> 'off' AND current_setting('archive_timeout') <> '0')"

/* Below this max_loss, the WAL of test commits could be what keeps a standby from being promoted. */
enum { MAX_LOSS_MIN = 1024 * 1024 };

/* formats/waldump.c recognizes the transaction by its lock. */
#define COMMIT_SQL(row)                                                                                    \
        "BEGIN ISOLATION LEVEL READ COMMITTED, READ WRITE; SET LOCAL application_name = '" WORK_PROBE_NAME \
        "';"                                                                                               \
        " SET LOCAL lock_timeout = 0; SELECT FROM pg_am WHERE amname = '" row                              \
        "' FOR KEY SHARE; COMMIT"

static const char waiting_sql[] =
        "SELECT wait_event_type, wait_event, current_setting('synchronous_standby_names'),"
        " (SELECT count(*) FROM pg_stat_replication WHERE sync_priority > 0 AND state = 'streaming')"
        " FROM pg_stat_activity WHERE application_name = '" WORK_PROBE_NAME "'"
        " AND usename = current_user AND pid <> pg_backend_pid()"
        " AND wait_event_type IS DISTINCT FROM 'Client'";

enum column {
        COLUMN_NEXT_XID,
        COLUMN_CONDITIONS,
        /*
         * With archive_timeout, any write costs a whole WAL file. And WAL that an absent standby
         * lacks counts against max_loss.
         */
        COLUMN_WRITES_ARE_COSTLY,
        COLUMN_IS_READ_ONLY,
};

/*
 * An idle standby replies every 10 s, but with the time of its own clock, so one that has all WAL
 * counts too. With archive_timeout, the number of standbys is no reason for a commit: it would put
 * one that has just left a whole WAL file behind.
 */
static const char state_sql[] =
        "SELECT " NEXT_XID
        ", hashtextextended(concat_ws(' ', n_sync, current_setting('synchronous_commit'),"
        "  CASE WHEN NOT " HAS_ARCHIVE_TIMEOUT " THEN n END,"
        "  current_setting('synchronous_standby_names')), 0),"
        " n + 1 < %zu OR " HAS_ARCHIVE_TIMEOUT ","
        " (SELECT setting = 'on' AND source = 'configuration file' FROM pg_settings"
        "  WHERE name = 'default_transaction_read_only')"
        " FROM (SELECT count(*) FILTER (WHERE replies OR flush_lsn >= sent_lsn) AS n,"
        "  count(*) FILTER (WHERE replies AND sync_priority > 0) AS n_sync"
        "  FROM (SELECT *, reply_time > now() - interval '12 s' AS replies FROM pg_stat_replication) r"
        "  WHERE state = 'streaming') standbys";

/* Fails the job if a test commit is under way, and notes what it waits for. */
static int find_waiting(struct work *w, PGconn *conn)
{
        _cleanup_(PQclearp) PGresult *result = PQexec(conn, waiting_sql);
        enum commit_wait *wait = &w->proofs[PROOF_COMMIT].wait;
        const char *type, *event;

        if (PQresultStatus(result) != PGRES_TUPLES_OK)
                return work_fail(w, "%s", PQerrorMessage(conn));
        if (PQntuples(result) == 0)
                return 0;
        type = PQgetvalue(result, 0, 0);
        event = PQgetvalue(result, 0, 1);
        if (strcmp(event, "SyncRep") == 0) {
                *wait = COMMIT_WAIT_STANDBY;
                return work_fail(
                        w, "synchronous_standby_names is '%.90s'; matching standbys connected: %s",
                        PQgetvalue(result, 0, 2), PQgetvalue(result, 0, 3));
        }
        if (strcmp(type, "IO") == 0 || strncmp(event, "WAL", strlen("WAL")) == 0)
                *wait = COMMIT_WAIT_DISK;
        else
                *wait = strcmp(type, "Lock") == 0 ? COMMIT_WAIT_LOCK : COMMIT_WAIT_UNKNOWN;
        return work_fail(w, "a test commit does not return (wait event: %s)",
                         *event ? event : "none");
}

static bool await_result(PGconn *conn, struct instant late)
{
        struct pollfd fd = { .fd = PQsocket(conn), .events = POLLIN };

        while (PQconsumeInput(conn) && PQisBusy(conn)) {
                usec_t left = instant_until(late, clock_now());

                if (left == 0)
                        return false;
                (void)poll(&fd, 1, (int)(left / USEC_PER_MSEC) + 1); /* the loop looks again */
        }
        return true;
}

/* If its wait for a standby is cancelled, a commit succeeds with only a warning. */
static void on_notice(void *userdata, const PGresult *notice)
{
        const char *function = PQresultErrorField(notice, PG_DIAG_SOURCE_FUNCTION);
        struct proof *proof = userdata;

        if (function && strcmp(function, "SyncRepWaitForLSN") == 0)
                proof->wait = COMMIT_WAIT_STANDBY;
}

/*
 * A commit that hangs is left to the server: to cancel it would only write another one next time.
 * Later runs find it there, so there is never a second one.
 */
static int commit(struct work *w, PGconn *conn)
{
        struct instant late = instant_after(clock_now(), COMMIT_LIMIT);
        struct proof *proof = &w->proofs[PROOF_COMMIT];

        (void)PQsetNoticeReceiver(conn, on_notice, proof); /* returns the previous one */
        if (!PQsendQuery(conn, w->order.details->tells_of_change ? COMMIT_SQL(WORK_CHANGE_ROW)
                                                                 : COMMIT_SQL("heap")))
                return work_fail(w, "%s", PQerrorMessage(conn));
        for (;;) {
                _cleanup_(PQclearp) PGresult *result = NULL;

                if (!await_result(conn, late)) {
                        _cleanup_(PQfinishp) PGconn *other = NULL;

                        TRY(work_connect_locally(w, NULL, NULL, &other));
                        TRY(find_waiting(w, other));
                }
                result = PQgetResult(conn);
                if (proof->wait == COMMIT_WAIT_STANDBY)
                        return work_fail(w, "a test commit waited until it was cancelled");
                if (!result)
                        return 0;
                if (PQresultStatus(result) == PGRES_FATAL_ERROR)
                        return work_fail(w, "%s", PQresultErrorMessage(result));
        }
}

static bool is_true(const PGresult *state, enum column column)
{
        return strcmp(PQgetvalue(state, 0, (int)column), "t") == 0;
}

static bool is_idle(const PGresult *state, const struct idle_mark *mark)
{
        return strcmp(PQgetvalue(state, 0, COLUMN_NEXT_XID), mark->next_xid) == 0 &&
               strcmp(PQgetvalue(state, 0, COLUMN_CONDITIONS), mark->conditions) == 0;
}

/* Saves the conditions from before the commit, since only those are proved to allow one. */
static int mark_idle(struct work *w, PGconn *conn, const PGresult *state)
{
        struct idle_mark *mark = &w->found->idle;
        char next_xid[TEXT_SIZE] = "";

        if (is_true(state, COLUMN_WRITES_ARE_COSTLY))
                TRY(work_ask(w, conn, "SELECT " NEXT_XID, next_xid));
        snprintf(mark->next_xid, sizeof(mark->next_xid), "%.20s", next_xid);
        snprintf(mark->conditions, sizeof(mark->conditions), "%s",
                 PQgetvalue(state, 0, COLUMN_CONDITIONS));
        return 0;
}

static bool may_write(const struct work *w)
{
        return w->settings->max_loss >= MAX_LOSS_MIN;
}

static int probe(struct work *w, const char **ret_text)
{
        _cleanup_(PQfinishp) PGconn *conn = NULL;
        _cleanup_(PQclearp) PGresult *state = NULL;
        char sql[sizeof(state_sql) + 24];

        TRY(work_connect_as_probe(w, &conn));
        if (!w->order.is_routine)
                TRY(find_waiting(w, conn));
        snprintf(sql, sizeof(sql), state_sql, w->settings->n_members);
        state = PQexec(conn, sql);
        if (PQresultStatus(state) != PGRES_TUPLES_OK)
                return work_fail(w, "%s", PQerrorMessage(conn));
        if (is_true(state, COLUMN_IS_READ_ONLY))
                return work_fail(w, "default_transaction_read_only is on in its configuration");

        if (!may_write(w)) {
                *ret_text = "max_loss is below 1 MiB, so a test commit could prevent a failover";
                return 0;
        }
        if (is_true(state, COLUMN_WRITES_ARE_COSTLY) && is_idle(state, &w->order.details->idle)) {
                w->found->idle = w->order.details->idle;
                *ret_text = "the database has been idle since the last test commit completed";
                return 0;
        }
        TRY(commit(w, conn));
        *ret_text = "a test commit completed";
        return mark_idle(w, conn, state);
}

int work_probe_commit(struct work *w)
{
        const char *text = "";
        int r = probe(w, &text);

        work_prove(w, PROOF_COMMIT, r, text);
        if (r == 0 && !may_write(w))
                w->proofs[PROOF_COMMIT].state = PROOF_UNPROVED;
        return 0;
}
