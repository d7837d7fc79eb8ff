/*
 * Keeps the distribution's unit away from a server that we have started. The unit does not know that server:
 * a restart by it fails, and Debian's also removes the pid file. So a marker file says that the server runs,
 * and the units and drop-ins in packaging/ look for it.
 */
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "actions/postgres/jobs/base/base.h"
#include "actions/postgres/server.h"
#include "actions/postgres/tasks/tasks.h"

#define LOOK_AGAIN (2 * USEC_PER_SEC) /* while the database is not ours */

/* In a file system in memory, so that the loop may write there. */
static void mark(const struct agent *a, bool runs)
{
        char path[2 * PATH_SIZE];
        int fd;

        if (a->server->unit.name[0] == '\0')
                return;
        work_unit_mark(&a->settings, a->server->unit.name, path, sizeof(path));
        if (!runs ||
            !work_has_file(&(struct work){ .settings = &a->settings }, WORK_REPLICATION_CONF)) {
                (void)unlink(path); /* mostly it is not there */
                return;
        }
        fd = open(path, O_WRONLY | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0644);
        if (fd >= 0)
                close(fd); /* without the marker, the unit only loses this protection */
}

static void on_found(struct agent *a, struct task *t, const struct work_result *result)
{
        if (!result->ok)
                t->again = instant_after(clock_now(), LOOK_AGAIN);
        snprintf(a->server->unit.name, sizeof(a->server->unit.name), "%s", result->found->unit);
        mark(a, a->watch.state != WATCH_NONE);
}

/*
 * unit_look() searches when a server starts or ends. This repeats the search after a step has adopted a
 * running one.
 */
static bool is_due(const struct agent *a)
{
        return a->server->unit.name[0] == '\0' && a->watch.state == WATCH_ALIVE &&
               a->epoch.highest > 0 && !a->step;
}

const struct task_kind unit_task = {
        .job = work_find_unit,
        .interval = 3600 * USEC_PER_SEC,
        .limit = 30 * USEC_PER_SEC,
        .outlives_server = true,
        .is_due = is_due,
        .on_done = on_found,
};

void unit_look(struct agent *a)
{
        if (!a->locked)
                return;
        mark(a, a->watch.state != WATCH_NONE);
        if (a->server->unit.name[0] == '\0')
                task_start(a, &unit_task);
}

void unit_leave(struct agent *a)
{
        if (a->locked)
                mark(a, false);
}

const struct task_kind starters_task = {
        .job = work_starters,
        .limit = 30 * USEC_PER_SEC,
        .outlives_server = true,
        .is_on_demand = true,
};
