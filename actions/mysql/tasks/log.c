/* When the log is rotated. */
#include "actions/mysql/tasks/tasks.h"

#include "actions/agent/own-log.h"
#include "actions/mysql/jobs/jobs.h"

static bool is_due(const struct agent *a)
{
        return own_log_is_due(a, SERVER_LOG);
}

static int rotate(struct work *w)
{
        return own_log_rotate(w, SERVER_LOG);
}

const struct task_kind log_task = {
        .job = rotate,
        .interval = USEC_PER_SEC,
        .limit = 30 * USEC_PER_SEC,
        .outlives_server = true,
        .is_due = is_due,
};
