/*
 * Lengthens the receiver's timeout while its source is silent. MariaDB sends nothing while it searches a
 * large binary log for the standby's position, and each reconnection would restart that search. A new timeout
 * applies from the receiver's next connection on.
 */
#include "actions/mysql/tasks/tasks.h"

#include "actions/mysql/jobs/base/sql.h"
#include "actions/mysql/server.h"
#include "election/base/cleanup.h"

enum { LONG_TIMEOUT_SECONDS = 60 };

static int set_timeout(struct work *w)
{
        _cleanup_(sql_closep) MYSQL *m = NULL;

        TRY(sql_connect_here(w, &m));
        return sql_run(w, m, "SET GLOBAL %s = %d", sql_dialect(m)->network_timeout,
                       w->order.details->is_source_silent ? LONG_TIMEOUT_SECONDS
                                                          : HEARTBEAT_TIMEOUT_SECONDS);
}

/* A new source resets the timeout, so the long one is set again as long as the silence lasts. */
static bool is_due(const struct agent *a)
{
        const struct silence *s = &a->server->silence;

        return a->server->view.is_receiver_on && (s->is_found || s->is_timeout_long);
}

static void prepare(struct agent *a, struct work_order *order, struct details *details)
{
        struct silence *s = &a->server->silence;

        (void)order;
        details->is_source_silent = s->is_timeout_long = s->is_found;
}

static void on_done(struct agent *a, struct task *t, const struct work_result *result)
{
        (void)t;
        a->server->silence.is_timeout_long |= !result->ok;
}

static void forget(struct agent *a)
{
        a->server->silence = (struct silence){ 0 };
}

const struct task_kind silence_task = {
        .job = set_timeout,
        .interval = 2 * USEC_PER_SEC,
        .limit = PROOF_LIMIT,
        .is_due = is_due,
        .prepare = prepare,
        .on_done = on_done,
        .forget = forget,
};
