/*
 * Keeps the record of fencing.h true, and holds a promotion back until the last master is harmless.
 * Every write replaces the version that this node sees, so a late write changes nothing.
 */
#include "election/failover/fencing.h"

#include <assert.h>

#include "election/base/words.h"
#include "election/failover/failover-internal.h"

#define WRITE_RETRY (200 * USEC_PER_MSEC)
#define ATTEMPT_PAUSE (2 * USEC_PER_SEC)

static bool is_used(const struct failover *f)
{
        return f->config.options.fencing.when != FENCING_OFF &&
               f->config.options.fencing.devices != 0;
}

static void write_record(struct failover *f, const struct failover_view *v,
                         struct fencing_record next)
{
        struct failover_fencing *s = &f->fencing;

        if (s->written_over != v->fencing.version || instant_reached(s->write_at, v->now)) {
                next.version = s->written_over = v->fencing.version;
                failover_add(f, FAILOVER_FENCING_RECORD)->fencing = next;
                s->write_at = instant_after(v->now, WRITE_RETRY);
        }
        f->wake = instant_earlier(f->wake, s->write_at);
}

/* The old master */

void fencing_released(struct failover *f)
{
        if (f->state != FAILOVER_RELEASING)
                f->fencing.own_end = f->state == FAILOVER_SWITCHING ? FENCING_END_HANDED_OVER
                                                                    : FENCING_END_RELEASED;
}

/* F3. A new process does not know what its predecessor has left running, so it releases again. */
static bool record_own_end(struct failover *f, const struct failover_view *v)
{
        struct fencing_record next = v->fencing;

        assert(v->fencing.node == f->config.self); /* F3 */
        if (f->fencing.own_end == FENCING_END_NONE)
                return v->lease != FAILOVER_LEASE_OURS && happen(f, v, MASTER_UNVERIFIED, "");
        if (v->is_of_other_boot) /* L13: while it lives, it renews the lease */
                return false;
        next.end = f->fencing.own_end;
        write_record(f, v, next);
        return false;
}

/* A master of an earlier version, or from before fencing was configured, has written no record. */
static void record_master(struct failover *f, const struct failover_view *v)
{
        const struct failover_report *r = &v->reports[v->holder];

        if (v->lease != FAILOVER_LEASE_FREE && v->fencing.epoch < v->epoch &&
            r->state == FAILOVER_MASTER && r->epoch == v->epoch)
                write_record(f, v, (struct fencing_record){ .epoch = v->epoch, .node = v->holder });
}

bool fencing_lacks_nomination(const struct failover *f, const struct failover_view *v)
{
        return is_used(f) && v->lease == FAILOVER_LEASE_UNUSED &&
               f->first.how != FAILOVER_BOOTSTRAP_INITDB &&
               (v->fencing.node != f->config.self || v->fencing.epoch != 0 ||
                v->fencing.end != FENCING_END_NONE);
}

void fencing_nominate(struct failover *f, const struct failover_view *v)
{
        write_record(f, v, (struct fencing_record){ .node = f->config.self });
}

/* The successor */

/* A RELEASE is proof too (L7). It may come before the old master's write, or in its place. */
static void note_release(struct failover *f, const struct failover_view *v)
{
        if (v->lease == FAILOVER_LEASE_FREE && !v->expired && v->holder == v->fencing.node)
                f->fencing.released = (struct fencing_record){
                        .epoch = v->epoch,
                        .node = v->holder,
                        .end = v->reserved_for != NODE_NOBODY ? FENCING_END_HANDED_OVER
                                                              : FENCING_END_RELEASED,
                };
}

static enum fencing_end end_of_last_master(const struct failover *f, const struct failover_view *v)
{
        const struct fencing_record *r = &v->fencing, *seen = &f->fencing.released;

        return seen->node == r->node && seen->epoch >= r->epoch && seen->end > r->end ? seen->end
                                                                                      : r->end;
}

/* F2. */
static bool must_power_off(const struct failover *f, const struct failover_view *v)
{
        const struct fencing_policy *p = &f->config.options.fencing;
        enum fencing_end end = end_of_last_master(f, v);
        node_id last = v->fencing.node;

        if (!is_used(f) || last == f->config.self || !node_set_has(p->devices, last) ||
            last == f->fencing.promotion.settled)
                return false;
        /* A device that fails is no reason to wait for a node that has verified its release. */
        return end == FENCING_END_NONE ||
               (end == FENCING_END_RELEASED && p->when == FENCING_ALWAYS &&
                f->fencing.promotion.n_failures == 0);
}

void fencing_promote(struct failover *f, const struct failover_view *v)
{
        bool has_announced = v->epoch != 0 && v->fencing.successor_epoch == v->epoch;

        f->fencing.own_end = FENCING_END_NONE;
        f->waits[0] = '\0';
        if (!is_used(f) && !has_announced) {
                plan_promotion(f, v);
                return;
        }
        plan_drop(f);
        f->fencing.promotion = (struct fencing_promotion){
                .is_held_back = true,
                .version_before = v->fencing.version,
                .patient_until = instant_after(v->now, f->config.ttl),
        };
}

/* The process before this one cannot have recorded a release, and etcd would take no write now. */
static bool has_never_stopped(const struct failover *f, const struct failover_view *v)
{
        return f->change.is_resuming &&
               v->may_acquire_at[f->config.self].usec == INSTANT_FOREVER.usec &&
               (f->config.has_database ? own_report(f, v)->writable : v->has_addresses);
}

/* F1. The write is one of this promotion, so no earlier write of a release can come after it. */
static bool claim(struct failover *f, const struct failover_view *v)
{
        const struct fencing_record *r = &v->fencing;

        assert(f->fencing.promotion.step == 0 && !must_power_off(f, v)); /* F2 */
        if ((r->version <= f->fencing.promotion.version_before && !has_never_stopped(f, v)) ||
            r->node != f->config.self || r->epoch != v->epoch || r->end != FENCING_END_NONE) {
                write_record(f, v,
                             (struct fencing_record){ .epoch = v->epoch, .node = f->config.self });
                return false;
        }
        f->fencing.promotion.is_held_back = false;
        f->waits[0] = '\0';
        plan_promotion(f, v);
        return true;
}

/* An old master that still reports is normally about to verify its release. */
static bool awaits_release(struct failover *f, const struct failover_view *v)
{
        node_id last = v->fencing.node;

        if (f->config.options.fencing.when == FENCING_ALWAYS ||
            instant_reached(f->fencing.promotion.patient_until, v->now) ||
            !rank_is_fresh(&f->config, v, last) || v->reports[last].state == FAILOVER_FENCED)
                return false;
        f->wake = instant_earlier(f->wake, instant_after(v->now, f->config.report_interval));
        return true;
}

/* F4: each attempt is in the store before it begins. */
static bool announce(struct failover *f, const struct failover_view *v)
{
        const struct fencing_promotion *p = &f->fencing.promotion;
        struct fencing_record next = v->fencing;

        if (next.successor_epoch == v->epoch && next.turn > p->version_before)
                return true;
        next.successor_epoch = v->epoch;
        next.turn = 0;
        next.n_failures = p->n_failures;
        write_record(f, v, next);
        return false;
}

static void attempt(struct failover *f, const struct failover_view *v)
{
        struct fencing_promotion *p = &f->fencing.promotion;

        assert(holds_lease(v) && p->is_held_back && p->step == 0);
        assert(v->fencing.node != f->config.self); /* a node never powers itself off */
        if (!instant_reached(p->attempt_at, v->now)) {
                f->wake = instant_earlier(f->wake, p->attempt_at);
                return;
        }
        if (awaits_release(f, v) || !announce(f, v))
                return;
        if (v->is_fenced_first) /* F5 */
                return;
        p->victim = v->fencing.node;
        p->attempt_at = v->now;
        p->step = failover_run(f, FAILOVER_STEP_POWER_OFF,
                               instant_after(v->now, f->config.options.fencing.timeout), p->victim);
        if (p->n_failures == 0)
                words_print(f->waits, sizeof(f->waits), "powers off %s",
                            failover_member(&f->config, p->victim));
        failover_add(f, FAILOVER_REPORT);
}

static struct failover_effect *add_result(struct failover *f, bool ok)
{
        struct failover_effect *e = failover_add(f, FAILOVER_FENCING_RESULT);

        e->ok = ok;
        e->peer = f->fencing.promotion.victim;
        return e;
}

/* The command that chose this node must not block the one that overrides the wait. */
static void fail_earlier_order(struct failover *f, const struct failover_view *v)
{
        if (v->order.type != FAILOVER_ORDER_NONE && v->order.epoch < v->epoch &&
            v->order.id != f->orders.answered)
                end_order(f, &v->order, OUTCOME_FAILED, "%s %s",
                          failover_member(&f->config, f->config.self), f->waits);
}

void fencing_step_ended(struct failover *f, const struct failover_view *v, const char *error)
{
        struct fencing_promotion *p = &f->fencing.promotion;
        const char *name = failover_member(&f->config, p->victim);
        struct failover_effect *e = add_result(f, !error);

        assert(p->step != 0 && p->victim != NODE_NOBODY);
        e->took = instant_until(v->now, p->attempt_at);
        p->step = 0;
        p->version_before = v->fencing.version;
        if (!error) {
                failover_text(e, "powered off %s", name);
                p->settled = p->victim;
        } else if (!f->config.options.fencing.waits) { /* F6 */
                failover_text(e, "could not power off %s, and continues: %s", name, error);
                p->settled = p->victim;
        } else {
                failover_text(e, "could not power off %s: %s", name, error);
                words_print(f->waits, sizeof(f->waits), "waits until %s is off: %s", name, error);
                p->n_failures++;
                p->attempt_at = instant_after(v->now, ATTEMPT_PAUSE);
                fail_earlier_order(f, v);
                failover_add(f, FAILOVER_REPORT);
        }
}

static void cancel_attempt(struct failover *f)
{
        struct fencing_promotion *p = &f->fencing.promotion;

        if (p->step != 0)
                failover_add(f, FAILOVER_CANCEL)->id = p->step;
        p->step = 0;
}

/*
 * F6: a failover to the node that is already waiting is the operator's word that the other is off.
 * The first attempt always runs to its end: a script may have raced with the automatic takeover.
 */
static void take_operators_word(struct failover *f, const struct failover_view *v)
{
        struct fencing_promotion *p = &f->fencing.promotion;

        if (p->n_failures == 0 || p->settled == p->victim || !order_forces(v, f->config.self))
                return;
        cancel_attempt(f);
        p->settled = p->victim;
        failover_text(add_result(f, false), "continues: the operator has confirmed that %s is off",
                      failover_member(&f->config, p->victim));
}

/* An attempt is never cut short for a release: the device may already have the command. */
static bool go_on(struct failover *f, const struct failover_view *v)
{
        const struct fencing_promotion *p = &f->fencing.promotion;

        assert(f->plan.step == 0); /* F1 */
        if (p->n_failures > 0 && v->drain != FAILOVER_DRAIN_NONE)
                return happen(f, v, MASTER_STEPS_FAILED, "this node is being drained");
        take_operators_word(f, v);
        if (p->step != 0)
                return false;
        if (!must_power_off(f, v))
                return claim(f, v);
        attempt(f, v);
        return false;
}

static void end_promotion(struct failover *f, const struct failover_view *v)
{
        const struct fencing_promotion *p = &f->fencing.promotion;

        if (p->is_held_back)
                f->waits[0] = '\0';
        cancel_attempt(f);
        if (p->victim != NODE_NOBODY && f->state == FAILOVER_MASTER &&
            order_forces(v, f->config.self))
                end_order(f, &v->order, OUTCOME_DONE, "%s", "");
        f->fencing.promotion = (struct fencing_promotion){ 0 };
}

bool look_at_fencing(struct failover *f, const struct failover_view *v)
{
        if (f->state == FAILOVER_PROMOTING)
                return f->fencing.promotion.is_held_back && go_on(f, v);
        end_promotion(f, v);
        if (!is_used(f) || v->lease == FAILOVER_LEASE_UNUSED) /* R2 */
                return false;
        note_release(f, v);
        record_master(f, v);
        return v->fencing.node == f->config.self && v->fencing.end == FENCING_END_NONE &&
               record_own_end(f, v);
}
