/*
 * Breaks a deadlock of synchronous replication. Commits that wait for a standby keep their
 * connections and locks, even after their clients leave. The standby then cannot connect or be cloned, and
 * they wait for ever.
 *
 * This task raises max_connections for the standby. If a clone is blocked, it disconnects all clients and
 * only then releases their commits, so that no client is told of a commit that no standby has. It also frees
 * a dump thread that hangs before it has told the standby that it needs a clone.
 */
#include "actions/mysql/tasks/tasks.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "actions/mysql/base/base.h"
#include "actions/mysql/jobs/base/base.h"
#include "actions/mysql/server.h"
#include "election/base/cleanup.h"

enum {
        ROOM = 24, /* connections; a copy of MySQL takes up to 16 */
        GROWTH_MAX = 4, /* times as many as the administrator allows */
        SQL_SIZE = 512,
        BLIND_ROUNDS =
                30, /* every so many rounds a clone counts as blocked: readers' traffic can hide that */
        TRICKLE = 256 * 1024, /* bytes in an interval; with less traffic, no clone is advancing */
};

#define INTERVAL USEC_PER_SEC
#define PROCESSES "information_schema.processlist"
#define BLOCK_WRITES "FLUSH TABLES WITH READ LOCK"
#define AWAITS_ACK "state LIKE '%semi-sync ACK%'"

static int get_number(struct work *w, MYSQL *m, const char *sql, unsigned long *ret)
{
        char text[24] = "";
        int r = sql_get(w, m, sql, text, sizeof(text));

        *ret = strtoul(text, NULL, 10);
        return r;
}

/* --- Connections */

/*
 * Raises max_connections, but only once another member's server runs. Until then, clients would take the new
 * ones.
 */
static int make_room(struct work *w, MYSQL *m)
{
        unsigned long *usual = &w->found->max_connections, max, used;
        struct survey_answer others[MEMBERS_MAX];
        int r;

        r = get_number(w, m, "SELECT @@global.max_connections", &max);
        if (r == 0)
                r = get_number(w, m, "SELECT count(*) FROM " PROCESSES, &used);
        if (r != 0 || used + ROOM / 2 <= max || (*usual > 0 && used > *usual * GROWTH_MAX) ||
            survey_members(w, "", 2 * w->settings->health_timeout, others) == 0)
                return r;
        if (*usual == 0) {
                work_log("warning", "waiting commits occupy all connections: "
                                    "raising max_connections until a standby has connected");
                *usual = max;
        }
        return sql_run(w, m, "SET GLOBAL max_connections = %lu", used + ROOM);
}

static int restore(struct work *w)
{
        _cleanup_(sql_closep) MYSQL *m = NULL;

        TRY(sql_connect_here(w, &m));
        return sql_run(w, m, "SET GLOBAL max_connections = %lu", w->order.details->max_connections);
}

/* --- Copies */

/* Counts blocked clones of MariaDB. They begin with a commit and end with a lock on commits, and both can hang. */
static int count_held_backups(struct work *w, MYSQL *m, unsigned long *ret)
{
        char sql[SQL_SIZE];

        snprintf(sql, sizeof(sql),
                 "SELECT count(*) FROM " PROCESSES " WHERE user IN ('%s', '%s') AND time >= 1"
                 " AND info RLIKE '^(BACKUP STAGE|(REPLACE INTO|UPDATE|DELETE FROM) " TABLE_COPIES
                 ")'",
                 w->settings->user, w->settings->replication_user);
        return get_number(w, m, sql, ret);
}

/*
 * Counts blocked clones of MySQL. They wait for running commits at their end, which shows only as a lack of
 * traffic.
 */
static int count_held_clones(struct work *w, MYSQL *m, unsigned long *ret)
{
        static const char sent[] = "SELECT variable_value FROM performance_schema.global_status"
                                   " WHERE variable_name = 'Bytes_sent'";
        struct instant then = instant_after(clock_now(), INTERVAL);
        unsigned long before = 0, after = 0;
        int r;

        TRY(get_number(w, m, "SELECT count(*) FROM " PROCESSES " WHERE command = 'clone'", ret));
        if (*ret == 0)
                return 0;
        r = get_number(w, m, sent, &before);
        while (r == 0 && !instant_reached(then, clock_now()) && work_wait(w))
                ;
        if (r == 0)
                r = get_number(w, m, sent, &after);
        if (after - before > TRICKLE && !w->order.details->is_overdue)
                *ret = 0;
        return r;
}

/* A lock on all tables holds new writes back from when it is asked for. */
static int hold_writes_back(struct work *w, MYSQL *m, MYSQL *gate)
{
        static const char lock[] = BLOCK_WRITES;
        unsigned long n;
        char sql[SQL_SIZE];
        int r;

        snprintf(sql, sizeof(sql),
                 "SELECT count(*) FROM " PROCESSES " WHERE id = %lu AND state LIKE 'Waiting%%'",
                 mysql_thread_id(gate));
        if (mysql_send_query(gate, lock, strlen(lock)) != 0)
                return work_fail(w, "cannot block writes: %s", mysql_error(gate));
        while ((r = get_number(w, m, sql, &n)) == 0 && n == 0)
                if (!semi_sync_is_stuck(w, m) || !work_wait(w))
                        return work_fail(w, "commits are no longer waiting");
        return r;
}

/* Each session is killed only once. The clone's own is among them, and a second KILL could hit its next statement. */
static void interrupt_wait(struct work *w, MYSQL *m)
{
        unsigned long id;

        if (get_number(w, m,
                       "SELECT id FROM " PROCESSES " WHERE " AWAITS_ACK " AND command <> 'Killed'",
                       &id) == 0 &&
            id != 0)
                (void)sql_run(w, m, "KILL QUERY %lu", id); /* it may have ended */
}

/*
 * Releases waiting commits until no killed session is left. Such a session could lead the next commit group,
 * which would then skip the wait.
 */
static int end_waits(struct work *w, MYSQL *m)
{
        static const char left[] = "SELECT count(*) FROM " PROCESSES " WHERE " AWAITS_ACK
                                   " OR (command = 'Killed' AND NOT " ENDS_DUMP ")";
        unsigned long n;
        int r;

        while ((r = get_number(w, m, left, &n)) == 0 && n > 0 && work_wait(w)) {
                semi_sync_excuse(w);
                if (sql_dialect(m)->has_semi_sync_plugins)
                        (void)semi_sync_release(w, m); /* or in the next round */
                else
                        interrupt_wait(w, m);
        }
        return r;
}

/* Disconnects the clients, and then releases their commits. New ones are held back by a lock of @gate. */
static int release_commits(struct work *w, MYSQL *m, MYSQL *gate)
{
        char sql[SQL_SIZE];

        /* Also an administrator who writes under the agent's account. */
        snprintf(
                sql, sizeof(sql),
                "SELECT id FROM " PROCESSES
                " WHERE user NOT IN ('system user', 'event_scheduler', '%s')"
                " AND id NOT IN (connection_id(), %lu) AND (user <> '%s' OR (command <> 'Sleep' AND info NOT RLIKE '^(BACKUP STAGE|SHOW|SELECT @@)|" SCHEMA
                "[.]'))"
                " ORDER BY state LIKE '%%semi-sync ACK%%'",
                w->settings->replication_user, mysql_thread_id(gate), w->settings->user);
        TRY(hold_writes_back(w, m, gate));
        semi_sync_excuse(w);
        TRY(clients_end_listed(w, m, sql));
        return end_waits(w, m);
}

/* The clone will contain the commits that are released. */
static int make_way(struct work *w, MYSQL *m)
{
        _cleanup_(sql_closep) MYSQL *gate = NULL;
        unsigned long n;

        TRY(sql_dialect(m)->copy_programs[0] ? count_held_backups(w, m, &n)
                                             : count_held_clones(w, m, &n));
        if (n == 0 || !semi_sync_is_stuck(w, m))
                return 0;
        work_log(
                "warning",
                "commits that are waiting for a standby block its clone: disconnecting all clients");
        TRY(sql_connect_here(w, &gate));
        TRY(release_commits(w, m, gate));
        return sql_run(w, m, "KILL CONNECTION %lu", mysql_thread_id(gate));
}

/* --- Dump threads */

/* Returns when @gate has the lock, so that no commit is under way. */
static int stop_commits(struct work *w, MYSQL *m, MYSQL *gate, bool is_stuck)
{
        if (!is_stuck) {
                TRY(sql_run(w, gate, "SET SESSION lock_wait_timeout = 1"));
                return sql_run(w, gate, BLOCK_WRITES);
        }
        work_log("warning", "commits are waiting for a standby that cannot read the binary log: "
                            "disconnecting all clients");
        TRY(release_commits(w, m, gate));
        if (mysql_read_query_result(gate) != 0)
                return work_fail(w, "cannot block writes: %s", mysql_error(gate));
        return 0;
}

/*
 * A dump thread of MariaDB that ends at once, as at a tear in the log, can wait for ever for the thread that reads
 * acknowledgements, which has slept through its visit. The standby never gets the error, and its next connections
 * wait for that dump thread. Restarting semi-synchronous replication wakes it, but would let commits through.
 */
static int free_dump_thread(struct work *w, MYSQL *m)
{
        static const char hung[] = "SELECT count(*) FROM " PROCESSES " WHERE " ENDS_DUMP
                                   " AND time >= 1";
        _cleanup_(sql_closep) MYSQL *gate = NULL;
        unsigned long n;
        bool is_stuck;

        if (sql_dialect(m)->has_semi_sync_plugins)
                return 0;
        TRY(get_number(w, m, hung, &n));
        if (n == 0)
                return 0;
        is_stuck = semi_sync_is_stuck(w, m);
        TRY(get_number(w, m, hung, &n)); /* every dump thread passes through that state */
        if (n == 0)
                return 0;
        TRY(sql_connect_here(w, &gate));
        TRY(stop_commits(w, m, gate, is_stuck));
        work_log("warning", "a dump thread hangs: restarting semi-synchronous replication");
        semi_sync_excuse(w);
        return semi_sync_release(w, m);
}

static int relieve(struct work *w)
{
        _cleanup_(sql_closep) MYSQL *m = NULL;

        if (!w->order.details->is_blocked)
                return restore(w);
        w->found->max_connections = w->order.details->max_connections;
        TRY(sql_connect_here(w, &m));
        TRY(make_room(w, m));
        TRY(make_way(w, m));
        return free_dump_thread(w, m);
}

/* --- The agent's side */

static void on_done(struct agent *a, struct task *t, const struct work_result *result)
{
        struct blocked_commits *j = &a->server->blocked_commits;

        (void)t;
        j->n_rounds++;
        if (result->ok || result->found->max_connections > 0)
                j->max_connections = result->found->max_connections;
}

/* Commits wait, or the next one would. */
static bool is_blocked(const struct agent *a)
{
        const struct view *v = &a->server->view;

        return (v->waits_for_standby || (v->has_counted && v->n_standbys == 0)) &&
               a->sync.wanted.number > 0;
}

static bool is_due(const struct agent *a)
{
        return is_blocked(a) || a->server->blocked_commits.max_connections > 0;
}

static void prepare(struct agent *a, struct work_order *order, struct details *details)
{
        (void)order;
        details->is_blocked = is_blocked(a);
        details->max_connections = a->server->blocked_commits.max_connections;
        details->is_overdue = (a->server->blocked_commits.n_rounds + 1) % BLIND_ROUNDS == 0;
}

static void forget(struct agent *a)
{
        a->server->blocked_commits = (struct blocked_commits){ 0 };
}

const struct task_kind blocked_commits_task = {
        .job = relieve,
        .interval = INTERVAL,
        .limit = 30 * USEC_PER_SEC,
        .is_due = is_due,
        .prepare = prepare,
        .on_done = on_done,
        .forget = forget,
};
