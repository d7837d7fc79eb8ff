/*
 * Finds a standby's errant transactions when its GTID set is too large for a report, so that the daemon
 * cannot. A job compares the full sets of the standby and the master.
 */
#include "actions/mysql/tasks/tasks.h"

#include <inttypes.h>
#include <stdio.h>

#include "actions/mysql/jobs/base/base.h"
#include "actions/mysql/server.h"
#include "election/base/cleanup.h"

static int compare(struct work *w)
{
        _cleanup_(sql_closep) MYSQL *here = NULL;
        _cleanup_(sql_closep) MYSQL *there = NULL;
        bool is_closed = false;
        int r;

        r = sql_connect_here(w, &here);
        if (r == 0)
                r = sql_connect_member(w, &w->order.primary, &there);
        if (r == 0)
                r = replica_get_surplus(w, here, there, &w->found->gtids,
                                        &w->found->n_transactions);
        if (r == 0)
                r = sql_is_read_only(w, there, &is_closed);
        /* A master that has crashed may have lost what it had sent. */
        return is_closed ? work_fail(w, "%s is no longer the master", w->order.primary.name) : r;
}

static void forget(struct agent *a)
{
        a->server->errant = (struct errant){ 0 };
}

static void watch(struct agent *a, struct task *t)
{
        (void)t;
        if (server_role(a) == ROLE_PRIMARY)
                forget(a);
}

static bool is_due(const struct agent *a)
{
        struct member upstream;

        return (a->server->view.gtids.partial || a->server->errant.n > 0) &&
               server_find_upstream(a, &upstream);
}

static void prepare(struct agent *a, struct work_order *order, struct details *details)
{
        (void)details;
        order->has_primary = server_find_upstream(a, &order->primary);
}

static void on_done(struct agent *a, struct task *t, const struct work_result *result)
{
        struct errant *e = &a->server->errant;
        char gtids[TEXT_SIZE / 2], text[TEXT_SIZE] = "";

        (void)t;
        if (!result->ok)
                return;
        e->n = result->found->n_transactions;
        gtid_print(&result->found->gtids, gtids, sizeof(gtids));
        if (e->n > 0)
                snprintf(text, sizeof(text),
                         "has %" PRIu64 " transaction%s that the master does not have: %s", e->n,
                         e->n == 1 ? "" : "s", gtids);
        agent_warn(a, e->text, text);
}

const struct task_kind errant_task = {
        .job = compare,
        .interval = 3 * USEC_PER_SEC,
        .limit = PROOF_LIMIT,
        .watch = watch,
        .is_due = is_due,
        .prepare = prepare,
        .on_done = on_done,
        .forget = forget,
};
