/*
 * A master that cannot renew its lease serves nobody, but keeps its server. It continues only if no
 * other node can have been master meanwhile. docs/design/gate.md has the rules, S1 to S6.
 */
#include <assert.h>

#include "election/failover/failover-internal.h"

#define GATE_MARGIN (100 * USEC_PER_MSEC)

bool failover_may_suspend(const struct failover *f)
{
        return f->config.options.suspend_timeout > 0 && !f->change.leads &&
               (f->state == FAILOVER_MASTER || f->state == FAILOVER_SUSPENDED);
}

/* A lease that ends before demote_at was taken away, and the hands are still serving. */
bool suspension_begins(const struct failover *f, const struct failover_view *v)
{
        return f->state == FAILOVER_MASTER && v->epoch == v->tenure.epoch &&
               instant_reached(v->demote_at, v->now) &&
               !instant_reached(v->tenure.suspend_until, v->now);
}

/* The gate closes a little before the lease ends, and the next hold needs a moment to reach it. */
static bool gate_may_close(const struct failover_view *v)
{
        usec_t margin = instant_until(v->valid_until, v->demote_at) / 2;

        return instant_reached(
                instant_before(v->valid_until, margin < GATE_MARGIN ? margin : GATE_MARGIN),
                v->now);
}

void suspension_begin(struct failover *f, const struct failover_view *v)
{
        assert(suspension_begins(f, v)); /* S1 */
        plan_drop(f);
        f->suspension = (struct failover_suspension){ .epoch = v->epoch,
                                                      .began = v->demote_at,
                                                      .is_noticed_late = gate_may_close(v) };
        f->deadline = v->tenure.suspend_until;
}

/* S3: the lease is the suspended one, or the very next. */
static bool continues(const struct failover *f, const struct failover_view *v)
{
        return v->epoch == f->suspension.epoch ||
               (v->epoch == v->tenure.epoch && v->tenure.resumes == f->suspension.epoch);
}

void suspension_resume(struct failover *f, const struct failover_view *v)
{
        assert(v->lease == FAILOVER_LEASE_OURS && continues(f, v));
        /* What went wrong with the network may have counted against this node. */
        f->addresses.hand_over_at = f->health.hand_over_at = INSTANT_NEVER;
        f->suspension.settles_at = instant_after(v->now,
                                                 instant_until(v->now, f->suspension.began));
        if (v->epoch == f->suspension.epoch)
                return;
        f->sync.resumed_epoch = v->epoch;
        if (v->order.type != FAILOVER_ORDER_NONE && v->order.epoch < v->epoch &&
            !f->orders.has_arrived)
                end_order(f, &v->order, OUTCOME_REFUSED, "%s",
                          "the master was suspended meanwhile");
}

void suspension_ended(struct failover *f, const struct failover_view *v,
                      const struct failover_effect *moved)
{
        struct failover_effect *e = failover_add(f, FAILOVER_SUSPENSION);

        assert(moved->from == FAILOVER_SUSPENDED && moved->to != FAILOVER_SUSPENDED);
        e->ok = moved->to == FAILOVER_MASTER;
        e->took = instant_until(v->now, f->suspension.began);
        /* If the executor and the agent stalled too, nobody froze the server. */
        if (f->suspension.is_noticed_late && e->ok)
                failover_text(
                        e,
                        "failoverd stalled for most or all of its lease, and the master has continued; "
                        "the gate may have reset connections");
        else if (f->suspension.is_noticed_late)
                failover_text(
                        e,
                        "failoverd stalled beyond its lease, so some clients may have kept writing "
                        "until the shutdown: %s",
                        moved->text);
        else if (e->ok)
                failover_text(e, "the master was suspended without its lease, and has continued");
        else
                failover_text(e, "the master was suspended, then shut down: %s", moved->text);
}

/* Why there is nothing left to wait for, or NULL. */
static const char *find_obstacle(const struct failover *f, const struct failover_view *v)
{
        if (!continues(f, v))
                return v->holder == f->config.self ? "its new lease cannot be used"
                                                   : "another node has got the lease";
        if (v->drain == FAILOVER_DRAIN_STOP)
                return "failoverd is stopping on that node";
        if (v->deposed)
                return REASON_DEPOSED;
        if (v->lease == FAILOVER_LEASE_FREE && order_is_current(v, FAILOVER_ORDER_FAILOVER) &&
            v->order.target != f->config.self)
                return "the operator has chosen another master";
        return NULL;
}

/* It has all data and needs no promotion, so neither a pause nor manual mode is in the way. */
static void ask_for_lease(struct failover *f, const struct failover_view *v)
{
        struct failover_suspension *s = &f->suspension;

        assert(v->epoch == s->epoch);
        if (instant_reached(s->campaign_at, v->now)) {
                s->campaign_at = instant_after(v->now, f->config.report_interval);
                if (v->tenure.hands_answer)
                        failover_add(f, FAILOVER_CAMPAIGN);
        }
        f->wake = instant_earlier(f->wake, s->campaign_at);
}

bool look_at_suspension(struct failover *f, const struct failover_view *v)
{
        const char *obstacle = find_obstacle(f, v);

        assert(f->state == FAILOVER_SUSPENDED);
        if (obstacle)
                return happen(f, v, MASTER_LEASE_ENDED, obstacle);
        if (holds_lease(v))
                return happen(f, v, MASTER_LEASE_OURS, "");
        if (v->epoch != f->suspension.epoch)
                return happen(f, v, MASTER_LEASE_ENDED, "its new lease was granted too late");
        if (v->lease == FAILOVER_LEASE_FREE)
                ask_for_lease(f, v);
        return false;
}
