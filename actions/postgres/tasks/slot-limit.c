/* When work_limit_slots() runs: on a server on which users have slots, and at once when the first comes or the last goes. */
#include "actions/postgres/jobs/slots/slots.h"
#include "actions/postgres/server.h"
#include "actions/postgres/tasks/tasks.h"

static void watch(struct agent *a, struct task *t)
{
        if (a->server->user_slots.has_any != a->server->user_slots.had_any_at_limit)
                t->again = INSTANT_NEVER;
}

static bool is_due(const struct agent *a)
{
        return a->server->user_slots.has_any || a->server->user_slots.had_any_at_limit;
}

static void prepare(struct agent *a, struct work_order *order, struct details *details)
{
        (void)order;
        (void)details;
        a->server->user_slots.had_any_at_limit = a->server->user_slots.has_any;
}

static void on_done(struct agent *a, struct task *t, const struct work_result *result)
{
        (void)t;
        agent_warn(a, a->server->user_slots.limit_warning, result->ok ? "" : result->error);
}

const struct task_kind slot_limit_task = {
        .job = work_limit_slots,
        .interval = 3 * USEC_PER_SEC,
        .limit = 30 * USEC_PER_SEC,
        .borrows = true,
        .watch = watch,
        .is_due = is_due,
        .prepare = prepare,
        .on_done = on_done,
};
