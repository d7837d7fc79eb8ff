/*
 * Only the old master knows why it left, and only the new one knows what it took over with. So the
 * first reports its departure, and the second makes the account when it asks for the lease: later,
 * its own promotion has changed the positions and the record of synchronous replication.
 */
#include "election/failover/account.h"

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
                [MASTER_RESTART_ORDERED]      = TRIGGER_RESTART,
                [MASTER_STOPPED]              = TRIGGER_STOP,
                [MASTER_OUTDATED]             = TRIGGER_UPGRADE,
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

        if (event == MASTER_ORDERED)
                return order_forces(v, f->handover.target) ? TRIGGER_FAILOVER : TRIGGER_SWITCHOVER;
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
                detail = d->crashed ? "it crashed, and was slow to recover"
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

/* The promise does not cover commits that a setting exempts from it. */
static bool has_all_by_promise(const struct failover *f, const struct failover_view *v)
{
        char why_not[FAILOVER_REASON_SIZE];

        return holder_is_member(f, v) && sync_exists(&v->sync) && v->sync.copies > 0 &&
               !v->reports[v->holder].escape[0] && !own_report(f, v)->escape[0] &&
               quorum_admits(&f->config, v, f->config.self, why_not);
}

static enum failover_certainty certainty_of(const struct failover *f, const struct failover_view *v,
                                            enum failover_trigger trigger)
{
        if (!takes_commits(f, v))
                return CERTAINTY_NO_COMMITS;
        if (v->reserved_for == f->config.self && trigger != TRIGGER_FAILOVER)
                return CERTAINTY_HANDOVER;
        if (v->holder == f->config.self && !rank_is_behind_record(v, f->config.self))
                return CERTAINTY_SAME_NODE;
        return has_all_by_promise(f, v) ? CERTAINTY_SYNC : CERTAINTY_NONE;
}

static void set_bound(const struct failover *f, const struct failover_view *v,
                      struct failover_account *a)
{
        const struct failover_position *own = &own_report(f, v)->position;
        const struct failover_report *last = &v->reports[v->holder];
        uint64_t reported = position_missing(own, &last->position);
        uint64_t recorded = v->has_recorded ? position_missing(own, &v->recorded) : 0;

        a->behind = reported > recorded ? reported : recorded;
        a->counts_transactions = position_counts_transactions(own);
        if (holder_is_member(f, v) && last->known && f->outage.served_at.usec != INSTANT_NEVER.usec)
                a->unseen = instant_until(v->freed_at,
                                          instant_earlier(last->heard, f->outage.served_at)) +
                            POSITION_LOOKS * f->config.options.health_interval;
}

void account_campaign(struct failover *f, const struct failover_view *v)
{
        struct failover_account *a = &f->change.account;

        /* Our own promotion has failed, so this is still the change from the master before. */
        if (a->from[0] && v->holder == f->config.self)
                return;
        *a = (struct failover_account){ .departure = departure_of_holder(f, v) };
        words_print(a->from, sizeof(a->from), "%s", failover_member(&f->config, v->holder));
        a->certainty = certainty_of(f, v, a->departure.trigger);
        if (a->certainty == CERTAINTY_NONE)
                set_bound(f, v, a);
}

struct failover_account account_close(struct failover *f, const struct failover_view *v)
{
        struct failover_account a = { 0 };

        if (failover_cause_changes_master(f->change.cause_code)) {
                a = f->change.account;
        } else if (f->change.cause_code != FAILOVER_CAUSE_FIRST) {
                words_print(a.from, sizeof(a.from), "%s",
                            failover_member(&f->config, f->config.self));
                a.departure = f->change.departure;
                a.certainty = takes_commits(f, v) ? CERTAINTY_SAME_NODE : CERTAINTY_NO_COMMITS;
        }
        f->change.account = (struct failover_account){ 0 };
        return a;
}
