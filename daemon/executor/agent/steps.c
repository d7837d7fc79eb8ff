/* The queue of one agent. It sends nothing itself: that is for the agent's side of the conversation. */
#include "daemon/executor/agent/steps.h"

#include <assert.h>
#include <string.h>

#include "daemon/base/journal.h"
#include "daemon/executor/internal.h"
#include "election/base/status/conditions.h"
#include "system/clock.h"

#define ANSWER_GRACE USEC_PER_SEC /* how long after its deadline an agent may still answer */
#define SEND_LIMIT (60 * USEC_PER_SEC) /* without an agent, nobody watches the progress of a step */

void steps_answer(struct service *s, const struct step *step, const char *error, usec_t took)
{
        executor_tell_engine(s->executor,
                             json_pack("{s:s, s:s, s:I, s:I, s:b, s:s, s:I, s:i, s:i}", "type",
                                       "done", "service", s->conf->name, "id", (json_int_t)step->id,
                                       "epoch", (json_int_t)step->epoch, "ok",
                                       (int)(error[0] == '\0'), "error", error, "took_usec",
                                       (json_int_t)took, "timeline", 0, "lsn", 0));
}

static bool is_of_engine(const struct step *step)
{
        return step->id < STEP_ID_OURS && !step->is_orphan;
}

static void take_out(struct steps *q, struct step *step)
{
        size_t i = (size_t)(step - q->list);

        json_decref(step->message);
        q->n--;
        memmove(step, step + 1, (q->n - i) * sizeof(*step));
}

/* Ends it without the agent's answer. */
static void fail(struct steps *q, struct step *step, const char *error)
{
        if (is_of_engine(step))
                steps_answer(q->service, step, error, 0);
        take_out(q, step);
}

void steps_add(struct steps *q, const struct step *step, json_t *args)
{
        struct step *added = &q->list[q->n];

        assert(q->n < STEPS_MAX);
        q->n++;
        *added = *step;
        added->send_by = instant_earlier(step->deadline, instant_after(clock_now(), SEND_LIMIT));
        added->message = json_pack("{s:s, s:I, s:I, s:s, s:I, s:o}", "type", "run", "id",
                                   (json_int_t)step->id, "epoch", (json_int_t)step->epoch, "step",
                                   step->name, "deadline", (json_int_t)step->deadline.usec, "args",
                                   args ? args : json_object());
}

void steps_add_ours(struct steps *q, const struct step *step, json_t *args)
{
        struct step ours = *step;

        if (q->n == STEPS_MAX)
                fail(q, &q->list[0], "cancelled by the release of the service");
        ours.id = STEP_ID_OURS + q->n_ours++;
        steps_add(q, &ours, args);
}

struct step *steps_next(struct steps *q)
{
        for (size_t i = 0; i < q->n; i++)
                if (!q->list[i].is_sent)
                        return &q->list[i];
        return NULL;
}

static struct step *step_by_id(struct steps *q, uint64_t id)
{
        for (size_t i = 0; i < q->n; i++)
                if (q->list[i].id == id)
                        return &q->list[i];
        return NULL;
}

static bool is_demotion(const struct step *step)
{
        return strcmp(step->name, "demote") == 0;
}

/*
 * An agent cancels a demotion when it gets another, as when the lease runs out and we ask for the kill. The shutdown
 * goes on, so a failure must not be reported: the engine would raise the alarm that writes may not have stopped.
 */
static bool is_overtaken(const struct steps *q, const struct step *step)
{
        for (const struct step *later = step + 1; is_demotion(step) && later < q->list + q->n;
             later++)
                if (is_demotion(later) && later->is_sent && later->id >= STEP_ID_OURS)
                        return is_of_engine(step);
        return false;
}

static void end_overtaken(struct steps *q)
{
        for (size_t i = q->n; i-- > 0;)
                if (q->list[i].is_overtaken)
                        fail(q, &q->list[i], ""); /* without an error, that is a success */
}

bool steps_done(struct steps *q, json_t *message, struct step *ret)
{
        struct step *step = NULL;
        uint64_t id;

        if (message_get_u64(message, "id", &id))
                step = step_by_id(q, id);
        if (!step || !step->is_sent)
                return false;
        *ret = *step;
        ret->message = NULL;
        step->is_overtaken = !message_is_true(message, "ok") && is_overtaken(q, step);
        if (step->is_overtaken)
                return true;
        take_out(q, step);
        if (is_demotion(ret) && message_is_true(message, "ok"))
                end_overtaken(q);
        if (is_of_engine(ret) &&
            json_object_set_new(message, "service", json_string(q->service->conf->name)) == 0)
                executor_tell_engine(q->service->executor, json_incref(message));
        return true;
}

bool steps_cancel(struct steps *q, uint64_t id)
{
        struct step *step = id < STEP_ID_OURS ? step_by_id(q, id) : NULL;

        if (!step)
                return false;
        if (!step->is_sent) {
                fail(q, step, "cancelled");
                return false;
        }
        if (strcmp(step->name, "checkpoint") == 0)
                return true;
        /* The agent ends it at its deadline at the latest, or for a demotion, and answers then. */
        log_debug("step %s of %s was cancelled, and ends by itself", step->name,
                  q->service->conf->name);
        return false;
}

bool steps_cancel_clone(struct steps *q, uint64_t *ret_id)
{
        bool is_running = false;

        /* The oldest counts: the agent refuses a second one. */
        for (size_t i = q->n; i-- > 0;) {
                struct step *step = &q->list[i];

                if (strcmp(step->name, "clone") != 0)
                        continue;
                if (step->is_sent) {
                        *ret_id = step->id;
                        is_running = true;
                } else {
                        fail(q, step, ERROR_CANCELLED_PREFIX);
                }
        }
        return is_running;
}

bool steps_has(const struct steps *q, const char *name)
{
        for (size_t i = 0; i < q->n; i++)
                if (strcmp(q->list[i].name, name) == 0)
                        return true;
        return false;
}

void steps_agent_ended(struct steps *q)
{
        size_t i = 0;

        while (i < q->n)
                if (q->list[i].is_sent)
                        fail(q, &q->list[i], "the agent ended before it answered");
                else
                        i++;
}

void steps_give_up(struct steps *q, const char *why)
{
        size_t i = 0;

        while (i < q->n)
                if (!q->list[i].is_sent && strcmp(q->list[i].name, "demote") != 0)
                        fail(q, &q->list[i], why);
                else
                        i++;
}

void steps_engine_ended(struct steps *q)
{
        size_t i = 0;

        while (i < q->n) {
                struct step *step = &q->list[i];

                if (step->id < STEP_ID_OURS && !step->is_sent) {
                        take_out(q, step);
                        continue;
                }
                step->is_orphan = true;
                i++;
        }
}

void steps_check(struct steps *q, struct instant now)
{
        size_t i = 0;

        while (i < q->n) {
                struct step *step = &q->list[i];
                struct instant late = step->is_sent ? instant_after(step->deadline, ANSWER_GRACE)
                                                    : step->send_by;

                if (instant_reached(late, now))
                        fail(q, step,
                             step->is_sent ? "the agent did not answer in time"
                                           : "the agent is not running");
                else
                        i++;
        }
}

void steps_clear(struct steps *q)
{
        while (q->n > 0)
                take_out(q, &q->list[q->n - 1]);
}
