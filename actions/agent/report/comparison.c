/*
 * A former master that has nothing more than its successor needs no rewind, so no job counts its losses.
 * That it streams is the comparison: a server with commits of its own is repaired before it may follow.
 */
#include "actions/agent/agent.h"
#include "actions/agent/report/loss.h"

static int tell_compared(struct work *w)
{
        loss_tell_none(w);
        unflushed_forget(w); /* even if the data were replaced */
        return 0;
}

static bool streams_uncompared(const struct agent *a)
{
        struct member upstream;

        return !a->mastership.is_compared && !a->needs_rewind && a->sent.streaming &&
               a->sent.healthy && a->database->find_upstream(a, &upstream);
}

static void on_compared(struct agent *a, struct task *t, const struct work_result *result)
{
        (void)t;
        a->mastership.is_compared = result->ok;
        if (result->ok)
                a->unflushed = (struct unflushed){ 0 };
}

const struct task_kind comparison_task = {
        .job = tell_compared,
        .interval = 5 * USEC_PER_SEC,
        .limit = 30 * USEC_PER_SEC,
        .is_due = streams_uncompared,
        .on_done = on_compared,
};
