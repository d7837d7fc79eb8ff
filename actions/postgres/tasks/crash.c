/*
 * Where the WAL of a primary ends that has crashed and recovers. Only then it is known whether a standby has all that
 * was acknowledged: the last answer of the server is up to a second older than its last commit.
 */
#include "actions/postgres/tasks/crash.h"

#include <stdio.h>
#include <string.h>

#include "actions/postgres/server.h"

#define READ_LIMIT (60 * USEC_PER_SEC)

void crash_note_primary(struct agent *a)
{
        struct crash *c = &a->server->crash;

        process_cancel(c->worker); /* it reads for an earlier crash */
        c->worker = NULL;
        snprintf(c->system_id, sizeof(c->system_id), "%s", a->server->view.system_id);
        c->timeline = a->server->view.timeline;
        c->lsn = a->server->view.lsn;
        c->end = 0;
        c->is_read = false;
}

void crash_forget(struct agent *a)
{
        process_cancel(a->server->crash.worker);
        a->server->crash = (struct crash){ 0 };
}

static void on_read(struct agent *a, const struct work_result *result)
{
        struct crash *c = &a->server->crash;

        c->worker = NULL;
        if (!result->ok)
                agent_log(a, "warning", "cannot find the end of the crashed primary's WAL: %s",
                          result->error);
        else
                c->end = result->found->control.recovery_end;
        status_send(a, false);
}

void crash_look(struct agent *a)
{
        struct crash *c = &a->server->crash;
        const struct details details = { .timeline = c->timeline, .lsn = c->lsn };
        const struct work_order order = { .epoch = a->epoch.highest, .details = &details };

        if (c->timeline == 0 || c->is_read || a->server->view.known)
                return;
        c->is_read = true;
        /* without it, all may be lost */
        (void)agent_work(a, work_find_end, &order, READ_LIMIT, on_read, &c->worker);
}
