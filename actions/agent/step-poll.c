/* Advances the running step through its stages, and ends it. step.c begins it. */
#include <assert.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "actions/agent/agent.h"
#include "election/base/charset.h"
#include "election/base/status/conditions.h"
#include "election/base/words.h"
#include "system/clock.h"

#define LOOK_LIMIT USEC_PER_SEC
enum { LOOK_PART = 4 }; /* the look takes at most a quarter of a step's time */

struct instant step_deadline(const struct agent *a, const struct step *s)
{
        struct instant since = instant_later(s->begun, a->moved);

        return s->kind->is_patient
                       ? instant_earlier(s->deadline, instant_after(since, s->kind->limit))
                       : s->deadline;
}

enum progress step_fail(struct step *s, const char *format, ...)
{
        va_list args;

        va_start(args, format);
        words_vprint(s->error, sizeof(s->error), format, args);
        va_end(args);
        return STEP_FAILED;
}

enum progress step_enter(struct step *s, unsigned line)
{
        assert(s->depth + 1 < STEP_DEPTH_MAX);
        s->lines[s->depth] = line;
        s->lines[s->depth + 1] = 0;
        return STEP_ENTERED;
}

bool step_leave(struct step *s, enum progress progress)
{
        s->depth--;
        s->outcome = progress;
        return progress == STEP_NEXT || progress == STEP_FAILED;
}

void step_send_done(struct agent *a, const struct step *s, const char *error)
{
        usec_t took = instant_until(clock_now(), s->begun);
        struct position here = { 0 };
        char gtids[GTID_TEXT_SIZE];

        /* A killed server may have written more than it last reported, so its position is unknown. */
        if (!a->watch.stuck)
                a->database->position(a, &here);
        gtid_print(&here.gtids, gtids, sizeof(gtids));
        (void)link_send(a->link,
                        json_pack("{s:s, s:I, s:I, s:b, s:s, s:I, s:I, s:I, s:s*, s:b, s:s*}",
                                  "type", "done", "id", s->id, "epoch", (json_int_t)s->epoch, "ok",
                                  error == NULL, "error", error ? error : "", "took_usec",
                                  (json_int_t)took, "timeline", (json_int_t)here.timeline, "lsn",
                                  (json_int_t)here.lsn, "gtid", gtids[0] ? gtids : NULL, "diverged",
                                  s->result.diverged, "system_id",
                                  s->system_id[0] ? s->system_id : NULL));
}

void step_free(struct step *s)
{
        if (!s)
                return;
        loop_timer_done(&s->timer);
        /* The server may need the port before the killed job has closed its copy. Neither call loses anything. */
        if (s->fd_listening > 0) {
                (void)shutdown(s->fd_listening, SHUT_RDWR);
                (void)close(s->fd_listening);
        }
        free(s->found);
        free(s->notes);
        free(s);
}

/* Clears a->step first, so that nothing called from here can end the step again. */
static void end(struct agent *a, const char *error)
{
        struct step *s = a->step;
        char plain[TEXT_SIZE] = "";

        if (error)
                snprintf(plain, sizeof(plain), "%s", *error ? error : "failed");
        charset_make_plain(plain);
        a->step = NULL;
        a->starts_standby = false;
        a->progress = (struct progress_line){ 0 };
        process_cancel(s->worker);
        if (a->database->end_step)
                a->database->end_step(a, s);
        status_send(a, false);
        if (s->type != TYPE_OWN)
                step_send_done(a, s, error ? plain : NULL);
        else if (error && !s->is_taken_over)
                agent_log(a, "warning", "%s was cancelled: %s", s->name, plain);
        if (step_specs[s->type].may_write)
                commits_try(a);
        step_free(s);
        if (!error)
                sync_look(a);
}

void step_cancel(struct agent *a, const char *why)
{
        if (a->step)
                end(a, why);
}

void step_interrupt(struct agent *a, const char *why)
{
        if (a->step && a->step->type != FAILOVER_STEP_DEMOTE)
                end(a, why);
}

void step_make_final(struct agent *a, struct step *s)
{
        s->is_final = true;
        status_send(a, false);
}

void step_undo(struct agent *a)
{
        struct step *s = a->step;

        if (s->is_final)
                agent_log(a, "warning", "too late to cancel the %s", s->name);
        if (!s->kind->undo || s->is_final || s->is_undoing)
                return;
        process_cancel(TAKE_PTR(s->worker));
        a->progress = (struct progress_line){ 0 };
        agent_log(a, "info", "cancelling the %s", s->name);
        s->is_undoing = s->fresh = true;
        s->lines[0] = 0;
        s->error[0] = '\0';
        a->moved = clock_now();
        step_poll(a);
}

/* However that ends, the step has not done what it was ordered to. */
static enum progress run_undo(struct agent *a, struct step *s)
{
        enum progress progress = s->kind->undo(a, s);
        char trouble[TEXT_SIZE];

        if (progress == STEP_NEXT || progress == STEP_DONE)
                return step_fail(s, ERROR_CANCELLED_PREFIX);
        if (progress != STEP_FAILED)
                return progress;
        memcpy(trouble, s->error, sizeof(trouble));
        return step_fail(s, ERROR_CANCELLED_PREFIX ", but then: %s", trouble);
}

static enum progress run_stage(struct agent *a, struct step *s)
{
        enum progress progress = s->is_undoing ? run_undo(a, s) : s->kind->run(a, s);

        assert(a->step == s && s->depth == 0);
        /* From the request on, the server counts as writable, so that the end of the hold closes it. */
        assert(!a->promoting || a->may_write);
        s->fresh = progress != STEP_WAIT;
        return progress;
}

/* The executor takes a success as proof, so no database's stages may claim one without it. */
static void succeed(struct agent *a, const struct step *s)
{
        if (s->type == FAILOVER_STEP_DEMOTE && a->watch.state != WATCH_NONE && !a->watch.stuck) {
                end(a, "a server was started again after the shutdown");
                return;
        }
        if (step_specs[s->type].may_write)
                assert(a->hold.armed && a->hold.epoch == s->epoch && !a->promoting);
        end(a, NULL);
}

/*
 * A step begins with a fresh look at the server, because the last health check may predate a change that
 * decides which stages are needed. The wait is short: a server that does not answer may be what the step is
 * to repair.
 */
static bool is_look_over(const struct agent *a, const struct step *s)
{
        usec_t limit = usec_shorter(LOOK_LIMIT, instant_until(s->deadline, s->begun) / LOOK_PART);

        return !a->database->refresh || !a->database->is_stale(a, s->begun) || a->watch.stopped ||
               a->health.hung || instant_reached(instant_after(s->begun, limit), clock_now());
}

static bool may_begin(struct agent *a, struct step *s)
{
        if (s->type == FAILOVER_STEP_DEMOTE)
                return true;
        s->has_looked = s->has_looked || (is_look_over(a, s) && !protection_holds_up(a, s));
        /*
         * The epoch is on disk first, so that a later agent never obeys an older one. A shutdown must be
         * over, because it ends by writing files (standby.signal) that a step may write too.
         */
        return s->has_looked && a->locked && epoch_is_durable(a) && !a->closing.active &&
               a->inherited_job == 0 && !watch_has_lingering(&a->watch);
}

static enum progress fail_late(const struct agent *a, struct step *s)
{
        const char *why = a->database->trouble(a);
        bool hangs = !instant_reached(s->deadline, clock_now());

        if (hangs && a->inherited_job > 0 && lasting_find(&a->settings) == a->inherited_job)
                (void)kill(-a->inherited_job, SIGKILL); /* it may have ended just now */
        if (s->error[0])
                return STEP_FAILED;
        /* What hangs now would hang in the shutdown too, while clients wait. */
        if (s->type == FAILOVER_STEP_CHECKPOINT && hangs && !s->order.is_forced)
                return step_fail(s, ERROR_REFUSAL_PREFIX "the preparation makes no progress%s%s",
                                 a->progress.text[0] ? ": " : "", a->progress.text);
        if (s->type == FAILOVER_STEP_UPGRADE && a->progress.text[0])
                why = a->progress.text;
        return step_fail(s, "timed out%s%s%s", hangs ? " without progress" : "", *why ? ": " : "",
                         why);
}

void step_poll(struct agent *a)
{
        struct step *s = a->step;
        enum progress progress;

        if (!s || s->polling)
                return;
        s->polling = true;
        if (s->kind->is_patient)
                progress_look(a);
        do {
                if (instant_reached(step_deadline(a, s), clock_now())) {
                        progress = fail_late(a, s);
                        break;
                }
                progress = may_begin(a, s) ? run_stage(a, s) : STEP_WAIT;
        } while (progress == STEP_ENTERED);
        s->polling = false;
        if (progress == STEP_NEXT || progress == STEP_DONE)
                succeed(a, s);
        else if (progress == STEP_FAILED)
                end(a, s->error);
}
