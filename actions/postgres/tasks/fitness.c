/*
 * Whether this standby could take over and serve as the primary does. Settings that hold up its replay are raised
 * by a restart, and so are those that others have raised in vain; what nobody can mend from here is told, before it is needed.
 */
#include "actions/postgres/tasks/fitness.h"

#include <stdio.h>
#include <string.h>

#include "actions/postgres/server.h"

enum { RESTARTS_MAX = 2 }; /* in a row without success: something overrules our file */

#define LOOK_INTERVAL (600 * USEC_PER_SEC)
#define LOOK_AGAIN (5 * USEC_PER_SEC) /* while replay is paused */
#define LOOK_LIMIT (30 * USEC_PER_SEC)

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

static void on_done(struct agent *a, const struct work_result *result)
{
        struct fitness *f = &a->server->fitness;
        bool renews;

        f->worker = NULL;
        if (a->watch.state != WATCH_ALIVE || !a->server->view.in_recovery || a->promoting)
                return;
        if (!result->ok) {
                f->again = instant_after(clock_now(), LOOK_AGAIN * 2);
                return;
        }
        f->is_short = result->found->limits_low;
        /* It can wait until the server is known to follow somebody, whom it is to follow again. */
        renews = f->is_short || (result->found->limits_hidden && find_member(a, f->upstream));
        if (!renews)
                f->restarts = 0;
        note(a, result->found->doubt);
        if (renews && f->restarts < RESTARTS_MAX && !a->step && !a->closing.active) {
                f->restarts++;
                agent_log(a, "info", "restarting the standby with %s",
                          f->is_short ? "as much as its primary has" : "what its own files say");
                step_begin_own(a, &step_renew,
                               a->server->view.frozen ? NULL : find_member(a, f->upstream));
        }
}

bool fitness_find_upstream(const struct agent *a, struct member *ret)
{
        for (size_t i = 0; a->server->view.streaming && i < a->settings.n_members; i++) {
                const struct member *m = &a->settings.members[i];

                if (strcmp(m->address, a->server->view.upstream) != 0 ||
                    m->port != a->server->view.upstream_port)
                        continue;
                *ret = *m;
                return true;
        }
        return false;
}

void fitness_look(struct agent *a)
{
        struct instant now = clock_now();
        struct fitness *f = &a->server->fitness;
        struct work_order order = { .epoch = a->epoch.highest,
                                    .deadline = instant_after(now, LOOK_LIMIT) };

        if (a->server->view.known && !a->server->view.in_recovery)
                fitness_forget(a);
        if (a->watch.state != WATCH_ALIVE || a->watch.foreign || !a->server->view.known ||
            !a->server->view.in_recovery || a->promoting || a->closing.active || a->step ||
            f->worker)
                return;
        order.has_primary = fitness_find_upstream(a, &order.primary);
        if (a->server->view.paused != f->was_paused ||
            (order.has_primary && strcmp(f->upstream, order.primary.name) != 0))
                f->again = now;
        if (!instant_reached(f->again, now))
                return;
        f->was_paused = a->server->view.paused;
        if (order.has_primary)
                snprintf(f->upstream, sizeof(f->upstream), "%s", order.primary.name);
        f->again = instant_after(now, a->server->view.paused ? LOOK_AGAIN : LOOK_INTERVAL);
        /* else next time */
        (void)agent_work(a, work_fitness, &order, LOOK_LIMIT, on_done, &f->worker);
}

void fitness_forget(struct agent *a)
{
        unsigned restarts = a->server->fitness.restarts;

        process_cancel(a->server->fitness.worker);
        a->server->fitness = (struct fitness){ .restarts = restarts };
}
