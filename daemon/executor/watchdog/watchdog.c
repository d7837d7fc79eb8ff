/*
 * Each service notes its deadline, and update() makes the device agree with the earliest one. The
 * device stays open while the executor runs, so that no other program can take it.
 */
#include "daemon/executor/watchdog/watchdog.h"

#include <errno.h>
#include <inttypes.h>
#include <string.h>
#include <systemd/sd-daemon.h>
#include <unistd.h>

#include "daemon/base/journal.h"
#include "daemon/base/systemd.h"
#include "daemon/executor/internal.h"
#include "election/base/feeding.h"
#include "election/base/words.h"

#define RETRY_PAUSE (100 * USEC_PER_MSEC)

static struct feeding_times times_of(const struct executor *x)
{
        return (struct feeding_times){ x->conf->watchdog.timeout, x->conf->watchdog.lateness };
}

/* The first reason stands until the next start. */
static void give_up(struct watchdog *w, const char *verb, int error)
{
        const char *why = strerror(-error);

        if (w->fd < 0 && error == -EBUSY)
                why = "another program is using it";
        else if (w->fd < 0 && error == -EACCES)
                why = "it must belong to root";
        if (w->why_unusable[0] == '\0')
                words_print(w->why_unusable, sizeof(w->why_unusable), "cannot %s %s: %s", verb,
                            w->device.path, why);
}

/* A link in run_dir names the device while it runs, so that a successor knows it is ours to stop. */
static void set_armed(struct executor *x, bool is_armed)
{
        struct watchdog *w = &x->watchdog;

        /* Without the link, a successor still takes over the device that is configured. */
        if (is_armed && symlinkat(w->device.path, x->run_fd, CONF_WATCHDOG_LINK) < 0 &&
            errno != EEXIST)
                (void)log_warning(-errno, "cannot create %s/" CONF_WATCHDOG_LINK,
                                  x->conf->node.run_dir);
        if (!is_armed)
                (void)unlinkat(x->run_fd, CONF_WATCHDOG_LINK,
                               0); /* a stale one only costs an open() */
        w->is_armed = is_armed;
}

static void open_device(struct executor *x)
{
        struct watchdog *w = &x->watchdog;
        int r = watchdog_open(&w->device);

        /* A child that the previous executor had just forked may have it open for a moment. */
        if (r == -EBUSY && !instant_reached(w->inherited_until, clock_now()))
                return;
        set_armed(x, r >= 0);
        if (r < 0) {
                give_up(w, "open", r);
                return;
        }
        w->fd = r;
        (void)watchdog_configure(w->fd, x->conf->watchdog.timeout, w->why_unusable); /* says why */
}

static void feed(struct executor *x)
{
        struct watchdog *w = &x->watchdog;
        int r = 0;

        if (!w->is_armed) {
                set_armed(x, true);
                r = watchdog_start(w->fd);
        }
        if (r == 0)
                r = watchdog_feed(w->fd);
        if (r < 0)
                give_up(w, "feed", r);
}

/* A device that does not stop is fed instead. */
static void disarm(struct executor *x)
{
        struct watchdog *w = &x->watchdog;
        int r = w->is_armed ? watchdog_stop(w->fd) : 0;

        if (r < 0) {
                give_up(w, "stop", r);
                (void)watchdog_feed(w->fd); /* nothing else is left to try */
        } else if (w->is_armed) {
                set_armed(x, false);
        }
}

static void close_device(struct watchdog *w)
{
        if (w->fd >= 0)
                (void)close(w->fd); /* nothing was written through it */
        w->fd = -1;
}

static struct feeding decide(const struct executor *x)
{
        const struct feeding_times times = times_of(x);
        struct instant deadline = INSTANT_FOREVER;

        for (size_t i = 0; x->watchdog.why_unusable[0] == '\0' && i < x->n_services; i++)
                deadline = instant_earlier(deadline, x->services[i].watchdog.deadline);
        return feeding_decide(&times, deadline, clock_now());
}

static const char *unguarded_service(const struct executor *x)
{
        for (size_t i = 0; i < x->n_services; i++)
                if (x->services[i].watchdog.is_unguarded)
                        return x->services[i].conf->name;
        return "";
}

/* Tells the engine and the journal what has changed. */
static void tell(struct executor *x)
{
        struct watchdog *w = &x->watchdog;
        bool was_armed = message_is_true(w->told, "armed");
        json_t *message = json_pack("{s:s, s:s, s:b, s:b, s:s, s:s}", "type", "watchdog", "device",
                                    w->device.path, "softdog", (int)w->device.is_softdog, "armed",
                                    (int)w->is_armed, "unusable", w->why_unusable, "unguarded",
                                    unguarded_service(x));

        if (json_equal(message, w->told)) {
                json_decref(message);
                return;
        }
        if (w->why_unusable[0] != '\0')
                (void)log_warning(0, "the watchdog is unusable: %s", w->why_unusable);
        else if (w->is_armed != was_armed)
                log_info("the watchdog %s is %s", w->device.path,
                         w->is_armed ? "armed" : "disarmed");
        json_decref(w->told);
        w->told = message;
        watchdog_greet(x);
}

static void wake_at(struct watchdog *w, struct instant at)
{
        if (at.usec == INSTANT_FOREVER.usec)
                loop_timer_stop(&w->timer);
        else
                loop_timer_start(&w->timer, instant_until(at, clock_now()));
}

static void update(struct executor *x)
{
        struct watchdog *w = &x->watchdog;
        struct feeding next;

        if (!w->timer.event)
                return;
        /* W4: closing feeds a device, so a crash loop must not open one that is starving. */
        if (w->fd < 0 && w->why_unusable[0] == '\0' && decide(x).action != FEEDING_STARVE)
                open_device(x);
        next = decide(x);
        if (w->fd >= 0 && next.action == FEEDING_FEED)
                feed(x);
        if (w->fd >= 0 && (next.action == FEEDING_DISARM || w->why_unusable[0] != '\0'))
                disarm(x);
        if (w->why_unusable[0] != '\0' && !w->is_armed)
                close_device(w);
        if (w->is_armed && next.action != FEEDING_STARVE &&
            (w->fd < 0 || w->why_unusable[0] != '\0'))
                next.again_at = instant_after(clock_now(), RETRY_PAUSE);
        wake_at(w, next.again_at);
        tell(x);
}

static void on_timer(void *userdata)
{
        update(userdata);
}

/* What a service holds. */

static void held(struct holding *h)
{
        struct service *s = h->service;
        const struct feeding_times times = times_of(s->executor);

        s->watchdog.deadline = feeding_deadline(&times, s->hold.demote_at, s->hold.close_by);
        s->watchdog.is_unguarded = s->watchdog.deadline.usec == INSTANT_FOREVER.usec;
        if (lease_lasts(s->hold.close_by, clock_now())) /* our death must not reset a kept master */
                s->watchdog.deadline = INSTANT_FOREVER;
        update(s->executor);
}

static void released(struct holding *h)
{
        h->service->watchdog.deadline = INSTANT_FOREVER;
        h->service->watchdog.is_unguarded = false;
        update(h->service->executor);
}

/* A frozen server never runs again without a hold, so its later release needs no deadline either. */
static void suspend(struct holding *h)
{
        if (holdings_are_suspended(h->service))
                released(h);
}

/* The deadline of the last hold stands. */
static void let_go(struct holding *h, enum let_go how)
{
        (void)h, (void)how;
}

static int save(const struct holding *h, json_t *file)
{
        (void)h, (void)file;
        return 0;
}

static void load(struct holding *h, const json_t *file)
{
        (void)file;
        held(h);
}

static const struct holding_kind watchdog_holding = {
        .held = held,
        .let_go = let_go,
        .released = released,
        .suspend = suspend,
        .save = save,
        .load = load,
};

void service_watchdog_new(struct service *s)
{
        s->watchdog.deadline = INSTANT_FOREVER;
        if (conf_watchdog_guards(s->executor->conf, s->conf))
                holding_add(s, &watchdog_holding, &s->watchdog.holding);
}

/* Start and end. */

/* The previous executor was killed, and the configuration no longer names its device. */
static void stop_left_over(struct executor *x, const char *path)
{
        char why[WATCHDOG_WHY_SIZE];
        struct watchdog_device device;
        int fd = -1;

        if (watchdog_find(path, &device, why) && device.is_running) {
                fd = watchdog_open(&device);
                if (fd < 0 || watchdog_stop(fd) < 0)
                        (void)log_error(0, "cannot stop the watchdog %s of the previous failoverd",
                                        path);
        }
        if (fd >= 0)
                (void)close(fd); /* nothing was written through it */
        set_armed(x, false);
}

/* A kill by the service manager would close the device, and so feed it before it fires. */
static void delay_service_manager(const struct conf_watchdog *conf)
{
        usec_t wanted = 2 * (conf->timeout + conf->lateness), limit;
        char assignment[64];

        if (sd_watchdog_enabled(0, &limit) <= 0 || limit >= wanted)
                return;
        words_print(assignment, sizeof(assignment), "WATCHDOG_USEC=%" PRIu64, wanted);
        systemd_notify(assignment);
}

void watchdog_begin(struct executor *x)
{
        struct watchdog *w = &x->watchdog;
        bool is_wanted = conf_watchdog_is_used(x->conf);
        char left[WATCHDOG_PATH_SIZE] = "";

        if (is_wanted)
                (void)watchdog_find(x->conf->watchdog.device, &w->device, w->why_unusable);
        if (readlinkat(x->run_fd, CONF_WATCHDOG_LINK, left, sizeof(left) - 1) > 0) {
                w->is_armed = w->device.is_running && strcmp(left, w->device.path) == 0;
                if (w->is_armed)
                        w->inherited_until = instant_after(clock_now(), x->conf->watchdog.timeout);
                else
                        stop_left_over(x, left);
        }
        if (!is_wanted)
                return;
        if (w->device.has_reset)
                (void)log_warning(0, "this machine last booted because the watchdog %s reset it",
                                  w->device.path);
        delay_service_manager(&x->conf->watchdog);
        loop_timer_init(&w->timer, x->base, on_timer, x);
        loop_timer_set_priority(&w->timer, PRIORITY_DEADLINE);
        update(x);
}

void watchdog_greet(struct executor *x)
{
        if (x->watchdog.told)
                executor_tell_engine(x, json_incref(x->watchdog.told));
}

/* W5: after an orderly stop, the agent or the lifetime of the virtual IPs meets the deadline. */
static void leave(struct service *s)
{
        if (s->grip == GRIP_HELD && (!s->conf->database || service_database(s)->is_ready))
                released(&s->watchdog.holding);
}

void watchdog_end(struct executor *x)
{
        struct watchdog *w = &x->watchdog;

        if (!w->timer.event)
                return;
        for (size_t i = 0; x->is_stopping && i < x->n_services; i++)
                if (x->services[i].watchdog.deadline.usec != INSTANT_FOREVER.usec)
                        leave(&x->services[i]);
        if (w->is_armed)
                (void)log_warning(
                        0,
                        "the watchdog stays armed, and resets this machine unless failoverd is back within %u s",
                        (unsigned)(x->conf->watchdog.timeout / USEC_PER_SEC));
        close_device(w);
        loop_timer_done(&w->timer);
        json_decref(TAKE_PTR(w->told));
}
