/*
 * Terminates the queries on a standby that block its promotion. Replay waits for readers that can still see
 * rows which it has to remove, and the promotion waits for replay. The oldest snapshots go first, and replay
 * gets another try after each batch, so that no more sessions end than necessary.
 */
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "actions/agent/cluster.h"
#include "actions/postgres/server.h"
#include "election/base/backoff.h"
#include "system/proc.h"

#define FIRST_LOOK (150 * USEC_PER_MSEC) /* most promotions are over by then */
#define PAUSE (20 * USEC_PER_MSEC)
#define PAUSE_MAX USEC_PER_SEC
#define QUERY_LIMIT (2 * USEC_PER_SEC)
#define END_LIMIT USEC_PER_SEC /* of a session that was told to end */

/*
 * Terminates the %u sessions with the oldest snapshots, and those that hold a lock which recovery wants. %s
 * is how long to wait for each, where the server can. The columns: whether recovery is blocked, how many were
 * terminated, the pid of the startup process, and their pids.
 */
static const char readers_sql[] =
        "WITH s AS MATERIALIZED (SELECT pid, wait_event AS event,"
        /* Version 19 has renamed this wait. */
        "  CASE wait_event WHEN 'BufferCleanup' THEN 'BufferPin' ELSE wait_event_type END AS type"
        "  FROM pg_stat_activity WHERE backend_type = 'startup'),"
        " old AS (SELECT a.pid FROM pg_stat_activity a, s"
        "  WHERE (s.event LIKE 'RecoveryConflict%%' OR s.type = 'BufferPin')"
        "  AND a.backend_type = 'client backend' AND a.backend_xmin IS NOT NULL"
        "  AND a.application_name <> 'failoverd'"
        "  ORDER BY age(a.backend_xmin) DESC FETCH FIRST %u ROWS WITH TIES),"
        " locks AS (SELECT h.pid FROM s JOIN pg_locks w ON w.pid = s.pid AND NOT w.granted"
        "  JOIN pg_locks h ON h.granted AND h.pid <> s.pid AND h.locktype = w.locktype"
        "  AND h.database IS NOT DISTINCT FROM w.database AND h.relation IS NOT DISTINCT FROM w.relation)"
        " SELECT (SELECT event LIKE 'RecoveryConflict%%' OR type IN ('BufferPin', 'Lock') FROM s),"
        "  count(pg_terminate_backend(pid%s)), (SELECT pid FROM s), string_agg(pid::text, ' ')"
        " FROM (SELECT pid FROM old UNION SELECT pid FROM locks) r";

/* Recovery sleeps for up to a second between two looks at who is in its way, and any signal wakes it. */
static void wake_recovery(struct agent *a)
{
        a->server->readers.naps = proc_naps(a->server->readers.recovery);
        watch_signal(a, SIGHUP);
}

/* Whether recovery has run since we woke it, so that its wait event is up to date. */
static bool has_looked_again(const struct agent *a)
{
        const struct readers *r = &a->server->readers;

        return r->naps == 0 || proc_naps(r->recovery) != r->naps;
}

static void note_ending(struct readers *r, const char *pids)
{
        char *next;

        r->ending_by = instant_after(clock_now(), END_LIMIT);
        for (r->n_ending = 0; *pids != '\0' && r->n_ending < READERS_AWAITED_MAX; pids = next)
                r->ending[r->n_ending++] = (pid_t)strtol(pids, &next, 10);
}

/*
 * Wakes recovery only when the terminated sessions are gone. Otherwise it would sleep again, and we would
 * terminate more.
 */
static void await_ending(struct agent *a, struct instant now)
{
        struct readers *r = &a->server->readers;

        while (r->n_ending > 0 &&
               (instant_reached(r->ending_by, now) || proc_start(r->ending[r->n_ending - 1]) == 0))
                r->n_ending--;
        if (r->n_ending == 0)
                wake_recovery(a);
}

static void on_ended(const PGresult *result, int error, const char *why, void *userdata)
{
        struct agent *a = userdata;
        struct readers *r = &a->server->readers;
        unsigned n = 0;

        r->is_asking = false;
        if (error < 0 && a->promoting)
                agent_log(a, "warning", "cannot find the sessions that may block the promotion: %s",
                          why);
        r->in_the_way = result && strcmp(PQgetvalue(result, 0, 0), "t") == 0;
        if (r->in_the_way) {
                n = (unsigned)strtoul(PQgetvalue(result, 0, 1), NULL, 10);
                r->recovery = (pid_t)atoi(PQgetvalue(result, 0, 2));
        }
        if (n > 0) {
                agent_log(
                        a, "warning",
                        "the promotion is waiting for sessions that read old rows: terminated %u of them",
                        n);
                r->max *= 2;
                r->pause = PAUSE;
        }
        if (r->in_the_way) {
                note_ending(r, PQgetvalue(result, 0, 3));
                await_ending(a, clock_now());
        }
        step_background_look(a);
}

void readers_begin_promotion(struct agent *a)
{
        a->server->readers = (struct readers){
                .is_asking = a->server->readers.is_asking,
                .max = 1,
                .pause = PAUSE,
                .at = instant_after(clock_now(), FIRST_LOOK),
        };
}

void readers_end(struct agent *a)
{
        struct instant now = clock_now();
        struct readers *r = &a->server->readers;
        char sql[sizeof(readers_sql) + 32];

        if (r->n_ending > 0)
                await_ending(a, now);
        if (!a->promoting || r->is_asking || r->n_ending > 0 || !instant_reached(r->at, now) ||
            !has_looked_again(a))
                return;
        session_ensure(a->server->background);
        if (!session_is_free(a->server->background))
                return;
        snprintf(sql, sizeof(sql), readers_sql, r->max,
                 a->settings.own->facts->terminate_waits ? ", 100" : "");
        r->is_asking = session_query(a->server->background, sql, QUERY_LIMIT, on_ended, a) == 0;
        r->at = instant_after(now, r->pause);
        r->pause = backoff_next(r->pause, PAUSE_MAX);
}
