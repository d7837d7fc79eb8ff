/* The reasons for which a master hands over, and the target's progress while it does. */
#include <assert.h>

#include "election/base/words.h"
#include "election/failover/failover-internal.h"

#define PAUSED_MEANWHILE "somebody has paused the service meanwhile"
#define REJOIN_OWED_FOR (60 * USEC_PER_SEC)

/* All hand-overs run the same plan. */
/* clang-format off */
static const struct handover_kind {
        enum master_event event;
        enum failover_cause fault; /* the others hear it, and the next master records it */
        bool is_ordered; /* an operator waits for the outcome */
} handovers[] = {
        [HANDOVER_DRAIN]     = { .event = MASTER_DRAINED },
        [HANDOVER_STOP]      = { .event = MASTER_STOPPED },
        [HANDOVER_ORDER]     = { .event = MASTER_ORDERED,     .is_ordered = true },
        [HANDOVER_RETURN]    = { .event = MASTER_UNADDRESSED, .fault = FAILOVER_CAUSE_ADDRESS },
        [HANDOVER_ADDRESSES] = { .event = MASTER_UNADDRESSED, .fault = FAILOVER_CAUSE_ADDRESS },
        [HANDOVER_HEALTH]    = { .event = MASTER_UNHEALTHY,   .fault = FAILOVER_CAUSE_UNHEALTHY },
        [HANDOVER_CHECKS]    = { .event = MASTER_UNHEALTHY,   .fault = FAILOVER_CAUSE_CHECK },
        [HANDOVER_MAKE_WAY]  = { .event = MASTER_UNHEALTHY },
        [HANDOVER_UPGRADE]   = { .event = MASTER_OUTDATED },
        [HANDOVER_FAILBACK]  = { .event = MASTER_OUTRANKED },
};
/* clang-format on */

bool handover_close(struct failover *f, const struct failover_view *v)
{
        preparation_drop(f);
        return happen(f, v, handovers[f->handover.reason].event, f->handover.detail);
}

/* A database that does not answer makes no checkpoint, and without clients there is nothing to wait for. */
bool handover_begin(struct failover *f, const struct failover_view *v, enum handover_reason reason, node_id target,
                    const char *detail)
{
        const struct handover_kind *kind = &handovers[reason];
        struct failover_handover *h = &f->handover;

        assert(f->state == FAILOVER_MASTER);
        if (kind->fault != FAILOVER_CAUSE_NONE)
                f->change.yielded = kind->fault;
        if (failover_is_preparing(f) && h->target != NODE_NOBODY) /* a fault cuts it short */
                return handover_close(f, v);
        h->reason = reason;
        words_print(h->detail, sizeof(h->detail), "%s", detail);
        h->target = target;
        h->is_ordered = kind->is_ordered;
        h->order = v->order;
        h->began_in_pause = v->paused;
        h->is_final = operator_insists(v) || v->drain == FAILOVER_DRAIN_STOP;
        f->change.began = v->now;
        if (!f->config.has_database || kind->fault != FAILOVER_CAUSE_NONE || !health_is_good(f, v))
                return handover_close(f, v);
        preparation_begin(f, v);
        return true;
}

/* A pause that comes too late to call a planned hand-over off must not cost the standby. */
void handover_released(struct failover *f, const struct failover_view *v)
{
        struct failover_handover *h = &f->handover;

        h->last_epoch = v->epoch;
        h->rejoin_owed_until = h->began_in_pause || f->change.yielded != FAILOVER_CAUSE_NONE
                                       ? INSTANT_NEVER
                                       : instant_after(v->now, REJOIN_OWED_FOR);
}

bool handover_owes_rejoin(const struct failover *f, const struct failover_view *v)
{
        return !instant_reached(f->handover.rejoin_owed_until, v->now) &&
               v->lease == FAILOVER_LEASE_THEIRS && v->holder == f->handover.target;
}

void handover_end_in_vain(struct failover *f, enum outcome outcome, const char *why)
{
        if (f->handover.is_ordered)
                end_order(f, &f->handover.order, outcome, "%s", why);
        else
                set_stays(f, "%s: %s", outcome_name(outcome), why);
}

bool handover_may_be_vetoed(const struct failover *f, const struct failover_view *v)
{
        return health_is_good(f, v) && !is_stopping(f, v) && !order_forces(v, f->handover.target) &&
               f->handover.reason != HANDOVER_RETURN;
}

/* The operator reads this as the result of a command. */
static bool asks_for_consent(const struct failover *f, const struct failover_view *v, node_id target,
                             char ret_why[static FAILOVER_REASON_SIZE])
{
        char cost[FAILOVER_REASON_SIZE];

        if (!cost_of_handover(f, v, target, cost))
                return false;
        words_print(ret_why, FAILOVER_REASON_SIZE, "%s%s", cost,
                    v->drain == FAILOVER_DRAIN_STOP ? "" : "; --yes accepts that");
        return true;
}

static bool order_accepts_loss(const struct failover_view *v, node_id target)
{
        return v->order.accepts_loss || order_forces(v, target);
}

bool handover_lacks_consent(const struct failover *f, const struct failover_view *v,
                            char ret_why[static FAILOVER_REASON_SIZE])
{
        const struct failover_handover *h = &f->handover;

        if (h->reason == HANDOVER_ORDER)
                return !order_accepts_loss(v, h->target) && asks_for_consent(f, v, h->target, ret_why);
        if (h->reason == HANDOVER_DRAIN)
                return !v->drain_accepts_loss && asks_for_consent(f, v, h->target, ret_why);
        return (h->reason == HANDOVER_UPGRADE || h->reason == HANDOVER_FAILBACK) &&
               cost_of_handover(f, v, h->target, ret_why);
}

bool failover_carries_order(const struct failover *f)
{
        return f->handover.is_ordered && (failover_is_preparing(f) || f->state == FAILOVER_SWITCHING);
}

/* A pause promises that the master stays. A switchover that is ordered during it overrides that. */
static bool order_is_before_pause(const struct failover_view *v)
{
        return v->paused && v->order.type == FAILOVER_ORDER_SWITCHOVER && v->pause_id > v->order.id;
}

/* The old master is about to follow, or streams already and is known to be healthy only after some looks. */
static bool order_may_wait(struct failover *f, const struct failover_view *v)
{
        usec_t patience = usec_longer(FAILOVER_ORDER_PATIENCE, 2 * f->config.report_interval);
        struct instant limit;

        if (f->orders.seen != v->order.id || f->orders.seen_at.usec == 0)
                f->orders.seen_at = v->now;
        f->orders.seen = v->order.id;
        limit = instant_after(f->orders.seen_at, patience);
        if (instant_reached(limit, v->now) || !target_may_get_fit(f, v, v->order.target))
                return false;
        f->wake = instant_earlier(f->wake, limit);
        return true;
}

bool look_at_order(struct failover *f, const struct failover_view *v)
{
        node_id target = v->order.target;
        char why_not[FAILOVER_REASON_SIZE];

        if (f->state != FAILOVER_MASTER || failover_is_preparing(f) || !order_is_open(f, v))
                return false;
        if (order_is_before_pause(v)) {
                end_order(f, &v->order, OUTCOME_UNDONE, "%s", PAUSED_MEANWHILE);
                return false;
        }
        if (!(target == NODE_NOBODY ? target_find(f, v, &target, why_not)
                                    : target_is_fit(f, v, target, why_not))) {
                if (!order_may_wait(f, v))
                        end_order(f, &v->order, OUTCOME_REFUSED, "%s", why_not);
                return false;
        }
        if (!order_accepts_loss(v, target) && asks_for_consent(f, v, target, why_not)) {
                end_order(f, &v->order, OUTCOME_REFUSED, "%s", why_not);
                return false;
        }
        if (!health_is_good(f, v) && trial_awaits_refuge(f, v, target))
                return false;
        return handover_begin(f, v, HANDOVER_ORDER, target, "");
}

/* A standby that is never promoted by itself does not become master because this machine is stopped. */
static bool may_hand_over(const struct failover *f, const struct failover_view *v)
{
        return f->config.options.automatic || v->drain == FAILOVER_DRAIN_MOVE;
}

/* A target that has just reconnected to etcd must wait. Clients are served meanwhile, if there is time. */
static bool waits_for_target(struct failover *f, const struct failover_view *v)
{
        struct instant ready = v->may_acquire_at[f->handover.target];

        if (instant_reached(ready, v->now) || instant_until(ready, v->now) > instant_until(v->drain_until, v->now) / 2)
                return false;
        f->wake = instant_earlier(f->wake, ready);
        return true;
}

/* After a restart of etcd, the members reconnect within seconds of each other. */
static bool waits_for_reconnection(struct failover *f, const struct failover_view *v)
{
        usec_t spare = instant_until(v->drain_until, v->now) / 4;

        if (f->drain.seen != v->drain_id)
                f->drain.reconnect_by = instant_after(
                        v->now, spare < FAILOVER_RECONNECT_WAIT ? spare : FAILOVER_RECONNECT_WAIT);
        f->drain.seen = v->drain_id;
        for (unsigned i = 0; i < f->config.n_members && !instant_reached(f->drain.reconnect_by, v->now); i++) {
                node_id id = f->config.members[i];

                if (id != f->config.self && v->may_acquire_at[id].usec == INSTANT_FOREVER.usec &&
                    rank_is_fresh(&f->config, v, id)) {
                        f->wake = instant_earlier(f->wake, f->drain.reconnect_by);
                        return true;
                }
        }
        return false;
}

/* One hand-over is tried for each drain: it costs an outage, also where it has to be undone. */
bool look_at_drain(struct failover *f, const struct failover_view *v)
{
        char why_not[FAILOVER_REASON_SIZE] = "the service is in manual mode", cost[FAILOVER_REASON_SIZE];
        bool is_new = f->drain.tried != v->drain_id, has_target, is_costly;

        if (f->state != FAILOVER_MASTER || failover_is_preparing(f) || v->drain == FAILOVER_DRAIN_NONE)
                return false;
        if (is_new)
                f->drain.stays[0] = '\0';
        if (v->paused) {
                set_stays(f, "the service is paused");
                return false;
        }
        f->handover.is_ordered = false;
        has_target = may_hand_over(f, v) && target_find(f, v, &f->handover.target, why_not);
        is_costly = !v->drain_accepts_loss &&
                    (has_target ? asks_for_consent(f, v, f->handover.target, why_not)
                                : cost_of_handover(f, v, NODE_NOBODY, cost));
        if (is_new && has_target && !is_costly) {
                if (waits_for_target(f, v))
                        return false;
                f->drain.tried = v->drain_id;
                return handover_begin(f, v, HANDOVER_DRAIN, f->handover.target, "");
        }
        if (is_new && !is_costly && may_hand_over(f, v) && waits_for_reconnection(f, v))
                return false;
        if (!f->drain.stays[0])
                set_stays(f, "%s", why_not);
        f->handover.target = NODE_NOBODY;
        f->drain.costly = is_costly ? v->drain_id : 0;
        return v->drain == FAILOVER_DRAIN_STOP && handover_begin(f, v, HANDOVER_STOP, NODE_NOBODY, f->drain.stays);
}

/*
 * The old master starts its database with the new programs. Standbys have been restarted before, where they
 * had old ones, too. A restart in place keeps clients waiting longer than a hand-over, but loses nothing.
 */
bool look_at_upgrade(struct failover *f, const struct failover_view *v)
{
        char why_not[FAILOVER_REASON_SIZE];
        node_id target;

        if (f->state != FAILOVER_MASTER || failover_is_preparing(f) || !own_report(f, v)->facts.outdated) {
                f->primary.upgrade_at = INSTANT_NEVER;
                return false;
        }
        if (v->paused || !f->config.options.upgrade_restart || !f->config.options.automatic ||
            upgrade_is_under_way(&v->upgrade))
                return false;
        if (f->primary.upgrade_at.usec == 0)
                f->primary.upgrade_at = instant_after(v->now, FAILOVER_UPGRADE_PAUSE);
        if (!instant_reached(f->primary.upgrade_at, v->now)) {
                f->wake = instant_earlier(f->wake, f->primary.upgrade_at);
                return false;
        }
        if (!target_find(f, v, &target, why_not) || v->reports[target].facts.outdated)
                return false;
        if (!cost_of_handover(f, v, target, why_not))
                return handover_begin(f, v, HANDOVER_UPGRADE, target, "");
        if (failover_restart_objection(f, v))
                return false;
        f->primary.upgrade_at = instant_after(v->now, FAILOVER_UPGRADE_RETRY);
        failover_note(f, "the database's binaries were upgraded: restarting it here, because %s", why_not);
        restart_begin(f, v, false);
        f->restart.is_for_programs = true;
        return true;
}

/* A step may have failed before the hands took it up: then the addresses do not come when their obstacle goes. */
void ask_for_addresses_again(struct failover *f, const struct failover_view *v)
{
        if (v->has_addresses)
                f->addresses.retry_at = INSTANT_NEVER;
        if (f->addresses.retry_at.usec == INSTANT_NEVER.usec || f->state != FAILOVER_MASTER || v->has_address_problem ||
            f->plan.step != 0 || f->restart.stage != RESTART_NONE)
                return;
        if (instant_reached(f->addresses.retry_at, v->now))
                plan_addresses(f, v);
        else
                f->wake = instant_earlier(f->wake, f->addresses.retry_at);
}

/* Whether any other member of the service was heard after @since. */
static bool hears_others(const struct failover *f, const struct failover_view *v, struct instant since)
{
        for (unsigned i = 0; i < f->config.n_members; i++)
                if (f->config.members[i] != f->config.self &&
                    !instant_reached(v->reports[f->config.members[i]].heard, since))
                        return true;
        return false;
}

/* The hands go on trying to put the addresses back. Whoever can have them at once is better. */
bool look_at_addresses(struct failover *f, const struct failover_view *v)
{
        char why_not[FAILOVER_REASON_SIZE];
        node_id target;

        if (!v->unaddressed && !own_report(f, v)->elastic.is_stuck) {
                f->addresses.hand_over_at = INSTANT_NEVER;
                f->addresses.patience = FAILOVER_ADDRESS_PATIENCE;
                return false;
        }
        /* A switchover that has failed is taken back in any mode. */
        if (f->state != FAILOVER_MASTER || ((v->paused || !f->config.options.automatic) && !arrival_is_awaited(f, v)))
                return false;
        /* The wait begins when the others are heard: if the whole network is down, there is nobody to hand over to. */
        if (f->addresses.hand_over_at.usec == 0 ||
            !hears_others(f, v, instant_before(f->addresses.hand_over_at, f->addresses.patience)))
                f->addresses.hand_over_at = instant_after(v->now, f->addresses.patience);
        /* The cloud's agent has been patient already. */
        if (arrival_has_failed(f, v) && f->addresses.patience == FAILOVER_ADDRESS_PATIENCE)
                f->addresses.hand_over_at = v->now;
        if (!instant_reached(f->addresses.hand_over_at, v->now)) {
                f->wake = instant_earlier(f->wake, f->addresses.hand_over_at);
                return false;
        }
        if (v->unaddressed ? !target_find(f, v, &target, why_not) : !target_find_for_elastic(f, v, &target))
                return false;
        f->addresses.hand_over_at = INSTANT_NEVER;
        f->addresses.patience = backoff_next(f->addresses.patience, FAILOVER_ADDRESS_PATIENCE_MAX);
        return handover_begin(f, v, HANDOVER_ADDRESSES, target,
                              v->unaddressed ? own_report(f, v)->reason : own_report(f, v)->elastic.reason);
}

bool look_at_health(struct failover *f, const struct failover_view *v)
{
        char why_not[FAILOVER_REASON_SIZE];
        node_id target;

        health_tell(f, v);
        if (!health_is_lost(f, v) || !target_find(f, v, &target, why_not) || trial_awaits_refuge(f, v, target))
                return false;
        health_moves(f, v);
        return handover_begin(f, v, HANDOVER_HEALTH, target, own_report(f, v)->reason);
}

bool look_at_checks(struct failover *f, const struct failover_view *v)
{
        node_id target;

        if (!health_yields(f, v, &target))
                return false;
        return handover_begin(f, v, v->is_red_by_plan ? HANDOVER_MAKE_WAY : HANDOVER_CHECKS, target, own_report(f, v)->checks.problem);
}

/* Nobody will tell how far such a server was, so it is no use waiting for the target. */
static bool has_ended_abruptly(const struct failover *f)
{
        return f->config.has_database && f->plan.is_done && !position_says_how_far(&f->handover.closed);
}

const char *handover_target_trouble(const struct failover *f, const struct failover_view *v)
{
        const struct failover_report *r = &v->reports[f->handover.target];
        struct instant grace = instant_after(f->handover.closed_at, FAILOVER_TARGET_GRACE + v->slack);

        assert(f->handover.target != NODE_NOBODY);
        if (!rank_is_fresh(&f->config, v, f->handover.target))
                return "it stopped reporting";
        if (v->may_acquire_at[f->handover.target].usec == INSTANT_FOREVER.usec)
                return "it cannot write to etcd";
        if (f->state == FAILOVER_MASTER && trial_bars_target(f, v, f->handover.target))
                return "other members cannot reach its database";
        if (!f->config.has_database || !instant_reached(f->change.began, r->heard))
                return NULL;
        if (r->database != FAILOVER_DATABASE_RUNNING)
                return "its database is not running";
        if (f->state != FAILOVER_SWITCHING)
                return NULL;
        /* We have closed: what it does not receive now, it never will. */
        if (f->plan.is_done && !r->streaming && position_missing(&r->position, &f->handover.closed) > 0 &&
            instant_reached(grace, r->heard))
                return "it is not streaming";
        if (is_stopping(f, v) && has_ended_abruptly(f))
                return "this node's final position is not known";
        return NULL;
}

/*
 * Without knowing where the stop ended, nobody can say that the target has everything; and what it
 * said before the stop does not show that it still lives.
 */
static bool target_has_everything(const struct failover *f, const struct failover_view *v)
{
        const struct failover_report *r = &v->reports[f->handover.target];

        assert(f->plan.is_done); /* only a closed database has a last position */
        if (!f->config.has_database || order_forces(v, f->handover.target))
                return true;
        return position_says_how_far(&f->handover.closed) && position_missing(&r->position, &f->handover.closed) == 0 &&
               instant_reached(f->handover.closed_at, r->heard);
}

bool handover_still_serves(const struct failover *f)
{
        return f->state == FAILOVER_SWITCHING && f->plan.current < f->plan.n &&
               (f->plan.steps[f->plan.current] == FAILOVER_STEP_BEFORE_DEMOTE ||
                f->plan.steps[f->plan.current] == FAILOVER_STEP_CHECKPOINT);
}

/* Its machine may go down at any moment. A master that cannot stay has nothing better, and goes on. */
static const char *why_target_leaves(const struct failover *f, const struct failover_view *v)
{
        node_id target = f->handover.target;
        const struct failover_report *r = &v->reports[target];

        if (target == NODE_NOBODY || !handover_may_be_vetoed(f, v) || trial_returns_to(v, target))
                return NULL;
        if (r->conditions & CONDITION_MAINTENANCE)
                return "the target has gone into maintenance meanwhile";
        return r->drained && !(r->conditions & CONDITION_ADDRESS) ? "the target is being drained or stopped" : NULL;
}

const char *handover_change_of_mind(const struct failover *f, const struct failover_view *v)
{
        const char *leaves = why_target_leaves(f, v);

        if (f->handover.is_ordered && (v->order.type == FAILOVER_ORDER_NONE || v->order.id != f->handover.order.id))
                return PREPARATION_CANCELLED;
        if (leaves)
                return leaves;
        if (f->handover.is_ordered)
                return order_is_before_pause(v) ? PAUSED_MEANWHILE : NULL;
        if (is_stopping(f, v) || handovers[f->handover.reason].fault != FAILOVER_CAUSE_NONE)
                return NULL;
        if (v->paused)
                return "the service is paused";
        if (f->handover.reason == HANDOVER_DRAIN || f->handover.reason == HANDOVER_STOP)
                return v->drain == FAILOVER_DRAIN_NONE ? "the drain has run out of time" : NULL;
        return order_is_open(f, v) ? "the operator has ordered another one" : NULL;
}

bool handover_may_be_cancelled(const struct failover *f, const struct failover_view *v)
{
        return (failover_is_preparing(f) || handover_still_serves(f)) && !f->handover.is_ordered &&
               !is_stopping(f, v) && handovers[f->handover.reason].fault == FAILOVER_CAUSE_NONE;
}

/* A pooler that before_demote has paused is resumed by after_promote, as after any hand-over that came to nothing. */
bool handover_reconsider(struct failover *f, const struct failover_view *v)
{
        const char *why = handover_still_serves(f) ? handover_change_of_mind(f, v) : NULL;
        char cost[FAILOVER_REASON_SIZE];

        if (!why && handover_still_serves(f) && handover_may_be_vetoed(f, v) &&
            f->change.yielded == FAILOVER_CAUSE_NONE && handover_lacks_consent(f, v, cost))
                why = cost;
        return why && happen(f, v, MASTER_CALLED_OFF, why);
}

bool look_at_target(struct failover *f, const struct failover_view *v)
{
        const char *trouble;

        if (handover_reconsider(f, v))
                return true;
        if (f->state != FAILOVER_SWITCHING || f->handover.target == NODE_NOBODY)
                return false;
        if (has_ended_abruptly(f) && !is_stopping(f, v) && !order_forces(v, f->handover.target))
                return happen(f, v, MASTER_CLOSE_INCOMPLETE, "it has crashed or was killed, so the target may lack data");
        trouble = handover_target_trouble(f, v);
        if (trouble && handover_still_serves(f))
                return happen(f, v, MASTER_TARGET_LOST, trouble);
        if (trouble && is_stopping(f, v)) {
                set_stays(f, "%s was to take over: %s", failover_member(&f->config, f->handover.target), trouble);
                f->handover.target = NODE_NOBODY;
                return true;
        }
        if (trouble)
                return happen(f, v, MASTER_TIMED_OUT, trouble);
        return f->plan.is_done && target_has_everything(f, v) &&
               happen(f, v, MASTER_TARGET_READY,
                      order_forces(v, f->handover.target) ? "a forced failover does not wait for its target"
                                                          : "the target has all data");
}

/* The database closes when its standbys have everything, so it may be the target that holds it up. */
static bool target_is_behind(const struct failover *f, const struct failover_view *v)
{
        return f->plan.is_done || position_missing(&v->reports[f->handover.target].position,
                                                   &own_report(f, v)->position) > 0;
}

/*
 * A stop goes on when the time for one thing is over; an order is given up as long as that costs nothing. To give up a
 * shutdown that advances would cost a crash recovery, which takes longer.
 */
bool look_at_late_handover(struct failover *f, const struct failover_view *v)
{
        if (failover_is_flushing(f) && own_report(f, v)->facts.working && !is_stopping(f, v)) {
                set_deadline(f, v, FAILOVER_SWITCH_LIMIT);
                return false;
        }
        if (!is_stopping(f, v) && handover_still_serves(f))
                return happen(f, v, MASTER_HOOK_LATE, "");
        if (!is_stopping(f, v))
                return target_is_behind(f, v) ? happen(f, v, MASTER_TIMED_OUT, "")
                                              : happen(f, v, MASTER_CLOSE_INCOMPLETE, "it took too long");
        if (handover_still_serves(f)) {
                f->deadline = v->drain_until;
                plan_next(f, v);
                return true;
        }
        f->handover.target = NODE_NOBODY;
        return f->plan.is_done || happen(f, v, MASTER_STEPS_FAILED, "timed out");
}
