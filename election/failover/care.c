/*
 * The database of a node that is not master: closed if it writes without right, started, frozen
 * for a free lease, made a standby of the master. One step at a time, repeated with a growing
 * pause when it fails.
 */
#include <assert.h>
#include <string.h>

#include "election/failover/failover-internal.h"

#define RECORD_AGE (2 * USEC_PER_SEC) /* a master says where it is, with each renewal, by its last look, */
#define RECORD_LOOKS 2 /* which is less than so many intervals ago */
#define CARE_PAUSE (500 * USEC_PER_MSEC)
#define CARE_PAUSE_MAX (16 * USEC_PER_SEC)
#define CARE_POLL (20 * USEC_PER_MSEC) /* between two questions how far the database is */
#define CARE_CALM (60 * USEC_PER_SEC) /* without closing it, until the next time is as if it were the first */
#define REJOIN_QUIET (10 * USEC_PER_SEC) /* how long a rejoin is no matter for complaint */
#define REJOIN_FAILURES 2 /* in a row, after which it is */

/* Nothing is in a hurry here, except a failover and the shutdown of a database that may accept writes. */
static bool may_take_long(const struct failover *f, const struct failover_view *v, enum failover_step step)
{
        return step != FAILOVER_STEP_FREEZE && step != FAILOVER_STEP_POSITION && !failover_step_is_tail(step) &&
               (step != FAILOVER_STEP_DEMOTE || !intruder_is_own(v, own_report(f, v)));
}

void care_run(struct failover *f, const struct failover_view *v, enum failover_step step, usec_t limit, node_id peer)
{
        assert(step != FAILOVER_STEP_PROMOTE && step != FAILOVER_STEP_RESTART && step != FAILOVER_STEP_ADDRESS_ADD); /* L11 */
        /* Whatever else is done to a database, it may receive again. */
        if (step != FAILOVER_STEP_FREEZE && step != FAILOVER_STEP_POSITION && step != FAILOVER_STEP_FETCH_TAIL)
                f->stream.frozen_epoch = 0;
        f->repair.kind = step;
        f->repair.epoch = v->epoch;
        f->repair.peer = peer;
        f->repair.began = v->now;
        if (f->config.watches_progress && may_take_long(f, v, step))
                limit = STEP_UNLIMITED;
        f->repair.step = failover_run(f, step, instant_after(v->now, limit), peer);
}

void care_drop(struct failover *f)
{
        if (f->repair.step != 0)
                failover_add(f, FAILOVER_CANCEL)->id = f->repair.step;
        f->repair.step = 0;
        f->repair.kind = FAILOVER_STEP_NONE;
        f->repair.next_at = INSTANT_NEVER;
        f->repair.n_failures = 0;
        f->repair.longest = 0;
        restart_fail(f, "superseded by other work");
}

/* How long to wait when the same has been in vain @n times in a row. */
static usec_t pause_after(unsigned n)
{
        return n == 0 ? 0 : backoff_nth(n - 1, CARE_PAUSE, CARE_PAUSE_MAX);
}

/*
 * What was a reason to close the database may be one again as soon as it runs, as with an agent that takes its standby
 * for a primary. Closing never waits, so starting does.
 */
static void delay_rejoin(struct failover *f, const struct failover_view *v)
{
        if (instant_reached(instant_after(f->repair.rejoin_at, CARE_CALM), v->now))
                f->repair.n_closings = 0;
        f->repair.rejoin_at = instant_after(v->now, pause_after(f->repair.n_closings));
        f->repair.n_closings++;
}

void care_step_ended(struct failover *f, const struct failover_view *v, bool ok, const char *text)
{
        enum failover_step kind = f->repair.kind;

        assert(f->repair.step != 0);
        f->repair.step = 0;
        f->repair.kind = FAILOVER_STEP_NONE;
        f->repair.last_kind = kind;
        if (failover_step_is_tail(kind)) {
                tail_step_ended(f, kind, ok);
                return;
        }
        if (ok && (kind == FAILOVER_STEP_REJOIN || kind == FAILOVER_STEP_CLONE))
                f->stream.joined_epoch = f->repair.epoch;
        upgrade_care_ended(f, v, kind, ok);
        if (restart_step_ended(f, v, ok, text))
                return;
        if (!ok) {
                if (kind == FAILOVER_STEP_START && v->holder == f->config.self)
                        f->change.yielded = FAILOVER_CAUSE_UNHEALTHY; /* so that nobody waits for it */
                f->repair.n_failures++;
                if (instant_until(v->now, f->repair.began) > f->repair.longest)
                        f->repair.longest = instant_until(v->now, f->repair.began);
                f->repair.next_at = instant_after(v->now, pause_after(f->repair.n_failures));
                return;
        }
        f->repair.n_failures = 0;
        f->repair.longest = 0;
        /* The status that shows what a rejoin achieved arrives behind the end of the step. */
        f->repair.next_at = kind == FAILOVER_STEP_REJOIN ? instant_after(v->now, CARE_PAUSE)
                                                     : INSTANT_NEVER;
        if (kind == FAILOVER_STEP_REJOIN)
                f->errant.needs_rejoin = false;
        if (kind == FAILOVER_STEP_DEMOTE)
                delay_rejoin(f, v);
        if (kind == FAILOVER_STEP_BOOTSTRAP)
                f->first.is_ready = f->first.how != FAILOVER_BOOTSTRAP_RECOVER;
        if (kind == FAILOVER_STEP_FREEZE) {
                f->stream.frozen_epoch = f->repair.epoch;
                failover_add(f, FAILOVER_REPORT);
        }
}

/*
 * Nobody may write without the lease, whoever opened the database: that comes before any step under way, the
 * pause behind one that failed, and the operator's pause.
 */
static bool close_intruder(struct failover *f, const struct failover_view *v)
{
        bool closing = f->repair.kind == FAILOVER_STEP_DEMOTE;

        if (!intruder_is_own(v, own_report(f, v)))
                return false;
        if (closing || (f->repair.last_kind == FAILOVER_STEP_DEMOTE &&
                        !instant_reached(f->repair.next_at, v->now))) {
                f->wake = closing ? f->wake : instant_earlier(f->wake, f->repair.next_at);
                return true;
        }
        care_drop(f);
        failover_note(f, "the database runs as a primary without the lease: shutting it down");
        /* It ends its clients first, and then writes down what a rejoin has to know; without that, all is copied. */
        care_run(f, v, FAILOVER_STEP_DEMOTE, FAILOVER_STEP_LIMIT, NODE_NOBODY);
        f->effects[f->n_effects - 1].mode = FAILOVER_MODE_FAST;
        return true;
}

static bool is_stopped(const struct failover_report *own)
{
        return own->database == FAILOVER_DATABASE_DOWN ||
               own->database == FAILOVER_DATABASE_CRASHED;
}

/* A start as a standby would empty the unlogged tables of the last master. */
static bool stays_down(struct failover *f, const struct failover_view *v)
{
        struct instant limit = instant_after(v->freed_at, FAILOVER_COLD_WAIT);

        if (v->holder == f->config.self && own_report(f, v)->facts.examining && !instant_reached(limit, v->now)) {
                f->wake = instant_earlier(f->wake, limit);
                return true;
        }
        return cost_lets_resume(&f->config, v, f->config.self);
}

/*
 * For a free lease: stop receiving, so that the position is final. A database that is down is
 * started when nobody else can take over, or has not done so for a while; not before, because
 * recovery of a crash writes what a rejoin would have to undo.
 */
static void prepare_candidate(struct failover *f, const struct failover_view *v)
{
        const struct failover_report *own = own_report(f, v);
        node_id other;

        assert(v->lease == FAILOVER_LEASE_FREE);
        if (is_stopped(own) && v->drain == FAILOVER_DRAIN_STOP)
                return;
        if (is_stopped(own) && stays_down(f, v))
                return;
        if (is_stopped(own)) {
                struct instant late = instant_after(f->candidacy.since, FAILOVER_COLD_PAUSE);

                if (rank_finds_other(f, v, &other) && !instant_reached(late, v->now)) {
                        f->wake = instant_earlier(f->wake, late);
                        return;
                }
                f->candidacy.started_round = v->freed;
                care_run(f, v, FAILOVER_STEP_START, FAILOVER_CLONE_LIMIT, NODE_NOBODY);
                return;
        }
        if (own->database == FAILOVER_DATABASE_RUNNING && f->stream.frozen_epoch != v->epoch)
                care_run(f, v, FAILOVER_STEP_FREEZE, FAILOVER_FREEZE_LIMIT, NODE_NOBODY);
}

bool care_master_serves(const struct failover *f, const struct failover_view *v)
{
        const struct failover_report *r = &v->reports[v->holder];

        return rank_is_fresh(&f->config, v, v->holder) && r->state == FAILOVER_MASTER &&
               (v->follows ? r->database == FAILOVER_DATABASE_RUNNING : r->writable) && r->epoch == v->epoch;
}

/* The master has closed for a hand-over and waits to hear that we have everything. */
static bool master_awaits_position(const struct failover_view *v)
{
        const struct failover_report *master = &v->reports[v->holder];

        return v->lease == FAILOVER_LEASE_THEIRS && master->state == FAILOVER_SWITCHING && master->closed &&
               master->epoch == v->epoch;
}

static bool tell_position(struct failover *f, const struct failover_view *v)
{
        if (!master_awaits_position(v) || own_report(f, v)->database != FAILOVER_DATABASE_RUNNING)
                return false;
        if (!instant_reached(f->repair.position_at, v->now)) {
                f->wake = instant_earlier(f->wake, f->repair.position_at);
                return true;
        }
        f->repair.position_at = instant_after(v->now, CARE_POLL);
        care_run(f, v, FAILOVER_STEP_POSITION, FAILOVER_FREEZE_LIMIT, NODE_NOBODY);
        return true;
}

/* Whether the master closes because it must: a planned hand-over needs nothing of its standbys. */
static bool master_gives_up(const struct failover *f, const struct failover_view *v)
{
        const struct failover_report *r = &v->reports[v->holder];

        return (r->state == FAILOVER_DEMOTING || r->state == FAILOVER_RELEASING ||
                r->state == FAILOVER_FENCED) &&
               r->epoch == v->epoch && rank_is_fresh(&f->config, v, v->holder) && !r->drained &&
               !order_is_current(v, FAILOVER_ORDER_SWITCHOVER);
}

/*
 * Whether a standby of a master that seems to be gone can freeze before the lease is free, so that its
 * position is known by then. The hint may be wrong, or only the engine of the master be dead: its
 * database goes on until the hands close it, and what it still sends is needed. So who receives goes on
 * until the master must have closed.
 */
static bool may_freeze_early(struct failover *f, const struct failover_view *v)
{
        const struct failover_report *own = own_report(f, v);

        if (v->lease != FAILOVER_LEASE_THEIRS || !f->config.options.automatic ||
            own->database != FAILOVER_DATABASE_RUNNING || own->role != FAILOVER_ROLE_STANDBY)
                return false;
        /* The first rejoin may be rewinding, which a mere hint must not interrupt. */
        if (f->repair.kind == FAILOVER_STEP_REJOIN && f->stream.streamed_epoch != v->epoch)
                return false;
        if (!instant_reached(v->closed_by, v->now)) {
                f->wake = instant_earlier(f->wake, v->closed_by);
                if (own->streaming)
                        return false;
        }
        return v->doubted || master_gives_up(f, v);
}

static void freeze_early(struct failover *f, const struct failover_view *v)
{
        if (f->stream.frozen_epoch == v->epoch)
                return;
        failover_note(f, "the master %s seems to be lost: preparing to take over",
                      failover_member(&f->config, v->holder));
        care_run(f, v, FAILOVER_STEP_FREEZE, FAILOVER_FREEZE_LIMIT, NODE_NOBODY);
}

/* Nobody misses a standby for a moment. What finds it closed starts it, with the new programs. */
static void close_for_upgrade(struct failover *f, const struct failover_view *v)
{
        failover_note(f, "the database's binaries were upgraded: restarting it");
        f->effects[f->n_effects - 1].history_kind = "upgrade";
        care_run(f, v, FAILOVER_STEP_DEMOTE, FAILOVER_STEP_LIMIT, NODE_NOBODY);
        f->effects[f->n_effects - 1].mode = FAILOVER_MODE_FAST;
}

/* For an agent that may not notice a hang: short at first, and growing so that a large clone can finish. */
static usec_t rejoin_limit(const struct failover *f, const struct failover_view *v)
{
        usec_t limit = 2 * f->repair.longest;

        if (failover_is_stale(f, v) || limit > FAILOVER_CLONE_LIMIT)
                return FAILOVER_CLONE_LIMIT;
        return limit > FAILOVER_REJOIN_LIMIT ? limit : FAILOVER_REJOIN_LIMIT;
}

/*
 * Why a standby that streams must rejoin all the same. The agent's verdict closes the gate, and only a rejoin
 * revises it, even if somebody has repaired the standby by hand meanwhile.
 */
static bool may_have_diverged(const struct failover *f, const struct failover_view *v)
{
        return f->stream.is_ahead || f->errant.needs_rejoin || own_report(f, v)->facts.needs_rewind;
}

/* A standby that froze too early goes on as soon as the master is seen, whatever it reports. */
static void follow_master(struct failover *f, const struct failover_view *v)
{
        const struct failover_report *own = own_report(f, v);
        bool running = own->database == FAILOVER_DATABASE_RUNNING;

        assert(v->lease == FAILOVER_LEASE_THEIRS && f->repair.step == 0);
        if (v->holder == f->config.self || (!care_master_serves(f, v) && f->stream.frozen_epoch != v->epoch))
                return;
        if (running && own->streaming && own->upstream == v->holder && !may_have_diverged(f, v) &&
            !failover_is_stale(f, v)) {
                if (own->facts.outdated && f->config.options.upgrade_restart && care_master_serves(f, v) &&
                    !upgrade_is_under_way(&v->upgrade))
                        close_for_upgrade(f, v);
                return;
        }
        /* One that starts may miss WAL that only the master has. */
        if (!running && !is_stopped(own) && own->database != FAILOVER_DATABASE_STARTING)
                return;
        if (is_stopped(own) && !instant_reached(f->repair.rejoin_at, v->now)) {
                f->wake = instant_earlier(f->wake, f->repair.rejoin_at);
                return;
        }
        f->handover.rejoin_owed_until = INSTANT_NEVER;
        care_run(f, v, FAILOVER_STEP_REJOIN, rejoin_limit(f, v), v->holder);
}

/*
 * A step for a state of the world that has passed is in the way of the one that is needed now. @ends: no
 * master is to be followed.
 */
static void drop_outdated(struct failover *f, const struct failover_view *v, bool ends)
{
        /* In a pause, nothing would take the place of the operator's restart. */
        if (f->repair.step == 0 || (v->paused && f->restart.stage != RESTART_NONE))
                return;
        if ((f->repair.kind == FAILOVER_STEP_REJOIN && (ends || f->repair.peer != v->holder)) ||
            (f->repair.kind == FAILOVER_STEP_FREEZE && !ends) ||
            (f->repair.kind == FAILOVER_STEP_CHECKPOINT && ends && own_report(f, v)->healthy) ||
            (f->repair.kind == FAILOVER_STEP_START && !ends && care_master_serves(f, v) &&
             own_report(f, v)->database == FAILOVER_DATABASE_STARTING))
                care_drop(f);
}

/* The pause after a rejoin must not delay a failover or a switchover. */
static bool must_pause(struct failover *f, const struct failover_view *v, bool ends)
{
        if (instant_reached(f->repair.next_at, v->now) ||
            (ends && f->repair.last_kind == FAILOVER_STEP_REJOIN))
                return false;
        f->wake = instant_earlier(f->wake, f->repair.next_at);
        return true;
}

/*
 * A standby has nothing that its master did not have before. If that has less a while later, it is another one:
 * restored from a backup, or from a disk that has forgotten. PostgreSQL waits then, and seems to stream. Where
 * transactions have names, errant.c compares these. In a standby cluster any node may have got further than the leader.
 */
static void look_whether_ahead(struct failover *f, const struct failover_view *v)
{
        const struct failover_report *own = own_report(f, v);
        usec_t record_age = RECORD_AGE + RECORD_LOOKS * f->config.options.health_interval;

        if (!v->has_recorded || v->follows || own->role != FAILOVER_ROLE_STANDBY ||
            position_counts_transactions(&own->position) || !position_is_on_line(&own->position, &v->recorded)) {
                f->stream.sampled_at = INSTANT_NEVER;
                f->stream.is_ahead = false;
                return;
        }
        /* What was found stays true when the master is gone. One that nobody can look at only seems to stand still. */
        if (v->lease != FAILOVER_LEASE_THEIRS || !care_master_serves(f, v) || !v->reports[v->holder].healthy) {
                f->stream.sampled_at = INSTANT_NEVER;
                return;
        }
        /* If the position has gone back, a clone has replaced the data of the sample. */
        if (f->stream.sampled_at.usec != INSTANT_NEVER.usec &&
            position_compare(&own->position, &f->stream.sample, NULL) != POSITION_BEHIND) {
                struct instant then = instant_after(f->stream.sampled_at, f->config.ttl + record_age);
                bool has_less = position_compare(&v->recorded, &f->stream.sample, NULL) == POSITION_BEHIND;

                if (!instant_reached(then, v->now)) {
                        f->wake = instant_earlier(f->wake, then);
                        return;
                }
                /* Cut off from the leader, we know nothing newer of the master, while we receive from it. */
                if (!instant_reached(instant_after(f->stream.sampled_at, record_age), v->recorded_at))
                        return;
                if (has_less && !f->stream.is_ahead)
                        failover_note(f, "this node's database has WAL that %s lacks",
                                         failover_member(&f->config, v->holder));
                f->stream.is_ahead = has_less;
        }
        f->stream.sample = own->position;
        f->stream.sampled_at = v->now;
}

bool failover_is_ahead(const struct failover *f)
{
        return f->stream.is_ahead;
}

/* Notes which master the database last streamed from, and since when it has not followed this one. */
static void look_whether_following(struct failover *f, const struct failover_view *v)
{
        const struct failover_report *own = own_report(f, v);

        if (own->streaming && own->upstream == v->holder) {
                f->stream.streamed_epoch = v->epoch;
                f->handover.rejoin_owed_until = INSTANT_NEVER;
        }
        if (v->lease != FAILOVER_LEASE_THEIRS || (own->streaming && own->healthy && own->upstream == v->holder))
                f->stream.apart_since = INSTANT_NEVER;
        else if (f->stream.apart_since.usec == INSTANT_NEVER.usec)
                f->stream.apart_since = v->now;
}

static void look_whether_served(struct failover *f, const struct failover_view *v)
{
        bool is_theirs = v->lease == FAILOVER_LEASE_THEIRS;

        if (is_theirs && care_master_serves(f, v)) {
                f->candidacy.served_epoch = v->epoch;
                f->candidacy.unheard_epoch = 0;
        } else if (rank_is_fresh(&f->config, v, v->holder) ? !f->candidacy.has_listened : is_theirs) {
                f->candidacy.unheard_epoch = v->epoch;
        }
        f->candidacy.has_listened = true;
}

bool failover_is_rejoining(const struct failover *f, const struct failover_view *v)
{
        const struct failover_report *own = &v->reports[f->config.self];

        return f->config.has_database && f->state == FAILOVER_STANDBY && v->lease == FAILOVER_LEASE_THEIRS &&
               f->stream.apart_since.usec != INSTANT_NEVER.usec && f->repair.n_failures == 0 && !v->paused &&
               !failover_is_cloning(f, v) &&
               own->database != FAILOVER_DATABASE_ABSENT && own->role != FAILOVER_ROLE_PRIMARY &&
               rank_is_fresh(&f->config, v, v->holder) &&
               !instant_reached(instant_after(f->stream.apart_since, REJOIN_QUIET), v->now);
}

bool failover_rejoin_fails(const struct failover *f, const struct failover_view *v)
{
        bool is_apart = f->stream.apart_since.usec != INSTANT_NEVER.usec;

        return f->state == FAILOVER_STANDBY && v->lease == FAILOVER_LEASE_THEIRS && !v->paused &&
               f->repair.last_kind == FAILOVER_STEP_REJOIN && f->repair.n_failures >= REJOIN_FAILURES &&
               (is_apart ? instant_reached(instant_after(f->stream.apart_since, REJOIN_QUIET), v->now)
                         : may_have_diverged(f, v));
}

void care_look(struct failover *f, const struct failover_view *v)
{
        const struct failover_report *own = own_report(f, v);
        bool ends;

        assert(failover_is_closed(f));
        bootstrap_look(f, v);
        if (!f->config.has_database || v->lease == FAILOVER_LEASE_UNUSED)
                return;
        look_whether_following(f, v);
        look_whether_ahead(f, v);
        look_whether_served(f, v);
        if (close_intruder(f, v))
                return;
        if (upgrade_care(f, v))
                return;
        if (f->restart.stage == RESTART_LEAVING && restart_leave(f, v))
                return;
        if (f->repair.clone_wanted && f->repair.step == 0 && v->lease == FAILOVER_LEASE_THEIRS)
                care_clone(f, v);
        if (own->streaming)
                f->stream.frozen_epoch = 0;
        ends = v->lease == FAILOVER_LEASE_FREE || may_freeze_early(f, v);
        drop_outdated(f, v, ends);
        if (tail_care(f, v) || f->repair.step != 0 || must_pause(f, v, ends || master_awaits_position(v)))
                return;
        if (own->database == FAILOVER_DATABASE_UNKNOWN || own->database == FAILOVER_DATABASE_ABSENT)
                return;
        if (v->paused && !arrival_needs_old_master(f, v) && !handover_owes_rejoin(f, v))
                return;
        if (v->lease == FAILOVER_LEASE_FREE)
                prepare_candidate(f, v);
        else if (v->lease == FAILOVER_LEASE_THEIRS && !tell_position(f, v)) {
                if (ends)
                        freeze_early(f, v);
                else
                        follow_master(f, v);
        }
}

enum failover_step failover_ordered_work(const struct failover *f, const struct failover_view *v)
{
        if (f->repair.kind == FAILOVER_STEP_BOOTSTRAP ||
            ((f->first.is_wanted || f->first.is_ready) && f->first.epoch == v->epoch))
                return FAILOVER_STEP_BOOTSTRAP;
        if (failover_is_cloning(f, v))
                return FAILOVER_STEP_CLONE;
        return f->restart.stage == RESTART_NONE || f->upgrade.task == TASK_PREPARE ? FAILOVER_STEP_NONE : FAILOVER_STEP_RESTART;
}

void care_clone(struct failover *f, const struct failover_view *v)
{
        f->repair.clone_wanted = f->repair.kind == FAILOVER_STEP_DEMOTE;
        if (f->repair.clone_wanted)
                return; /* what is being closed here must be closed first */
        care_drop(f);
        care_run(f, v, FAILOVER_STEP_CLONE, FAILOVER_CLONE_LIMIT, v->holder);
}

bool failover_is_cloning(const struct failover *f, const struct failover_view *v)
{
        return f->repair.clone_wanted || f->repair.kind == FAILOVER_STEP_CLONE || own_report(f, v)->facts.cloning;
}

const char *failover_clone_goes_on(const struct failover *f, const struct failover_view *v)
{
        if (!f->config.watches_progress)
                return "the agent of this database cannot cancel a clone";
        if (f->repair.clone_wanted)
                return "the database here is being shut down for a clone; repeat this when the copy has begun";
        if (own_report(f, v)->facts.replacing)
                return "too late to cancel the clone: the copy is complete, and is taking the place of the old data";
        return NULL;
}

void care_cancel_clone(struct failover *f)
{
        struct failover_effect *e = failover_add(f, FAILOVER_CANCEL);

        e->step = FAILOVER_STEP_CLONE;
        e->id = f->repair.kind == FAILOVER_STEP_CLONE ? f->repair.step : 0;
}
