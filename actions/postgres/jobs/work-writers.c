/*
 * Lets the transactions finish that are writing when a planned change begins: the shutdown would
 * roll them back. One that idles or waits for a lock may never end, and is not waited for.
 */
#include <errno.h>

#include "actions/postgres/jobs/base/base.h"
#include "election/base/status/conditions.h"
#include "election/base/words.h"
#include "system/clock.h"

#define WAIT_MAX (3600 * USEC_PER_SEC)
#define TELL_INTERVAL USEC_PER_SEC

/* Describes the oldest one that began before $1. Of its statement, only the keywords are shown. */
static const char writer_sql[] =
        "SELECT format('process %s of %s has been writing for %s s (%s)', pid, usename,"
        "  extract(epoch FROM now() - xact_start)::int,"
        "  coalesce(substring(query FROM '^\\s*([A-Za-z]+(?: +[A-Za-z]+)?)'), 'a statement'))"
        " FROM pg_stat_activity"
        " WHERE backend_type = 'client backend' AND backend_xid IS NOT NULL"
        "  AND xact_start <= $1::timestamptz AND NOT starts_with(application_name, 'failoverd')"
        "  AND CASE state WHEN 'active'"
        "   THEN coalesce(wait_event_type <> 'Lock' AND wait_event <> 'SyncRep', true)"
        "   ELSE state_change > now() - interval '1 s' END"
        " ORDER BY xact_start LIMIT 1";

/* @ret is empty if there is none. */
static int find_writer(struct work *w, PGconn *conn, const char *since, char ret[static TEXT_SIZE])
{
        _cleanup_(PQclearp)
        PGresult *result = PQexecParams(conn, writer_sql, 1, NULL, &since, NULL, NULL, 0);

        if (PQresultStatus(result) != PGRES_TUPLES_OK)
                return work_fail(w, "%s", PQerrorMessage(conn));
        words_print(ret, TEXT_SIZE, "%s", PQntuples(result) > 0 ? PQgetvalue(result, 0, 0) : "");
        return 0;
}

int work_await_writers(struct work *w, PGconn *conn, usec_t *ret_took)
{
        struct instant began = clock_now(), tell_at = instant_after(began, TELL_INTERVAL / 2);
        char since[TEXT_SIZE], writer[TEXT_SIZE];

        TRY(work_ask(w, conn, "SELECT to_json(now()) #>> '{}'", since)); /* in any DateStyle */
        for (;;) {
                struct instant now = clock_now();

                TRY(find_writer(w, conn, since, writer));
                if (writer[0] == '\0')
                        break;
                if (instant_reached(tell_at, now)) {
                        work_log("progress", "%s; --force would roll it back", writer);
                        tell_at = instant_after(now, TELL_INTERVAL);
                }
                if (instant_until(now, began) >= WAIT_MAX || !work_wait(w)) {
                        (void)work_fail(w, ERROR_REFUSAL_PREFIX "%s", writer);
                        return -ECANCELED;
                }
        }
        *ret_took = instant_until(clock_now(), began);
        return 0;
}
