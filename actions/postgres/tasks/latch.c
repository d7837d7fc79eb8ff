/*
 * Keeps the unlogged tables of a master that somebody restarts with pg_ctl. The guard would make the new
 * server a standby, which empties them before anything else. So that server is held up just before it reads
 * the guard, and the step "restart" lets it go on as the primary.
 *
 * The "latch" is a read lease (fcntl(2)) on postmaster.opts. A postmaster writes that file at every start,
 * before it forks the process that looks for standby.signal, and the kernel blocks it there until the lease is
 * given up. Only the step "restart" removes the guard. If anything else ends the wait, such as the death of
 * the agent, or if the file system has no leases, the server starts as a standby.
 */
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "actions/postgres/jobs/base/base.h"
#include "actions/postgres/server.h"
#include "actions/postgres/tasks/tasks.h"

#define LATCH_LIMIT (10 * USEC_PER_SEC) /* well below the kernel's lease-break-time of 45 s */
#define LATCH_SIGNAL SIGURG /* unlike SIGIO, it ends no process that has no handler */

static void let_go(struct latch *l)
{
        process_cancel(l->worker);
        if (l->state != LATCH_OPEN) {
                /* A child that was just forked may share the descriptor, so close() is not enough. */
                (void)fcntl(l->fd, F_SETLEASE, F_UNLCK);
                close(l->fd);
        }
        *l = (struct latch){ .signal = l->signal };
}

static void set(struct agent *a)
{
        struct latch *l = &a->server->latch;
        char path[PATH_SIZE + 32];

        l->tried_for = a->watch.pid;
        snprintf(path, sizeof(path), "%s/postmaster.opts", a->settings.data_dir);
        l->fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
        if (l->fd < 0)
                return;
        if (fcntl(l->fd, F_SETSIG, LATCH_SIGNAL) < 0 || fcntl(l->fd, F_SETLEASE, F_RDLCK) < 0) {
                close(l->fd);
                return;
        }
        l->state = LATCH_SET;
        l->epoch = a->epoch.highest;
}

/* The guard is a link until failoverd shuts the primary down, after which it may have a successor. */
static int inspect(struct work *w)
{
        TRY(work_look(w, w->settings->data_dir));
        w->found->keeps_unlogged = work_is_guarded(w) && work_may_start_in_place(w) &&
                                   work_has_unlogged_tables(w);
        return 0;
}

/* Older data, such as a snapshot, need the new timeline that a promotion gives them. */
static bool continues_last_primary(const struct crash *last, const struct controldata *control)
{
        return strcmp(control->system_id, last->system_id) == 0 &&
               control->timeline == last->timeline && control->checkpoint >= last->lsn;
}

static void on_inspected(struct agent *a, const struct work_result *result)
{
        struct latch *l = &a->server->latch;

        l->worker = NULL;
        if (!result->ok || !result->found->keeps_unlogged ||
            !continues_last_primary(&a->server->crash, &result->found->control)) {
                let_go(l);
        } else {
                l->state = LATCH_AWAITS_STEP;
                status_send(a, false);
        }
        step_poll(a);
}

/* The step "restart" removes it just before it starts a server. */
static bool has_guard(const struct agent *a)
{
        char path[PATH_SIZE + 32];

        snprintf(path, sizeof(path), "%s/standby.signal", a->settings.data_dir);
        return access(path, F_OK) == 0;
}

static void begin_inspection(struct agent *a)
{
        const struct work_order order = { .epoch = a->epoch.highest };
        struct latch *l = &a->server->latch;

        l->state = LATCH_INSPECTS;
        l->until = instant_after(clock_now(), LATCH_LIMIT);
        watch_look(a); /* the new postmaster has written its pid file */
        l->pid = a->watch.pid;
        /* A step starts the server in its own way, but others can be faster than a restart. */
        if (l->state != LATCH_INSPECTS || (a->step && a->step->type != FAILOVER_STEP_RESTART) ||
            !has_guard(a) || l->pid == 0 || a->watch.foreign || a->server->view.known ||
            agent_work(a, inspect, &order, LATCH_LIMIT, on_inspected, &l->worker) < 0)
                let_go(l);
}

static bool is_wanted(const struct agent *a, uint64_t epoch)
{
        return hold_covers(a, epoch, 0) && !a->closing.active;
}

void latch_look(struct agent *a)
{
        struct latch *l = &a->server->latch;

        if (l->state == LATCH_OPEN) {
                if (server_role(a) == ROLE_PRIMARY && l->tried_for != a->watch.pid &&
                    is_wanted(a, a->epoch.highest))
                        set(a);
        } else if (!is_wanted(a, l->epoch) ||
                   (l->state != LATCH_SET &&
                    (instant_reached(l->until, clock_now()) || !has_guard(a)))) {
                let_go(l);
        } else if (l->state == LATCH_SET && fcntl(l->fd, F_GETLEASE) != F_RDLCK) {
                begin_inspection(a);
        }
}

bool latch_awaits_step(const struct agent *a)
{
        const struct latch *l = &a->server->latch;

        return l->state == LATCH_AWAITS_STEP && a->watch.pid == l->pid;
}

bool latch_inspects(struct agent *a)
{
        latch_look(a);
        return a->server->latch.state == LATCH_INSPECTS;
}

bool latch_admit_primary(struct agent *a, struct step *s)
{
        char path[PATH_SIZE + 32];
        bool is_admitted;

        /* Others may yet start it before the step has removed the guard. */
        if (a->server->latch.state == LATCH_SET && a->watch.state != WATCH_ALIVE)
                return false;
        snprintf(path, sizeof(path), "%s/standby.signal", a->settings.data_dir);
        /* In the loop, so that the server cannot be let go between the check and the removal. */
        is_admitted = latch_awaits_step(a) && promotion_check(a, s) == STEP_NEXT &&
                      unlink(path) == 0;
        let_go(&a->server->latch);
        if (is_admitted) {
                a->may_write = true;
                guard_begin(a);
        }
        return is_admitted;
}

static void on_signal(evutil_socket_t signal, short what, void *userdata)
{
        (void)signal;
        (void)what;
        latch_look(userdata);
}

void latch_init(struct agent *a)
{
        struct latch *l = &a->server->latch;

        l->signal = evsignal_new(a->base, LATCH_SIGNAL, on_signal, a);
        (void)event_add(l->signal, NULL); /* otherwise the next tick notices the start */
}

void latch_done(struct agent *a)
{
        let_go(&a->server->latch);
        event_free(a->server->latch.signal);
}
