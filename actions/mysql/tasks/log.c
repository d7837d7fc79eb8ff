/* When the log is rotated. */
#include "actions/mysql/tasks/tasks.h"

#include <fnmatch.h>
#include <unistd.h>

#include "actions/agent/own-log.h"
#include "actions/mysql/jobs/jobs.h"
#include "election/base/words.h"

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

/*
 * The logrotate script of MySQL's package tells the server only while the package's unit is active.
 * The error log is the server's standard error, and a rotated file has a number or a date, or is gone.
 */
static bool has_rotated_log(const struct agent *a)
{
        char link[64], path[PATH_SIZE] = "";

        words_print(link, sizeof(link), "/proc/%d/fd/2", (int)a->watch.pid);
        return readlink(link, path, sizeof(path) - 1) > 0 &&
               (fnmatch("*[.-]+([0-9])", path, FNM_EXTMATCH) == 0 ||
                fnmatch("* (deleted)", path, 0) == 0);
}

static void on_reopened(struct agent *a, struct task *t, const struct work_result *result)
{
        (void)t;
        if (!result->ok)
                agent_log(a, "warning", "cannot reopen the server's rotated logs: %s",
                          result->error);
}

const struct task_kind log_reopen_task = {
        .job = work_reopen_logs,
        .interval = 10 * USEC_PER_SEC,
        .limit = 30 * USEC_PER_SEC,
        .is_due = has_rotated_log,
        .on_done = on_reopened,
};
