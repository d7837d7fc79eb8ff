/*
 * The lease is free: whether this node may take it, the wait for the frozen positions of the
 * others, and the choice. Two nodes that choose differently cost time, never safety: the store
 * grants one lease.
 */
#include <assert.h>
#include <stdio.h>

#include "election/failover/failover-internal.h"

/* How long the node for which a lease was reserved is given before the others compare. */
static usec_t reservation(const struct failover *f)
{
        usec_t half = f->config.ttl / 2;

        return half > USEC_PER_SEC ? half : USEC_PER_SEC;
}

static bool is_ordered(const struct failover *f, const struct failover_view *v)
{
        return v->reserved_for == f->config.self ||
               (order_is_current(v, FAILOVER_ORDER_FAILOVER) && v->order.target == f->config.self);
}

bool candidate_may_run(const struct failover *f, const struct failover_view *v)
{
        if (v->lease != FAILOVER_LEASE_FREE || v->drain != FAILOVER_DRAIN_NONE || v->deposed)
                return false;
        if (upgrade_is_open(&v->upgrade)) /* U3 */
                return false;
        return is_ordered(f, v) || (f->config.options.automatic && !v->paused);
}

/* Whether every member that could be eligible has said where it stands for this free lease. */
static bool all_have_reported(const struct failover *f, const struct failover_view *v)
{
        assert(v->lease == FAILOVER_LEASE_FREE);
        for (unsigned i = 0; i < f->config.n_members; i++) {
                node_id node = f->config.members[i];
                const struct failover_report *r = &v->reports[node];

                if (!rank_is_fresh(&f->config, v, node) || !rank_is_eligible(&f->config, v, node))
                        continue;
                if (!r->frozen || r->round != v->freed)
                        return false;
        }
        return true;
}

static unsigned own_rank(const struct failover *f, const struct failover_view *v,
                         bool *ret_eligible)
{
        struct failover_verdict verdicts[MEMBERS_MAX];
        unsigned n = failover_rank(&f->config, v, verdicts);

        *ret_eligible = false;
        for (unsigned i = 0; i < n; i++) {
                if (verdicts[i].node != f->config.self)
                        continue;
                *ret_eligible = verdicts[i].eligible;
                return verdicts[i].rank;
        }
        return 0;
}

static void set_waits(struct failover *f, const char *what, node_id node, const char *why)
{
        (void)snprintf(f->waits, sizeof(f->waits), "waits %s %s%s", what, failover_member(&f->config, node), why);
}

/* Nobody can have more than whoever was master last, if that still has what it had. */
static bool has_all(const struct failover *f, const struct failover_view *v)
{
        return v->holder == f->config.self && v->has_recorded && !rank_is_behind_record(v, f->config.self);
}

/* A server runs for some health checks before it counts as healthy. */
static bool is_coming_up(const struct failover_report *r)
{
        enum failover_database_state d = r->database;

        if (d == FAILOVER_DATABASE_RUNNING)
                return !r->healthy;
        return d == FAILOVER_DATABASE_DOWN || d == FAILOVER_DATABASE_CRASHED || d == FAILOVER_DATABASE_STARTING ||
               d == FAILOVER_DATABASE_UNKNOWN;
}

/*
 * A master that was cut off has acknowledged commits that no position shows. If it is back, and nothing
 * is wrong with it, it only has to start its database. One that has released the lease is back, even if
 * we have not heard it yet.
 */
static bool returns_from_outage(const struct failover *f, const struct failover_view *v)
{
        const struct failover_report *last = &v->reports[v->holder];

        if (f->candidacy.unheard_epoch != v->epoch || v->sync.copies > 0 || v->follows || v->reserved_for != NODE_NOBODY)
                return false;
        if (!rank_is_fresh(&f->config, v, v->holder))
                return !v->expired;
        return last->state != FAILOVER_FENCED && !last->drained && !(last->conditions & CONDITION_BARRED) &&
               !failover_cause_is_fault(last->yielded) && is_coming_up(last);
}

/*
 * After a power failure of all, the first database that runs is not the best one: whoever had to start
 * its own for this lease gives the others that are there the time to start theirs.
 */
static bool starts_beside_us(const struct failover *f, const struct failover_view *v, node_id node)
{
        const struct failover_report *r = &v->reports[node];

        return f->candidacy.started_round == v->freed && rank_is_fresh(&f->config, v, node) && is_coming_up(r) &&
               (r->database != FAILOVER_DATABASE_RUNNING || position_order(&r->position, &own_report(f, v)->position) > 0);
}

static bool others_may_still_start(struct failover *f, const struct failover_view *v)
{
        struct instant limit = instant_after(f->candidacy.since, FAILOVER_COLD_WAIT);

        if (has_all(f, v) || instant_reached(limit, v->now))
                return false;
        for (unsigned i = 0; i < f->config.n_members; i++) {
                node_id node = f->config.members[i];

                if (node == f->config.self)
                        continue;
                if (starts_beside_us(f, v, node) || (node == v->holder && returns_from_outage(f, v))) {
                        set_waits(f, "until", node, " has started its database");
                        f->wake = instant_earlier(f->wake, limit);
                        return true;
                }
        }
        return false;
}

/* A crash can cost the last master writes that it had reported. */
static bool has_returned_with_less(const struct failover *f, const struct failover_view *v)
{
        const struct failover_report *last = &v->reports[v->holder];

        return last->frozen && last->round == v->freed &&
               position_order(&last->position, &own_report(f, v)->position) < 0;
}

/* Whether the last master ended out of our sight, or as planned, and not in a failure that we are to make good. */
static bool was_no_failure(const struct failover *f, const struct failover_view *v)
{
        const struct failover_report *last = &v->reports[v->holder];

        return f->candidacy.served_epoch != v->epoch || f->candidacy.started_round == v->freed ||
               (last->known && last->drained && last->facts.clean);
}

/* A sound master that is back may have what its log has not: unlogged tables, and logical slots. */
static bool has_just_given_its_log(const struct failover *f, const struct failover_view *v)
{
        const struct failover_report *last = &v->reports[v->holder];

        return f->tail.was_behind && rank_is_fresh(&f->config, v, v->holder) && !last->drained &&
               !failover_cause_is_fault(last->yielded);
}

/*
 * Then the last master is likely to come back, with writes that are missing here: so it is waited for. One that fails
 * while its standby looks on takes a moment's writes along, and is not.
 */
static bool last_master_may_return(struct failover *f, const struct failover_view *v)
{
        struct instant limit = instant_after(f->candidacy.since, FAILOVER_RETURN_WAIT);

        if (v->holder == NODE_NOBODY || v->holder == f->config.self ||
            v->reports[v->holder].database == FAILOVER_DATABASE_ABSENT ||
            (!rank_is_behind_record(v, f->config.self) && !has_just_given_its_log(f, v)) || !was_no_failure(f, v) ||
            has_returned_with_less(f, v) || instant_reached(limit, v->now))
                return false;
        set_waits(f, "for", v->holder, ", the last master, which has more data");
        f->wake = instant_earlier(f->wake, limit);
        return true;
}

/* N4. Its commits are on a disk that works, so its own recovery keeps them. */
static bool last_master_recovers(struct failover *f, const struct failover_view *v)
{
        struct instant limit = instant_after(f->candidacy.since, f->config.options.recovery_timeout);
        const struct failover_report *last = &v->reports[v->holder];

        if (!tail_is_missed(f, v) || !account_needs_log(f, v, f->config.self) || !is_coming_up(last) ||
            last->drained || instant_reached(limit, v->now))
                return false;
        set_waits(f, "for", v->holder, " to recover, because the end of its log could not be fetched");
        f->wake = instant_earlier(f->wake, limit);
        return true;
}

static bool last_master_has_more_to_keep(struct failover *f, const struct failover_view *v)
{
        if (!cost_awaits_last_master(f, v))
                return false;
        set_waits(f, "for", v->holder, ", the last master, which has unlogged tables or logical slots");
        return true;
}

/* The last master is back with less than it had. A standby that has waited for it may not have been heard yet. */
static bool others_are_unheard(struct failover *f, const struct failover_view *v)
{
        struct instant limit = instant_after(f->candidacy.since, 2 * (f->config.report_interval + v->slack));

        if (v->holder != f->config.self || !rank_is_behind_record(v, f->config.self) || instant_reached(limit, v->now))
                return false;
        for (unsigned i = 0; i < f->config.n_members; i++) {
                if (v->reports[f->config.members[i]].known)
                        continue;
                set_waits(f, "to hear from", f->config.members[i], ", which may have more data");
                f->wake = instant_earlier(f->wake, limit);
                return true;
        }
        return false;
}

/* Whether it is better to leave the lease to somebody who is not there yet. Whoever asks is told for whom. */
static bool must_wait(struct failover *f, const struct failover_view *v)
{
        bool waited = f->waits[0] != '\0';

        f->waits[0] = '\0';
        if (!f->config.has_database || (!last_master_recovers(f, v) && !last_master_may_return(f, v) &&
                                        !others_may_still_start(f, v) && !last_master_has_more_to_keep(f, v) &&
                                        !others_are_unheard(f, v)))
                return false;
        if (!waited) {
                failover_note(f, "%s", f->waits);
                failover_add(f, FAILOVER_REPORT);
        }
        return true;
}

const char *failover_waits(const struct failover *f)
{
        return f->state == FAILOVER_CANDIDATE || f->fencing.promotion.is_held_back ? f->waits : "";
}

bool candidate_is_chosen(struct failover *f, const struct failover_view *v)
{
        struct instant start, turn, tail_by = tail_awaited_until(f, v);
        bool eligible;
        unsigned rank;

        assert(f->state == FAILOVER_CANDIDATE && candidate_may_run(f, v));
        if (f->candidacy.round != v->freed) {
                f->candidacy.round = v->freed;
                f->candidacy.since = v->now;
        }
        rank = own_rank(f, v, &eligible);
        if (!eligible || f->restart.stage != RESTART_NONE)
                return false;
        if (!instant_reached(tail_by, v->now)) { /* N3 */
                f->candidacy.turn_since = v->now;
                f->wake = instant_earlier(f->wake, tail_by);
                return false;
        }
        if (is_ordered(f, v))
                return true;
        /* Turns count from when the order is known: a better one may have come, or has been waited for. */
        if (must_wait(f, v) || rank != f->candidacy.turn_rank)
                f->candidacy.turn_since = v->now;
        f->candidacy.turn_rank = rank;
        if (f->waits[0] != '\0')
                return false;

        start = instant_later(f->candidacy.since, f->candidacy.turn_since);
        if (v->reserved_for != NODE_NOBODY)
                start = instant_after(start, reservation(f));
        /* Whoever is behind a better one leaves it a turn, and takes over when that is not used. */
        turn = instant_after(start, (f->config.report_interval + v->slack) * (rank + 1));
        if (v->reserved_for == NODE_NOBODY && rank == 0 &&
            (!f->config.has_database || all_have_reported(f, v)))
                return true;
        f->wake = instant_earlier(f->wake, turn);
        return instant_reached(turn, v->now);
}
