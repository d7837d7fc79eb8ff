/* When the log is rotated. */
#include "actions/postgres/jobs/config/config.h"
#include "actions/postgres/tasks/tasks.h"

static bool is_due(const struct agent *a)
{
        return own_log_is_due(a, SERVER_LOG_OWN);
}

const struct task_kind log_task = {
        .job = server_log_rotate,
        .interval = USEC_PER_SEC,
        .limit = 30 * USEC_PER_SEC,
        .outlives_server = true,
        .is_due = is_due,
};
