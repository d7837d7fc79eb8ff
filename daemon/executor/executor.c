/* The executor's life: setting up, the loop, signals, the end. */
#include "daemon/executor/executor.h"

#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <systemd/sd-daemon.h>
#include <unistd.h>

#include "daemon/base/journal.h"
#include "daemon/base/spool.h"
#include "daemon/base/systemd.h"
#include "daemon/executor/address/address.h"
#include "daemon/executor/agent/agent.h"
#include "daemon/executor/agent/steps.h"
#include "daemon/executor/child.h"
#include "daemon/executor/files.h"
#include "daemon/executor/grip.h"
#include "daemon/executor/internal.h"
#include "daemon/executor/knocks.h"
#include "daemon/executor/privileges.h"
#include "daemon/executor/reading/fallback.h"
#include "daemon/executor/scripts/handler.h"
#include "daemon/executor/scripts/hooks.h"
#include "daemon/executor/step.h"
#include "election/base/memory.h"
#include "system/clock.h"

#define ENGINE_END_WAIT (80 * USEC_PER_MSEC) /* for the engine to end in good order */
#define WATCHDOG_FEEDS 4 /* while its time runs once */
#define LETTING_GO_LOOK (20 * USEC_PER_MSEC) /* how often a stop asks whether all is let go of */

static bool is_letting_go(const struct executor *x)
{
        for (size_t i = 0; i < x->n_services; i++) {
                const struct service *s = &x->services[i];

                if ((s->grip > GRIP_HELD && s->grip < GRIP_UNPROVED) || shutdown_is_closing(s))
                        return true;
        }
        return false;
}

/* Stopping, and without an engine: ends the loop when nobody is waited for any more. */
static void stop_if_done(struct executor *x)
{
        if (x->is_shutdown) {
                shutdown_close(x);
                systemd_notify("EXTEND_TIMEOUT_USEC=10000000"); /* the agents end a shutdown that hangs */
        }
        if (!is_letting_go(x))
                (void)event_base_loopbreak(x->base); /* fails only without a loop */
        else
                loop_timer_start(&x->engine_end, LETTING_GO_LOOK);
}

static void on_engine_ended(struct executor *x)
{
        runner_forget_ids(x->runner);
        reload_engine_ended(x);
        for (size_t i = 0; i < x->n_services; i++) {
                struct service *s = &x->services[i];

                grip_end_suspension(s, "the engine has ended");
                step_forget(s);
                for (size_t j = 0; j < s->n_agents; j++)
                        steps_engine_ended(&s->agents[j]->steps);
                summary_take(s, NULL);
                if (s->grip == GRIP_UNPROVED)
                        s->closed_untold = true; /* to the next one */
        }
        if (x->is_stopping)
                stop_if_done(x);
}

static const struct engine_events engine_events = {
        .begun = engine_greet,
        .said = engine_said,
        .ended = on_engine_ended,
};

/* Signals and time. */

static void on_engine_end_time(void *userdata)
{
        struct executor *x = userdata;

        child_signal(&x->engine.supervisor.child, SIGKILL);
        stop_if_done(x);
}

static void on_stop(evutil_socket_t signo, short what, void *userdata)
{
        struct executor *x = userdata;

        (void)what;
        if (x->is_stopping)
                return;
        x->is_stopping = true;
        x->is_shutdown = signo == SIGPWR;
        if (x->is_shutdown)
                log_info("stopping: the machine is shutting down, and so are its databases");
        else
                log_info("stopping (%s): databases and virtual IPs stay until their deadlines",
                         strsignal((int)signo));
        systemd_notify("STOPPING=1");
        child_signal(&x->engine.supervisor.child, SIGTERM);
        if (!child_is_running(&x->engine.supervisor.child))
                stop_if_done(x);
        else
                loop_timer_start(&x->engine_end, ENGINE_END_WAIT);
}

static void on_reload(evutil_socket_t signo, short what, void *userdata)
{
        (void)signo;
        (void)what;
        reload_ask(userdata);
}

static void on_feed(evutil_socket_t fd, short what, void *userdata)
{
        (void)fd;
        (void)what;
        (void)userdata;
        systemd_notify("WATCHDOG=1"); /* or we are started again, which moves nothing */
}

static struct event *add_event(struct executor *x, evutil_socket_t fd, short what,
                               event_callback_fn callback, const struct timeval *tv)
{
        struct event *e = event_new(x->base, fd, what, callback, x);

        if (what == 0 || event_add(e, tv) == 0)
                return e;
        event_free(e);
        return NULL;
}

static int make_events(struct executor *x)
{
        short on_signal = EV_SIGNAL | EV_PERSIST;
        usec_t watchdog;

        x->on_sigterm = add_event(x, SIGTERM, on_signal, on_stop, NULL);
        x->on_sigint = add_event(x, SIGINT, on_signal, on_stop, NULL);
        x->on_sigpwr = add_event(x, SIGPWR, on_signal, on_stop, NULL);
        x->on_sighup = add_event(x, SIGHUP, on_signal, on_reload, NULL);
        if (sd_watchdog_enabled(0, &watchdog) > 0) {
                const struct timeval feed = timeval_of(watchdog / WATCHDOG_FEEDS);

                x->feed = add_event(x, -1, EV_PERSIST, on_feed, &feed);
        }
        loop_timer_init(&x->engine_end, x->base, on_engine_end_time, x);
        x->address_turn = add_event(x, -1, 0, step_address_turn, NULL);
        if (!x->on_sigterm || !x->on_sigint || !x->on_sigpwr || !x->on_sighup)
                return log_error(-ENOMEM, "cannot create the events of the loop");
        engine_child_new(x, &engine_events);
        patrol_new(x);
        return 0;
}

/* Setting up. */

static int service_init(struct service *s, struct executor *x, const struct conf_service *conf)
{
        int r;

        s->executor = x;
        s->conf = conf;
        s->hold_fd = s->timer_fd = -1;
        service_watchdog_new(s);
        service_gate_new(s);
        r = grip_new(s);
        if (r == 0)
                r = hooks_configure(s);
        if (r == 0)
                r = addresses_new(s);
        if (r == 0)
                r = elastic_new(s);
        if (r < 0)
                return log_error(r, "cannot prepare the service %s", conf->name);
        if (conf->observer)
                return agent_new(s, conf->observer);
        return conf->database ? agent_new(s, conf->database) : 0;
}

static void on_handled(json_t *message, void *userdata)
{
        executor_tell_engine(userdata, message);
}

static bool is_engine_listening(void *userdata)
{
        const struct executor *x = userdata;

        return !x->engine.supervisor.link || link_is_flushed(x->engine.supervisor.link);
}

static const struct runner_events runner_events = { on_handled, is_engine_listening };

/* A witness has no services; a member has those that it may hold. */
static int make_services(struct executor *x)
{
        const struct conf *conf = x->conf;
        int r;

        x->services = must_alloc(conf->n_services, sizeof(*x->services));
        for (size_t i = 0; i < conf->n_services; i++) {
                if (!conf_service_has_member(conf->services[i], conf->self))
                        continue;
                r = service_init(&x->services[x->n_services++], x, conf->services[i]);
                if (r < 0)
                        return r;
        }
        return 0;
}

/* The configured user, where we may become one and there is one. */
static int find_engine_user(struct executor *x)
{
        const char *name = x->conf->node.user;
        int r;

        r = users_find(x->users, name, &x->engine_user);
        if (r == -ENOENT) {
                if (geteuid() == 0)
                        (void)log_warning(0,
                                          "user \"%s\" does not exist: the engine runs as root, but without privileges",
                                          name);
                r = users_find(x->users, USERS_SELF, &x->engine_user);
        }
        return r < 0 ? log_error(r, "cannot look up the user \"%s\" of the engine", name) : 0;
}

static int make_base(struct executor *x)
{
        x->base = event_base_new();
        if (!x->base || event_base_priority_init(x->base, PRIORITIES) < 0)
                return log_error(-ENOMEM, "cannot create the event loop");
        return 0;
}

static int set_up(struct executor *x)
{
        int r;

        r = clock_boot_id(x->boot_id);
        if (r < 0)
                return log_error(r, "cannot read the boot id");
        r = find_engine_user(x);
        if (r == 0)
                r = make_base(x);
        if (r == 0)
                r = make_services(x);
        if (r < 0)
                return r;
        x->runner = runner_new(x->base, PRIORITY_HANDLERS, &x->conf->gossip, x->users, &runner_events, x);
        r = files_prepare(x);
        if (r == 0)
                r = addresses_open(x);
        if (r == 0)
                r = control_new(x, reload_ask, &x->control);
        if (r == 0)
                r = make_events(x);
        if (r < 0)
                return r;
        privileges_allow_files();
        if (!privileges_lock_memory())
                log_debug("cannot lock the memory of the executor");
        r = privileges_keep_executor();
        if (r < 0)
                return log_error(r, "cannot drop privileges");
        spool_start();
        return 0;
}

static void begin(struct executor *x, const struct reading *reading)
{
        if (!reading->replaced) /* until the engine has started with these files */
                fallback_forbid();
        files_read_received(x);
        if (!x->received)
                x->received = json_object();
        gates_open(x);
        for (size_t i = 0; i < x->n_services; i++)
                grip_adopt(&x->services[i]);
        watchdog_begin(x);
        gates_begin(x);
        addresses_clean(x);
        conf_watch_begin(x, reading);
        fences_configure(x, reading->fences);
        x->checked = clock_now();
        for (size_t i = 0; i < x->n_services; i++)
                for (size_t j = 0; j < x->services[i].n_agents; j++)
                        agent_start(x->services[i].agents[j]);
        engine_child_start(x);
        if (!reading->is_complete) {
                (void)log_warning(0, "a file system or the user database does not answer: "
                                     "starting with what is known, and reloading");
                reload_ask(x);
        }
}

static void free_event(struct event *e)
{
        if (e)
                event_free(e);
}

static void tear_down(struct executor *x)
{
        watchdog_end(x);
        gates_close(x);
        engine_child_done(x);
        runner_free(x->runner);
        plugins_done(&x->plugins);
        knocks_done(x);
        control_free(x->control);
        reload_done(x);
        sharing_done(&x->sharing);
        conf_watch_done(&x->conf_watch);
        json_decref(x->members);
        json_decref(x->received);
        for (size_t i = 0; i < x->n_services; i++) {
                struct service *s = &x->services[i];

                step_forget(s);
                for (size_t j = 0; j < s->n_agents; j++)
                        agent_free(s->agents[j]);
                addresses_done(s);
                elastic_done(s);
                grip_done(s);
                hooks_done(s);
        }
        fences_done(&x->fences);
        free(x->services);
        free_event(x->on_sigterm);
        free_event(x->on_sigint);
        free_event(x->on_sigpwr);
        free_event(x->on_sighup);
        loop_timer_done(&x->check);
        free_event(x->feed);
        loop_timer_done(&x->engine_end);
        free_event(x->address_turn);
        addresses_close(x);
        if (x->base)
                event_base_free(x->base);
        if (x->lock_fd >= 0)
                (void)close(x->lock_fd); /* nothing was written through it */
        if (x->run_fd >= 0)
                (void)close(x->run_fd);
        json_decref(x->users);
        conf_free(x->conf);
}

int executor_run(const struct executor_config *config)
{
        struct executor x = {
                .config = config,
                .conf = TAKE_PTR(config->reading->conf),
                .users = TAKE_PTR(config->reading->users),
                .run_fd = -1,
                .lock_fd = -1,
                .watchdog.fd = -1,
                .engine.supervisor.child.pid_fd = -1,
        };
        int r;

        /* A reader of our log that has gone must not be able to end us. */
        if (signal(SIGPIPE, SIG_IGN) == SIG_ERR)
                return log_error(-errno, "cannot ignore SIGPIPE");
        r = set_up(&x);
        if (r == 0)
                begin(&x, config->reading);
        reading_free(config->reading, x.base);
        if (r == 0) {
                if (event_base_dispatch(x.base) < 0)
                        x.result = log_error(-EIO, "the event loop has failed");
                r = x.result;
        }
        tear_down(&x);
        return r;
}
