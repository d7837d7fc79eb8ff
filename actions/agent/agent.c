/* The agent as a whole: messages in, parts put together. */
#include "actions/agent/agent.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "actions/agent/report/loss.h"
#include "election/base/memory.h"

void agent_leave(struct agent *a)
{
        if (a->greeted && a->database->leave)
                a->database->leave(a);
        else
                agent_exit(a);
}

static void on_server_gone(struct agent *a, bool crashed)
{
        a->may_write = false;
        a->promoting = false;
        (void)suspension_abort(a); /* nothing is left of it */
        a->database->gone(a);
        upgrade_forget(a);
        sync_forget(a);
        if (a->closing.active) {
                closing_gone(a);
        } else {
                a->watch.inspected = false;
                agent_log(a, crashed ? "warning" : "info", "the server has exited%s",
                          crashed ? ", without a clean shutdown" : "");
                watch_inspect(a);
                agent_maybe_exit(a);
        }
        status_send(a, false);
        step_poll(a);
}

/* The lock is ours: begin to act. */
static void on_locked(struct agent *a)
{
        int r;

        a->locked = true;
        /* The agent before us may have written a higher one since our start. */
        r = epoch_load(a);
        if (r < 0)
                agent_log(a, "error", "cannot read the epoch in %s: %s", a->settings.state_dir,
                          strerror(-r));
        epoch_keep(a);
        unflushed_load(a);
        a->inherited_job = lasting_find(&a->settings);
        if (a->inherited_job > 0)
                agent_log(a, "info", "waiting for the rewind or flashback that the previous agent began");
        (void)link_send(a->link, json_pack("{s:s, s:i, s:s, s:i, s:b}", "type", "hello", "protocol",
                                           AGENT_PROTOCOL, "agent", a->database->name, "pid",
                                           (int)getpid(), "suspends", 1));
        watch_look(a);
        protection_begin(a);
        a->database->begin(a);
        loss_tell_again(a);
        status_send(a, false);
}

static void on_tick(void *userdata)
{
        struct agent *a = userdata;

        if (!a->locked)
                return;
        if (a->inherited_job > 0)
                a->inherited_job = lasting_find(&a->settings);
        health_tick(a);
        watch_look(a);
        hold_check_suspension(a);
        if (a->suspension.is_active) {
                status_send(a, true);
                return;
        }
        upgrade_look(a);
        a->database->look(a);
        disk_look(a);
        agent_tell_phase(a);
        status_repeat(a);
        step_poll(a);
        sync_look(a);
        tasks_look(a);
}

/* Ticks as often as the settings say now. */
static void start_ticks(struct agent *a)
{
        usec_t interval = a->settings.health_interval / health_ticks_per_check(a);

        /* Otherwise reloads in quick succession would postpone the check for ever. */
        if (a->health.tick.interval != interval)
                cadence_start(&a->health.tick, interval);
}

static int begin(struct agent *a)
{
        tasks_init(a);
        TRY(a->database->init(a));
        cadence_init(&a->health.tick, a->base, on_tick, a);
        start_ticks(a);
        closing_init(a);
        commits_init(a);
        stall_init(a);
        TRY(hold_init(a));
        TRY(epoch_load(a));
        watch_init(a, on_server_gone);
        return lock_begin(a, on_locked);
}

/* --- Messages */

/* Only what can change while the server runs; the rest counts from the next agent on. */
static void take_later_hello(struct agent *a, const json_t *message)
{
        struct settings next;
        char why[TEXT_SIZE];

        if (settings_parse(message, a->database->settings, &next, why) < 0) {
                agent_log(a, "error", "cannot use the new settings: %s", why);
                return;
        }
        settings_follow(&a->settings, &next);
        if (a->database->settings->follow_own)
                a->database->settings->follow_own(a->settings.own, next.own);
        settings_done(&next);
        if (a->database->follow)
                a->database->follow(a);
        protection_follow(a);
        service_try_again(a);
        tasks_hurry(a);
        start_ticks(a);
}

static void take_hello(struct agent *a, const json_t *message)
{
        json_int_t protocol = json_integer_value(json_object_get(message, "protocol"));
        char why[TEXT_SIZE];
        int r;

        if (a->greeted) {
                take_later_hello(a, message);
                return;
        }
        if (protocol != AGENT_PROTOCOL) {
                agent_log(a, "error", "this agent speaks protocol %d, not %lld", AGENT_PROTOCOL,
                          (long long)protocol);
                agent_exit(a);
                return;
        }
        r = settings_parse(message, a->database->settings, &a->settings, why);
        if (r < 0) {
                agent_log(a, "error", "invalid hello message: %s", why);
                agent_exit(a);
                return;
        }
        a->greeted = true;
        r = begin(a);
        if (r < 0) {
                agent_log(a, "error", "cannot start with the state directory %s: %s", a->settings.state_dir,
                          strerror(-r));
                agent_exit(a);
        }
}

static void take_run(struct agent *a, const json_t *message)
{
        step_run(a, message);
        hold_check_suspension(a);
        status_send(a, false);
}

/* A checkpoint has no deadline, and a clone can be undone. Other steps would leave their work half done. */
static void take_cancel(struct agent *a, const json_t *message)
{
        if (!a->step || a->step->id != json_integer_value(json_object_get(message, "id")))
                return;
        if (a->step->type == FAILOVER_STEP_CHECKPOINT || a->step->type == FAILOVER_STEP_FETCH_TAIL)
                step_cancel(a, "it is no longer wanted");
        else if (a->step->type == FAILOVER_STEP_SEND_TAIL)
                step_cancel(a, NULL); /* the usual end of an offer, and no failure */
        else if (a->step->type == FAILOVER_STEP_CLONE)
                step_undo(a);
}

static void take_sync(struct agent *a, const json_t *message)
{
        sync_take(a, json_object_get(message, "sync"));
        sync_look(a);
}

static void take_upgrade(struct agent *a, const json_t *message)
{
        if (a->database->take_upgrade)
                a->database->take_upgrade(a, message);
}

static void take_retire(struct agent *a, const json_t *message)
{
        (void)message;
        agent_exit(a);
}

static const struct {
        const char *type;
        void (*take)(struct agent *a, const json_t *message);
        bool needs_greeting;
} messages[] = {
        { "hello", take_hello, false },    { "hold", hold_take, true },
        { "release", hold_release, true }, { "run", take_run, true },
        { "retire", take_retire, false },  { "sync", take_sync, true },
        { "settings", service_take, true }, { "cancel", take_cancel, true },
        { "upgrade", take_upgrade, true }, { "protect", protection_take_order, true },
        { "terms", protection_take_terms, true },
};

static void on_message(struct link *l, const char *type, json_t *message, void *userdata)
{
        struct agent *a = userdata;

        (void)l;
        for (size_t i = 0; i < sizeof(messages) / sizeof(messages[0]); i++) {
                if (strcmp(type, messages[i].type) != 0)
                        continue;
                if (messages[i].needs_greeting && !a->greeted)
                        agent_log(a, "error", "received %s before hello", type);
                else
                        messages[i].take(a, message);
                return;
        }
        agent_log(a, "warning", "ignored a message of unknown type");
}

static void on_garbage(struct link *l, const char *why, void *userdata)
{
        (void)l;
        agent_log(userdata, "error", "malformed line: %s", why);
}

static void on_closed(struct link *l, int r, void *userdata)
{
        struct agent *a = userdata;

        (void)l;
        (void)r; /* whatever it is, nobody speaks to us any more */
        a->input_ended = true;
        hold_check_suspension(a);
        agent_maybe_exit(a);
}

int agent_new(const struct database *d, struct event_base *base, int fd_in, int fd_out, struct agent **ret)
{
        static const struct link_events events = { .message = on_message,
                                                   .closed = on_closed,
                                                   .garbage = on_garbage };
        _cleanup_(agent_freep)
        struct agent *a = NULL;
        int r;

        a = must_alloc(1, sizeof(*a));
        *a = (struct agent){ .database = d, .base = base, .lock = { .fd = -1 }, .watch = { .pidfd = -1 } };
        r = link_new_between(base, fd_in, fd_out, &events, a, &a->link);
        if (r < 0)
                return r;
        *ret = TAKE_PTR(a);
        return 0;
}

void agent_free(struct agent *a)
{
        if (!a)
                return;
        if (a->step && lasting_find(&a->settings) > 0)
                process_abandon(TAKE_PTR(a->step->worker));
        if (a->greeted)
                step_cancel(a, "the agent is exiting");
        process_cancel(a->epoch.writer);
        process_cancel(a->watch.inspector);
        process_cancel(a->closing.worker);
        process_cancel(a->closing.command);
        process_cancel(a->disk.writer);
        process_cancel(a->upgrade.trial);
        sync_yield(a);
        tasks_done(a);
        service_done(a);
        a->database->done(a);
        cadence_done(&a->health.tick);
        if (a->watch.ended)
                event_free(a->watch.ended);
        loop_timer_done(&a->watch.reaper);
        loop_timer_done(&a->closing.timer);
        loop_timer_done(&a->commits.timer);
        loop_timer_done(&a->stall.timer);
        loop_timer_done(&a->lock.timer);
        timer_free(a->hold.timer);
        timer_free(a->suspension.timer);
        if (a->watch.pidfd >= 0)
                close(a->watch.pidfd);
        if (a->lock.fd >= 0)
                close(a->lock.fd);
        link_free(a->link);
        settings_done(&a->settings);
        free(a);
}
