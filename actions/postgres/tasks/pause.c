/* When work_keep_pause() runs: once for each server, and when its role, delay or pause changes. */
#include "actions/postgres/jobs/wal/wal.h"
#include "actions/postgres/server.h"
#include "actions/postgres/tasks/tasks.h"

static struct pause_sight sight_of(const struct view *v)
{
        return (struct pause_sight){ .is_taken = true,
                                     .in_recovery = v->in_recovery,
                                     .is_paused = v->paused && v->delay > 0,
                                     .delay = v->delay };
}

static bool is_due(const struct agent *a)
{
        const struct view *v = &a->server->view;
        const struct pause_sight now = sight_of(v), *done = &a->server->pause.done;

        return !done->is_taken || done->in_recovery != now.in_recovery ||
               done->is_paused != now.is_paused || done->delay != now.delay;
}

static void prepare(struct agent *a, struct work_order *order, struct details *details)
{
        struct pause *p = &a->server->pause;

        (void)order;
        p->begun = sight_of(&a->server->view);
        details->is_paused = p->begun.is_paused;
        details->ends_pause = p->done.is_paused || !p->begun.in_recovery;
}

static void on_done(struct agent *a, struct task *t, const struct work_result *result)
{
        struct pause *p = &a->server->pause;

        if (!result->ok) {
                t->again = instant_after(clock_now(), USEC_PER_SEC);
                return;
        }
        p->done = p->begun;
        p->is_held = result->found->is_held;
}

static void forget(struct agent *a)
{
        a->server->pause = (struct pause){ 0 };
}

const struct task_kind pause_task = {
        .job = work_keep_pause,
        .limit = 10 * USEC_PER_SEC,
        .is_due = is_due,
        .prepare = prepare,
        .on_done = on_done,
        .forget = forget,
};
