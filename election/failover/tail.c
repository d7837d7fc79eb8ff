/*
 * The tail of the last master's log: what it has written, and a standby has not received. While the
 * lease is free, that node offers it, and each candidate fetches it before it asks for the lease.
 * If that fails, the candidates wait for the last master's own recovery. See docs/design/tail.md.
 */
#include <string.h>

#include "election/failover/failover-internal.h"

#define OFFER_WAIT (2 * USEC_PER_SEC) /* for a last master that is heard to make its offer */
#define TRANSFER_LIMIT (10 * USEC_PER_SEC)

bool tail_is_possible(const struct failover_report *from, const struct failover_report *to)
{
        return from->facts.transfers_tail && to->facts.transfers_tail;
}

static bool is_forced(const struct failover_view *v)
{
        return order_is_current(v, FAILOVER_ORDER_FAILOVER);
}

/* Only a clean shutdown or a finished recovery tells where a log ends. */
static bool has_all_of(const struct failover_report *r, const struct failover_report *last)
{
        return (last->facts.clean || last->frozen) && position_is_known(&last->position) &&
               position_missing(&r->position, &last->position) == 0;
}

/* Whether @node may lack something that the last master could send it. The target of a switchover does not. */
static bool is_wanted(const struct failover *f, const struct failover_view *v, node_id node)
{
        const struct failover_report *last = &v->reports[v->holder];

        return v->lease == FAILOVER_LEASE_FREE && v->holder != NODE_NOBODY && node != v->holder &&
               !v->follows && !v->deposed && (v->reserved_for == NODE_NOBODY || is_forced(v)) &&
               rank_is_fresh(&f->config, v, v->holder) &&
               tail_is_possible(last, &v->reports[node]) && !has_all_of(&v->reports[node], last);
}

/* --- A candidate */

/*
 * A release can overtake the report of the shutdown before it. After an expiry, a report of a
 * running master is the last word of a dead machine.
 */
static bool is_offer_coming(const struct failover_view *v)
{
        const struct failover_report *last = &v->reports[v->holder];

        if (last->state == FAILOVER_FENCED || last->database == FAILOVER_DATABASE_ABSENT ||
            last->database == FAILOVER_DATABASE_FOREIGN)
                return false;
        return failover_database_has_exited(last->database) ||
               (failover_stands_by(last->state) ? is_forced(v) : !v->expired);
}

/* Each offer has a new secret, and is tried once. */
static bool has_new_offer(const struct failover *f, const struct failover_view *v)
{
        const char *secret = v->reports[v->holder].facts.tail_secret;

        return secret[0] != '\0' && strcmp(secret, f->tail.tried) != 0;
}

struct instant tail_awaited_until(const struct failover *f, const struct failover_view *v)
{
        const struct failover_tail *t = &f->tail;
        struct instant offer_by = instant_after(t->since, OFFER_WAIT + v->slack);

        if (f->repair.kind == FAILOVER_STEP_FETCH_TAIL)
                return instant_after(f->repair.began, TRANSFER_LIMIT);
        if (t->is_taken || !is_wanted(f, v, f->config.self))
                return INSTANT_NEVER;
        if (has_new_offer(f, v))
                return instant_after(offer_by, FAILOVER_FREEZE_LIMIT);
        return t->tried[0] == '\0' && is_offer_coming(v) ? offer_by : INSTANT_NEVER;
}

bool tail_is_missed(const struct failover *f, const struct failover_view *v)
{
        return f->tail.was_expected && !f->tail.is_taken && is_wanted(f, v, f->config.self);
}

static bool fetch(struct failover *f, const struct failover_view *v)
{
        const char *secret = v->reports[v->holder].facts.tail_secret;

        if (f->tail.is_taken || !is_wanted(f, v, f->config.self) || !has_new_offer(f, v) ||
            own_report(f, v)->database != FAILOVER_DATABASE_RUNNING || f->repair.step != 0)
                return false;
        /* N1. Nothing else freezes the standby of a paused service. */
        if (f->stream.frozen_epoch != v->epoch) {
                if (!v->paused || f->repair.n_failures > 0)
                        return false;
                care_run(f, v, FAILOVER_STEP_FREEZE, FAILOVER_FREEZE_LIMIT, NODE_NOBODY);
                return true;
        }
        f->tail.was_behind |= rank_is_behind_record(v, f->config.self);
        memcpy(f->tail.tried, secret, sizeof(f->tail.tried));
        care_run(f, v, FAILOVER_STEP_FETCH_TAIL, TRANSFER_LIMIT, v->holder);
        return true;
}

/* --- The last master */

static bool is_wanted_by_successor(const struct failover *f, const struct failover_view *v)
{
        node_id other;

        if (!rank_finds_other(f, v, &other))
                return false;
        if (is_forced(v))
                return is_wanted(f, v, v->order.target);
        for (unsigned i = 0; i < f->config.n_members; i++)
                if (is_wanted(f, v, f->config.members[i]) &&
                    rank_is_eligible(&f->config, v, f->config.members[i]))
                        return true;
        return false;
}

/* A server that has been started again would win with its data, unless the operator has chosen another node. */
static bool offer(struct failover *f, const struct failover_view *v)
{
        enum failover_database_state state = own_report(f, v)->database;
        bool runs = state == FAILOVER_DATABASE_RUNNING || state == FAILOVER_DATABASE_STARTING;

        if (f->tail.has_offered || !is_wanted_by_successor(f, v))
                return false;
        if (runs && is_forced(v) && !f->tail.has_stopped) {
                f->tail.has_stopped = true;
                care_drop(f);
                failover_note(f, "stopping the database, to send the end of its log to %s",
                              failover_member(&f->config, v->order.target));
                care_run(f, v, FAILOVER_STEP_DEMOTE, FAILOVER_HARD_STOP_LIMIT, NODE_NOBODY);
                f->effects[f->n_effects - 1].mode = FAILOVER_MODE_IMMEDIATE;
                return true;
        }
        if ((state != FAILOVER_DATABASE_DOWN && state != FAILOVER_DATABASE_CRASHED) ||
            f->repair.step != 0)
                return false;
        f->tail.has_offered = true;
        care_run(f, v, FAILOVER_STEP_SEND_TAIL, TRANSFER_LIMIT, NODE_NOBODY);
        return true;
}

/* --- Both */

void tail_look(struct failover *f, const struct failover_view *v)
{
        struct failover_tail *t = &f->tail;

        if (v->lease != FAILOVER_LEASE_FREE)
                return;
        if (t->round != v->freed || (is_forced(v) && t->order != v->order.id))
                *t = (struct failover_tail){ .round = v->freed,
                                             .order = is_forced(v) ? v->order.id : 0,
                                             .since = v->now,
                                             .is_taken = t->round == v->freed && t->is_taken };
        /* A server that has ended may have forgotten what it had fetched. */
        if (own_report(f, v)->database != FAILOVER_DATABASE_RUNNING)
                t->is_taken = false;
        t->was_expected |= is_wanted(f, v, f->config.self) && is_offer_coming(v);
}

bool tail_care(struct failover *f, const struct failover_view *v)
{
        bool is_over = v->lease != FAILOVER_LEASE_FREE || f->repair.epoch != v->epoch;

        if (failover_step_is_tail(f->repair.kind) && is_over)
                care_drop(f);
        if (v->lease != FAILOVER_LEASE_FREE || (v->paused && !is_forced(v)))
                return false;
        return v->holder == f->config.self ? offer(f, v) : fetch(f, v);
}

void tail_step_ended(struct failover *f, enum failover_step step, bool ok)
{
        f->tail.is_taken = ok && step == FAILOVER_STEP_FETCH_TAIL;
        failover_add(f, FAILOVER_REPORT);
}
