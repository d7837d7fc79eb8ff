/* The job that sends a copy, as the agent's loop sees it. */
#include "actions/mysql/tasks/tasks.h"

#include "actions/mysql/server.h"

static void on_sent(struct agent *a, struct task *t, const struct work_result *result)
{
        (void)t;
        if (!result->ok)
                agent_log(a, "warning", "%s", result->error);
}

static void watch(struct agent *a, struct task *t)
{
        if (server_role(a) != ROLE_PRIMARY || a->closing.active)
                task_reset(a, t->kind);
}

static bool is_due(const struct agent *a)
{
        return server_role(a) == ROLE_PRIMARY && !a->closing.active && a->server->view.wants_copy;
}

const struct task_kind copies_task = {
        .job = work_send,
        .limit = USEC_INFINITY, /* it ends when the member that waits for it gives up */
        .watch = watch,
        .is_due = is_due,
        .on_done = on_sent,
};
