/*
 * Keeps the "guard" in place: a standby.signal in the data directory of a running primary. The server reads
 * it only at its start. So whoever starts it after a crash or a reboot gets a standby, and not a second
 * primary. A promotion and a restart in place remove the file, and this puts it back.
 */
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#include "actions/postgres/server.h"
#include "actions/postgres/tasks/tasks.h"

/* for the server to read or remove the old file; then the job starts anew */
#define GUARD_LIMIT (60 * USEC_PER_SEC)
#define GUARD_GRACE (30 * USEC_PER_SEC) /* in addition, for writing the file */
#define GUARD_PAUSE USEC_PER_SEC /* between two tries */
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

        /* The link and its target are in the kernel's cache, so stat() does not block the loop. */
        snprintf(path, sizeof(path), "%s/standby.signal", a->settings.data_dir);
        if (stat(path, &st) < 0)
                return false;
        /* A primary needs the link. A plain file there was left by the previous agent. */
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
        /* After a repeated request for promotion, the job would wait for a second removal that never comes. */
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
