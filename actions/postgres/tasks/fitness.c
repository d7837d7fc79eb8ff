/*
 * Checks ahead of a failover whether this standby could take over. If a limit such as max_connections is too
 * low for replay, or our file hides the administrator's higher value, the standby is restarted. So is one
 * that has failed to bind an address. Other obstacles become a warning.
 */
#include <stdio.h>
#include <string.h>

#include "actions/postgres/listening.h"
#include "actions/postgres/server.h"
#include "actions/postgres/tasks/tasks.h"

enum { RESTARTS_MAX = 2 }; /* in a row; if they do not help, something overrides our file */

#define LOOK_AGAIN (5 * USEC_PER_SEC) /* while replay is paused */

static void note(struct agent *a, const char *text)
{
        struct fitness *f = &a->server->fitness;

        if (strcmp(f->text, text) == 0)
                return;
        snprintf(f->text, sizeof(f->text), "%s", text);
        if (*text)
                agent_log(a, "warning", "%s", text);
        status_send(a, false);
}

static const struct member *find_member(const struct agent *a, const char *name)
{
        for (size_t i = 0; i < a->settings.n_members; i++)
                if (strcmp(a->settings.members[i].name, name) == 0)
                        return &a->settings.members[i];
        return NULL;
}

static void on_done(struct agent *a, struct task *t, const struct work_result *result)
{
        struct fitness *f = &a->server->fitness;
        bool renews, lacks_address;

        if (f->was_paused)
                t->again = instant_after(clock_now(), LOOK_AGAIN);
        if (a->watch.state != WATCH_ALIVE || !a->server->view.in_recovery || a->promoting)
                return;
        if (!result->ok) {
                t->again = instant_after(clock_now(), LOOK_AGAIN * 2);
                return;
        }
        f->is_short = result->found->limits_low;
        /*
         * A restart for a hidden limit or an address is not urgent, so it waits until we know which member to follow
         * afterwards.
         */
        lacks_address = listening_lacks_address(a);
        renews = f->is_short ||
                 ((result->found->limits_hidden || lacks_address) && find_member(a, f->upstream));
        if (!renews)
                f->restarts = 0;
        note(a, result->found->doubt);
        if (renews && f->restarts < RESTARTS_MAX && task_may_start(a, t->kind)) {
                f->restarts++;
                agent_log(a, "info", "restarting the standby with %s",
                          f->is_short     ? "limits as high as its primary's"
                          : lacks_address ? "all the addresses that it should listen on"
                                          : "the limits in its own configuration");
                step_begin_own(a, &step_renew,
                               a->server->view.leads    ? &upstream_member
                               : a->server->view.frozen ? NULL
                                                        : find_member(a, f->upstream));
        }
}

static void watch(struct agent *a, struct task *t)
{
        const struct fitness *f = &a->server->fitness;
        const struct view *v = &a->server->view;
        struct member upstream;

        if (v->known && !v->in_recovery)
                task_reset(a, &fitness_task);
        else if (v->paused != f->was_paused ||
                 (server_find_upstream(a, &upstream) && strcmp(f->upstream, upstream.name) != 0))
                t->again = INSTANT_NEVER;
}

static void prepare(struct agent *a, struct work_order *order, struct details *details)
{
        struct fitness *f = &a->server->fitness;

        (void)details;
        f->was_paused = a->server->view.paused;
        order->has_primary = server_find_upstream(a, &order->primary);
        if (order->has_primary)
                snprintf(f->upstream, sizeof(f->upstream), "%s", order->primary.name);
}

static void forget(struct agent *a)
{
        a->server->fitness = (struct fitness){ .restarts = a->server->fitness.restarts };
}

const struct task_kind fitness_task = {
        .job = work_fitness,
        .interval = 600 * USEC_PER_SEC,
        .limit = 30 * USEC_PER_SEC,
        .watch = watch,
        .prepare = prepare,
        .on_done = on_done,
        .forget = forget,
};
