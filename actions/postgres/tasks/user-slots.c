/* When work_user_slots() runs: only on a server that has such slots, and at once when they change. */
#include <stdio.h>
#include <string.h>

#include "actions/postgres/jobs/slots/slots.h"
#include "actions/postgres/server.h"
#include "actions/postgres/tasks/tasks.h"
#include "election/base/words.h"

void user_slots_take(struct agent *a, const char *digest, bool has_any, const char *local)
{
        struct user_slots *u = &a->server->user_slots;

        u->has_any = has_any;
        words_print(u->digest, sizeof(u->digest), "%s", digest);
        words_print(u->local, sizeof(u->local), "%s", local);
}

static void watch(struct agent *a, struct task *t)
{
        const struct user_slots *u = &a->server->user_slots;

        if (strcmp(u->digest, u->digest_of_run) != 0 ||
            a->server->view.in_recovery != u->was_standby)
                t->again = INSTANT_NEVER;
}

/* The leader of a standby cluster is the master of its own standbys. */
static bool is_due(const struct agent *a)
{
        const struct view *v = &a->server->view;
        const struct user_slots *u = &a->server->user_slots;
        struct member upstream;

        if (!u->digest[0] && !u->digest_of_run[0] && !aftermath_has_slots(a))
                return false;
        return v->in_recovery && !v->leads ? server_find_upstream(a, &upstream) : a->hold.armed;
}

static void prepare(struct agent *a, struct work_order *order, struct details *details)
{
        struct user_slots *u = &a->server->user_slots;

        (void)details;
        memcpy(u->digest_of_run, u->digest, sizeof(u->digest));
        u->was_standby = a->server->view.in_recovery;
        order->has_primary = server_find_upstream(a, &order->primary);
}

/* If a server cannot be asked, the probes say so. */
static void on_done(struct agent *a, struct task *t, const struct work_result *result)
{
        (void)t;
        if (!result->ok)
                return;
        agent_warn(a, a->server->user_slots.warning, result->found->doubt);
        status_send(a, false);
}

/* The logical slots stay known, so that the next master can name them. */
static void forget(struct agent *a)
{
        struct user_slots *u = &a->server->user_slots;

        u->digest[0] = u->digest_of_run[0] = u->warning[0] = '\0';
}

const struct task_kind user_slots_task = {
        .job = work_user_slots,
        .interval = 10 * USEC_PER_SEC,
        .limit = 30 * USEC_PER_SEC,
        .borrows = true,
        .watch = watch,
        .is_due = is_due,
        .prepare = prepare,
        .on_done = on_done,
        .forget = forget,
};
