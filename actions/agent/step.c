/* Running one step at a time: beginning, stages, deadline, end. */
#include "actions/agent/step.h"

#include <assert.h>
#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "actions/agent/agent.h"
#include "election/base/charset.h"
#include "election/base/words.h"

#define POLL_INTERVAL (10 * USEC_PER_MSEC)
#define POLL_HURRIED (2 * USEC_PER_MSEC) /* clients wait for a promotion, */
#define HURRY_MAX (200 * USEC_PER_MSEC) /* which takes less than this if it is quick */

struct instant step_deadline(const struct agent *a, const struct step *s)
{
        struct instant since = instant_later(s->begun, a->moved);

        return s->kind->is_patient ? instant_earlier(s->deadline, instant_after(since, s->kind->limit)) : s->deadline;
}

enum progress step_fail(struct step *s, const char *format, ...)
{
        va_list args;

        va_start(args, format);
        words_vprint(s->error, sizeof(s->error), format, args);
        va_end(args);
        return STEP_FAILED;
}

enum progress step_goto(struct step *s, step_stage *stage)
{
        for (unsigned i = 0; s->kind->stages[i]; i++)
                if (s->kind->stages[i] == stage)
                        s->stage = i;
        s->fresh = true;
        return STEP_WAIT;
}

/* --- What stages use */

static void on_work(struct agent *a, const struct work_result *result)
{
        struct step *s = a->step;

        s->worker = NULL;
        s->work_over = true;
        s->result = *result;
        memcpy(s->found, result->found, a->database->findings_size);
        s->result.found = s->found;
        watch_look(a);
        step_poll(a);
}

enum progress step_work(struct agent *a, struct step *s, work_job *job)
{
        struct instant deadline = step_deadline(a, s);
        usec_t left = instant_until(deadline, clock_now());
        int r;

        if (s->fresh) {
                /* One that an earlier stage did not wait for would be taken for this one. */
                process_cancel(s->worker);
                s->worker = NULL;
                s->work_over = false;
                s->order.epoch = s->epoch;
                s->order.deadline = deadline;
                r = agent_work(a, job, &s->order, left, on_work, &s->worker);
                if (r < 0)
                        return step_fail(s, "cannot start a child process: %s", strerror(-r));
        }
        if (!s->work_over)
                return STEP_WAIT;
        if (s->result.diverged)
                a->needs_rewind = true;
        if (!s->result.ok)
                return step_fail(s, "%s", s->result.error);
        return STEP_NEXT;
}

enum progress step_close(struct agent *a, struct step *s, enum close_mode mode)
{
        struct instant now = clock_now(), immediate_at, kill_at;
        usec_t left = instant_until(step_deadline(a, s), now);

        if (!s->fresh)
                return a->closing.active ? STEP_WAIT : STEP_NEXT;
        /* The last fifth is for killing what does not end by itself. */
        kill_at = instant_after(now, mode == CLOSE_IMMEDIATE ? left / 2 : left - left / 5);
        immediate_at = instant_after(now, left / 2);
        closing_begin(a, mode, immediate_at, kill_at,
                      s->type == FAILOVER_STEP_DEMOTE ? "failoverd asked for it" : s->name);
        a->closing.renews = s->type == TYPE_OWN;
        return STEP_WAIT;
}

/* --- Beginning and end */

static void send_done(struct agent *a, json_int_t id, uint64_t epoch, const struct step *s,
                      const char *error)
{
        usec_t took = s ? instant_until(clock_now(), s->begun) : 0;
        struct position here = { 0 };
        char gtids[GTID_TEXT_SIZE];

        /* What a killed server has written last, it has told nobody. */
        if (!a->watch.stuck)
                a->database->position(a, &here);
        gtid_print(&here.gtids, gtids, sizeof(gtids));
        (void)link_send(a->link,
                        json_pack("{s:s, s:I, s:I, s:b, s:s, s:I, s:I, s:I, s:s*, s:b}", "type", "done",
                                  "id", id, "epoch", (json_int_t)epoch, "ok", error == NULL,
                                  "error", error ? error : "", "took_usec", (json_int_t)took,
                                  "timeline", (json_int_t)here.timeline, "lsn",
                                  (json_int_t)here.lsn, "gtid", gtids[0] ? gtids : NULL, "diverged",
                                  s && s->result.diverged));
}

static void step_free(struct step *s)
{
        if (!s)
                return;
        free(s->found);
        free(s->notes);
        free(s);
}
DEFINE_CLEANUP(struct step *, step_free)

static struct step *step_new(const struct agent *a)
{
        struct step *s = calloc(1, sizeof(*s));

        if (!s)
                return NULL;
        /* One more byte, so that a database without any gets memory, too. */
        s->found = calloc(1, a->database->findings_size + 1);
        s->notes = calloc(1, a->database->notes_size + 1);
        if (s->found && s->notes)
                return s;
        step_free(s);
        return NULL;
}

/* Takes the step away first, so that whatever is called from here finds none. */
static void end(struct agent *a, const char *error)
{
        struct step *s = a->step;
        char plain[TEXT_SIZE] = "";

        if (error)
                snprintf(plain, sizeof(plain), "%s", *error ? error : "failed");
        charset_make_plain(plain);
        a->step = NULL;
        a->starts_standby = false;
        process_cancel(s->worker);
        if (a->database->end_step)
                a->database->end_step(a, s);
        status_send(a, false);
        if (s->type != TYPE_OWN)
                send_done(a, s->id, s->epoch, s, error ? plain : NULL);
        else if (error && !s->is_taken_over)
                agent_log(a, "warning", "%s was cancelled: %s", s->name, plain);
        event_free(s->timer);
        step_free(s);
        if (!error)
                sync_look(a);
}

void step_cancel(struct agent *a, const char *why)
{
        if (a->step)
                end(a, why);
}

void step_hold_lost(struct agent *a)
{
        if (a->step && step_specs[a->step->type].needs_hold)
                end(a, "the hold was not renewed in time");
}

void step_interrupt(struct agent *a, const char *why)
{
        if (a->step && a->step->type != FAILOVER_STEP_DEMOTE)
                end(a, why);
}

static enum progress run_stage(struct agent *a, struct step *s)
{
        step_stage *stage = s->kind->stages[s->stage];
        unsigned before = s->stage;
        enum progress progress;

        if (!stage)
                return STEP_DONE;
        progress = stage(a, s);
        if (progress == STEP_NEXT) {
                s->stage++;
                s->fresh = true;
        } else if (progress == STEP_AGAIN) {
                s->fresh = true;
        } else if (progress == STEP_WAIT && s->stage == before) {
                s->fresh = false;
        }
        return progress;
}

static bool may_begin(struct agent *a, struct step *s)
{
        if (s->type == FAILOVER_STEP_DEMOTE)
                return true;
        /*
         * A later process must not obey an older epoch, so the disk knows this one first. And what
         * is written behind a close (standby.signal) must not meet what a step writes.
         */
        return a->locked && epoch_is_durable(a) && !a->closing.active;
}

static enum progress fail_late(const struct agent *a, struct step *s)
{
        const char *why = a->database->trouble(a);

        return step_fail(s, "timed out%s%s", *why ? ": " : "", why);
}

void step_poll(struct agent *a)
{
        struct step *s = a->step;
        enum progress progress;
        unsigned stage;

        if (!s || s->polling)
                return;
        s->polling = true;
        do {
                if (instant_reached(step_deadline(a, s), clock_now())) {
                        progress = s->error[0] ? STEP_FAILED : fail_late(a, s);
                        break;
                }
                stage = s->stage;
                progress = may_begin(a, s) ? run_stage(a, s) : STEP_WAIT;
                /* A stage may have closed the database, and with it ended this step. */
                if (a->step != s)
                        return;
        } while (progress == STEP_NEXT || (progress == STEP_WAIT && s->stage != stage));
        s->polling = false;
        if (progress == STEP_DONE)
                end(a, NULL);
        else if (progress == STEP_FAILED)
                end(a, s->error);
}

static void on_timer(evutil_socket_t fd, short what, void *userdata)
{
        const struct timeval tv = { .tv_usec = POLL_INTERVAL };
        struct agent *a = userdata;
        struct step *s = a->step;

        (void)fd;
        (void)what;
        if (s && s->type == FAILOVER_STEP_PROMOTE && instant_reached(instant_after(s->begun, HURRY_MAX), clock_now()))
                (void)event_add(s->timer, &tv); /* or it goes on as it is */
        step_poll(a);
}

/* TYPE_OWN if the database does not know it. */
static enum failover_step find_type(const struct agent *a, const char *name)
{
        enum failover_step type = failover_step_by_name(name);

        return a->database->steps[type] ? type : TYPE_OWN;
}

static const char *take_mode(struct step *s, const json_t *args)
{
        static const char *const names[] = {
                [CLOSE_FAST] = "fast",
                [CLOSE_IMMEDIATE] = "immediate",
                [CLOSE_KILL] = "kill",
        };
        const char *mode = json_string_value(json_object_get(args, "mode"));

        for (unsigned i = 0; mode && i < sizeof(names) / sizeof(names[0]); i++) {
                if (strcmp(mode, names[i]) != 0)
                        continue;
                s->mode = (enum close_mode)i;
                return NULL;
        }
        return mode ? "mode must be fast, immediate or kill" : NULL;
}

/* Returns what is wrong, or NULL. */
static const char *take_args(const struct agent *a, struct step *s, const json_t *args)
{
        const json_t *primary = json_object_get(args, "primary");
        const char *target = json_string_value(json_object_get(args, "target"));
        const char *why;

        if (target)
                snprintf(s->target, sizeof(s->target), "%s", target);
        if (json_is_object(primary)) {
                if (settings_parse_member(primary, a->database->settings, &s->order.primary) < 0)
                        return "primary needs a name, a numeric address and a port";
                if (strcmp(s->order.primary.name, a->settings.node) == 0)
                        return "primary is this node itself";
                s->order.has_primary = true;
        }
        if (step_specs[s->type].needs_primary && !s->order.has_primary)
                return "primary is missing";
        why = take_mode(s, args);
        return why || !a->database->take_args ? why : a->database->take_args(a, s, args);
}

static bool is_at_risk(const struct agent *a)
{
        return a->step->kind->is_at_risk && a->step->kind->is_at_risk(a);
}

/* A checkpoint is one that the server goes on with, and nobody waits for; and what the agent does by itself has time. */
static bool has_time(const struct step *s)
{
        return s->type == TYPE_OWN || s->type == FAILOVER_STEP_CHECKPOINT;
}

/*
 * An operator's copy makes all else needless. A standby whose master is gone must freeze, or start if it is down, and
 * a rejoin may wait minutes for that master. A step that is at risk would leave no database if it were cut off.
 */
static bool gives_way(const struct agent *a, const struct step *s)
{
        enum failover_step running = a->step->type;

        if (has_time(a->step))
                return true;
        /* The release counts as soon as the server is gone. may_begin() waits for the rest of the close. */
        if (running == FAILOVER_STEP_DEMOTE && a->watch.state == WATCH_NONE && step_specs[s->type].starts_server)
                return true;
        if (s->type == FAILOVER_STEP_CLONE)
                return !step_specs[running].needs_hold && running != FAILOVER_STEP_DEMOTE && running != FAILOVER_STEP_BOOTSTRAP &&
                       running != FAILOVER_STEP_CLONE && !is_at_risk(a);
        if (s->type == FAILOVER_STEP_START)
                return running == FAILOVER_STEP_REJOIN && !is_at_risk(a);
        return s->type == FAILOVER_STEP_FREEZE && a->watch.state == WATCH_ALIVE &&
               (running == FAILOVER_STEP_REJOIN || running == FAILOVER_STEP_FOLLOW);
}

/* Whether the step may run now; ends what it replaces. Returns why not, or NULL. */
static const char *make_room(struct agent *a, const struct step *s)
{
        if (s->epoch < a->epoch.highest)
                return "its epoch is out of date";
        if (step_specs[s->type].needs_hold && !hold_covers(a, s->epoch, 0))
                return "this node's lease is missing or has expired";
        if (a->closing.active && !a->closing.renews && a->watch.state != WATCH_NONE && s->type != FAILOVER_STEP_DEMOTE)
                return a->watch.stuck ? "processes of the previous server are still stuck in disk I/O"
                                      : "the database is being shut down";
        /* On a disk that takes no writes a server ends again, or never gets so far. */
        if (a->disk.state != DISK_WELL && a->watch.state == WATCH_NONE && step_specs[s->type].starts_server)
                return a->disk.reason;
        if (!a->step)
                return NULL;
        if (s->type != FAILOVER_STEP_DEMOTE && s->epoch <= a->step->epoch && !gives_way(a, s))
                return "another step is running";
        /* The server is closed, or about to be: the new step starts it as ours would have done. */
        a->step->is_taken_over = a->step->type == TYPE_OWN && step_specs[s->type].starts_server;
        step_cancel(a, s->type == FAILOVER_STEP_DEMOTE           ? "the database must be shut down"
                       : s->epoch > a->step->epoch               ? "a newer epoch has begun"
                       : s->type == FAILOVER_STEP_CLONE          ? "a clone was requested"
                       : step_specs[a->step->type].needs_primary ? "its master has failed"
                                                                 : "other work has priority");
        return NULL;
}

static void read_step(const struct agent *a, const json_t *message, struct step *s)
{
        json_int_t epoch = json_integer_value(json_object_get(message, "epoch"));
        json_int_t deadline = json_integer_value(json_object_get(message, "deadline"));

        s->id = json_integer_value(json_object_get(message, "id"));
        s->epoch = epoch > 0 ? (uint64_t)epoch : 0;
        s->begun = clock_now();
        s->fresh = true;
        s->type = find_type(a, json_string_value(json_object_get(message, "step")));
        s->kind = a->database->steps[s->type];
        s->name = step_specs[s->type].name;
        if (deadline > 0)
                s->deadline = (struct instant){ (uint64_t)deadline };
        else
                s->deadline = instant_after(s->begun, s->kind ? s->kind->limit : 0);
}

/* Takes @s, which nothing is in the way of any more; on failure only its memory is still the caller's. */
static int begin(struct agent *a, struct step *s)
{
        const struct timeval tv = { .tv_usec = s->type == FAILOVER_STEP_PROMOTE ? POLL_HURRIED : POLL_INTERVAL };

        s->timer = event_new(a->base, -1, EV_PERSIST, on_timer, a);
        if (!s->timer || event_add(s->timer, &tv) < 0)
                return -ENOMEM;
        assert(!step_specs[s->type].needs_hold || (a->hold.armed && a->hold.epoch == s->epoch)); /* L11 */
        a->step = s;
        s->order.is_repair = s->type == FAILOVER_STEP_REJOIN;
        if (s->order.is_repair || s->type == FAILOVER_STEP_CLONE)
                attempts_begin(&a->attempts, s->epoch, clock_now());
        sync_yield(a);
        step_poll(a);
        return 0;
}

void step_begin_own(struct agent *a, const struct step_kind *kind, const struct member *primary)
{
        struct step *s = step_new(a);

        if (!s)
                return;
        s->kind = kind;
        s->name = kind->name;
        s->epoch = a->epoch.highest;
        s->begun = clock_now();
        s->deadline = instant_after(s->begun, kind->limit);
        s->fresh = true;
        s->order.has_primary = primary != NULL;
        if (primary)
                s->order.primary = *primary;
        if (begin(a, s) < 0)
                step_free(s);
}

void step_run(struct agent *a, const json_t *message)
{
        _cleanup_(step_freep)
        struct step *s = step_new(a);
        const char *why = "out of memory";

        if (s) {
                read_step(a, message, s);
                why = s->kind ? take_args(a, s, json_object_get(message, "args"))
                              : "unknown step";
        }
        if (!why)
                why = make_room(a, s);
        if (!why) {
                (void)epoch_accept(a, s->epoch); /* compared above */
                if (s->type != FAILOVER_STEP_DEMOTE) /* which the executor may have ordered itself */
                        sync_take(a, json_object_get(json_object_get(message, "args"), "sync"));
                if (begin(a, s) < 0)
                        why = "out of memory";
        }
        if (why) {
                send_done(a, json_integer_value(json_object_get(message, "id")), s ? s->epoch : 0,
                          s, why);
                return;
        }
        (void)TAKE_PTR(s); /* it may even be over */
}
