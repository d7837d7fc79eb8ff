/* When the WAL files that a promotion has set aside are deleted: after it, and once for each server. */
#include "actions/postgres/server.h"
#include "actions/postgres/tasks/tasks.h"
#include "system/clock.h"

#define FIRST_COMMITS USEC_PER_SEC /* they need not share the disk with this */

static void on_done(struct agent *a, struct task *t, const struct work_result *result)
{
        if (result->ok)
                t->again = INSTANT_FOREVER;
        else
                agent_log(a, "warning", "%s", result->error);
}

const struct task_kind spare_wal_task = {
        .job = work_delete_spare_wal,
        .interval = 600 * USEC_PER_SEC,
        .limit = 600 * USEC_PER_SEC,
        .on_done = on_done,
};

void spare_wal_delete_soon(struct agent *a)
{
        task_reset(a, &spare_wal_task);
        task_of(a, &spare_wal_task)->again = instant_after(clock_now(), FIRST_COMMITS);
}
