/*
 * A planned change of master is tested from outside, twice. The old master asks for a test of the
 * target before it stops serving. The new master is then on trial until another member has reached
 * it. If that fails, it hands the service back, which loses as little as any hand-over. The way back
 * is no planned change, so it has no trial, and nothing goes to and fro.
 */
#include <string.h>

#include "election/base/words.h"
#include "election/failover/failover-internal.h"

/* Both are longer than a test takes to fail. */
#define TARGET_LIMIT (6 * USEC_PER_SEC)
#define VERDICT_LIMIT (10 * USEC_PER_SEC)
/* A cloud's network can be this much later than its API. */
#define ELASTIC_PATIENCE (60 * USEC_PER_SEC)
#define RETURN_LIMIT (30 * USEC_PER_SEC) /* for the old master to become a standby */

static void ask(struct failover *f)
{
        f->trial.question = ++f->next_id;
        failover_add(f, FAILOVER_REPORT);
}

static bool is_answered(const struct failover *f, const struct failover_view *v)
{
        return v->reach.epoch == v->epoch && v->reach.question == f->trial.question;
}

static bool is_before(struct failover *f, const struct failover_view *v, struct instant limit)
{
        if (instant_reached(limit, v->now))
                return false;
        f->wake = instant_earlier(f->wake, limit);
        return true;
}

/* On the old master. */

/* If the master cannot serve anyway, a standby that some clients may reach is better than none. */
static bool takes_any_target(const struct failover *f, const struct failover_view *v,
                             node_id target)
{
        return operator_insists(v) || order_forces(v, target) || v->drain == FAILOVER_DRAIN_STOP ||
               v->unaddressed || own_report(f, v)->elastic.is_stuck || trial_returns_to(v, target);
}

bool trial_bars_target(const struct failover *f, const struct failover_view *v, node_id target)
{
        return v->reach.standbys[target] == REACH_FAILED && !takes_any_target(f, v, target);
}

bool trial_awaits_target(struct failover *f, const struct failover_view *v)
{
        struct instant *limit = &f->preparation.tested_by;
        node_id target = f->handover.target;

        if (!f->config.options.tests_reach || target == NODE_NOBODY ||
            takes_any_target(f, v, target))
                return false;
        if (limit->usec == INSTANT_NEVER.usec) {
                *limit = instant_after(v->now, TARGET_LIMIT + v->slack);
                ask(f);
        }
        return (!is_answered(f, v) || v->reach.standbys[target] == REACH_PENDING) &&
               is_before(f, v, *limit);
}

node_id trial_returned_by(const struct failover *f, const struct failover_view *v)
{
        if (f->change.cause_code != FAILOVER_CAUSE_ADDRESS)
                return NODE_NOBODY;
        for (unsigned i = 0; i < f->config.n_members; i++)
                if (v->reports[f->config.members[i]].reach.returns_to == f->config.self)
                        return f->config.members[i];
        return NODE_NOBODY;
}

/* On the new master. */

static void enter(struct failover *f, enum trial_stage stage)
{
        f->trial.stage = stage;
        failover_add(f, FAILOVER_REPORT);
}

/* Nothing is gained by going back to a master that nobody has reached either. */
void trial_campaign(struct failover *f, const struct failover_view *v)
{
        struct failover_trial *t = &f->trial;
        bool is_planned = f->change.cause_code == FAILOVER_CAUSE_HANDOVER &&
                          !order_forces(v, f->config.self);

        t->stage = is_planned && f->config.options.tests_reach ? TRIAL_DUE : TRIAL_NONE;
        t->from = v->holder;
        t->is_forced = v->reports[v->holder].reach.is_final;
        t->may_return = !t->is_forced && !t->has_master_failed;
        t->returns_to = NODE_NOBODY;
}

void trial_begin(struct failover *f, const struct failover_view *v)
{
        struct failover_trial *t = &f->trial;

        if (t->stage != TRIAL_DUE)
                return;
        t->stage = TRIAL_ARRIVING;
        t->epoch = v->epoch;
        t->limit = instant_after(v->now, f->config.elastic_budget);
}

/* If the cloud does not move the elastic IPs, look_at_addresses() hands the service on. */
static void look_at_addresses_arriving(struct failover *f, const struct failover_view *v)
{
        const struct failover_elastic *elastic = &own_report(f, v)->elastic;
        struct failover_trial *t = &f->trial;
        bool is_current = elastic->epoch == v->epoch;

        if (elastic->state == FAILOVER_ELASTIC_NONE ||
            (is_current && elastic->state == FAILOVER_ELASTIC_HELD)) {
                t->patient_until = instant_earlier(t->limit,
                                                   instant_after(v->now, ELASTIC_PATIENCE));
                t->limit = instant_after(instant_later(t->patient_until, v->now),
                                         VERDICT_LIMIT + v->slack);
                t->stage = TRIAL_ASKED;
                ask(f);
        } else if ((is_current && elastic->is_stuck) || !is_before(f, v, t->limit)) {
                enter(f, TRIAL_NONE);
        }
}

static void give_up(struct failover *f, const char *why)
{
        words_print(f->trial.obstacle, sizeof(f->trial.obstacle), "%s", why);
        failover_note(f, "the service stays here, although it cannot be reached: %s", why);
        f->trial.returns_to = NODE_NOBODY;
        enter(f, TRIAL_LOST);
}

/* The old master's word that it is giving the service back may have come later than its lease. */
static void fail(struct failover *f, const struct failover_view *v)
{
        struct failover_trial *t = &f->trial;

        words_print(t->failure, sizeof(t->failure), "%s", v->reach.text);
        if (!t->may_return || v->reports[t->from].reach.returns_to != NODE_NOBODY) {
                give_up(f, t->is_forced ? "the old master has left for good"
                                        : "the old master could not be reached either");
                return;
        }
        failover_note(f, "going back to %s, because %s", failover_member(&f->config, t->from),
                      t->failure);
        t->returns_to = t->from;
        t->limit = instant_after(v->now, RETURN_LIMIT);
        enter(f, TRIAL_RETURNING);
}

static void look_at_verdict(struct failover *f, const struct failover_view *v)
{
        struct failover_trial *t = &f->trial;
        enum reach_verdict verdict = is_answered(f, v) ? v->reach.master : REACH_PENDING;

        if (verdict == REACH_FAILED) {
                if (!is_before(f, v, t->patient_until))
                        fail(f, v);
        } else if (verdict != REACH_PENDING) {
                enter(f, TRIAL_NONE);
        } else if (!is_before(f, v, t->limit)) {
                enter(f, TRIAL_IN_DOUBT);
        }
}

static bool look_at_way_back(struct failover *f, const struct failover_view *v)
{
        struct failover_trial *t = &f->trial;
        char why_not[FAILOVER_REASON_SIZE] = "the tests no longer agree";

        if (v->reach.master == REACH_PASSED || v->reach.master == REACH_DISPUTED) {
                failover_note(f, "the service stays here, because it can be reached now");
                t->returns_to = NODE_NOBODY;
                enter(f, TRIAL_NONE);
                return false;
        }
        if (v->reach.master == REACH_FAILED && target_is_fit(f, v, t->from, why_not)) {
                t->stage = TRIAL_LEAVING;
                return handover_begin(f, v, HANDOVER_RETURN, t->from, t->failure);
        }
        if (!is_before(f, v, t->limit))
                give_up(f, why_not);
        return false;
}

static bool is_open(const struct failover_trial *t)
{
        return t->stage == TRIAL_ARRIVING || t->stage == TRIAL_ASKED || t->stage == TRIAL_RETURNING;
}

static void watch_master(struct failover *f, const struct failover_view *v)
{
        if (v->reach.master != REACH_UNTESTED && v->reach.master != REACH_PENDING)
                f->trial.has_master_failed = v->reach.master == REACH_FAILED;
}

bool look_at_trial(struct failover *f, const struct failover_view *v)
{
        struct failover_trial *t = &f->trial;

        watch_master(f, v);
        if (t->stage == TRIAL_NONE || t->stage == TRIAL_DUE)
                return false;
        /* Another change of master replaces this one. */
        if (t->epoch != v->epoch ||
            (is_open(t) && (failover_is_preparing(f) || failover_hands_over(f)))) {
                if (t->stage != TRIAL_LEAVING)
                        t->returns_to = NODE_NOBODY;
                enter(f, TRIAL_NONE);
        }
        if (f->state != FAILOVER_MASTER)
                return false;
        if (t->stage == TRIAL_ARRIVING)
                look_at_addresses_arriving(f, v);
        else if (t->stage == TRIAL_ASKED)
                look_at_verdict(f, v);
        else if (t->stage == TRIAL_RETURNING)
                return look_at_way_back(f, v);
        else if (t->stage == TRIAL_LEAVING)
                give_up(f, "the switchover back was undone");
        return false;
}

bool trial_holds_answer(const struct failover *f)
{
        return is_open(&f->trial);
}

/* An operator who has forced the change has got what was asked for, and is only warned. */
bool trial_ends_order(struct failover *f, const struct failover_view *v)
{
        const struct failover_trial *t = &f->trial;

        if (t->stage == TRIAL_LOST && t->is_forced)
                end_order(f, &v->order, OUTCOME_DONE, "but %s", t->failure);
        else if (t->stage == TRIAL_LOST)
                end_order(f, &v->order, OUTCOME_FAILED, "%s, and there is no way back: %s",
                          t->failure, t->obstacle);
        else if (t->stage == TRIAL_IN_DOUBT)
                end_order(f, &v->order, OUTCOME_FAILED,
                          "%s is the master, but no other member has reached it yet; see "
                          "\"failoverctl status\"",
                          failover_member(&f->config, f->config.self));
        return t->stage == TRIAL_LOST || t->stage == TRIAL_IN_DOUBT;
}

struct reach_report failover_reach_report(const struct failover *f, const struct failover_view *v)
{
        const struct failover_trial *t = &f->trial;
        bool is_undecided = is_open(t) || t->stage == TRIAL_DUE || t->stage == TRIAL_LEAVING;
        struct reach_report report = {
                .is_tested = true,
                .is_closed = v->reach.standbys[f->config.self] == REACH_FAILED,
                .is_on_trial = is_undecided && (is_acting(f) || f->state == FAILOVER_RELEASING),
                .is_final = f->handover.is_final,
                .returns_to = t->returns_to,
                .question = t->question,
        };

        if (t->returns_to != NODE_NOBODY)
                memcpy(report.failure, t->failure, sizeof(report.failure));
        return f->config.options.tests_reach ? report : (struct reach_report){ 0 };
}
