/*
 * The guard of a primary: a standby.signal that stands while it runs, so that whoever starts its data
 * directory behind a crash, a boot or a restart gets a server that accepts no writes. The server reads
 * it at its start only. A promotion removes it, and a restart in place does without; this puts it back.
 */
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#include "actions/postgres/server.h"
#include "actions/postgres/tasks/tasks.h"

/* for the server to get so far; then it is looked at anew */
#define GUARD_LIMIT (60 * USEC_PER_SEC)
#define GUARD_GRACE (30 * USEC_PER_SEC) /* for the disk behind that */
#define GUARD_PAUSE USEC_PER_SEC /* behind one that could not be written */
#define LEAVE_LIMIT (100 * USEC_PER_MSEC) /* a successor waits for us, see lock.c */

static bool is_primary(const struct agent *a)
{
        return a->watch.state == WATCH_ALIVE && a->server->view.known &&
               !a->server->view.in_recovery;
}

static bool stands(const struct agent *a)
{
        char path[PATH_SIZE + 32];
        struct stat st;

        /* Two names in the caches of the kernel, so that the loop may ask. */
        snprintf(path, sizeof(path), "%s/standby.signal", a->settings.data_dir);
        if (stat(path, &st) < 0)
                return false;
        /* The file of a standby, or what an agent has left that was before us here. */
        return !is_primary(a) || (lstat(path, &st) == 0 && S_ISLNK(st.st_mode));
}

static void on_noted(struct agent *a, const struct work_result *result)
{
        a->server->guard.notes = NULL;
        if (!result->ok)
                agent_log(a, "warning", "%s", result->error);
}

static void on_done(struct agent *a, const struct work_result *result)
{
        const struct work_order order = { .epoch = a->epoch.highest };

        a->server->guard.worker = NULL;
        a->server->guard.again = instant_after(clock_now(), GUARD_PAUSE);
        if (!result->ok)
                agent_log(a, "error",
                          "this server will be writable if it is started outside failoverd: %s",
                          result->error);
        else if (!a->server->guard.notes)
                (void)agent_work(a, work_guard_notes, &order, GUARD_GRACE, on_noted,
                                 &a->server->guard.notes);
        step_poll(a);
}

void guard_begin(struct agent *a)
{
        struct instant now = clock_now();
        const struct details details = { .promoting = a->promoting && !is_primary(a) };
        const struct work_order order = { .epoch = a->epoch.highest,
                                          .deadline = instant_after(now, GUARD_LIMIT),
                                          .details = &details };
        int r;

        if (a->server->guard.worker)
                return;
        a->server->guard.waits_for_removal = details.promoting;
        r = agent_work(a, work_guard, &order, GUARD_LIMIT + GUARD_GRACE, on_done,
                       &a->server->guard.worker);
        if (r == 0)
                return;
        a->server->guard.again = instant_after(now, GUARD_PAUSE);
        agent_log(a, "error", "cannot start a child process: %s", strerror(-r));
}

void guard_look(struct agent *a)
{
        struct guard *g = &a->server->guard;

        if (g->is_leaving)
                return;
        /* A promotion that was asked for twice removes the file once: what stands there now is the guard. */
        if (g->worker && g->waits_for_removal && is_primary(a) && stands(a)) {
                process_cancel(g->worker);
                g->worker = NULL;
                guard_begin(a); /* it may not be on the disk yet */
        }
        if (a->locked && a->hold.armed && a->watch.state == WATCH_ALIVE && !a->watch.foreign &&
            !a->closing.active && instant_reached(g->again, clock_now()) && !stands(a))
                guard_begin(a);
}

bool guard_is_settled(struct agent *a)
{
        guard_look(a);
        return !a->server->guard.worker;
}

static void on_left(struct agent *a, const struct work_result *result)
{
        (void)result; /* there is nobody left to try again */
        a->server->guard.worker = NULL;
        agent_exit(a);
}

void guard_leave(struct agent *a)
{
        const struct work_order order = { .epoch = a->epoch.highest };

        process_cancel(a->server->guard.worker);
        a->server->guard.worker = NULL;
        a->server->guard.is_leaving = true;
        if (!a->locked || !is_primary(a) ||
            agent_work(a, work_guard_plainly, &order, LEAVE_LIMIT, on_left,
                       &a->server->guard.worker) < 0)
                agent_exit(a);
}

void guard_end(struct agent *a)
{
        if (a->server->guard.is_leaving)
                agent_exit(a);
        process_cancel(a->server->guard.worker);
        process_cancel(a->server->guard.notes);
        a->server->guard = (struct guard){ 0 };
}
