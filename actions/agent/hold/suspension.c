/*
 * Suspends a master whose hold has ended, by SIGSTOP. A frozen server acknowledges nothing, so it is as safe
 * as a stopped one, but it can continue with its sessions if the lease is renewed after all. Without a new
 * hold it must never run again, not even to shut down, and is killed. docs/design/gate.md has the rules, S1
 * to S6.
 */
#include <assert.h>
#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "actions/agent/agent.h"
#include "actions/agent/hold/hold.h"
#include "system/proc.h"

#define HIDDEN_SUFFIX ".suspended"
#define ROUND (2 * USEC_PER_MSEC) /* until the main process has stopped */
/* the least time that freezing gets, even if we are late */
#define FREEZE_MIN (100 * USEC_PER_MSEC)
/* The gate closes first, so that the standbys can get the last commits that passed it. */
#define DRAIN_MAX (20 * USEC_PER_MSEC)

/* Without its executor, no newer hold can come and nobody resets the clients. */
static bool may_suspend(const struct agent *a)
{
        return a->hold.armed && !instant_reached(a->hold.suspend_until, clock_now()) &&
               !a->input_ended && a->watch.state == WATCH_ALIVE && !a->watch.foreign &&
               !a->closing.active && !a->promoting &&
               (!a->step || a->step->type == FAILOVER_STEP_CHECKPOINT);
}

/* Returns whether no process was left out. */
static bool signal_all(struct agent *a, int signal)
{
        pid_t pids[CLUSTER_PROCESSES_MAX];
        int n;

        watch_signal(a, signal);
        n = cluster_processes(a->database->signs, a->watch.data_dir, pids);
        for (int i = 0; i < n; i++)
                (void)kill(pids[i], signal); /* may have ended meanwhile */
        return n > 0 && n < CLUSTER_PROCESSES_MAX;
}

/*
 * Once the main process has stopped, so have its threads, and it has no more children than a scan
 * finds. A child with the signal pending never returns to its program.
 */
static bool freeze(struct agent *a)
{
        bool was_stopped;

        assert(a->hold.armed && !a->closing.active && !a->promoting); /* S5 */
        a->suspension.has_stopped = true;
        watch_signal(a, SIGSTOP);
        was_stopped = proc_is_stopped(a->watch.pid);
        return signal_all(a, SIGSTOP) && was_stopped;
}

struct socket_names {
        char usual[PATH_SIZE + 32];
        char hidden[PATH_SIZE + 32 + sizeof(HIDDEN_SUFFIX)];
};

static bool name_socket(const struct database *d, const struct settings *s,
                        struct socket_names *ret)
{
        if (!d->socket_path)
                return false;
        d->socket_path(s, ret->usual, sizeof(ret->usual));
        snprintf(ret->hidden, sizeof(ret->hidden), "%s" HIDDEN_SUFFIX, ret->usual);
        return true;
}

/* A frozen server's Unix socket would let new clients wait. Under another name, they fail at once. */
static void hide_socket(struct agent *a, bool hides)
{
        struct socket_names names;

        if (a->suspension.hides_socket == hides || !name_socket(a->database, &a->settings, &names))
                return;
        a->suspension.hides_socket = hides && rename(names.usual, names.hidden) == 0;
        if (!hides && rename(names.hidden, names.usual) < 0)
                agent_log(a, "error", "cannot rename %s back: %s", names.hidden, strerror(errno));
}

void suspension_tidy_up(const struct work *w)
{
        struct socket_names names;

        /* Even without a file, unlink() would wait for a frozen file system. */
        if (name_socket(w->database, w->settings, &names) && access(names.hidden, F_OK) == 0)
                (void)unlink(names.hidden); /* a leftover does no harm */
}

static void thaw(struct agent *a)
{
        struct suspension *s = &a->suspension;
        const struct settings *c = &a->settings;

        assert(a->hold.armed && !a->closing.active); /* S2 */
        s->is_active = false;
        if (!s->has_stopped)
                return;
        s->has_stopped = false;
        hide_socket(a, false);
        /* If some stay stopped, the health check finds that the server hangs. */
        (void)signal_all(a, SIGCONT);
        a->watch.stopped = false;
        s->calm_at = instant_after(clock_now(), c->health_timeout + 2 * a->health.tick.interval);
        agent_log(a, "info", "the server continues");
}

static void tell_frozen(struct agent *a)
{
        struct suspension *s = &a->suspension;

        assert(s->has_stopped); /* S1 */
        if (s->told_for.usec == a->hold.demote_at.usec)
                return;
        s->told_for = a->hold.demote_at;
        (void)link_send(a->link, json_pack("{s:s, s:I}", "type", "suspended", "demote_at",
                                           (json_int_t)s->told_for.usec));
        agent_log(a, "warning", "the server is frozen: the lease was not renewed in time");
}

/* Returns false if the server was not frozen in time. */
static bool go_on_freezing(struct agent *a)
{
        struct suspension *s = &a->suspension;
        struct instant now = clock_now();

        if (!instant_reached(s->freeze_at, now)) {
                timer_arm(s->timer, s->freeze_at);
        } else if (freeze(a)) {
                tell_frozen(a);
                hide_socket(a, true);
                s->frozen_by = INSTANT_NEVER; /* if it is found running again, it is killed */
                timer_arm(s->timer, a->hold.suspend_until);
        } else if (instant_reached(s->frozen_by, now)) {
                return false;
        } else {
                timer_arm(s->timer, instant_after(now, ROUND));
        }
        return true;
}

bool suspension_advance(struct agent *a)
{
        if (!a->suspension.is_active)
                return true;
        if (hold_covers(a, a->hold.epoch, 0)) {
                thaw(a);
                return true;
        }
        return may_suspend(a) && go_on_freezing(a);
}

bool suspension_begin(struct agent *a)
{
        struct suspension *s = &a->suspension;
        const struct hold *h = &a->hold;
        usec_t window = instant_until(h->close_by, h->demote_at);

        assert(instant_reached(h->demote_at, clock_now()));
        if (!may_suspend(a))
                return false;
        if (!s->is_active) {
                s->is_active = true;
                s->freeze_at = instant_after(h->demote_at,
                                             window / 8 < DRAIN_MAX ? window / 8 : DRAIN_MAX);
                s->frozen_by = instant_later(instant_before(h->close_by, window / 4),
                                             instant_after(clock_now(), FREEZE_MIN));
        }
        return suspension_advance(a);
}

/* S4: a server that ran for another moment could send an answer that it has held back. */
bool suspension_abort(struct agent *a)
{
        struct suspension *s = &a->suspension;
        bool has_stopped = s->has_stopped;

        /* The socket stays hidden: a rename could delay the kill. suspension_tidy_up() removes it. */
        s->is_active = s->has_stopped = s->hides_socket = false;
        return has_stopped;
}
