/* The life of the engine's process. */
#include "daemon/executor/engine-child.h"

#include <assert.h>
#include <errno.h>
#include <signal.h>
#include <unistd.h>

#include "daemon/base/journal.h"
#include "daemon/base/systemd.h"
#include "daemon/executor/child.h"
#include "daemon/executor/internal.h"
#include "daemon/executor/summary.h"
#include "system/clock.h"

/* From when it is ready on, the engine says each second that it lives; after such a silence it is replaced. */
#define ENGINE_SILENCE_MAX (10 * USEC_PER_SEC)

/* When it has failed so often in a row, it is tried with patience. */
#define ENGINE_FAILURES_MAX 10
#define ENGINE_PATIENCE (10 * USEC_PER_SEC)

static void engine_kill(struct executor *x, const char *why)
{
        if (!child_is_running(&x->engine.child))
                return;
        (void)log_error(0, "replacing the engine: %s", why);
        child_signal(&x->engine.child, SIGKILL);
}

void executor_tell_engine(struct executor *x, json_t *message)
{
        int r;

        if (!x->engine.link) {
                json_decref(message);
                return;
        }
        r = link_send(x->engine.link, message);
        if (r == -EMSGSIZE) {
                (void)log_error(r, "a message from an agent is too long");
        } else if (r < 0) {
                (void)log_error(r, "cannot send to the engine");
                engine_kill(x, "it does not read its messages");
        }
}

static void on_message(struct link *l, const char *type, json_t *message, void *userdata)
{
        struct executor *x = userdata;

        (void)l;
        x->engine.events->said(x, type, message);
}

static void on_closed(struct link *l, int r, void *userdata)
{
        struct executor *x = userdata;

        link_free(l);
        x->engine.link = NULL;
        if (r < 0)
                (void)log_error(r, "malformed message from the engine");
        child_signal(&x->engine.child, SIGKILL); /* deaf, it is worth nothing */
}

static const struct link_events link_events = {
        .message = on_message,
        .closed = on_closed,
};

static int start_child(struct executor *x)
{
        const char *argv[EXECUTOR_ENGINE_ARGUMENTS_MAX + 2] = { NULL };
        struct child_command command = {
                .path = x->config->engine_path,
                .argv = argv,
                .user = &x->engine_user,
                .is_engine = true,
        };
        int fds[2], r;
        size_t n = 0;

        for (; x->config->engine_argv[n]; n++) {
                assert(n < EXECUTOR_ENGINE_ARGUMENTS_MAX);
                argv[n] = x->config->engine_argv[n];
        }
        argv[n] = x->conf_path;
        x->engine.last_alive = INSTANT_NEVER;
        r = link_pair(fds);
        if (r < 0)
                return r;
        r = link_new(x->base, fds[0], PRIORITY_ORDINARY, &link_events, x, &x->engine.link);
        if (r < 0) {
                (void)close(fds[0]); /* sockets that nobody has used */
                (void)close(fds[1]);
                return r;
        }
        command.fd = fds[1];
        r = child_start(x->base, &command, &x->engine.child);
        (void)close(fds[1]); /* the child has it, or nobody */
        if (r < 0) {
                link_free(x->engine.link);
                x->engine.link = NULL;
        }
        return r;
}

static void restart_later(struct executor *x, usec_t wait)
{
        const struct timeval tv = timeval_of(wait);

        if (event_add(x->engine.restart, &tv) < 0)
                (void)log_error(0, "cannot arm the restart of the engine");
}

void engine_child_start(struct executor *x)
{
        int r;

        if (x->is_stopping)
                return;
        r = start_child(x);
        if (r < 0) {
                (void)log_error(r, "cannot start the engine");
                restart_later(x, USEC_PER_SEC);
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
        return e->n_failed_starts < ENGINE_FAILURES_MAX ? child_backoff(&e->child)
                                                        : ENGINE_PATIENCE;
}

static void on_ended(struct child *c, int status, void *userdata)
{
        struct executor *x = userdata;
        char words[REASON_SIZE];
        usec_t wait = pause_of(x);

        (void)c;
        link_free(x->engine.link);
        x->engine.link = NULL;
        x->engine.is_ready = false;
        x->engine.events->ended(x);
        if (x->is_stopping)
                return;
        child_describe_own_end(status, words, sizeof(words));
        (void)log_warning(0, "the engine has ended (%s)", words);
        if (wait == 0)
                engine_child_start(x);
        else
                restart_later(x, wait);
}

static void on_restart(evutil_socket_t fd, short what, void *userdata)
{
        (void)fd;
        (void)what;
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

int engine_child_new(struct executor *x, const struct engine_events *events)
{
        x->engine.events = events;
        x->engine.child.on_ended = on_ended;
        x->engine.child.userdata = x;
        x->engine.restart = event_new(x->base, -1, 0, on_restart, x);
        return x->engine.restart ? 0 : -ENOMEM;
}

void engine_child_done(struct executor *x)
{
        child_signal(&x->engine.child, SIGKILL);
        child_abandon(&x->engine.child);
        link_free(x->engine.link);
        if (x->engine.restart)
                event_free(x->engine.restart);
}
