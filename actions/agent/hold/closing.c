/*
 * Closing the database by a time: a fast shutdown, then an immediate one, then SIGKILL for every
 * process of the cluster. It is done only when /proc shows none of them. A fast shutdown by itself
 * terminates all clients first and refuses new ones, so nothing else is needed before it.
 */
#include <errno.h>
#include <stdio.h>

#include "actions/agent/agent.h"

#define ROUND_USEC (10 * USEC_PER_MSEC)
#define COMMAND_TIMEOUT (3600 * USEC_PER_SEC)
#define COMMAND_PATIENCE (2 * USEC_PER_SEC) /* until it has told the server to stop */
#define AFTER_TIMEOUT (30 * USEC_PER_SEC)

static const char *mode_name(enum close_mode mode)
{
        static const char *const names[] = {
                [CLOSE_FAST] = "a fast shutdown",
                [CLOSE_IMMEDIATE] = "an immediate shutdown",
                [CLOSE_KILL] = "killing all its processes",
        };

        return names[mode];
}

static void on_command(const struct process_result *result, void *userdata)
{
        struct agent *a = userdata;

        a->closing.command = NULL;
        if (result->exit_code == 0)
                return;
        agent_log(a, "warning", "stop_command failed: %s", result->output);
        watch_signal(a, a->database->signals[CLOSE_FAST]);
}

/*
 * A service manager wants to hear of a planned stop; if it cannot help, the signal does it. So it does where the
 * manager lets it wait for our own stop, as when the machine goes down.
 */
static bool run_stop_command(struct agent *a)
{
        const struct process_options options = {
                .argv = (const char *const *)a->settings.stop_command.args,
                .timeout = COMMAND_TIMEOUT,
                .on_done = on_command,
                .userdata = a,
        };

        return a->settings.stop_command.n > 0 && !a->closing.command &&
               process_start(a->base, &options, &a->closing.command) == 0;
}

static void carry_out(struct agent *a, enum close_mode mode)
{
        struct closing *c = &a->closing;

        c->mode = mode;
        agent_log(a, mode == CLOSE_FAST ? "info" : "warning", "shutting down the database by %s: %s",
                  mode_name(mode), c->reason);
        if (mode == CLOSE_KILL)
                watch_kill(a);
        else if (mode != CLOSE_FAST || c->is_unheld || !run_stop_command(a))
                watch_signal(a, a->database->signals[mode]);
}

static void go_further(struct agent *a)
{
        struct closing *c = &a->closing;
        struct instant now = clock_now();
        usec_t idle = instant_until(now, a->moved);

        if (c->mode < CLOSE_KILL && (a->watch.stopped || idle > c->patience / 5 * 4 || instant_reached(c->kill_at, now))) {
                carry_out(a, CLOSE_KILL);
                return;
        }
        if (c->mode == CLOSE_KILL) {
                watch_kill(a);
                return;
        }
        if (c->mode == CLOSE_FAST && (idle > c->patience / 2 || instant_reached(c->immediate_at, now))) {
                carry_out(a, CLOSE_IMMEDIATE);
                return;
        }
        if (c->mode != CLOSE_FAST)
                return;
        if (a->database->is_rest_needless && a->database->is_rest_needless(a))
                carry_out(a, CLOSE_IMMEDIATE);
        else if (c->command && !a->watch.is_stopping && instant_reached(instant_after(c->begun, COMMAND_PATIENCE), now))
                watch_signal(a, a->database->signals[CLOSE_FAST]);
}

static void on_round(void *userdata)
{
        struct agent *a = userdata;

        if (!a->closing.active || a->watch.state == WATCH_NONE)
                return;
        watch_look(a);
        if (a->watch.state == WATCH_ALIVE)
                go_further(a);
        if (a->watch.state != WATCH_NONE)
                loop_timer_start(&a->closing.timer, ROUND_USEC);
        step_poll(a);
}

void closing_init(struct agent *a)
{
        loop_timer_init(&a->closing.timer, a->base, on_round, a);
}

/* A close under way is only ever made more urgent. */
static void hurry_up(struct agent *a, enum close_mode mode)
{
        if (a->watch.state == WATCH_ALIVE && mode > a->closing.mode)
                carry_out(a, mode);
}

void closing_begin(struct agent *a, enum close_mode mode, struct instant immediate_at,
                   struct instant kill_at, const char *reason)
{
        struct closing *c = &a->closing;

        if (suspension_abort(a))
                mode = CLOSE_KILL;
        if (c->active) {
                c->immediate_at = instant_earlier(c->immediate_at, immediate_at);
                c->kill_at = instant_earlier(c->kill_at, kill_at);
                c->renews = false;
                hurry_up(a, mode);
                return;
        }
        c->active = true;
        c->renews = false;
        c->is_unheld = a->database->role(a) == ROLE_PRIMARY && !a->hold.armed;
        c->begun = clock_now();
        c->immediate_at = immediate_at;
        c->kill_at = kill_at;
        c->patience = USEC_INFINITY;
        snprintf(c->reason, sizeof(c->reason), "%s", reason);
        tasks_enforce(a);
        watch_look(a);
        c->was_alive = a->watch.state != WATCH_NONE;
        if (!c->was_alive) {
                /* Nothing is known to run, but a server may be about to: that is made sure. */
                watch_reap(a);
                return;
        }
        if (mode == CLOSE_FAST && a->database->is_shutdown_unsafe && a->database->is_shutdown_unsafe(a))
                mode = CLOSE_IMMEDIATE;
        carry_out(a, a->watch.stopped ? CLOSE_KILL : mode);
        loop_timer_start(&c->timer, 0);
        status_send(a, false);
}

static void on_settled(struct agent *a, const struct work_result *result)
{
        struct closing *c = &a->closing;

        c->worker = NULL;
        c->active = false;
        if (!result->ok)
                agent_log(a, "error", "%s", result->error);
        if (a->watch.state == WATCH_NONE)
                (void)watch_note(a, result); /* the pid file has said how it ended */
        status_send(a, false);
        step_poll(a);
        agent_maybe_exit(a);
}

static int after_close(struct work *w)
{
        suspension_tidy_up(w);
        return w->database->after_close(w);
}

void closing_gone(struct agent *a)
{
        const struct work_order order = { .epoch = a->epoch.highest };
        struct closing *c = &a->closing;
        const struct work_result failed = { .error = "cannot start a child process after the shutdown" };
        usec_t took = instant_until(clock_now(), c->begun);

        loop_timer_stop(&c->timer);
        process_cancel(c->command);
        c->command = NULL;
        if (c->was_alive)
                agent_log(a, "info", "the database is shut down, after %llu ms",
                          (unsigned long long)(took / USEC_PER_MSEC));
        if (agent_work(a, after_close, &order, AFTER_TIMEOUT, on_settled, &c->worker) < 0)
                on_settled(a, &failed);
}
