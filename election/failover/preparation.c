/*
 * The slow part of a planned hand-over: the database writes its dirty pages, and the target replays
 * its backlog. That can take minutes, so it happens while this node is a master like any other.
 * Calling it off costs nothing, and every change of state does so.
 */
#include <assert.h>

#include "election/base/words.h"
#include "election/failover/failover-internal.h"

bool failover_is_preparing(const struct failover *f)
{
        return f->preparation.step != 0 || f->preparation.awaits_target;
}

/* An operator who forces a failover does not want to wait for its target. */
static void run_checkpoint(struct failover *f, const struct failover_view *v)
{
        bool is_failover = order_forces(v, f->handover.target);
        struct failover_preparation *p = &f->preparation;

        p->is_for_stop = v->drain == FAILOVER_DRAIN_STOP;
        p->step = failover_run(f, FAILOVER_STEP_CHECKPOINT, p->limit,
                               is_failover ? NODE_NOBODY : f->handover.target);
        f->effects[f->n_effects - 1].is_forced = is_failover || operator_insists(v);
        f->effects[f->n_effects - 1].for_stop = p->is_for_stop;
}

void preparation_begin(struct failover *f, const struct failover_view *v)
{
        node_id target = f->handover.target;
        usec_t limit = f->config.watches_progress ? STEP_UNLIMITED : FAILOVER_STEP_LIMIT;
        struct failover_preparation *p = &f->preparation;

        assert(f->state == FAILOVER_MASTER && !failover_is_preparing(f));
        restart_fail(f, "the service is being handed over");
        failover_note(f, "preparing to %s%s; clients are still served",
                      target == NODE_NOBODY ? "shut down" : "hand over to ",
                      target == NODE_NOBODY ? "" : failover_member(&f->config, target));
        *p = (struct failover_preparation){ .limit = instant_after(v->now, limit) };
        run_checkpoint(f, v);
}

void preparation_drop(struct failover *f)
{
        if (f->preparation.step != 0)
                failover_add(f, FAILOVER_CANCEL)->id = f->preparation.step;
        f->preparation = (struct failover_preparation){ 0 };
}

static void end(struct failover *f, enum outcome outcome, const char *why)
{
        preparation_drop(f);
        if (!f->handover.is_ordered)
                failover_note(f, "the hand-over is called off: %s", why);
        handover_end_in_vain(f, outcome, why);
}

bool preparation_call_off(struct failover *f, const char *why, const char *detail)
{
        char text[FAILOVER_REASON_SIZE];

        if (!failover_is_preparing(f))
                return false;
        words_print(text, sizeof(text), "%s%s%s", why, detail[0] ? ": " : "", detail);
        end(f, OUTCOME_UNDONE, text);
        return true;
}

/* "Undone" promises that the master stays. */
void preparation_moved(struct failover *f, const struct failover_effect *moved)
{
        bool stays = moved->to == FAILOVER_SUSPENDED || moved->to == FAILOVER_RESTARTING;

        if (failover_is_preparing(f))
                end(f, stays ? OUTCOME_UNDONE : OUTCOME_FAILED, moved->text);
}

/* Without the checkpoint the shutdown is only slower, so a failure stops nothing unless it is a refusal. */
void preparation_step_ended(struct failover *f, const struct failover_view *v, const char *error)
{
        const char *refusal = text_after(error, ERROR_REFUSAL_PREFIX);
        struct failover_preparation *p = &f->preparation;
        bool has_waited = !error && f->config.watches_progress;

        p->step = 0;
        p->awaits_target = true;
        if (refusal && handover_may_be_vetoed(f, v)) {
                (void)preparation_call_off(f, AGENT_REFUSES, refusal);
                return;
        }
        if (error && instant_reached(p->limit, v->now))
                return;
        /* A standby can look connected and receive nothing. Our own agents have seen to that. */
        if (f->handover.is_ordered && !has_waited && !order_forces(v, f->handover.target))
                p->goal = own_report(f, v)->position;
        p->limit = instant_after(v->now, FAILOVER_SWITCH_LIMIT);
        p->has_ended = true;
}

/* A stop that is not put off for us leaves half of its time for the rest. */
static void hurry_for_stop(struct failover *f, const struct failover_view *v)
{
        struct failover_preparation *p = &f->preparation;

        if (v->drain != FAILOVER_DRAIN_STOP || p->is_hurried ||
            (v->drain_is_patient && failover_is_flushing(f)))
                return;
        p->is_hurried = true;
        p->limit = instant_earlier(
                p->limit, instant_after(v->now, instant_until(v->drain_until, v->now) / 2));
}

/* The agent may be waiting for a client's statement, which a stop has no time for. */
static void tell_of_stop(struct failover *f, const struct failover_view *v)
{
        const struct failover_preparation *p = &f->preparation;

        if (v->drain != FAILOVER_DRAIN_STOP || p->is_for_stop || !failover_is_flushing(f) ||
            p->step == 0)
                return;
        failover_add(f, FAILOVER_CANCEL)->id = p->step;
        run_checkpoint(f, v);
}

static bool is_complete(const struct failover *f, const struct failover_view *v)
{
        const struct failover_preparation *p = &f->preparation;

        return p->has_ended &&
               (!position_is_known(&p->goal) ||
                position_missing(&v->reports[f->handover.target].position, &p->goal) == 0);
}

bool look_at_preparation(struct failover *f, const struct failover_view *v)
{
        struct failover_preparation *p = &f->preparation;
        char cost[FAILOVER_REASON_SIZE];
        const char *why;

        if (!failover_is_preparing(f))
                return false;
        why = handover_change_of_mind(f, v);
        if (why)
                return preparation_call_off(f, why, "");
        why = f->handover.target == NODE_NOBODY ? NULL : handover_target_trouble(f, v);
        if (why)
                return preparation_call_off(f, TARGET_LOST, why);
        if (handover_lacks_consent(f, v, cost)) {
                end(f, OUTCOME_REFUSED, cost);
                return true;
        }
        hurry_for_stop(f, v);
        tell_of_stop(f, v);
        if (is_complete(f, v))
                return !trial_awaits_target(f, v) && handover_close(f, v);
        f->wake = instant_earlier(f->wake, p->limit);
        if (!instant_reached(p->limit, v->now))
                return false;
        if (is_stopping(f, v))
                return handover_close(f, v);
        if (p->has_ended)
                return preparation_call_off(f, TARGET_LOST,
                                            "it does not receive the master's changes in time");
        return preparation_call_off(
                f,
                "the checkpoint or the wait for the target took too long, and nothing was shut down",
                "");
}
