/* Starts work_send() when a member has asked this primary for a clone. */
#include "actions/mysql/tasks/tasks.h"

#include "actions/mysql/server.h"

static void on_sent(struct agent *a, struct task *t, const struct work_result *result)
{
        (void)t;
        if (!result->ok)
                agent_log(a, "warning", "%s", result->error);
}

static bool is_due(const struct agent *a)
{
        return a->server->view.wants_copy;
}

const struct task_kind copies_task = {
        .job = work_send,
        .limit = USEC_INFINITY, /* it ends when the member that waits for it gives up */
        .is_due = is_due,
        .on_done = on_sent,
};
