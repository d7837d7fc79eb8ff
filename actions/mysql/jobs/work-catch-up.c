/*
 * Prepares a switchover while clients are still served. It waits for the target to apply its backlog, and for
 * large writes whose rollback would take long. An error that begins with REFUSED cancels the switchover,
 * unless the master is unhealthy, is stopping or has a forced order. Any other error lets it go on.
 */
#include <errno.h>
#include <inttypes.h>
#include <string.h>

#include "actions/agent/jobs/catch-up.h"
#include "actions/mysql/jobs/base/base.h"
#include "actions/mysql/jobs/data/data.h"
#include "actions/mysql/jobs/jobs.h"
#include "election/base/cleanup.h"
#include "election/base/status/conditions.h"
#include "system/clock.h"

#define REFUSED ERROR_REFUSAL_PREFIX
/* InnoDB refreshes its list only after 100 ms in which nobody has read it. */
#define TRANSACTIONS_INTERVAL (250 * USEC_PER_MSEC)

enum { LARGE_ROWS = 50000 }; /* their rollback takes about a second */

struct chase {
        MYSQL *here, *there;
        struct gtid_set mark;
};

static int mark(struct work *w, void *userdata)
{
        struct chase *p = userdata;

        return replica_get_written(w, p->here, "the local server", &p->mark);
}

/* Returns 0 only if @standby has all of @master. */
static uint64_t count_missing(const struct gtid_set *standby, const struct gtid_set *master)
{
        if (survey_has_reached(standby, master))
                return 0;
        return gtid_count(master) > gtid_count(standby) ? gtid_count(master) - gtid_count(standby)
                                                        : 1;
}

/* A stopped or delayed applier waits for its promotion. */
static int measure(struct work *w, void *userdata, struct backlog *ret)
{
        const struct chase *p = userdata;
        struct survey_answer target;
        struct gtid_set written;

        TRY(survey_server(w, p->there, &target));
        TRY(replica_get_written(w, p->here, "the local server", &written));
        *ret = (struct backlog){ .unreceived = count_missing(&target.received, &p->mark),
                                 .unapplied = count_missing(&target.applied, &p->mark),
                                 .whole = count_missing(&target.applied, &written),
                                 .is_held = !target.applies };
        return 0;
}

static int await_backlog(struct work *w, MYSQL *here, MYSQL *there)
{
        struct chase chase = { .here = here, .there = there };
        const struct catch_up how = { .target = w->order.details->target.name,
                                      .unit = "transactions",
                                      .userdata = &chase,
                                      .mark = mark,
                                      .measure = measure };
        usec_t took;

        return catch_up_await(w, &how, &took);
}

/*
 * A statement that is killed holds up read_only until it is rolled back. Between its statements a
 * transaction does not, unless the server needs a clean shutdown. InnoDB does not count the rows of
 * an ALTER TABLE.
 */
static int await_large_writes(struct work *w, MYSQL *here, bool *ret_waited)
{
        _cleanup_(freep) char *session = NULL;
        char tables[HAZARDS_LIST_SIZE];
        bool needs_shutdown = hazards_find_tables(w->settings->data_dir, tables);

        for (*ret_waited = false;; *ret_waited = true) {
                struct instant again = instant_after(clock_now(), TRANSACTIONS_INTERVAL);

                TRY(sql_get_whole(
                        w, here, &session,
                        "SELECT trx_mysql_thread_id FROM information_schema.innodb_trx"
                        " WHERE trx_mysql_thread_id > 0 AND trx_rows_modified > %d AND (trx_tables_in_use > 0 OR %d)"
                        " UNION ALL SELECT id FROM information_schema.processlist"
                        " WHERE state IN ('copy to tmp table', 'altering table', 'Enabling keys')",
                        LARGE_ROWS, needs_shutdown));
                if (session[0] == '\0')
                        return 0;
                if (!*ret_waited)
                        work_log(
                                "info",
                                "the switchover is waiting for the large transaction of connection %s; clients are still being served",
                                session);
                work_log("progress", "waiting for the large transaction of connection %s", session);
                while (!instant_reached(again, clock_now()))
                        if (!work_wait(w))
                                return work_fail(
                                        w, "the large transaction of connection %s has not ended",
                                        session);
        }
}

/* Refuses the switchover: afterwards, this server would need the login that has just failed with @error. */
static int refuse_login(struct work *w, int error)
{
        char cause[TEXT_SIZE];

        if (error == -EKEYREJECTED)
                return work_fail(
                        w, REFUSED "%s does not accept the password of %s; see: failoverctl status",
                        w->order.details->target.name, w->settings->replication_user);
        memcpy(cause, w->error, sizeof(cause));
        return work_fail(w, REFUSED "%s", cause);
}

/*
 * Checks the target for errant transactions, which a switchover would spread. The daemon notices them only
 * after some seconds.
 */
static int refuse_errant(struct work *w, MYSQL *here, MYSQL *there)
{
        char gtids[TEXT_SIZE / 2];
        struct gtid_set surplus;
        uint64_t n = 0;

        TRY(replica_get_surplus(w, there, here, &surplus, &n));
        if (n == 0)
                return 0;
        gtid_print(&surplus, gtids, sizeof(gtids));
        return work_fail(
                w, REFUSED "%s has %" PRIu64 " transaction%s that the master does not have: %s",
                w->order.details->target.name, n, n == 1 ? "" : "s", gtids);
}

int work_catch_up(struct work *w)
{
        const struct member *target = &w->order.details->target;
        _cleanup_(sql_closep) MYSQL *here = NULL;
        _cleanup_(sql_closep) MYSQL *there = NULL;
        bool has_waited = true;
        int r;

        TRY(sql_connect_here(w, &here));
        r = sql_connect_member(w, target, &there);
        /* A large write can begin during the wait for the target, and leaves a new backlog. */
        while (r == 0 && has_waited) {
                r = await_backlog(w, here, there);
                if (r == 0)
                        r = await_large_writes(w, here, &has_waited);
        }
        if (r == -ECANCELED)
                return r;
        /* Also after a wait that has failed otherwise, which does not stop the switchover. */
        if (differences_find(w, here, target->name) > 0)
                return work_fail(
                        w,
                        REFUSED
                        "verify found different data on %s: repair the copy that is wrong, then verify again",
                        target->name);
        if (!there)
                return refuse_login(w, r);
        if (refuse_errant(w, here, there) == 0)
                return r;
        return mysql_ping(there) == 0
                       ? -EIO
                       : work_fail(w, REFUSED "lost the connection to %s", target->name);
}
