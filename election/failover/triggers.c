/* Finds the events for the table in master.c: in the view, and at the end of each step. */
#include <assert.h>
#include <inttypes.h>
#include <string.h>

#include "election/failover/failover-internal.h"

static bool look_at_grant(struct failover *f, const struct failover_view *v)
{
        char why[FAILOVER_REASON_SIZE];

        assert(holds_lease(v) && !is_acting(f));
        if (!master_rule_for(f->state, MASTER_LEASE_OURS) || upgrade_delays_promotion(f, v))
                return false;
        if (upgrade_was_interrupted(f, v))
                return happen(f, v, MASTER_UPGRADE_FOUND, "");
        if (upgrade_bars(v, own_report(f, v), why))
                return happen(f, v, MASTER_LEASE_EARLIER, why);
        switch (sync_claim(f, v)) {
        case CLAIM_RECORDED:
                return happen(f, v, MASTER_LEASE_OURS, "");
        case CLAIM_VOID:
                return happen(f, v, MASTER_LEASE_EARLIER, "another master may have acknowledged commits meanwhile");
        case CLAIM_PENDING:
                break;
        }
        return false;
}

static bool look_at_lease(struct failover *f, const struct failover_view *v)
{
        bool ours = holds_lease(v);

        if (f->state == FAILOVER_SUSPENDED)
                return look_at_suspension(f, v);
        if (is_acting(f)) {
                f->wake = instant_earlier(f->wake, v->demote_at);
                return !ours && happen(f, v, suspension_begins(f, v) ? MASTER_LEASE_LATE : MASTER_LEASE_ENDED,
                                       v->deposed ? REASON_DEPOSED : "");
        }
        if (ours)
                return look_at_grant(f, v);
        switch (v->lease) {
        case FAILOVER_LEASE_FREE:
                if (f->state == FAILOVER_STANDBY && !candidate_may_run(f, v))
                        return false;
                return happen(f, v, MASTER_LEASE_FREE, "");
        case FAILOVER_LEASE_THEIRS:
                return happen(f, v, MASTER_LEASE_THEIRS, "");
        case FAILOVER_LEASE_OURS:
        case FAILOVER_LEASE_EARLIER:
                return happen(f, v, MASTER_LEASE_EARLIER, "");
        case FAILOVER_LEASE_UNUSED: /* R5 */
                return f->state == FAILOVER_RELEASING && happen(f, v, MASTER_LEASE_FREE, "");
        }
        return false;
}

static bool look_at_choice(struct failover *f, const struct failover_view *v)
{
        if (f->state == FAILOVER_STANDBY)
                return bootstrap_is_ready(f, v) && happen(f, v, MASTER_CHOSEN, "");
        if (f->state != FAILOVER_CANDIDATE)
                return false;
        if (!candidate_may_run(f, v))
                return happen(f, v, MASTER_TIMED_OUT, "");
        return candidate_is_chosen(f, v) && happen(f, v, MASTER_CHOSEN, "");
}

/* In what way the database of an acting master is not what it should be; NULL if it is. */
static const char *database_trouble(const struct failover_report *own)
{
        switch (own->database) {
        case FAILOVER_DATABASE_RUNNING:
                return NULL;
        case FAILOVER_DATABASE_HUNG:
                return "it hangs";
        case FAILOVER_DATABASE_CRASHED:
                return "it crashed";
        case FAILOVER_DATABASE_DOWN:
                return "it was stopped";
        case FAILOVER_DATABASE_STOPPING: /* also after a crash, until the last process has gone */
                return own->facts.crashed_at != 0 ? "it crashed" : "it was stopping";
        case FAILOVER_DATABASE_ABSENT:
                return "its data directory is gone";
        case FAILOVER_DATABASE_FOREIGN:
                return "a server of another user or version is running instead";
        case FAILOVER_DATABASE_UNKNOWN:
        case FAILOVER_DATABASE_STARTING:
                return NULL;
        }
        return NULL;
}

/*
 * Whoever but us starts a database gets one that accepts no writes: an administrator, a package's upgrade, or
 * the server itself when one of its processes has crashed. Opening it is the shortest way, and what is expected
 * of us in a pause, too.
 */
static bool is_to_be_opened(const struct failover_report *own)
{
        return own->database == FAILOVER_DATABASE_RUNNING && own->role == FAILOVER_ROLE_STANDBY;
}

/* Who pauses, restarts the database and resumes is faster than the report of the new server. */
static bool has_just_resumed(struct failover *f, const struct failover_view *v)
{
        struct instant settled = instant_after(f->primary.resumed_at, FAILOVER_RESUME_PAUSE);

        if (f->primary.resumed_at.usec == INSTANT_NEVER.usec || instant_reached(settled, v->now))
                return false;
        f->wake = instant_earlier(f->wake, settled);
        return true;
}

/*
 * Without a disk that takes writes no restart helps, and a server that is started again and again makes it worse:
 * this node gives way to another one, or waits. Closing a server whose disk hangs is killing it, so what has been
 * acknowledged must have arrived.
 */
static bool look_at_disk(struct failover *f, const struct failover_view *v)
{
        const struct failover_report *own = own_report(f, v);
        bool hangs = own->disk == FAILOVER_DISK_HANGS;
        node_id other;

        if (v->paused || !f->config.options.automatic || !rank_finds_other(f, v, &other))
                return false;
        if (hangs && v->reports[other].streaming && position_missing(&v->reports[other].position, &own->position) > 0)
                return false;
        return happen(f, v, MASTER_DATABASE_LOST, hangs ? "its disk hangs" : "its disk accepts no writes");
}

/*
 * The step that resumes a mastership mends other faults. A server that hangs gets a minute from it, as
 * from a restart in place, so only a failover and a pause need rules of their own.
 */
static bool resumes_hung_server(const struct failover *f, const struct failover_view *v)
{
        return f->state == FAILOVER_PROMOTING && f->change.is_resuming &&
               own_report(f, v)->database == FAILOVER_DATABASE_HUNG;
}

/* A standby can become ready during that minute. */
static bool restarts_hung_server(const struct failover *f, const struct failover_view *v)
{
        return f->state == FAILOVER_RESTARTING && f->plan.step != 0 && f->plan.steps[0] == FAILOVER_STEP_RESTART &&
               own_report(f, v)->database == FAILOVER_DATABASE_HUNG;
}

/* While no other node can write to etcd, a lease that is given up may be lost to all. */
static bool must_keep_restarting(const struct failover *f, const struct failover_view *v)
{
        for (unsigned i = 0; i < f->config.n_members; i++) {
                node_id id = f->config.members[i];

                if (id != f->config.self && v->may_acquire_at[id].usec != INSTANT_FOREVER.usec)
                        return false;
        }
        return f->state == FAILOVER_RESTARTING && f->config.n_members > 1 && v->drain != FAILOVER_DRAIN_STOP;
}

/* Whoever has stopped it may be about to start it, and would be told that this has failed. */
static bool leaves_start_to_others(struct failover *f, const struct failover_view *v)
{
        const struct failover_report *own = own_report(f, v);
        struct instant limit = own->database == FAILOVER_DATABASE_STOPPING
                                       ? f->primary.patient_until
                                       : instant_after(f->primary.down_since, FAILOVER_START_PAUSE);

        if ((!f->primary.cost && !cost_has_unlogged(own)) || instant_reached(limit, v->now) ||
            (own->database != FAILOVER_DATABASE_STOPPING && !own->facts.clean))
                return false;
        f->wake = instant_earlier(f->wake, limit);
        return true;
}

static bool look_at_database(struct failover *f, const struct failover_view *v)
{
        const char *trouble = database_trouble(own_report(f, v));

        if (f->primary.was_paused && !v->paused)
                f->primary.resumed_at = v->now;
        f->primary.was_paused = v->paused;
        if (!own_report(f, v)->facts.clean)
                f->primary.down_since = INSTANT_NEVER;
        else if (f->primary.down_since.usec == INSTANT_NEVER.usec)
                f->primary.down_since = v->now;
        patience_look(f, v);
        if ((f->state != FAILOVER_MASTER && !resumes_hung_server(f, v) && !restarts_hung_server(f, v)) ||
            !f->config.has_database)
                return false;
        if (own_report(f, v)->disk != FAILOVER_DISK_WELL)
                return look_at_disk(f, v);
        if (!f->change.leads && is_to_be_opened(own_report(f, v)))
                return happen(f, v, MASTER_DATABASE_READ_ONLY, "");
        if (v->paused)
                return false;
        if (!trouble || has_just_resumed(f, v))
                return false;
        if (own_report(f, v)->facts.examining && !instant_reached(f->primary.patient_until, v->now))
                return false; /* it is not known yet what a failover would cost */
        switch (patience_judge(f, v)) {
        case PATIENCE_RESTART:
                return f->state == FAILOVER_MASTER && !leaves_start_to_others(f, v) &&
                       happen(f, v, MASTER_DATABASE_RESTARTABLE, trouble);
        case PATIENCE_FAIL_OVER:
                return happen(f, v, MASTER_DATABASE_LOST, trouble);
        case PATIENCE_WAIT:
                break;
        }
        return false;
}

static bool look_at_observed(struct failover *f, const struct failover_view *v)
{
        char why[FAILOVER_REASON_SIZE];

        return observed_is_lost(f, v, why) && happen(f, v, MASTER_NOT_PRIMARY, why);
}

static bool look_at_recovery(struct failover *f, const struct failover_view *v)
{
        const struct failover_report *own = own_report(f, v);
        bool is_on_its_way = own->database == FAILOVER_DATABASE_STARTING ||
                             (f->state == FAILOVER_RESTARTING && own->database == FAILOVER_DATABASE_CRASHED);

        return is_on_its_way && patience_is_tried(f) && patience_judge(f, v) == PATIENCE_FAIL_OVER &&
               happen(f, v, MASTER_RECOVERY_LONG, own->facts.findings.list[0].text);
}

static void tell_of_patience(struct failover *f, const struct failover_view *v)
{
        struct failover_primary *p = &f->primary;

        if (p->cost && p->cost != p->cost_told)
                failover_note(f, "waiting up to %" PRIu64 " s for the database, because %s",
                              (instant_until(p->patient_until, v->now) + USEC_PER_SEC - 1) / USEC_PER_SEC, p->cost);
        if (p->cost || !patience_is_tried(f))
                p->cost_told = p->cost;
}

const char *failover_patience(const struct failover *f)
{
        return f->primary.cost;
}

static const struct failover_verdict *verdict_of(const struct failover_verdict *verdicts,
                                                 unsigned n, node_id node)
{
        for (unsigned i = 0; i < n; i++) {
                if (verdicts[i].node == node)
                        return &verdicts[i];
        }
        return NULL;
}

static bool look_at_restart(struct failover *f, const struct failover_view *v)
{
        return restart_is_ready(f) && f->upgrade.task != TASK_PREPARE &&
               happen(f, v, f->restart.is_for_programs ? MASTER_RESTART_DUE : MASTER_RESTART_ORDERED, "");
}

/* An order to take a free lease, here, where the database does not become fit for it. */
static bool look_at_forced_order(struct failover *f, const struct failover_view *v)
{
        struct instant limit = instant_after(f->since, FAILOVER_SWITCH_LIMIT);
        struct failover_verdict verdicts[MEMBERS_MAX];
        const struct failover_verdict *own;
        unsigned n;

        if (f->state != FAILOVER_CANDIDATE || !order_is_current(v, FAILOVER_ORDER_FAILOVER) ||
            v->order.target != f->config.self || f->orders.answered == v->order.id)
                return false;
        n = failover_rank(&f->config, v, verdicts);
        own = verdict_of(verdicts, n, f->config.self);
        if (!own || own->eligible)
                return false;
        if (instant_reached(limit, v->now))
                end_order(f, &v->order, OUTCOME_REFUSED, "%s cannot take over: %s",
                          failover_member(&f->config, f->config.self), own->reason);
        else
                f->wake = instant_earlier(f->wake, limit);
        return false;
}

static bool look_at_steps(struct failover *f, const struct failover_view *v)
{
        return f->plan.is_done && (f->state != FAILOVER_SWITCHING || f->handover.target == NODE_NOBODY) &&
               happen(f, v, MASTER_STEPS_DONE, v->unaddressed ? "except for the virtual IPs" : "");
}

static bool look_at_clock(struct failover *f, const struct failover_view *v)
{
        if (!instant_reached(f->deadline, v->now))
                return false;
        if (f->plan.is_due_again || (failover_is_flushing(f) && is_stopping(f, v))) {
                set_deadline(f, v, STEP_UNLIMITED);
                if (f->plan.is_due_again)
                        plan_run_step(f, v);
                return false;
        }
        if (f->state == FAILOVER_SWITCHING)
                return look_at_late_handover(f, v);
        return happen(f, v, must_keep_restarting(f, v) ? MASTER_DATABASE_RESTARTABLE : MASTER_TIMED_OUT, "");
}

/*
 * What can change the state, the most urgent first. A trigger returns true if it has changed what the others see, and
 * then the list begins again. So each one can rely on those above it having found nothing, and each one runs in the
 * final state, where it resets the timers that no longer apply.
 */
static bool (*const triggers[])(struct failover *, const struct failover_view *) = {
        /* The right to act. Below this, a node that acts as the master holds the lease (L11). */
        look_at_lease,

        /* A change that is under way goes on before another one begins. */
        look_at_fencing,
        look_at_steps,
        look_at_following,
        look_at_target,
        look_at_major_upgrade,

        /* A node that is leaving hands over, rather than restart a failed database. */
        look_at_drain,

        /* A failed database cannot hand over in good order, whoever asks for that. */
        look_at_database,
        look_at_observed,
        look_at_recovery,
        look_at_preparation,

        /* The operator's choice of a target goes before ours. */
        look_at_order,
        look_at_forced_order,

        /* Faults of a running master. If there are several, the history names the first. */
        look_at_trial,
        look_at_addresses,
        look_at_health,
        look_at_checks,

        /* What can wait. A restart loads the new programs too, which saves the hand-over for them. */
        look_at_restart,
        look_at_upgrade,
        look_at_failback,

        /* A result that arrives together with its deadline counts as in time. */
        look_at_clock,

        /* A node asks for the lease only when nothing else is left, such as verifying its own release. */
        look_at_choice,
};

/* Looks at the world until nothing in it moves the state any more. */
static void look(struct failover *f, const struct failover_view *v)
{
        /* A bound, not a rule: no chain of moves within one view is longer than the states. */
        unsigned left = FAILOVER_STATES;
        size_t i = 0;

        f->wake = INSTANT_FOREVER;
        while (i < sizeof(triggers) / sizeof(triggers[0])) {
                bool moved = triggers[i](f, v);

                assert(!moved || left-- > 0);
                i = moved ? 0 : i + 1;
        }

        /* The state is final: none of these changes it. */
        ask_for_addresses_again(f, v);
        tell_of_patience(f, v);
        outage_look(f, v);
        arrival_look(f, v); /* this and the next one tell what outage_look() has found */
        restart_look(f, v);
        upgrade_look(f, v);
        hooks_look(f, v);
        errant_look(f, v);
        sync_look(f, v);
        quorum_look(f, v); /* reports what sync_look() has found */
        if (f->state == FAILOVER_STANDBY || f->state == FAILOVER_CANDIDATE)
                care_look(f, v); /* repairs what errant_look() has found */
        planned_look(f, v);
}

/* Hooks and a shutdown that advances have time of their own. */
static void handover_step_ended(struct failover *f, const struct failover_event *event,
                                const struct failover_view *v, enum failover_step step)
{
        bool had_own_time = failover_step_is_hook(step) || step == FAILOVER_STEP_CHECKPOINT || f->plan.is_flushing;

        assert(f->state == FAILOVER_SWITCHING);
        if (had_own_time && is_stopping(f, v))
                f->deadline = v->drain_until;
        else if (had_own_time)
                set_deadline(f, v, FAILOVER_SWITCH_LIMIT);
        if (step == FAILOVER_STEP_DEMOTE) {
                f->handover.closed = event->position;
                f->handover.closed_at = v->now;
        }
}

/*
 * Addresses that could not be set are tried again by the hands: to close a database for them, and to open it again,
 * would help nobody.
 */
static bool may_fail(const struct failover_view *v, enum failover_step step)
{
        return step == FAILOVER_STEP_BEFORE_DEMOTE || step == FAILOVER_STEP_AFTER_DEMOTE ||
               step == FAILOVER_STEP_CHECKPOINT || (step == FAILOVER_STEP_ADDRESS_ADD && v->has_address_problem);
}

/* Its progress may be invisible, or the agent have died. To close the server would only make it begin again. */
static bool recovers_alone(const struct failover *f, const struct failover_view *v, enum failover_step step)
{
        node_id other;

        return f->config.watches_progress && step_specs[step].starts_server && v->drain != FAILOVER_DRAIN_STOP &&
               own_report(f, v)->database == FAILOVER_DATABASE_STARTING && !rank_finds_other(f, v, &other);
}

static void step_ended(struct failover *f, const struct failover_event *event,
                       const struct failover_view *v)
{
        bool ok = event->type == FAILOVER_EVENT_STEP_DONE;
        const char *refusal = ok ? NULL : text_after(event->text, ERROR_REFUSAL_PREFIX);
        enum failover_step step;

        if (event->id != 0 && event->id == f->repair.step) {
                care_step_ended(f, v, ok, event->text ? event->text : "");
                return;
        }
        if (event->id != 0 && event->id == f->fencing.promotion.step) {
                fencing_step_ended(f, v, ok ? NULL : event->text ? event->text : "");
                return;
        }
        if (event->id != 0 && event->id == f->preparation.step) {
                preparation_step_ended(f, v, ok ? NULL : event->text ? event->text : "");
                return;
        }
        if (event->id != 0 && event->id == f->upgrade.step) {
                upgrade_step_ended(f, v, event);
                return;
        }
        if (event->id == 0 || event->id != f->plan.step)
                return; /* of a plan that was dropped */
        step = f->plan.steps[f->plan.current];
        if (step == FAILOVER_STEP_ADDRESS_ADD)
                f->addresses.retry_at = ok ? INSTANT_NEVER : instant_after(v->now, FAILOVER_ADDRESS_PATIENCE);
        if (!ok && f->restart.stage == RESTART_PREPARING) {
                f->plan.step = 0;
                restart_fail(f, refusal ? refusal : event->text ? event->text : "");
                return;
        }
        if (refusal && step == FAILOVER_STEP_CHECKPOINT && handover_may_be_vetoed(f, v)) {
                f->plan.step = 0;
                (void)happen(f, v, MASTER_REFUSED, refusal);
                return;
        }
        if (!ok && step == FAILOVER_STEP_BEFORE_DEMOTE && handover_may_be_vetoed(f, v)) {
                f->plan.step = 0;
                (void)happen(f, v, MASTER_VETOED, event->text ? event->text : "");
                return;
        }
        if (!ok && v->paused && step == FAILOVER_STEP_PROMOTE && resumes_hung_server(f, v) && holds_lease(v)) {
                plan_run_step(f, v);
                return;
        }
        if (!ok && step == FAILOVER_STEP_BEFORE_PROMOTE)
                hooks_bar(f, v, event->text ? event->text : "");
        if (!ok && !may_fail(v, step)) {
                f->plan.step = 0;
                f->plan.is_due_again = recovers_alone(f, v, step);
                if (f->plan.is_due_again || must_keep_restarting(f, v))
                        set_deadline(f, v, FAILOVER_FENCE_RETRY);
                else
                        (void)happen(f, v, MASTER_STEPS_FAILED, event->text ? event->text : "");
                return;
        }
        if (!ok && instant_reached(f->deadline, v->now))
                return; /* that is looked at next */
        if (handover_reconsider(f, v))
                return; /* the next step would turn clients away */
        if (f->state == FAILOVER_SWITCHING)
                handover_step_ended(f, event, v, step);
        plan_next(f, v);
}

bool failover_may_cancel(const struct failover *f, const struct failover_view *v)
{
        return f->restart.stage == RESTART_PREPARING || f->restart.stage == RESTART_LEAVING ||
               (failover_is_cloning(f, v) && !failover_clone_goes_on(f, v)) || handover_may_be_cancelled(f, v);
}

static void cancel(struct failover *f, const struct failover_view *v)
{
        if (!failover_may_cancel(f, v) || preparation_call_off(f, PREPARATION_CANCELLED, "") ||
            happen(f, v, MASTER_CALLED_OFF, PREPARATION_CANCELLED))
                return;
        if (failover_is_cloning(f, v)) {
                care_cancel_clone(f);
                return;
        }
        restart_fail(f, "the operator has cancelled it");
        care_drop(f);
}

void failover_step(struct failover *f, const struct failover_event *event,
                   const struct failover_view *view, struct failover_effects *ret)
{
        f->n_effects = 0;
        account_look(f, view);
        tail_look(f, view);
        switch (event->type) {
        case FAILOVER_EVENT_VIEW:
                break;
        case FAILOVER_EVENT_STEP_DONE:
        case FAILOVER_EVENT_STEP_FAILED:
                step_ended(f, event, view);
                break;
        case FAILOVER_EVENT_CLOSED:
                (void)happen(f, view, event->ok ? MASTER_CLOSED : MASTER_UNPROVED,
                             event->text ? event->text : "");
                break;
        case FAILOVER_EVENT_BOOTSTRAP:
                bootstrap_begin(f, view, event->bootstrap);
                break;
        case FAILOVER_EVENT_CLONE:
                care_clone(f, view);
                break;
        case FAILOVER_EVENT_RESTART:
                restart_begin(f, view, event->is_forced);
                break;
        case FAILOVER_EVENT_CANCEL:
                cancel(f, view);
                break;
        }
        look(f, view);
        failover_assert_invariants(f, view);
        *ret = (struct failover_effects){ .list = f->effects, .n = f->n_effects };
}
