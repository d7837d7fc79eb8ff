/*
 * Waits for the replay on the target of a switchover. If that stands still, the target is asked why.
 * A promotion ends a pause, a delay and the queries in the way, so a short backlog behind them costs
 * nothing. But one small record can take minutes, such as that of CREATE DATABASE, and a promotion
 * would wait for it.
 */
#include <stdlib.h>
#include <string.h>

#include "actions/agent/jobs/catch-up.h"
#include "actions/postgres/jobs/base/base.h"
#include "election/base/words.h"
#include "system/clock.h"

/* The master of a standby cluster is in recovery. */
#define END_SQL                                                                                    \
        "CASE WHEN pg_is_in_recovery() THEN pg_last_wal_replay_lsn() ELSE pg_current_wal_flush_lsn() END"

#define STANDS_STILL                                                                               \
        (250 * USEC_PER_MSEC) /* until the target is asked, and between two questions */
#define QUICK_REPLAY (UINT64_C(16) << 20) /* bytes */

/*
 * The members' account does not see what recovery waits for, but it sees locks and snapshots. The
 * columns: the position of replay, whether that is stopped on purpose, and the transaction that is
 * most likely in its way, as an id and in words.
 */
static const char standstill_sql[] =
        "SELECT pg_catalog.pg_last_wal_replay_lsn(), pg_catalog.pg_is_wal_replay_paused()"
        "  OR pg_catalog.current_setting('recovery_min_apply_delay') <> '0', r.*"
        " FROM (SELECT) one LEFT JOIN (SELECT l.virtualxid,"
        "  pg_catalog.format('process %s of %s', a.pid, a.usename)"
        "  FROM pg_catalog.pg_locks l JOIN pg_catalog.pg_stat_activity a USING (pid)"
        "  WHERE l.locktype = 'virtualxid' AND l.granted AND a.datid IS NOT NULL"
        "  AND a.pid <> pg_catalog.pg_backend_pid() AND a.application_name NOT LIKE 'failoverd%'"
        "  ORDER BY a.pid IN (SELECT pg_catalog.unnest(pg_catalog.pg_blocking_pids(pid))"
        "   FROM pg_catalog.pg_locks WHERE NOT granted AND mode = 'AccessExclusiveLock') DESC,"
        "  pg_catalog.age(a.backend_xmin) DESC NULLS LAST, a.pid LIMIT 1) r ON true";

struct target {
        PGconn *primary;
        char mark[TEXT_SIZE];
        uint64_t unapplied;
        struct instant ask_at;
        PGconn *conn; /* to the target, once it has been asked */
        bool is_mute; /* it cannot be asked, and is taken to be held */
        char replayed[LSN_SIZE], reader[NAME_SIZE]; /* in its last answer */
        bool is_held;
        char obstacle[TEXT_SIZE];
};

static int mark(struct work *w, void *userdata)
{
        struct target *t = userdata;

        return work_ask(w, t->primary, "SELECT " END_SQL, t->mark);
}

static int connect_to_target(struct work *w, PGconn **ret)
{
        for (size_t i = 0; i < w->settings->n_members; i++)
                if (strcmp(w->settings->members[i].name, w->order.details->target) == 0)
                        w->order.primary = w->settings->members[i];
        return source_connect(w, ret);
}

/* A transaction counts as the obstacle if it has outlasted a whole standstill. */
static void ask(struct work *w, struct target *t)
{
        _cleanup_(PQclearp) PGresult *result = NULL;
        const char *replayed, *reader;
        bool is_stopped, is_read;

        if (!t->is_mute && (t->conn || connect_to_target(w, &t->conn) == 0))
                result = PQexec(t->conn, standstill_sql);
        t->is_held = t->is_mute = PQresultStatus(result) != PGRES_TUPLES_OK;
        t->obstacle[0] = '\0';
        if (t->is_mute)
                return;
        replayed = PQgetvalue(result, 0, 0);
        reader = PQgetvalue(result, 0, 2);
        is_stopped = strcmp(PQgetvalue(result, 0, 1), "t") == 0;
        is_read = reader[0] && strcmp(reader, t->reader) == 0 && strcmp(replayed, t->replayed) == 0;
        t->is_held = is_stopped || is_read;
        if (is_stopped)
                words_print(t->obstacle, TEXT_SIZE, "its replay is paused or delayed");
        else if (is_read)
                words_print(t->obstacle, TEXT_SIZE, "a query holds it up (%s)",
                            PQgetvalue(result, 0, 3));
        words_print(t->replayed, sizeof(t->replayed), "%s", replayed);
        words_print(t->reader, sizeof(t->reader), "%s", reader);
}

static void look_for_standstill(struct work *w, struct target *t, uint64_t unapplied)
{
        if (unapplied != t->unapplied) {
                t->unapplied = unapplied;
                t->is_held = false;
                t->obstacle[0] = '\0';
        } else if (instant_reached(t->ask_at, clock_now())) {
                ask(w, t);
        } else {
                return;
        }
        t->ask_at = instant_after(clock_now(), STANDS_STILL);
}

/* A standby tells of its replay only when it receives something, or has nothing left to replay. */
static int measure(struct work *w, void *userdata, struct backlog *ret)
{
        static const char sql[] =
                "SELECT greatest($1::pg_lsn - max(flush_lsn), 0), greatest($1::pg_lsn - max(replay_lsn), 0),"
                " greatest(" END_SQL " - max(replay_lsn), 0), max(replay_lsn)"
                " FROM pg_stat_replication WHERE application_name = $2";
        struct target *t = userdata;
        const char *const values[] = { t->mark, w->order.details->target };
        _cleanup_(PQclearp)
        PGresult *result = PQexecParams(t->primary, sql, 2, NULL, values, NULL, NULL, 0);

        if (PQresultStatus(result) != PGRES_TUPLES_OK)
                return work_fail(w, "%s", PQerrorMessage(t->primary));
        if (PQgetisnull(result, 0, 3)) { /* it is not connected */
                *ret = (struct backlog){ .unreceived = UINT64_MAX, .whole = UINT64_MAX };
                return 0;
        }
        ret->unreceived = strtoull(PQgetvalue(result, 0, 0), NULL, 10);
        ret->unapplied = strtoull(PQgetvalue(result, 0, 1), NULL, 10);
        ret->whole = strtoull(PQgetvalue(result, 0, 2), NULL, 10);
        if (ret->unapplied == 0 || w->order.is_forced)
                return 0;
        look_for_standstill(w, t, ret->unapplied);
        ret->is_held = t->is_held && ret->whole <= QUICK_REPLAY;
        ret->obstacle = t->obstacle[0] ? t->obstacle : NULL;
        return 0;
}

int work_await_target(struct work *w, PGconn *conn, usec_t *ret_took)
{
        struct target t = { .primary = conn };
        const struct catch_up how = {
                .target = w->order.details->target, .userdata = &t, .mark = mark, .measure = measure
        };
        int r = catch_up_await(w, &how, ret_took);

        if (t.is_held)
                *ret_took = 0; /* another round would only find the same */
        PQfinishp(&t.conn);
        return r;
}
