/*
 * When work_find_unlogged() runs. What it finds decides whether another node may take over, so it
 * also runs as soon as the server stops: a table may have been created a moment before.
 */
#include <string.h>

#include "actions/postgres/server.h"
#include "actions/postgres/tasks/tasks.h"

#define LOOK_INTERVAL (2 * USEC_PER_SEC)

enum {
        REST_FACTOR =
                50, /* with very many files, the interval is so many times as long as a look */
        NAMING_RUNS = 30, /* a table can be renamed without a change of its files */
};

static enum unlogged_phase phase_now(const struct agent *a)
{
        if (a->watch.crashed || a->watch.foreign || a->server->marked.id != 0)
                return UNLOGGED_NO_LOOK;
        if (a->watch.state != WATCH_ALIVE)
                return UNLOGGED_STOPPED;
        if (a->watch.is_stopping) /* only a server that has last answered as the primary has that timeline */
                return a->server->crash.timeline != 0 ? UNLOGGED_STOPPING : UNLOGGED_NO_LOOK;
        return server_role(a) == ROLE_PRIMARY ? UNLOGGED_RUNNING : UNLOGGED_NO_LOOK;
}

void unlogged_take(struct agent *a, const struct unlogged_findings *found)
{
        struct unlogged *u = &a->server->unlogged;

        if (!found->is_known)
                return;
        if (found->digest == 0 || found->is_named || u->names[0] == '\0')
                memcpy(u->names, found->names, sizeof(u->names));
        if (found->is_named)
                u->digest = found->names[0] ? found->digest : 0; /* it may be committed later */
        else if (found->digest != u->digest)
                u->digest = 0;
}

void unlogged_describe(const struct agent *a, struct status *ret)
{
        const struct unlogged *u = &a->server->unlogged;
        enum unlogged_phase phase = phase_now(a);

        memcpy(ret->facts.unlogged, u->names, sizeof(u->names));
        ret->facts.resumable = phase == UNLOGGED_STOPPED && u->checkpoint != 0 && !u->was_resumed;
        if (phase == UNLOGGED_STOPPED)
                ret->facts.examining = u->looked != phase || !a->watch.inspected;
        else if (phase == UNLOGGED_STOPPING)
                ret->facts.examining = u->looked != phase && !a->closing.active;
}

uint64_t unlogged_resume(struct agent *a)
{
        a->server->unlogged.was_resumed = true;
        return a->server->unlogged.checkpoint;
}

/* The names outlast the server until it follows a primary, so that the history can have them. */
static void watch(struct agent *a, struct task *t)
{
        struct unlogged *u = &a->server->unlogged;

        if (a->server->view.known && a->server->view.streaming)
                *u = (struct unlogged){ 0 };
        if (phase_now(a) == UNLOGGED_RUNNING)
                u->was_resumed = false;
        if (phase_now(a) != u->looked)
                t->again = INSTANT_NEVER;
}

/* Unlike its rows, the creation of such a table is in the WAL. */
static bool is_due(const struct agent *a)
{
        const struct unlogged *u = &a->server->unlogged;
        enum unlogged_phase phase = phase_now(a);

        if (phase == UNLOGGED_NO_LOOK || a->watch.state == WATCH_REAPING)
                return false;
        return phase != u->looked || (phase == UNLOGGED_RUNNING && a->server->view.lsn != u->lsn);
}

static void prepare(struct agent *a, struct work_order *order, struct details *details)
{
        struct unlogged *u = &a->server->unlogged;

        (void)order;
        u->looking = phase_now(a);
        u->lsn = a->server->view.lsn;
        details->running = u->looking == UNLOGGED_RUNNING;
        details->named = task_of(a, &unlogged_task)->n_runs % NAMING_RUNS == 0 ? 0 : u->digest;
}

static void on_done(struct agent *a, struct task *t, const struct work_result *result)
{
        struct unlogged *u = &a->server->unlogged;
        struct instant now = clock_now();

        t->again = instant_later(t->again,
                                 instant_after(now, REST_FACTOR * result->found->unlogged.took));
        u->looked = u->looking;
        if (result->ok)
                unlogged_take(a, &result->found->unlogged);
        else
                u->lsn = 0;
        if (result->ok && result->found->keeps_unlogged && u->looked == UNLOGGED_STOPPED)
                u->checkpoint = result->found->control.checkpoint;
        status_send(a, false);
}

static void forget(struct agent *a)
{
        a->server->unlogged.looked = UNLOGGED_NO_LOOK;
        a->server->unlogged.checkpoint = 0;
}

const struct task_kind unlogged_task = {
        .job = work_find_unlogged,
        .interval = LOOK_INTERVAL,
        .limit = 10 * USEC_PER_SEC,
        .watch = watch,
        .is_due = is_due,
        .prepare = prepare,
        .on_done = on_done,
        .forget = forget,
};
