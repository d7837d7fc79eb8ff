/* When the log is rotated. It shares its disk with the cluster's log, which must never run out of room. */
#include "actions/postgres/tasks/log.h"

#include <stdio.h>
#include <sys/stat.h>

#include "actions/postgres/jobs/config/server-log.h"
#include "actions/postgres/server.h"

/* A running server has the file open, so the kernel answers from its cache. */
static bool is_due(const struct agent *a)
{
        char path[PATH_SIZE + sizeof(SERVER_LOG_OWN)];
        struct stat st;

        snprintf(path, sizeof(path), "%s/" SERVER_LOG_OWN, a->settings.state_dir);
        return a->locked && a->watch.state == WATCH_ALIVE && stat(path, &st) == 0 &&
               st.st_size > SERVER_LOG_SIZE_MAX;
}

const struct task_kind log_task = {
        .job = server_log_rotate,
        .interval = USEC_PER_SEC,
        .limit = 30 * USEC_PER_SEC,
        .outlives_server = true,
        .is_due = is_due,
};
