/*
 * Only the old master knows why it left, and only the new one knows what it took over with. So the
 * first reports its departure, and the second makes the account when it asks for the lease: later,
 * its own promotion has changed the positions and the record of synchronous replication.
 */
#include "election/failover/account.h"

#include <string.h>

#include "election/base/words.h"
#include "election/failover/failover-internal.h"

/* A position that a master reports is at most so many health checks old. */
enum { POSITION_LOOKS = 2 };

static enum failover_trigger trigger_of_drain(const struct failover *f,
                                              const struct failover_view *v)
{
        if (v->drain == FAILOVER_DRAIN_STOP)
                return TRIGGER_STOP;
        return own_report(f, v)->conditions & CONDITION_MAINTENANCE ? TRIGGER_MAINTENANCE
                                                                    : TRIGGER_DRAIN;
}

static enum failover_trigger trigger_of(const struct failover *f, const struct failover_view *v,
                                        enum master_event event)
{
        /* clang-format off */
        static const enum failover_trigger triggers[MASTER_EVENTS] = {
                [MASTER_ORDERED]              = TRIGGER_SWITCHOVER,
                [MASTER_RESTART_ORDERED]      = TRIGGER_RESTART,
                [MASTER_UPGRADE_READY]        = TRIGGER_RESTART,
                [MASTER_STOPPED]              = TRIGGER_STOP,
                [MASTER_OUTDATED]             = TRIGGER_UPGRADE,
                [MASTER_RESTART_DUE]          = TRIGGER_UPGRADE,
                [MASTER_OUTRANKED]            = TRIGGER_FAILBACK,
                [MASTER_UNADDRESSED]          = TRIGGER_ADDRESS,
                [MASTER_UNHEALTHY]            = TRIGGER_HEALTH,
                [MASTER_NOT_PRIMARY]          = TRIGGER_HEALTH,
                [MASTER_DATABASE_LOST]        = TRIGGER_DATABASE,
                [MASTER_DATABASE_RESTARTABLE] = TRIGGER_DATABASE,
                [MASTER_RECOVERY_LONG]        = TRIGGER_DATABASE,
                [MASTER_DATABASE_READ_ONLY]   = TRIGGER_OUTSIDE_RESTART,
                [MASTER_LEASE_LATE]           = TRIGGER_LEASE,
                [MASTER_LEASE_ENDED]          = TRIGGER_LEASE,
                [MASTER_LEASE_EARLIER]        = TRIGGER_LEASE,
                [MASTER_CLOSED]               = TRIGGER_LEASE,
                [MASTER_UNPROVED]             = TRIGGER_LEASE,
                [MASTER_STEPS_FAILED]         = TRIGGER_STEP,
                [MASTER_CLOSE_INCOMPLETE]     = TRIGGER_STEP,
                [MASTER_TIMED_OUT]            = TRIGGER_STEP,
        };
        /* clang-format on */

        /* A forced failover can also end the wait of a hand-over that has begun for another reason. */
        if ((event == MASTER_ORDERED || event == MASTER_TARGET_READY) &&
            order_forces(v, f->handover.target))
                return TRIGGER_FAILOVER;
        if (event == MASTER_UNHEALTHY && f->handover.reason == HANDOVER_MAKE_WAY)
                return TRIGGER_PLANNED_WORK;
        return event == MASTER_DRAINED ? trigger_of_drain(f, v) : triggers[event];
}

/* In any other state, we may have killed it ourselves. */
static bool has_crashed(const struct failover *f, const struct failover_report *own)
{
        return own->facts.crashed_at != 0 ||
               (f->state == FAILOVER_MASTER && own->database == FAILOVER_DATABASE_CRASHED);
}

void account_moved(struct failover *f, const struct failover_view *v,
                   const struct master_rule *rule, const char *detail)
{
        enum failover_trigger trigger = trigger_of(f, v, rule->event);
        struct failover_departure *d = &f->change.departure;

        if (rule->next == FAILOVER_MASTER || rule->next == FAILOVER_PROMOTING)
                *d = (struct failover_departure){ 0 };
        /* Trouble with closing is not the reason for it. */
        if (trigger == TRIGGER_UNKNOWN || (!is_acting(f) && rule->event != MASTER_LEASE_EARLIER))
                return;
        d->crashed |= has_crashed(f, own_report(f, v));
        if (trigger == TRIGGER_STEP)
                detail = f->why;
        else if (rule->event == MASTER_RECOVERY_LONG)
                detail = d->crashed ? "it crashed, and had not recovered yet"
                                    : "it was slow to start";
        else if (rule->event == MASTER_LEASE_EARLIER && f->state == FAILOVER_STANDBY)
                detail = "failoverd or the machine had restarted";
        else if (trigger == TRIGGER_LEASE)
                detail = "";
        d->trigger = trigger;
        words_print(d->detail, sizeof(d->detail), "%s", detail);
}

struct failover_departure failover_departure(const struct failover *f,
                                             const struct failover_view *v)
{
        return v->holder == f->config.self ? f->change.departure : (struct failover_departure){ 0 };
}

static struct failover_departure departure_of_holder(const struct failover *f,
                                                     const struct failover_view *v)
{
        const struct failover_report *last = &v->reports[v->holder];

        if (order_forces(v, f->config.self) && v->expired)
                return (struct failover_departure){ .trigger = TRIGGER_FAILOVER,
                                                    .detail = "it had stopped answering" };
        if (order_forces(v, f->config.self))
                return (struct failover_departure){ .trigger = TRIGGER_FAILOVER };
        /* Whatever it had begun, it has not finished that. */
        if (v->expired && last->departure.trigger != TRIGGER_LEASE &&
            last->departure.trigger != TRIGGER_STOP)
                return (struct failover_departure){ .trigger = TRIGGER_SILENCE };
        return last->epoch == v->epoch ? last->departure : (struct failover_departure){ 0 };
}

static bool takes_commits(const struct failover *f, const struct failover_view *v)
{
        return f->config.has_database && !v->follows;
}

/* After a secession it is none. It may have gone on with the others, and changed the record without us. */
static bool holder_is_member(const struct failover *f, const struct failover_view *v)
{
        return node_set_has(standbys_all(f) | node_set_of(f->config.self), v->holder);
}

/* An agent looks for bypasses before it answers an order with standbys, and forgets them in a restart. */
static void remember_bypass(struct failover_early *e, const struct failover_view *v)
{
        const struct failover_report *master = &v->reports[v->holder];

        if (e->master != v->holder)
                *e = (struct failover_early){ .master = v->holder };
        if (master->escape[0]) {
                memcpy(e->bypass, master->escape, sizeof(e->bypass));
                e->bypassed_until = UINT64_MAX;
        } else if (v->sync.copies > 0 && master->sync_id == v->sync.order.id &&
                   master->role == FAILOVER_ROLE_PRIMARY &&
                   master->database == FAILOVER_DATABASE_RUNNING) {
                e->is_examined = true;
                if (e->bypassed_until == UINT64_MAX)
                        e->bypassed_until = master->position.lsn;
        }
}

void account_look(struct failover *f, const struct failover_view *v)
{
        const struct failover_report *own = own_report(f, v), *master = &v->reports[v->holder];
        bool is_primary = own->role == FAILOVER_ROLE_PRIMARY &&
                          (own->database == FAILOVER_DATABASE_RUNNING ||
                           own->database == FAILOVER_DATABASE_HUNG);

        if (master->role == FAILOVER_ROLE_PRIMARY && master->database == FAILOVER_DATABASE_RUNNING)
                f->change.failover_slots = master->facts.failover_slots;
        remember_bypass(&f->early, v);
        /* Of a primary, the fact only says what a crash would do. It outlasts an unclean end. */
        if (!is_primary && own->database != FAILOVER_DATABASE_UNKNOWN)
                memcpy(f->change.unflushed, own->facts.unflushed, sizeof(f->change.unflushed));
        else if (is_primary && f->state == FAILOVER_MASTER)
                f->change.unflushed[0] = '\0';
}

const char *account_bypass(const struct failover *f, const struct failover_view *v, node_id node)
{
        const struct failover_early *e = &f->early;

        if (v->reports[node].position.lsn < e->bypassed_until)
                return e->bypass;
        return e->is_examined ? NULL : "its settings had not been reported yet";
}

/* In MariaDB and MySQL a setting can skip the master's disk, but not the standby. */
bool account_needs_log(const struct failover *f, const struct failover_view *v, node_id node)
{
        return !v->follows &&
               (v->sync.copies == 0 || (!position_counts_transactions(&v->reports[node].position) &&
                                        account_bypass(f, v, node)));
}

/* @cause may be empty. Returns @certainty if it is. */
static enum failover_certainty unless(const char *cause, enum failover_certainty certainty,
                                      struct failover_account *a)
{
        words_print(a->doubt, sizeof(a->doubt), "%s", cause);
        return cause[0] ? CERTAINTY_NONE : certainty;
}

/* Why the promise of synchronous replication does not cover this takeover; or empty. */
static const char *find_gap_in_promise(const struct failover *f, const struct failover_view *v)
{
        const char *bypass = account_bypass(f, v, f->config.self);

        if (!quorum_proves(&f->config, v, f->config.self))
                return "a standby had been restarted, and had not caught up with the master since";
        return bypass ? bypass : own_report(f, v)->escape;
}

static bool is_promised(const struct failover *f, const struct failover_view *v)
{
        char why_not[FAILOVER_REASON_SIZE];

        return holder_is_member(f, v) && sync_exists(&v->sync) && v->sync.copies > 0 &&
               quorum_admits(&f->config, v, f->config.self, why_not);
}

static uint64_t missing_of_record(const struct failover *f, const struct failover_view *v)
{
        return v->has_recorded ? position_missing(&own_report(f, v)->position, &v->recorded) : 0;
}

/* A clean shutdown writes the commits that had not waited for the disk. A crash does not. */
static const char *unflushed_at_end(const struct failover_report *r)
{
        return r->database == FAILOVER_DATABASE_DOWN && !r->facts.clean ? r->facts.unflushed : "";
}

/* Also sets the doubt of @a. */
static enum failover_certainty certainty_of(const struct failover *f, const struct failover_view *v,
                                            struct failover_account *a)
{
        if (!takes_commits(f, v))
                return CERTAINTY_NO_COMMITS;
        if (v->reserved_for == f->config.self && a->departure.trigger != TRIGGER_FAILOVER &&
            missing_of_record(f, v) == 0)
                return unless(unflushed_at_end(&v->reports[v->holder]), CERTAINTY_HANDOVER, a);
        if (v->holder == f->config.self && !rank_is_behind_record(v, f->config.self))
                return unless(f->change.unflushed, CERTAINTY_SAME_NODE, a);
        if (v->reports[v->holder].facts.unflushed[0])
                return unless(v->reports[v->holder].facts.unflushed, CERTAINTY_NONE, a);
        if (is_promised(f, v) &&
            unless(find_gap_in_promise(f, v), CERTAINTY_SYNC, a) == CERTAINTY_SYNC)
                return CERTAINTY_SYNC;
        /* N5. A holder that never came to serve has recorded no account of what it took over with. */
        if (f->tail.is_taken && f->candidacy.served_epoch == v->epoch)
                return unless("", CERTAINTY_HANDOVER, a);
        return CERTAINTY_NONE;
}

static void set_bound(const struct failover *f, const struct failover_view *v,
                      struct failover_account *a)
{
        const struct failover_position *own = &own_report(f, v)->position;
        const struct failover_report *last = &v->reports[v->holder];
        /* In an upgrade that is undone, the master may last have reported its new copy. */
        uint64_t reported = last->facts.upgrade != 0 ? 0 : position_missing(own, &last->position);
        uint64_t recorded = missing_of_record(f, v);

        a->behind = reported > recorded ? reported : recorded;
        a->counts_transactions = position_counts_transactions(own);
        if (holder_is_member(f, v) && last->known && f->outage.served_at.usec != INSTANT_NEVER.usec)
                a->unseen = instant_until(v->freed_at,
                                          instant_earlier(last->heard, f->outage.served_at)) +
                            POSITION_LOOKS * f->config.options.health_interval;
}

void account_campaign(struct failover *f, const struct failover_view *v)
{
        const struct database_facts *last = &v->reports[v->holder].facts;
        struct failover_account *a = &f->change.account;

        /* Our own promotion has failed, so this is still the change from the master before. */
        if (a->from[0] && v->holder == f->config.self)
                return;
        *a = (struct failover_account){ .from_epoch = v->epoch,
                                        .departure = departure_of_holder(f, v) };
        words_print(a->from, sizeof(a->from), "%s", failover_member(&f->config, v->holder));
        a->certainty = certainty_of(f, v, a);
        a->has_emptied = cost_last_master_has_unlogged(f, v) && !f->change.starts_in_place;
        a->has_stranded = v->holder != f->config.self &&
                          (last->local_slots[0] ||
                           f->change.failover_slots > own_report(f, v)->facts.failover_slots);
        if (a->certainty == CERTAINTY_NONE)
                set_bound(f, v, a);
}

struct failover_account account_close(struct failover *f, const struct failover_view *v)
{
        struct failover_account a = { 0 };

        /* After a restart of failoverd there may be no account, but still a doubt about the data here. */
        if (failover_cause_changes_master(f->change.cause_code) &&
            (f->change.account.from[0] || !f->change.unflushed[0])) {
                a = f->change.account;
        } else if (f->change.cause_code != FAILOVER_CAUSE_FIRST) {
                words_print(a.from, sizeof(a.from), "%s",
                            failover_member(&f->config, f->config.self));
                a.departure = f->change.departure;
                a.certainty = takes_commits(f, v)
                                      ? unless(f->change.unflushed, CERTAINTY_SAME_NODE, &a)
                                      : CERTAINTY_NO_COMMITS;
        }
        f->change.account = (struct failover_account){ 0 };
        return a;
}
