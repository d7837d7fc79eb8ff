/*
 * A change of master is tested from outside. Before a planned one, the old master asks for a test of
 * the target. After any, the new master is on trial until somebody has reached it. If that fails, it
 * hands the service back or on, which loses as little as any hand-over. It never chooses a node that
 * has failed its own trial, so nothing goes to and fro.
 */
#include <string.h>

#include "election/base/words.h"
#include "election/failover/failover-internal.h"

/* Both are longer than a test takes to fail. */
#define TARGET_LIMIT (6 * USEC_PER_SEC)
#define VERDICT_LIMIT (10 * USEC_PER_SEC)
/* A cloud's network can be this much later than its API. */
#define ELASTIC_TIMEOUT (60 * USEC_PER_SEC)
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

/* If the master is not reached, it may be the one whose addresses are wrong. */
bool trial_bars_addresses(const struct failover *f, const struct failover_view *v, node_id target)
{
        uint64_t own = own_report(f, v)->vips_digest, theirs = v->reports[target].vips_digest;

        return f->config.options.tests_reach && own != 0 && theirs != 0 && own != theirs &&
               (health_is_good(f, v) || health_is_only_red(f, v)) &&
               v->reach.master != REACH_FAILED && !takes_any_target(f, v, target);
}

/* The members' results at this master decide which of their failures count at the next one. */
static bool awaits_test(struct failover *f, const struct failover_view *v, node_id target,
                        struct instant *limit)
{
        if (!f->config.options.tests_reach || target == NODE_NOBODY ||
            takes_any_target(f, v, target))
                return false;
        if (limit->usec == INSTANT_NEVER.usec) {
                *limit = instant_after(v->now, TARGET_LIMIT + v->slack);
                ask(f);
        }
        return (!is_answered(f, v) || v->reach.standbys[target] == REACH_PENDING ||
                v->reach.master == REACH_PENDING) &&
               is_before(f, v, *limit);
}

bool trial_awaits_target(struct failover *f, const struct failover_view *v)
{
        return awaits_test(f, v, f->handover.target, &f->preparation.tested_by);
}

bool trial_awaits_refuge(struct failover *f, const struct failover_view *v, node_id target)
{
        struct instant *limit = &f->trial.refuge_tested_by;

        if (instant_reached(instant_after(*limit, TARGET_LIMIT), v->now))
                *limit = INSTANT_NEVER;
        return awaits_test(f, v, target, limit);
}

/* Whoever has opened a port wants to go on at once. */
static void retest_for_order(struct failover *f, const struct failover_view *v)
{
        for (unsigned i = 0; i < f->config.n_members && order_is_open(f, v); i++) {
                if (v->reach.standbys[f->config.members[i]] != REACH_FAILED ||
                    f->trial.retested_order == v->order.id)
                        continue;
                f->trial.retested_order = v->order.id;
                ask(f);
        }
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

#define CLIENT_LIMIT (3 * USEC_PER_SEC) /* for a client to reconnect, and to be listed */
#define NOT_KNOWN "but it is not known whether clients reach it, as "

static void enter(struct failover *f, enum trial_stage stage)
{
        f->trial.stage = stage;
        failover_add(f, FAILOVER_REPORT);
}

/* Nothing is gained by going back to a master that nobody has reached either. */
void trial_campaign(struct failover *f, const struct failover_view *v)
{
        struct failover_trial *t = &f->trial;
        enum failover_cause cause = f->change.cause_code;
        bool is_tried = cause != FAILOVER_CAUSE_FIRST && !order_forces(v, f->config.self);

        t->stage = is_tried && f->config.options.tests_reach ? TRIAL_DUE : TRIAL_NONE;
        t->refuge_tested_by = INSTANT_NEVER;
        t->from = v->holder;
        t->is_forced = v->reserved_for == f->config.self && v->reports[v->holder].reach.is_final;
        t->spares_from = t->has_master_failed;
        t->may_return = cause == FAILOVER_CAUSE_HANDOVER || cause == FAILOVER_CAUSE_CHECK;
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
                                                   instant_after(v->now, ELASTIC_TIMEOUT));
                t->limit = instant_after(instant_later(t->patient_until, v->now),
                                         VERDICT_LIMIT + v->slack);
                t->client_due = instant_after(v->now, CLIENT_LIMIT);
                t->stage = TRIAL_ASKED;
                ask(f);
        } else if ((is_current && elastic->is_stuck) || !is_before(f, v, t->limit)) {
                enter(f, TRIAL_NONE);
        }
}

static void stay(struct failover *f, enum trial_stage stage, const char *why)
{
        words_print(f->trial.obstacle, sizeof(f->trial.obstacle), "%s", why);
        failover_note(f, "the service stays here%s, although it cannot be reached: %s",
                      stage == TRIAL_STRANDED ? " for now" : "", why);
        f->trial.returns_to = NODE_NOBODY;
        enter(f, stage);
}

static bool is_hopeless(const struct failover *f, const struct failover_view *v, node_id node)
{
        return trial_was_failed_by(v, node) || (node == f->trial.from && f->trial.spares_from);
}

static void fail(struct failover *f, const struct failover_view *v)
{
        struct failover_trial *t = &f->trial;

        words_print(t->failure, sizeof(t->failure), "%s", v->reach.text);
        if (t->is_forced) {
                stay(f, TRIAL_LOST, "the old master has left for good");
        } else if (is_hopeless(f, v, t->from)) {
                stay(f, TRIAL_STRANDED, "the old master could not be reached either");
        } else if (!t->may_return) {
                stay(f, TRIAL_STRANDED, "no standby has taken it over yet");
        } else {
                failover_note(f, "going back to %s, because %s",
                              failover_member(&f->config, t->from), t->failure);
                t->returns_to = t->from;
                t->limit = instant_after(v->now, RETURN_LIMIT);
                enter(f, TRIAL_RETURNING);
        }
}

static bool is_reached(const struct failover_view *v)
{
        return v->reach.master == REACH_PASSED || v->reach.master == REACH_DISPUTED;
}

static void look_at_verdict(struct failover *f, const struct failover_view *v)
{
        struct failover_trial *t = &f->trial;
        enum reach_verdict verdict = is_answered(f, v) ? v->reach.master : REACH_PENDING;

        if (v->reach.gap == REACH_GAP_NO_CLIENT && is_before(f, v, t->client_due))
                return;
        if (verdict == REACH_FAILED) {
                /* Once the operator has an answer, a pause and manual mode are obeyed. */
                t->may_return &= t->stage == TRIAL_ASKED;
                if (!is_before(f, v, t->patient_until))
                        fail(f, v);
        } else if (verdict != REACH_PENDING && is_reached(v) && v->reach.gap != REACH_GAP_PUT_OFF) {
                enter(f, TRIAL_NONE);
        } else if (t->stage == TRIAL_ASKED && verdict != REACH_PENDING) {
                enter(f, TRIAL_UNJUDGED);
        } else if (t->stage == TRIAL_ASKED && !is_before(f, v, t->limit)) {
                enter(f, TRIAL_IN_DOUBT);
        }
}

static bool leave(struct failover *f, const struct failover_view *v, node_id target)
{
        f->trial.returns_to = target;
        enter(f, TRIAL_LEAVING);
        return handover_begin(f, v, HANDOVER_RETURN, target, f->trial.failure);
}

static bool look_at_way_back(struct failover *f, const struct failover_view *v)
{
        struct failover_trial *t = &f->trial;
        char why_not[FAILOVER_REASON_SIZE] = "the tests no longer agree";

        if (v->reach.master == REACH_FAILED && target_is_fit(f, v, t->from, why_not))
                return leave(f, v, t->from);
        if (!is_before(f, v, t->limit))
                stay(f, TRIAL_STRANDED, why_not);
        return false;
}

/* The old master may take minutes to come back from a crash, so this has no time limit. */
static bool look_at_way_on(struct failover *f, const struct failover_view *v)
{
        struct failover_verdict verdicts[MEMBERS_MAX];
        char why_not[FAILOVER_REASON_SIZE];
        unsigned n;

        if (v->reach.master != REACH_FAILED || v->paused || !f->config.options.automatic ||
            upgrade_is_under_way(&v->upgrade))
                return false;
        n = rank_targets(&f->config, v, verdicts);
        for (unsigned i = 0; i < n; i++)
                if (!is_hopeless(f, v, verdicts[i].node) &&
                    target_is_fit(f, v, verdicts[i].node, why_not))
                        return leave(f, v, verdicts[i].node);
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
        if (f->state == FAILOVER_MASTER)
                retest_for_order(f, v);
        if (t->stage == TRIAL_NONE || t->stage == TRIAL_DUE)
                return false;
        /* Another change of master replaces this one. */
        if (t->epoch != v->epoch ||
            (is_open(t) && (failover_is_preparing(f) || failover_hands_over(f)))) {
                if (t->stage != TRIAL_LEAVING)
                        t->returns_to = NODE_NOBODY;
                enter(f, TRIAL_NONE);
        }
        if (f->state != FAILOVER_MASTER || failover_is_preparing(f))
                return false;
        if ((t->stage == TRIAL_RETURNING || t->stage == TRIAL_STRANDED) && is_reached(v)) {
                failover_note(f, "the service stays here, because it can be reached now");
                t->returns_to = NODE_NOBODY;
                enter(f, TRIAL_NONE);
        }
        if (t->stage == TRIAL_ARRIVING)
                look_at_addresses_arriving(f, v);
        else if (t->stage == TRIAL_ASKED || t->stage == TRIAL_UNJUDGED ||
                 t->stage == TRIAL_IN_DOUBT)
                look_at_verdict(f, v);
        else if (t->stage == TRIAL_LEAVING)
                stay(f, TRIAL_LOST, "the switchover back was undone");
        if (t->stage == TRIAL_RETURNING)
                return look_at_way_back(f, v);
        return t->stage == TRIAL_STRANDED && look_at_way_on(f, v);
}

bool trial_holds_answer(const struct failover *f)
{
        return is_open(&f->trial);
}

/* An operator who has forced the change has got what was asked for, and is only warned. */
bool trial_ends_order(struct failover *f, const struct failover_view *v)
{
        const struct failover_trial *t = &f->trial;
        bool has_failed = t->stage == TRIAL_LOST || t->stage == TRIAL_STRANDED;

        if (has_failed && t->is_forced)
                end_order(f, &v->order, OUTCOME_DONE, "but %s", t->failure);
        else if (has_failed)
                end_order(f, &v->order, OUTCOME_FAILED, "%s, and there is no way back: %s",
                          t->failure, t->obstacle);
        else if (t->stage == TRIAL_IN_DOUBT)
                end_order(f, &v->order, OUTCOME_FAILED,
                          "%s is the master, but no other member has reached it yet; see "
                          "\"failoverctl status\"",
                          failover_member(&f->config, f->config.self));
        return has_failed || t->stage == TRIAL_IN_DOUBT;
}

const char *trial_doubt(const struct failover *f, const struct failover_view *v)
{
        if (f->trial.epoch != v->epoch)
                return NULL;
        if (v->reach.gap == REACH_GAP_NO_CLIENT || v->reach.master == REACH_UNKNOWN)
                return NOT_KNOWN "none has connected yet";
        if (f->trial.stage != TRIAL_UNJUDGED)
                return NULL;
        return v->reach.gap == REACH_GAP_NONE && v->reach.master == REACH_UNTESTED
                       ? NOT_KNOWN "no member has tested it"
                       : NOT_KNOWN "its test is still to come";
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
