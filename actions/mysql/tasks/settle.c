/*
 * "Settles" a master: sets up the members' accounts and the scheduled events, and then keeps them in order.
 * This runs after the promotion and not in it, so that clients need not wait.
 */
#include "actions/mysql/tasks/tasks.h"

#include "actions/mysql/server.h"

static int settle(struct work *w)
{
        return w->order.details->is_settled ? work_keep_settled(w) : work_settle(w);
}

static bool is_master(const struct agent *a)
{
        return server_role(a) == ROLE_PRIMARY && hold_covers(a, a->epoch.highest, 0);
}

static void watch(struct agent *a, struct task *t)
{
        server_watch_writes(a, t);
        if (a->proofs.list[PROOF_COMMIT].state == PROOF_FAILED)
                t->is_calm = false;
        if (is_master(a))
                return;
        t->again = INSTANT_NEVER;
        a->server->is_settled = false;
}

/* Wait until the order of synchronous replication is known, or the job might turn that off. */
static bool is_due(const struct agent *a)
{
        return a->sync.wanted.is_known;
}

static void prepare(struct agent *a, struct work_order *order, struct details *details)
{
        (void)order;
        details->is_settled = a->server->is_settled;
        details->runs_events = a->server->directory.runs_events;
        details->waits_for_standbys = a->server->directory.waits_for_standbys;
}

static void on_done(struct agent *a, struct task *t, const struct work_result *result)
{
        (void)t;
        a->server->is_settled = a->server->is_settled || result->ok;
        agent_warn(a, a->server->settle_warning, result->ok ? "" : result->error);
        if (!result->found->knows_hazards)
                return;
        a->server->hazards = result->found->hazards;
        a->server->hazard_texts = result->found->hazard_texts;
        agent_warn(a, a->server->hazard, result->found->hazard);
}

const struct task_kind settle_task = {
        .job = settle,
        .interval = 10 * USEC_PER_SEC,
        .calm_interval = PROOF_CALM_INTERVAL,
        .limit = 60 * USEC_PER_SEC,
        .outlives_server = true,
        .yields_to_sync = true,
        .watch = watch,
        .is_due = is_due,
        .prepare = prepare,
        .on_done = on_done,
};
