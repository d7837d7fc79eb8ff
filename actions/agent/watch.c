/*
 * Watching the server's processes. Behind one that has ended nothing may be left that could still write: what has
 * served it may go on with what it was doing, so it is killed.
 */
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "actions/agent/agent.h"
#include "election/base/compat.h"
#include "system/proc.h"

#define REAP_INTERVAL (5 * USEC_PER_MSEC)
#define INSPECT_TIMEOUT (30 * USEC_PER_SEC)
#define DOOMED_GRACE (20 * USEC_PER_MSEC) /* for what was killed to end */

static void resolve_data_dir(struct agent *a)
{
        _cleanup_(freep)
        char *real = realpath(a->settings.data_dir, NULL);

        if (real && strlen(real) < sizeof(a->watch.data_dir))
                snprintf(a->watch.data_dir, sizeof(a->watch.data_dir), "%s", real);
        else
                snprintf(a->watch.data_dir, sizeof(a->watch.data_dir), "%s", a->settings.data_dir);
}

static void let_go(struct watch *w)
{
        if (w->ended)
                event_free(w->ended);
        w->ended = NULL;
        if (w->pidfd >= 0)
                close(w->pidfd);
        w->pidfd = -1;
        w->pid = 0;
        w->start = 0;
        w->foreign = false;
        w->stopped = false;
}

static void gone(struct agent *a)
{
        struct watch *w = &a->watch;

        w->state = WATCH_NONE;
        w->stuck = false;
        w->doomed = INSTANT_NEVER;
        loop_timer_stop(&w->reaper);
        w->on_gone(a, w->crashed);
}

/*
 * What is left of the server was killed, but waits for its disk or for a busy CPU. It will never act again, which is
 * all that others wait for. Nothing starts here until it is gone.
 */
static void report_stuck(struct agent *a)
{
        a->may_write = false;
        a->promoting = false;
        agent_log(a, "error",
                  "the server was killed; its processes wait for the disk or the CPU, but can no longer write");
        status_send(a, false);
        step_poll(a);
}

/* Of the server's processes, all of which were killed: do they only wait for the disk? */
static void look_at_doomed(struct agent *a, const pid_t *pids, int n)
{
        struct watch *w = &a->watch;
        struct instant now = clock_now();

        for (int i = 0; i < n; i++) {
                if (!proc_is_doomed(pids[i])) {
                        w->doomed = INSTANT_NEVER;
                        return;
                }
        }
        if (w->doomed.usec == INSTANT_NEVER.usec)
                w->doomed = now;
        if (w->stuck || n <= 0 || !instant_reached(instant_after(w->doomed, DOOMED_GRACE), now))
                return;
        w->stuck = true;
        report_stuck(a);
}

/* A round of making sure; again in a moment as long as somebody is there. */
static void reap(struct agent *a)
{
        pid_t pids[CLUSTER_PROCESSES_MAX];
        int n = cluster_processes(a->database->signs, a->watch.data_dir, pids);

        if (n == 0) {
                gone(a);
                return;
        }
        for (int i = 0; i < n; i++)
                (void)kill(pids[i], SIGKILL); /* may have ended meanwhile */
        loop_timer_start(&a->watch.reaper, REAP_INTERVAL);
        look_at_doomed(a, pids, n);
}

static void on_reaper(void *userdata)
{
        reap(userdata);
}

static void on_ended(evutil_socket_t fd, short what, void *userdata)
{
        (void)fd;
        (void)what;
        watch_reap(userdata);
}

static int adopt(struct agent *a, const struct sighting *p, bool foreign)
{
        struct watch *w = &a->watch;

        w->pidfd = pidfd_open(p->pid, 0);
        if (w->pidfd < 0)
                return -errno;
        w->start = proc_start(p->pid);
        w->ended = event_new(a->base, w->pidfd, EV_READ, on_ended, a);
        if (w->start == 0 || event_add(w->ended, NULL) < 0) {
                let_go(w);
                return -ESRCH;
        }
        w->pid = p->pid;
        w->foreign = foreign;
        w->phase = p->phase;
        w->port = p->port;
        w->is_stopping = p->is_stopping;
        w->state = WATCH_ALIVE;
        w->crashed = false;
        w->inspected = false;
        /* Unless we know better it may write until it says that it is in recovery. */
        a->may_write = !a->starts_standby;
        a->promoting = false;
        a->database->appeared(a);
        return 0;
}

/* A pid file is there: is it of a living server? */
static void find(struct agent *a, const struct sighting *p)
{
        enum cluster_owner owner = cluster_process_owner(a->database->signs, a->watch.data_dir, p->pid);

        /* Our own jobs run single-user servers, too, and wait for their end. */
        if (p->is_single_user && a->step)
                return;
        if (owner == CLUSTER_NOBODY) {
                if (!a->watch.crashed) {
                        a->watch.crashed = true;
                        a->watch.inspected = false;
                }
                return;
        }
        if (adopt(a, p, owner == CLUSTER_FOREIGN || p->is_single_user) == 0)
                agent_log(a, "info", "found the server, process %d", (int)p->pid);
}

/*
 * Somebody may have restarted the server before we learn of its end. The new one is no leftover. If leftovers keep it
 * from starting, they are killed when it ends.
 */
static bool adopt_successor(struct agent *a, const struct sighting *p, pid_t ended)
{
        if (ended == 0 || p->pid == ended || p->is_single_user || a->closing.active || a->input_ended ||
            cluster_process_owner(a->database->signs, a->watch.data_dir, p->pid) == CLUSTER_NOBODY)
                return false;
        gone(a);
        if (a->watch.state == WATCH_NONE)
                find(a, p);
        return a->watch.state == WATCH_ALIVE;
}

void watch_reap(struct agent *a)
{
        pid_t ended = a->watch.pid;
        struct sighting p;

        if (a->watch.state == WATCH_REAPING)
                return;
        let_go(&a->watch);
        /* A server that closes properly removes its pid file before it ends. */
        a->watch.crashed = a->database->find(a, &p) == 0;
        /* The file of a successor does not tell how this one has ended. */
        if (a->watch.crashed && ended != 0 && (p.pid == ended || p.pid == 0))
                crash_report_note(a);
        if (a->watch.crashed && adopt_successor(a, &p, ended))
                return;
        a->watch.state = WATCH_REAPING;
        reap(a);
}

void watch_leave_behind(struct agent *a)
{
        struct watch *w = &a->watch;

        w->lingering.pid = w->pid;
        w->lingering.start = w->start;
        let_go(w);
        gone(a);
}

void watch_look(struct agent *a)
{
        struct watch *w = &a->watch;
        struct sighting p;
        int r;

        if (w->state == WATCH_REAPING)
                return;
        if (!watch_has_lingering(w))
                w->lingering.pid = 0;
        else if (proc_is_stopped(w->lingering.pid))
                (void)kill(w->lingering.pid, SIGKILL); /* may have ended meanwhile */
        r = a->database->find(a, &p);
        if (w->state == WATCH_NONE) {
                resolve_data_dir(a);
                if (r == 0 && (w->lingering.pid == 0 || p.pid != w->lingering.pid))
                        find(a, &p);
                if (w->state == WATCH_NONE && !w->inspected)
                        watch_inspect(a);
                return;
        }
        if (r == 0 && p.pid == w->pid) {
                w->phase = p.phase;
                w->port = p.port;
                w->is_stopping = p.is_stopping;
        }
        if (proc_look(w->pid, &w->stopped) != w->start)
                watch_reap(a);
        else if (a->database->seen)
                a->database->seen(a);
}

bool watch_note(struct agent *a, const struct work_result *result)
{
        bool is_clean;

        a->watch.inspected = true;
        snprintf(a->watch.trouble, sizeof(a->watch.trouble), "%s", result->ok ? "" : result->error);
        is_clean = a->database->inspected(a, result->found);
        unflushed_note_end(a, is_clean);
        return is_clean;
}

static void on_inspected(struct agent *a, const struct work_result *result)
{
        struct watch *w = &a->watch;

        w->inspector = NULL;
        if (w->state != WATCH_NONE)
                return;
        if (watch_note(a, result))
                w->crashed = false;
        if (!result->ok)
                agent_log(a, "warning", "%s", result->error);
        status_send(a, false);
        step_poll(a);
}

void watch_inspect(struct agent *a)
{
        const struct work_order order = { .epoch = a->epoch.highest };
        int r;

        if (a->watch.inspector)
                return;
        r = agent_work(a, a->database->inspect, &order, INSPECT_TIMEOUT, on_inspected, &a->watch.inspector);
        if (r < 0)
                agent_log(a, "error", "cannot start a child process: %s", strerror(-r));
}

void watch_signal(struct agent *a, int signal)
{
        if (a->watch.state == WATCH_ALIVE && a->watch.pidfd >= 0)
                (void)pidfd_send_signal(a->watch.pidfd, signal, NULL, 0);
}

void watch_kill(struct agent *a)
{
        pid_t pids[CLUSTER_PROCESSES_MAX];
        int n;

        /* A stopped postmaster starts no new children while its old ones are killed. */
        watch_signal(a, SIGSTOP);
        n = cluster_processes(a->database->signs, a->watch.data_dir, pids);
        for (int i = 0; i < n; i++)
                if (pids[i] != a->watch.pid)
                        (void)kill(pids[i], SIGKILL); /* may have ended meanwhile */
        watch_signal(a, SIGKILL);
        look_at_doomed(a, pids, n);
}

void watch_init(struct agent *a, void (*on_gone)(struct agent *a, bool crashed))
{
        struct watch *w = &a->watch;

        w->pidfd = -1;
        w->on_gone = on_gone;
        loop_timer_init(&w->reaper, a->base, on_reaper, a);
        resolve_data_dir(a);
        watch_look(a);
        /* Children without a postmaster are what a crash left while no agent was looking. */
        if (w->state == WATCH_NONE && cluster_is_orphaned(a->database->signs, w->data_dir))
                watch_reap(a);
}

bool watch_sees_other_port(const struct agent *a)
{
        return a->watch.port != 0 && a->watch.port != a->settings.port;
}
