/* The life of the engine's process. */
#include <assert.h>
#include <errno.h>
#include <signal.h>

#include "daemon/base/journal.h"
#include "daemon/base/systemd.h"
#include "daemon/executor/internal.h"
#include "system/clock.h"

/* From when it is ready on, the engine says each second that it lives; after such a silence it is replaced. */
#define ENGINE_SILENCE_MAX (10 * USEC_PER_SEC)

/* When it has failed so often in a row, it is started after a longer pause. */
#define ENGINE_FAILURES_MAX 10
#define ENGINE_BACKOFF (10 * USEC_PER_SEC)

static void engine_kill(struct executor *x, const char *why)
{
        if (!child_is_running(&x->engine.supervisor.child))
                return;
        (void)log_error(0, "replacing the engine: %s", why);
        child_signal(&x->engine.supervisor.child, SIGKILL);
}

void executor_tell_engine(struct executor *x, json_t *message)
{
        int r = supervisor_send(&x->engine.supervisor, message);

        if (r == -EMSGSIZE) {
                (void)log_error(r, "a message from an agent is too long");
        } else if (r < 0) {
                (void)log_error(r, "cannot send to the engine");
                engine_kill(x, "it does not read its messages");
        }
}

static void on_message(void *userdata, const char *type, json_t *message)
{
        struct executor *x = userdata;

        x->engine.events->said(x, type, message);
}

static void on_closed(void *userdata, int r)
{
        (void)userdata;
        if (r < 0)
                (void)log_error(r, "malformed message from the engine");
}

static int start_child(struct executor *x)
{
        const char *argv[EXECUTOR_ENGINE_ARGUMENTS_MAX + 2] = { NULL };
        struct child_command command = {
                .path = x->config->engine_path,
                .argv = argv,
                .user = &x->engine_user,
                .is_engine = true,
        };
        size_t n = 0;

        for (; x->config->engine_argv[n]; n++) {
                assert(n < EXECUTOR_ENGINE_ARGUMENTS_MAX);
                argv[n] = x->config->engine_argv[n];
        }
        argv[n] = x->conf_path;
        x->engine.last_alive = INSTANT_NEVER;
        return supervisor_start(&x->engine.supervisor, command);
}

void engine_child_start(struct executor *x)
{
        int r;

        if (x->is_stopping)
                return;
        r = start_child(x);
        if (r < 0) {
                (void)log_error(r, "cannot start the engine");
                supervisor_start_later(&x->engine.supervisor, USEC_PER_SEC);
                return;
        }
        x->engine.events->begun(x);
}

/* How long to wait before the next start. */
static usec_t pause_of(struct executor *x)
{
        struct engine_child *e = &x->engine;

        e->n_failed_starts = e->is_ready ? 0 : e->n_failed_starts + 1;
        if (e->n_failed_starts == ENGINE_FAILURES_TOLD) {
                summary_tell(x);
                systemd_notify("READY=1"); /* whoever waits for that would wait for ever */
        }
        return e->n_failed_starts < ENGINE_FAILURES_MAX ? child_backoff(&e->supervisor.child)
                                                        : ENGINE_BACKOFF;
}

static void on_ended(void *userdata, const char *how)
{
        struct executor *x = userdata;
        usec_t wait = pause_of(x);

        x->engine.is_ready = false;
        x->engine.events->ended(x);
        if (x->is_stopping)
                return;
        if (!x->sharing.is_restarting)
                (void)log_warning(0, "the engine has ended (%s)", how);
        x->sharing.is_restarting = false;
        supervisor_restart(&x->engine.supervisor, wait);
}

static void on_due(void *userdata)
{
        engine_child_start(userdata);
}

/* One that hangs neither votes nor lets its machine be master, and no other exit is left to it. */
void engine_child_check(struct executor *x, struct instant now)
{
        struct engine_child *e = &x->engine;

        if (e->last_alive.usec == INSTANT_NEVER.usec ||
            !instant_reached(instant_after(e->last_alive, ENGINE_SILENCE_MAX), now))
                return;
        e->last_alive = INSTANT_NEVER;
        engine_kill(x, "it hangs");
}

void engine_child_alive(struct executor *x)
{
        x->engine.last_alive = clock_now();
}

void engine_child_forgive_silence(struct executor *x, usec_t length)
{
        if (x->engine.last_alive.usec != INSTANT_NEVER.usec)
                x->engine.last_alive = instant_after(x->engine.last_alive, length);
}

void engine_child_new(struct executor *x, const struct engine_events *events)
{
        static const struct supervisor_events life = { on_due, on_message, on_closed, on_ended };

        x->engine.events = events;
        supervisor_init(&x->engine.supervisor, x->base, &life, x);
}

void engine_child_done(struct executor *x)
{
        child_signal(&x->engine.supervisor.child, SIGKILL);
        supervisor_done(&x->engine.supervisor);
}
