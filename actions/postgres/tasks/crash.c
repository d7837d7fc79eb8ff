/*
 * Finds the end of a primary's WAL while it recovers or hangs. Its last reported position can be a second
 * older than its last commit, so only the WAL tells how far a standby is behind, and how long the recovery takes.
 */
#include <stdio.h>
#include <string.h>

#include "actions/postgres/server.h"
#include "actions/postgres/tasks/tasks.h"

void crash_note_primary(struct agent *a)
{
        struct crash *c = &a->server->crash;

        crash_forget(a); /* a job may be reading for an earlier crash */
        snprintf(c->system_id, sizeof(c->system_id), "%s", a->server->view.system_id);
        c->timeline = a->server->view.timeline;
        c->lsn = a->server->view.lsn;
}

void crash_forget(struct agent *a)
{
        task_reset(a, &crash_task);
        a->server->crash = (struct crash){ 0 };
}

void crash_measure(struct agent *a)
{
        const struct crash *c = &a->server->crash;
        uint64_t at = lsn_of_segment(a->server->recovery.segment, c->segment_size);

        if (c->end == 0 || a->server->view.known)
                return;
        replay_measure(&a->server->speed,
                       &(struct replay_sample){ .received = c->end,
                                                .replayed = at > c->redo ? at : c->redo,
                                                .at = clock_now() });
}

static void on_read(struct agent *a, struct task *t, const struct work_result *result)
{
        const struct controldata *control = &result->found->control;
        struct crash *c = &a->server->crash;

        (void)t;
        if (!result->ok) {
                agent_log(a, "warning",
                          "cannot find the end of the WAL that the last primary here wrote: %s",
                          result->error);
                return;
        }
        c->end = control->recovery_end;
        c->redo = control->redo;
        c->segment_size = control->segment_size;
        crash_measure(a);
        status_send(a, false);
}

static void prepare(struct agent *a, struct work_order *order, struct details *details)
{
        (void)order;
        details->timeline = a->server->crash.timeline;
        details->lsn = a->server->crash.lsn;
        a->server->crash.is_read = true;
        a->server->crash.is_of_hang = a->server->view.known;
}

const struct task_kind crash_task = {
        .job = work_find_end,
        .limit = 60 * USEC_PER_SEC,
        .outlives_server = true,
        .is_on_demand = true,
        .prepare = prepare,
        .on_done = on_read,
};

/* Its backends may go on answering while only the postmaster stands still. */
bool crash_is_silent(const struct agent *a)
{
        const struct view *v = &a->server->view;

        return a->health.hung && v->known && !v->in_recovery &&
               instant_reached(instant_after(v->taken, 2 * a->settings.health_interval),
                               clock_now());
}

void crash_look(struct agent *a)
{
        struct crash *c = &a->server->crash;

        /* It may have written more between the hang and its end. */
        if (c->is_of_hang && !a->server->view.known) {
                task_reset(a, &crash_task);
                c->end = 0;
                c->is_read = c->is_of_hang = false;
        }
        if (c->timeline != 0 && !c->is_read && (!a->server->view.known || crash_is_silent(a)))
                task_start(a, &crash_task);
}
