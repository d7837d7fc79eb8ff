/*
 * The invariants of the groups in state.h. They stay on in production, so each must follow from the
 * code alone, for any view, any order of events and any reload. A group that only remembers ids,
 * epochs and times from the views has none.
 */
#include "election/failover/state.h"

#include <assert.h>

#include "election/failover/failover-internal.h"

static bool is_set(struct instant t)
{
        return t.usec != INSTANT_NEVER.usec;
}

static void assert_change_of_role(const struct failover *f)
{
        const struct fencing_promotion *promotion = &f->fencing.promotion;
        const struct failover_handover *handover = &f->handover;
        const struct failover_change *change = &f->change;
        const struct failover_plan *plan = &f->plan;

        assert(change->cause[0] == '\0' || change->cause_code != FAILOVER_CAUSE_NONE);
        assert(change->yielded == FAILOVER_CAUSE_NONE || failover_cause_is_fault(change->yielded));

        if (plan->is_done)
                assert(plan->current == plan->n);
        if (plan->step != 0) {
                assert(plan->current < plan->n);
                assert(!failover_stands_by(f->state) && f->state != FAILOVER_SUSPENDED);
        }

        if (f->state == FAILOVER_MASTER && f->restart.stage != RESTART_PREPARING)
                assert(!f->hooks.owes_after_promote && f->hooks.bar[0] == '\0');

        /* F1: nothing opens while the last master may be serving. */
        if (promotion->step != 0)
                assert(promotion->is_held_back);
        if (promotion->is_held_back)
                assert(f->state == FAILOVER_PROMOTING && plan->step == 0);

        /* Only a stop does without a target. */
        if (failover_carries_order(f))
                assert(handover->target != NODE_NOBODY);
        if (handover->is_reserved)
                assert(f->state == FAILOVER_RELEASING && handover->target != NODE_NOBODY);

        if (f->outage.is_ending)
                assert(f->state == FAILOVER_MASTER);
}

static void assert_master(const struct failover *f, const struct failover_view *v)
{
        if (failover_is_preparing(f))
                assert(f->state == FAILOVER_MASTER && f->restart.stage == RESTART_NONE);

        if (is_set(f->primary.patient_until))
                assert(is_acting(f) && f->state != FAILOVER_SWITCHING);
        if (is_set(f->primary.upgrade_at))
                assert(f->state == FAILOVER_MASTER);

        assert(f->addresses.patience >= FAILOVER_ADDRESS_PATIENCE);
        assert(f->addresses.patience <= FAILOVER_ADDRESS_PATIENCE_MAX);

        if (is_set(f->health.hand_over_at) || f->health.is_logged)
                assert(f->state == FAILOVER_MASTER);
        assert(f->health.backoff <= FAILOVER_BACKOFF_MAX);
        assert(f->health.red_backoff <= FAILOVER_BACKOFF_MAX);

        for (unsigned node = 1; node <= MEMBERS_MAX; node++)
                assert(f->state == FAILOVER_MASTER || !is_set(f->failback.ready_since[node]));

        if (f->sync.doubted != 0)
                assert(f->sync.is_watching);
        if (f->sync.is_watching)
                assert(is_acting(f));

        /* S3: any later lease ends a suspension, one way or the other. */
        if (f->state == FAILOVER_SUSPENDED)
                assert(f->suspension.epoch == v->epoch);
}

static void assert_standby(const struct failover *f, const struct failover_view *v)
{
        assert((f->repair.step == 0) == (f->repair.kind == FAILOVER_STEP_NONE));
        assert(f->repair.n_failures > 0 || f->repair.longest == 0);

        if (is_acting(f))
                assert(!is_set(f->stream.apart_since) && f->stream.frozen_epoch == 0);

        if (f->errant.needs_rejoin)
                assert(f->errant.n > 0);
        if (f->errant.n > 0)
                assert(f->errant.is_suspected);

        if (f->state == FAILOVER_CANDIDATE)
                assert(candidate_may_run(f, v) && f->candidacy.round == v->freed);
}

static void assert_operator(const struct failover *f)
{
        /* Each change of state ends a restart, except the one that the restart makes itself. */
        if (f->restart.stage != RESTART_NONE)
                assert(f->state == FAILOVER_STANDBY || f->state == FAILOVER_CANDIDATE ||
                       f->state == FAILOVER_MASTER || f->state == FAILOVER_RESTARTING);

        if (f->upgrade.task != TASK_NONE)
                assert(f->state == (upgrade_pauses(f) ? FAILOVER_RESTARTING : FAILOVER_MASTER));
        if (upgrade_pauses(f)) /* U3: no plan opens the database meanwhile */
                assert(f->plan.step == 0 && !f->plan.is_done);

        assert(f->planned.condition == 0 || f->planned.condition == CONDITION_RESTART ||
               f->planned.condition == CONDITION_SWITCHOVER);
}

void failover_assert_invariants(const struct failover *f, const struct failover_view *v)
{
        assert(!is_acting(f) || holds_lease(v)); /* L11 */
        assert_change_of_role(f);
        assert_master(f, v);
        assert_standby(f, v);
        assert_operator(f);
}
