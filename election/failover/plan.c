/* The steps of a role change, in the order in which the world outside must see them. */
#include <assert.h>

#include "election/failover/failover-internal.h"

static const enum failover_step demotion[] = { FAILOVER_STEP_ADDRESS_REMOVE, FAILOVER_STEP_DEMOTE };

static bool opens(enum failover_step step)
{
        return step == FAILOVER_STEP_PROMOTE || step == FAILOVER_STEP_RESTART;
}

static bool is_needed(const struct failover *f, enum failover_step step)
{
        if (step == FAILOVER_STEP_ADDRESS_ADD || step == FAILOVER_STEP_ADDRESS_REMOVE)
                return f->config.has_address;
        if (failover_step_is_hook(step))
                return hooks_are_due(f, step);
        return f->config.has_database;
}

static usec_t limit_of(const struct failover *f, enum failover_step step)
{
        if (step == FAILOVER_STEP_DEMOTE && f->plan.demote_mode != FAILOVER_MODE_FAST)
                return FAILOVER_HARD_STOP_LIMIT;
        if (step == FAILOVER_STEP_ADDRESS_ADD || step == FAILOVER_STEP_ADDRESS_REMOVE)
                return FAILOVER_ADDRESS_LIMIT;
        if (opens(step) || step == FAILOVER_STEP_LEAD)
                return FAILOVER_RECOVERY_LIMIT;
        return FAILOVER_STEP_LIMIT;
}

/* A clean stop of the database has all the time until this machine or failoverd stops, and a hard one no more. */
static struct instant deadline_of(const struct failover *f, const struct failover_view *v, enum failover_step step)
{
        struct instant limit = instant_after(v->now, limit_of(f, step));

        if (step != FAILOVER_STEP_DEMOTE || v->drain != FAILOVER_DRAIN_STOP || instant_reached(v->drain_until, v->now))
                return limit;
        return f->plan.demote_mode == FAILOVER_MODE_FAST ? v->drain_until : instant_earlier(limit, v->drain_until);
}

/* The agent ends it when it stands still. */
static bool is_watched_shutdown(const struct failover *f, enum failover_step step)
{
        return f->config.watches_progress && !f->plan.is_urgent && step == FAILOVER_STEP_DEMOTE &&
               f->plan.demote_mode == FAILOVER_MODE_FAST;
}

bool failover_is_flushing(const struct failover *f)
{
        return (f->preparation.step != 0 && f->config.watches_progress) || (f->plan.step != 0 && f->plan.is_flushing);
}

/* A hook leaves clients time to begin long work, so a checkpoint behind it looks again, but must not wait. */
static enum failover_mode mode_of(const struct failover *f, enum failover_step step)
{
        if (step != FAILOVER_STEP_CHECKPOINT)
                return f->plan.demote_mode;
        return f->plan.current > 0 ? FAILOVER_MODE_IMMEDIATE : FAILOVER_MODE_FAST;
}

/* The target of a forced failover fetches what it lacks afterwards, so the shutdown is as brief as for a restart. */
static bool leaves_target_behind(const struct failover *f, const struct failover_view *v, enum failover_step step)
{
        return step == FAILOVER_STEP_DEMOTE && order_forces(v, f->handover.target) &&
               tail_is_possible(own_report(f, v), &v->reports[f->handover.target]);
}

void plan_run_step(struct failover *f, const struct failover_view *v)
{
        enum failover_step step = f->plan.steps[f->plan.current];
        struct instant deadline = failover_step_is_hook(step) ? hooks_begin(f, v, step) : deadline_of(f, v, step);

        assert(f->plan.current < f->plan.n);
        assert(!opens(step) || !f->change.leads); /* a standby cluster takes no writes */
        f->plan.is_due_again = false;
        f->plan.is_flushing = is_watched_shutdown(f, step) && (v->drain != FAILOVER_DRAIN_STOP || v->drain_is_patient);
        if (f->plan.is_flushing)
                deadline = instant_after(v->now, STEP_UNLIMITED);
        f->plan.step = failover_run(f, step, deadline, f->handover.target);
        f->effects[f->n_effects - 1].mode = mode_of(f, step);
        f->effects[f->n_effects - 1].for_restart =
                step == FAILOVER_STEP_PROMOTE ? f->change.starts_in_place
                                              : f->restart.stage != RESTART_NONE || leaves_target_behind(f, v, step);
}

/* Only the built-in agents know such a look, and it is pointless if nothing can call the change off. */
static bool looks_again(const struct failover *f, const struct failover_view *v, enum failover_step hook)
{
        return f->config.watches_progress && is_needed(f, hook) &&
               (hook == FAILOVER_STEP_BEFORE_RESTART ||
                (handover_may_be_vetoed(f, v) && !operator_insists(v) && f->change.yielded == FAILOVER_CAUSE_NONE));
}

void plan_start(struct failover *f, const struct failover_view *v, const enum failover_step *steps,
                unsigned n)
{
        plan_drop(f);
        f->plan = (struct failover_plan){ .demote_mode = f->plan.demote_mode, .is_urgent = steps == demotion };
        for (unsigned i = 0; i < n; i++) {
                if (!is_needed(f, steps[i]))
                        continue;
                if (steps[i] == FAILOVER_STEP_CHECKPOINT && i > 0 && !looks_again(f, v, steps[i - 1]))
                        continue;
                assert(f->plan.n < FAILOVER_PLAN_MAX);
                f->plan.steps[f->plan.n++] = f->change.leads && opens(steps[i]) ? FAILOVER_STEP_LEAD : steps[i];
        }
        f->plan.is_done = f->plan.n == 0;
        if (!f->plan.is_done)
                plan_run_step(f, v);
}

void plan_next(struct failover *f, const struct failover_view *v)
{
        assert(f->plan.current < f->plan.n && !f->plan.is_done);
        f->plan.step = 0;
        f->plan.current++;
        f->plan.is_done = f->plan.current >= f->plan.n;
        if (!f->plan.is_done)
                plan_run_step(f, v);
        else
                failover_add(f, FAILOVER_REPORT);
}

void plan_drop(struct failover *f)
{
        if (f->plan.step != 0)
                failover_add(f, FAILOVER_CANCEL)->id = f->plan.step;
        f->plan.step = 0;
        f->plan.is_done = f->plan.is_due_again = false;
        f->plan.n = 0;
}

/* The address comes after the database is writable: clients that follow it must not be refused. */
void plan_promotion(struct failover *f, const struct failover_view *v)
{
        static const enum failover_step steps[] = { FAILOVER_STEP_BEFORE_PROMOTE, FAILOVER_STEP_PROMOTE,
                                                    FAILOVER_STEP_ADDRESS_ADD };

        assert(v->lease == FAILOVER_LEASE_OURS); /* L11 */
        hooks_promotion(f, v);
        plan_start(f, v, steps, 3);
}

void plan_addresses(struct failover *f, const struct failover_view *v)
{
        static const enum failover_step step = FAILOVER_STEP_ADDRESS_ADD;

        assert(f->state == FAILOVER_MASTER && v->lease == FAILOVER_LEASE_OURS);
        plan_start(f, v, &step, 1);
}

void plan_restart(struct failover *f, const struct failover_view *v)
{
        static const enum failover_step steps[] = { FAILOVER_STEP_RESTART,
                                                    FAILOVER_STEP_ADDRESS_ADD };

        plan_start(f, v, steps, 2);
}

static void close_and_open(struct failover *f, const struct failover_view *v, enum failover_mode mode)
{
        static const enum failover_step steps[] = { FAILOVER_STEP_DEMOTE, FAILOVER_STEP_BEFORE_PROMOTE,
                                                    FAILOVER_STEP_RESTART, FAILOVER_STEP_ADDRESS_ADD };

        f->plan.demote_mode = mode;
        f->handover.target = NODE_NOBODY;
        plan_start(f, v, steps, 4);
}

/* Half a stop may be under way, which only a harder one ends. */
void plan_undo(struct failover *f, const struct failover_view *v)
{
        close_and_open(f, v, FAILOVER_MODE_IMMEDIATE);
}

void plan_forced_restart(struct failover *f, const struct failover_view *v)
{
        close_and_open(f, v, FAILOVER_MODE_KILL);
}

/* The addresses stay: clients are refused for a moment, and find the same machine again. */
void plan_renewal(struct failover *f, const struct failover_view *v)
{
        close_and_open(f, v, FAILOVER_MODE_FAST);
}

void plan_handover(struct failover *f, const struct failover_view *v)
{
        static const enum failover_step steps[] = { FAILOVER_STEP_BEFORE_DEMOTE, FAILOVER_STEP_CHECKPOINT,
                                                    FAILOVER_STEP_ADDRESS_REMOVE, FAILOVER_STEP_DEMOTE,
                                                    FAILOVER_STEP_AFTER_DEMOTE };

        assert(f->state == FAILOVER_MASTER);
        f->plan.demote_mode = FAILOVER_MODE_FAST;
        plan_start(f, v, steps, 5);
}

void plan_demotion(struct failover *f, const struct failover_view *v, enum failover_mode mode)
{
        f->plan.demote_mode = mode;
        f->handover.target = NODE_NOBODY; /* of a hand-over that came to nothing */
        plan_start(f, v, demotion, 2);
}
