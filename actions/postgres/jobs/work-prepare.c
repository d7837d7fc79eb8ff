/*
 * The slow part of a planned shutdown, while clients are still served. The shutdown has to write and
 * sync all that was changed since the last checkpoint began, and a long checkpoint leaves much. So
 * checkpoints follow each other until one is short, or they get no shorter. One long checkpoint does not
 * show that: the disk may have been busy for a moment.
 */
#include "actions/postgres/jobs/base/base.h"
#include "system/clock.h"

#define SHORT (50 * USEC_PER_MSEC)
#define LONG (500 * USEC_PER_MSEC)

enum {
        CHECKPOINTS_MAX = 16,
        SETBACKS_MAX = 3,
        WRITER_ROUNDS = 2, /* on a busy server, some transaction is always running */
};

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

static int flush_and_catch_up(struct work *w, PGconn *conn)
{
        usec_t before = USEC_INFINITY;
        unsigned setbacks = 0;

        for (unsigned number = 1; number <= CHECKPOINTS_MAX; number++) {
                usec_t took = 0, waited = 0;

                TRY(checkpoint(w, conn, number, &took));
                if (w->order.details->target[0] != '\0')
                        TRY(work_await_target(w, conn, &waited));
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

int work_prepare(struct work *w)
{
        _cleanup_(PQfinishp) PGconn *conn = NULL;

        TRY(work_connect_locally(w, NULL, NULL, &conn));
        if (w->order.is_forced || w->order.is_for_stop)
                return flush_and_catch_up(w, conn);
        for (unsigned round = 0; round < WRITER_ROUNDS; round++) {
                usec_t waited = 0;

                TRY(work_await_writers(w, conn, &waited));
                if (round > 0 && waited <= LONG)
                        break;
                TRY(flush_and_catch_up(w, conn));
        }
        return 0;
}
