/* Begins one step at a time, by the rules of the protocol. step-poll.c advances and ends it. */
#include "actions/agent/step.h"

#include <assert.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "actions/agent/agent.h"
#include "election/base/memory.h"
#include "system/json.h"

#define POLL_INTERVAL (10 * USEC_PER_MSEC)
#define POLL_HURRIED (2 * USEC_PER_MSEC) /* clients wait for a promotion, */
#define HURRY_MAX (200 * USEC_PER_MSEC) /* which takes less than this if it is quick */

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
        struct instant deadline = s->work_limit > 0 ? instant_after(clock_now(), s->work_limit) : s->deadline;
        usec_t left = instant_until(deadline, clock_now());
        int r;

        if (s->fresh) {
                assert(s->type == FAILOVER_STEP_DEMOTE || (a->locked && epoch_is_durable(a)));
                /* One that an earlier stage did not wait for would be taken for this one. */
                process_cancel(s->worker);
                s->worker = NULL;
                s->work_over = false;
                s->work_limit = 0;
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
        usec_t left = instant_until(s->deadline, now);

        if (!s->fresh)
                return a->closing.active ? STEP_WAIT : STEP_NEXT;
        if (!a->closing.active)
                a->moved = now;
        /* The last fifth is for killing what does not end by itself. */
        kill_at = instant_after(now, mode == CLOSE_IMMEDIATE ? left / 2 : left - left / 5);
        immediate_at = instant_after(now, left / 2);
        closing_begin(a, mode, immediate_at, kill_at,
                      s->type == FAILOVER_STEP_DEMOTE ? "failoverd asked for it" : s->name);
        a->closing.renews = s->type == TYPE_OWN;
        if (s->kind->is_patient)
                a->closing.patience = usec_shorter(a->closing.patience, s->kind->limit);
        return STEP_WAIT;
}

/* --- Beginning */

static struct step *step_new(const struct agent *a)
{
        struct step *s = must_alloc(1, sizeof(*s));

        /* One more byte, so that a database without any gets memory, too. */
        s->found = must_alloc(1, a->database->findings_size + 1);
        s->notes = must_alloc(1, a->database->notes_size + 1);
        return s;
}

void step_hold_lost(struct agent *a)
{
        if (a->step && step_specs[a->step->type].needs_hold)
                step_cancel(a, "the hold was not renewed in time");
}

static void on_timer(void *userdata)
{
        struct agent *a = userdata;
        struct step *s = a->step;
        bool is_hurried = (s->type == FAILOVER_STEP_PROMOTE || s->type == FAILOVER_STEP_FETCH_TAIL) &&
                          !instant_reached(instant_after(s->begun, HURRY_MAX), clock_now());

        loop_timer_start(&s->timer, is_hurried ? POLL_HURRIED : POLL_INTERVAL);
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
        snprintf(s->method, sizeof(s->method), "%s", text_at(args, "method"));
        snprintf(s->order.secret, sizeof(s->order.secret), "%s", text_at(args, "secret"));
        s->order.is_forced = json_is_true(json_object_get(args, "force"));
        s->order.is_for_stop = json_is_true(json_object_get(args, "stop"));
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
        return a->step->worker && lasting_find(&a->settings) > 0;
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

        /* A phase of an upgrade can be repeated, and its marker keeps out whatever would do harm. */
        if (has_time(a->step) || running == FAILOVER_STEP_UPGRADE || failover_step_is_tail(running))
                return true;
        if (s->type == FAILOVER_STEP_UPGRADE)
                return (running == FAILOVER_STEP_REJOIN || running == FAILOVER_STEP_START) && !is_at_risk(a);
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
                return a->watch.stuck ? "processes of the previous server still wait for the disk or the CPU"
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

static usec_t default_limit(const struct step_kind *kind)
{
        return kind->is_patient ? STEP_UNLIMITED : kind->limit;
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
                s->deadline = instant_after(s->begun, s->kind ? default_limit(s->kind) : 0);
}

/*
 * See is_look_over(). A demotion must not wait for an answer; closing_begin() looks at the processes for it.
 * And the agent begins its own steps because of what it has just seen.
 */
static void begin_look(struct agent *a, struct step *s)
{
        s->has_looked = s->type == FAILOVER_STEP_DEMOTE || s->type == TYPE_OWN;
        if (s->has_looked)
                return;
        s->polling = true; /* both calls can lead to step_poll() */
        watch_look(a);
        if (a->database->refresh)
                a->database->refresh(a);
        s->polling = false;
}

/* Takes @s, which nothing is in the way of any more. It may be over on return. */
static void begin(struct agent *a, struct step *s)
{
        loop_timer_init(&s->timer, a->base, on_timer, a);
        loop_timer_start(&s->timer, s->type == FAILOVER_STEP_PROMOTE || s->type == FAILOVER_STEP_FETCH_TAIL ? POLL_HURRIED : POLL_INTERVAL);
        assert(!step_specs[s->type].needs_hold || (a->hold.armed && a->hold.epoch == s->epoch)); /* L11 */
        assert(!a->step);
        a->step = s;
        s->order.is_repair = s->type == FAILOVER_STEP_REJOIN;
        if (s->order.is_repair || s->type == FAILOVER_STEP_CLONE)
                attempts_begin(&a->attempts, s->epoch, clock_now());
        if (step_specs[s->type].may_write)
                commits_expect(a);
        sync_yield(a);
        tasks_enforce(a);
        begin_look(a, s);
        step_poll(a);
}

void step_begin_own(struct agent *a, const struct step_kind *kind, const struct member *primary)
{
        struct step *s = step_new(a);

        s->kind = kind;
        s->name = kind->name;
        s->epoch = a->epoch.highest;
        s->begun = clock_now();
        s->deadline = instant_after(s->begun, default_limit(kind));
        s->fresh = true;
        s->order.has_primary = primary != NULL;
        if (primary)
                s->order.primary = *primary;
        begin(a, s);
}

/* A new engine does not know what its predecessor has ordered. Its order gets the result of the step that runs. */
static bool joins_running(struct agent *a, const struct step *s)
{
        if (!a->step || a->step->type != FAILOVER_STEP_BOOTSTRAP || s->type != a->step->type ||
            s->epoch != a->step->epoch || strcmp(s->method, a->step->method) != 0)
                return false;
        step_send_done(a, a->step, "it was ordered again");
        a->step->id = s->id;
        return true;
}

void step_run(struct agent *a, const json_t *message)
{
        const json_t *args = json_object_get(message, "args");
        struct step *s = step_new(a);
        const char *why;

        read_step(a, message, s);
        why = s->kind ? take_args(a, s, args) : "unknown step";
        if (!why && joins_running(a, s)) {
                step_free(s);
                return;
        }
        if (!why)
                why = make_room(a, s);
        if (why) {
                step_send_done(a, s, why);
                step_free(s);
                return;
        }
        (void)epoch_accept(a, s->epoch); /* compared above */
        if (s->type != FAILOVER_STEP_DEMOTE) /* which the executor may have ordered itself */
                sync_take(a, json_object_get(args, "sync"));
        begin(a, s);
}
