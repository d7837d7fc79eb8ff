/*
 * The slow part of a planned shutdown, while clients are still served. The shutdown has to write and
 * sync all that was changed since the last checkpoint began, and a long checkpoint leaves much. So
 * checkpoints follow each other until one is short, or they get no shorter. One long checkpoint does not
 * show that: the disk may have been busy for a moment.
 */
#include <stdlib.h>

#include "actions/agent/jobs/catch-up.h"
#include "actions/postgres/jobs/base/base.h"
#include "system/clock.h"

/* The master of a standby cluster is in recovery. */
#define END_SQL                                                                                    \
        "CASE WHEN pg_is_in_recovery() THEN pg_last_wal_replay_lsn() ELSE pg_current_wal_flush_lsn() END"

#define SHORT (50 * USEC_PER_MSEC)
#define LONG (500 * USEC_PER_MSEC)
#define STANDS_STILL (500 * USEC_PER_MSEC)
#define QUICK_REPLAY (UINT64_C(16) << 20) /* bytes */

enum { CHECKPOINTS_MAX = 16, SETBACKS_MAX = 3 };

/* The primary's view of the target. */
struct sender {
        PGconn *conn;
        char mark[TEXT_SIZE];
        uint64_t unapplied;
        struct instant moved; /* when that last changed */
};

static int mark(struct work *w, void *userdata)
{
        struct sender *s = userdata;

        return work_ask(w, s->conn, "SELECT " END_SQL, s->mark);
}

/* A standby tells of its replay only when it receives something, or has nothing left to replay. */
static int measure(struct work *w, void *userdata, struct backlog *ret)
{
        static const char sql[] =
                "SELECT greatest($1::pg_lsn - max(flush_lsn), 0), greatest($1::pg_lsn - max(replay_lsn), 0),"
                " greatest(" END_SQL " - max(replay_lsn), 0), max(replay_lsn)"
                " FROM pg_stat_replication WHERE application_name = $2";
        struct sender *s = userdata;
        const char *const values[] = { s->mark, w->order.details->target };
        _cleanup_(PQclearp)
        PGresult *result = PQexecParams(s->conn, sql, 2, NULL, values, NULL, NULL, 0);

        if (PQresultStatus(result) != PGRES_TUPLES_OK)
                return work_fail(w, "%s", PQerrorMessage(s->conn));
        if (PQgetisnull(result, 0, 3)) { /* it is not connected */
                *ret = (struct backlog){ .unreceived = UINT64_MAX, .whole = UINT64_MAX };
                return 0;
        }
        ret->unreceived = strtoull(PQgetvalue(result, 0, 0), NULL, 10);
        ret->unapplied = strtoull(PQgetvalue(result, 0, 1), NULL, 10);
        ret->whole = strtoull(PQgetvalue(result, 0, 2), NULL, 10);
        if (ret->unapplied != s->unapplied)
                s->moved = clock_now();
        s->unapplied = ret->unapplied;
        ret->is_held = ret->whole <= QUICK_REPLAY &&
                       instant_until(clock_now(), s->moved) >= STANDS_STILL;
        return 0;
}

static int checkpoint(struct work *w, PGconn *conn, unsigned number, usec_t *ret_took)
{
        struct instant begun = clock_now();
        _cleanup_(PQclearp) PGresult *result = NULL;

        work_log("progress", "writing dirty pages, checkpoint %u", number);
        result = PQexec(conn, "CHECKPOINT");
        *ret_took = instant_until(clock_now(), begun);
        return PQresultStatus(result) == PGRES_COMMAND_OK
                       ? 0
                       : work_fail(w, "the server reports: %s", PQerrorMessage(conn));
}

int work_prepare(struct work *w)
{
        _cleanup_(PQfinishp) PGconn *conn = NULL;
        struct sender sender = { 0 };
        const struct catch_up target = { .target = w->order.details->target,
                                         .userdata = &sender,
                                         .mark = mark,
                                         .measure = measure };
        usec_t before = USEC_INFINITY;
        unsigned setbacks = 0;

        TRY(work_connect_locally(w, NULL, NULL, &conn));
        sender.conn = conn;
        for (unsigned number = 1; number <= CHECKPOINTS_MAX; number++) {
                usec_t took = 0, waited = 0;

                TRY(checkpoint(w, conn, number, &took));
                if (target.target[0] != '\0')
                        TRY(catch_up_await(w, &target, &waited));
                /* After a longer wait for the target, there is more to write again. */
                if (took + waited <= SHORT)
                        break;
                if (took >= before - before / 8 && waited <= took &&
                    (took < LONG || ++setbacks == SETBACKS_MAX))
                        break;
                before = waited > took ? USEC_INFINITY : took;
        }
        return 0;
}
