/*
 * The role of this node for one service as a table of rules: what may happen in which state, what
 * is done about it, and what comes then. Who reads the table needs no C.
 */
#include <assert.h>
#include <stdarg.h>
#include <string.h>

#include "election/base/words.h"
#include "election/failover/failover-internal.h"

void set_deadline(struct failover *f, const struct failover_view *v, usec_t limit)
{
        f->deadline = instant_after(v->now, limit);
}

static void candidate(struct failover *f, const struct failover_view *v)
{
        if (f->candidacy.round != v->freed) {
                f->candidacy.round = v->freed;
                f->candidacy.since = v->now;
        }
}

/* Remembers for the history why there will be a change of master. */
__attribute__((format(printf, 3, 4))) static void set_cause(struct failover *f, enum failover_cause code,
                                                            const char *format, ...)
{
        va_list ap;

        f->change.cause_code = code;
        va_start(ap, format);
        words_vprint(f->change.cause, sizeof(f->change.cause), format, ap);
        va_end(ap);
}

/* The old master has reported its fault, if it had one, before it closed. */
static void set_cause_of_handover(struct failover *f, const struct failover_view *v)
{
        static const char *const faults[FAILOVER_CAUSES] = {
                [FAILOVER_CAUSE_CHECK] = "where a check was failing",
                [FAILOVER_CAUSE_UNHEALTHY] = "where the service was unhealthy",
                [FAILOVER_CAUSE_ADDRESS] = "which clients could not reach",
        };
        const char *last = failover_member(&f->config, v->holder);
        enum failover_cause yielded = v->reports[v->holder].yielded;

        if (failover_cause_is_fault(yielded))
                set_cause(f, yielded, CHANGE_HANDED_OVER_BY "%s, %s", last, faults[yielded]);
        else
                set_cause(f, FAILOVER_CAUSE_HANDOVER, CHANGE_HANDED_OVER_BY "%s", last);
}

static void campaign(struct failover *f, const struct failover_view *v)
{
        const char *last = failover_member(&f->config, v->holder);

        assert(failover_is_closed(f) && f->plan.step == 0); /* nothing serves before the grant */
        assert(!f->config.has_database || bootstrap_is_ready(f, v) || rank_is_eligible(&f->config, v, f->config.self));
        if (v->lease == FAILOVER_LEASE_UNUSED || v->holder == NODE_NOBODY)
                set_cause(f, FAILOVER_CAUSE_FIRST, "the first master");
        else if (bootstrap_is_ready(f, v))
                set_cause(f, FAILOVER_CAUSE_FIRST, "the operator replaced the database");
        else if (v->reserved_for == f->config.self)
                set_cause_of_handover(f, v);
        else if (v->expired)
                set_cause(f, FAILOVER_CAUSE_EXPIRED, CHANGE_LEASE_OF "%s expired", last);
        else
                set_cause(f, FAILOVER_CAUSE_RELEASED, "%s" CHANGE_RELEASED "%s", last,
                          v->reports[v->holder].yielded == FAILOVER_CAUSE_UNHEALTHY ? " after its database failed" : "");
        assert(v->lease == FAILOVER_LEASE_FREE || v->lease == FAILOVER_LEASE_UNUSED);
        assert(!v->deposed);
        f->change.began = v->freed_at.usec ? v->freed_at : v->now;
        f->change.starts_in_place = !bootstrap_is_ready(f, v) && cost_lets_resume(&f->config, v, f->config.self);
        if (f->change.cause_code != FAILOVER_CAUSE_FIRST)
                account_campaign(f, v);
        trial_campaign(f, v);
        sync_campaign(f, v);
        failover_add(f, FAILOVER_CAMPAIGN);
        set_deadline(f, v, f->config.ttl / 2);
}

/* A new agent finds a running server before it learns the server's role. */
static bool is_known_not_to_be_primary(const struct failover_report *r)
{
        if (r->database == FAILOVER_DATABASE_RUNNING || r->database == FAILOVER_DATABASE_STARTING)
                return r->role == FAILOVER_ROLE_STANDBY;
        return r->database != FAILOVER_DATABASE_UNKNOWN && r->role != FAILOVER_ROLE_PRIMARY;
}

static void promote(struct failover *f, const struct failover_view *v)
{
        const struct failover_report *own = own_report(f, v);

        assert(holds_lease(v)); /* L11 */
        /* Without a campaign, the process before this one had the lease: was it through with it? */
        f->change.is_resuming = !f->change.cause[0];
        /* Since the campaign, another node may have had the lease, and been promoted. */
        f->change.starts_in_place &= v->is_in_turn;
        if (f->change.is_resuming && (is_known_not_to_be_primary(own) || own->facts.crashed_at != 0))
                set_cause(f, FAILOVER_CAUSE_UNKNOWN, CHANGE_AFTER_RESTART);
        care_drop(f);
        f->stream.apart_since = INSTANT_NEVER;
        f->first = (struct failover_first){ 0 };
        f->stream.frozen_epoch = 0;
        f->change.leads = v->follows;
        if (f->change.began.usec == 0)
                f->change.began = v->now;
        fencing_promote(f, v);
}

static void end_following(struct failover *f, const struct failover_view *v)
{
        set_cause(f, FAILOVER_CAUSE_FIRST, "the operator promoted the standby cluster");
        promote(f, v);
}

/* Each order is answered once, though it stays in sight until its end is committed. */
void end_order(struct failover *f, const struct failover_order *order, enum outcome outcome, const char *format, ...)
{
        struct failover_effect *e = failover_add(f, FAILOVER_END_ORDER);
        char why[FAILOVER_REASON_SIZE];
        va_list ap;

        va_start(ap, format);
        words_vprint(why, sizeof(why), format, ap);
        va_end(ap);
        f->orders.answered = order->id;
        e->order = *order;
        e->ok = outcome == OUTCOME_DONE;
        failover_text(e, "%s%s%s", outcome_name(outcome), why[0] ? ": " : "", why);
}

static void rule(struct failover *f, const struct failover_view *v)
{
        assert(f->plan.is_done && !f->fencing.promotion.is_held_back);
        /* A master that was only taken up again is no change of master. */
        if (f->change.cause[0]) {
                struct failover_effect *e = failover_add(f, FAILOVER_HISTORY);

                e->took = v->now.usec - f->change.began.usec;
                e->ok = true;
                e->cause = f->change.cause_code;
                e->account = account_close(f, v);
                failover_text(e, "%s", f->change.cause);
                outage_change_is_complete(f);
        }
        f->change.cause[0] = '\0';
        f->change.is_resuming = false;
        trial_begin(f, v);
        arrival_begin(f, v);
        f->change.began = INSTANT_NEVER;
}

void set_stays(struct failover *f, const char *format, ...)
{
        va_list ap;

        va_start(ap, format);
        words_vprint(f->drain.stays, sizeof(f->drain.stays), format, ap);
        va_end(ap);
}

/* This master closes whatever becomes of the target. */
bool is_stopping(const struct failover *f, const struct failover_view *v)
{
        return !f->handover.is_ordered && v->drain == FAILOVER_DRAIN_STOP;
}

static void hand_over(struct failover *f, const struct failover_view *v)
{
        bool is_wanted = f->handover.is_ordered || v->drain != FAILOVER_DRAIN_NONE;

        assert(holds_lease(v) && f->handover.target != f->config.self);
        f->change.began = v->now;
        f->handover.closed = (struct failover_position){ 0 };
        planned_begin(f, v, is_wanted && f->handover.target != NODE_NOBODY ? CONDITION_SWITCHOVER : 0);
        plan_handover(f, v);
        if (is_stopping(f, v))
                f->deadline = v->drain_until;
        else
                set_deadline(f, v, health_is_good(f, v) ? FAILOVER_SWITCH_LIMIT : FAILOVER_STEP_LIMIT);
}

static void give_to_target(struct failover *f, const struct failover_view *v)
{
        assert(f->handover.target != NODE_NOBODY && f->handover.target != f->config.self);
        assert(failover_is_closed(f)); /* L7 */
        fencing_released(f);
        plan_drop(f);
        f->handover.is_reserved = true;
        handover_released(f, v);
        failover_add(f, FAILOVER_RELEASE)->peer = f->handover.target;
        set_deadline(f, v, FAILOVER_RELEASE_RETRY);
}

static void restart(struct failover *f, const struct failover_view *v)
{
        assert(holds_lease(v) && f->config.has_database);
        set_cause(f, FAILOVER_CAUSE_RESTART, "the database was restarted in place");
        f->change.began = v->now;
        plan_restart(f, v);
        set_deadline(f, v, FAILOVER_RECOVERY_LIMIT);
}

static void restart_by_force(struct failover *f, const struct failover_view *v)
{
        plan_forced_restart(f, v);
        set_deadline(f, v, FAILOVER_RECOVERY_LIMIT);
}

static void renew(struct failover *f, const struct failover_view *v)
{
        assert(holds_lease(v) && restart_is_ready(f));
        set_cause(f, FAILOVER_CAUSE_RESTART, "%s",
                  f->restart.is_for_programs ? "the database was restarted in place" : "the operator restarted the database");
        f->change.began = v->now;
        restart_close(f, v);
        set_deadline(f, v, FAILOVER_RECOVERY_LIMIT);
}

static void undo_handover(struct failover *f, const struct failover_view *v)
{
        handover_end_in_vain(f, OUTCOME_UNDONE, f->why);
        set_cause(f, FAILOVER_CAUSE_UNDONE, "a switchover was undone");
        f->change.began = v->now;
        plan_undo(f, v);
        set_deadline(f, v, FAILOVER_RECOVERY_LIMIT);
}

static void stay(struct failover *f, const struct failover_view *v)
{
        (void)v;
        assert(f->state == FAILOVER_SWITCHING);
        plan_drop(f);
        handover_end_in_vain(f, OUTCOME_UNDONE, f->why);
}

/*
 * As long as the lease lives there is time for a clean stop, even when the demotion begins at its
 * deadline: the hands make it a hard one before the lease ends.
 */
static void demote(struct failover *f, const struct failover_view *v)
{
        bool in_a_hurry = v->lease != FAILOVER_LEASE_OURS;
        enum failover_mode mode = in_a_hurry ? FAILOVER_MODE_IMMEDIATE : FAILOVER_MODE_FAST;

        /* No shutdown comes to its end there. */
        if (own_report(f, v)->disk == FAILOVER_DISK_HANGS)
                mode = FAILOVER_MODE_KILL;
        f->handover.is_reserved = false;
        if (f->state == FAILOVER_SWITCHING)
                handover_end_in_vain(f, OUTCOME_FAILED, f->why);
        plan_demotion(f, v, mode);
        set_deadline(f, v, FAILOVER_STEP_LIMIT);
}

static void close_by_force(struct failover *f, const struct failover_view *v)
{
        f->handover.is_reserved = false;
        plan_demotion(f, v, FAILOVER_MODE_KILL);
        set_deadline(f, v, FAILOVER_STEP_LIMIT);
}

static void release(struct failover *f, const struct failover_view *v)
{
        if (v->is_of_other_boot && f->state != FAILOVER_RELEASING)
                failover_text(failover_add(f, FAILOVER_NOTE),
                              "the lease is left to expire: it is from another boot, which may still be running");
        fencing_released(f);
        plan_drop(f);
        failover_add(f, FAILOVER_RELEASE)->peer = f->handover.is_reserved ? f->handover.target : NODE_NOBODY;
        set_deadline(f, v, FAILOVER_RELEASE_RETRY);
}

static void rest(struct failover *f, const struct failover_view *v)
{
        assert(failover_is_closed(f)); /* L7 */
        plan_drop(f);
        f->handover.is_reserved = false;
        f->change.began = INSTANT_NEVER;
        f->repair.next_at = v->now;
}

static void retry_later(struct failover *f, const struct failover_view *v)
{
        plan_drop(f);
        set_deadline(f, v, FAILOVER_FENCE_RETRY);
}

/* clang-format off */
static const struct master_rule rules[] = {
        { FAILOVER_STANDBY,     MASTER_LEASE_FREE,     candidate,      FAILOVER_CANDIDATE,   "the lease is free" },
        { FAILOVER_STANDBY,     MASTER_CHOSEN,         campaign,       FAILOVER_CAMPAIGNING, "the operator has chosen this node as the first master" },
        { FAILOVER_STANDBY,     MASTER_LEASE_OURS,     promote,        FAILOVER_PROMOTING,   "this node has the lease" },
        { FAILOVER_STANDBY,     MASTER_LEASE_EARLIER,  demote,         FAILOVER_DEMOTING,    "the lease names this node, but this process does not hold it" },
        { FAILOVER_STANDBY,     MASTER_UNVERIFIED,     demote,         FAILOVER_DEMOTING,    "this node was the last master: verifying its release" },

        { FAILOVER_CANDIDATE,   MASTER_CHOSEN,         campaign,       FAILOVER_CAMPAIGNING, "the best candidate for a free lease" },
        { FAILOVER_CANDIDATE,   MASTER_LEASE_THEIRS,   rest,           FAILOVER_STANDBY,     "another node took the lease" },
        { FAILOVER_CANDIDATE,   MASTER_LEASE_OURS,     promote,        FAILOVER_PROMOTING,   "this node has the lease" },
        { FAILOVER_CANDIDATE,   MASTER_LEASE_EARLIER,  demote,         FAILOVER_DEMOTING,    "the lease was granted too late to be used" },
        { FAILOVER_CANDIDATE,   MASTER_UNVERIFIED,     demote,         FAILOVER_DEMOTING,    "this node was the last master: verifying its release" },
        { FAILOVER_CANDIDATE,   MASTER_TIMED_OUT,      rest,           FAILOVER_STANDBY,     "this node may not take the lease now" },

        { FAILOVER_CAMPAIGNING, MASTER_LEASE_OURS,     promote,        FAILOVER_PROMOTING,   "the lease was granted" },
        { FAILOVER_CAMPAIGNING, MASTER_LEASE_THEIRS,   rest,           FAILOVER_STANDBY,     "another node got the lease first" },
        { FAILOVER_CAMPAIGNING, MASTER_LEASE_EARLIER,  demote,         FAILOVER_DEMOTING,    "the lease was granted too late to be used" },
        { FAILOVER_CAMPAIGNING, MASTER_TIMED_OUT,      rest,           FAILOVER_STANDBY,     "the lease has not been granted yet" },

        { FAILOVER_PROMOTING,   MASTER_STEPS_DONE,     rule,           FAILOVER_MASTER,      "the promotion is complete" },
        { FAILOVER_PROMOTING,   MASTER_STEPS_FAILED,   demote,         FAILOVER_DEMOTING,    "the promotion failed" },
        { FAILOVER_PROMOTING,   MASTER_DATABASE_LOST,  demote,         FAILOVER_DEMOTING,    "the database failed and another node can take over" },
        { FAILOVER_PROMOTING,   MASTER_RECOVERY_LONG,  close_by_force, FAILOVER_DEMOTING,    "the database is not back yet, and another node can take over" },

        { FAILOVER_MASTER,      MASTER_PROMOTED,       end_following,  FAILOVER_PROMOTING,   "the operator has promoted the standby cluster" },
        { FAILOVER_MASTER,      MASTER_ORDERED,        hand_over,      FAILOVER_SWITCHING,   "the operator has requested a switchover" },
        { FAILOVER_MASTER,      MASTER_DRAINED,        hand_over,      FAILOVER_SWITCHING,   "this node is being drained, and another node can take over" },
        { FAILOVER_MASTER,      MASTER_STOPPED,        hand_over,      FAILOVER_SWITCHING,   "failoverd is stopping here, and no other node can take over" },
        { FAILOVER_MASTER,      MASTER_RESTART_ORDERED, renew,         FAILOVER_RESTARTING,  "the operator has requested a restart of the database" },
        { FAILOVER_MASTER,      MASTER_RESTART_DUE,    renew,          FAILOVER_RESTARTING,  "the database's binaries were upgraded, and it stays the master" },
        { FAILOVER_MASTER,      MASTER_OUTDATED,       hand_over,      FAILOVER_SWITCHING,   "the database's binaries were upgraded, and another node can take over" },
        { FAILOVER_MASTER,      MASTER_OUTRANKED,      hand_over,      FAILOVER_SWITCHING,   "failing back to a node with a higher priority" },
        { FAILOVER_MASTER,      MASTER_UNADDRESSED,    hand_over,      FAILOVER_SWITCHING,   "clients cannot reach this node, and another node can take over" },
        { FAILOVER_MASTER,      MASTER_UNHEALTHY,      hand_over,      FAILOVER_SWITCHING,   "the service is unhealthy here, and another node can take over" },
        { FAILOVER_MASTER,      MASTER_DATABASE_LOST,  demote,         FAILOVER_DEMOTING,    "the database failed and another node can take over" },
        { FAILOVER_MASTER,      MASTER_NOT_PRIMARY,    demote,         FAILOVER_DEMOTING,    "this node no longer has a primary" },
        { FAILOVER_MASTER,      MASTER_RECOVERY_LONG,  close_by_force, FAILOVER_DEMOTING,    "the database is not back yet, and another node can take over" },
        { FAILOVER_MASTER,      MASTER_DATABASE_RESTARTABLE, restart,  FAILOVER_RESTARTING,  "the database failed and is being restarted here" },
        { FAILOVER_MASTER,      MASTER_DATABASE_READ_ONLY, restart,    FAILOVER_RESTARTING,  "the database has restarted and accepts no writes: making it writable" },

        { FAILOVER_RESTARTING,  MASTER_STEPS_DONE,     rule,           FAILOVER_MASTER,      "the database is running again" },
        { FAILOVER_RESTARTING,  MASTER_DATABASE_LOST,  demote,         FAILOVER_DEMOTING,    "the database failed and another node can take over" },
        { FAILOVER_RESTARTING,  MASTER_DATABASE_RESTARTABLE, restart_by_force, FAILOVER_RESTARTING, "trying again, because no other node can take the lease" },
        { FAILOVER_RESTARTING,  MASTER_RECOVERY_LONG,  close_by_force, FAILOVER_DEMOTING,    "the database is not back yet, and another node can take over" },
        { FAILOVER_RESTARTING,  MASTER_STEPS_FAILED,   demote,         FAILOVER_DEMOTING,    "the database could not be restarted" },
        { FAILOVER_RESTARTING,  MASTER_TIMED_OUT,      demote,         FAILOVER_DEMOTING,    "the database did not start in time" },

        { FAILOVER_SWITCHING,   MASTER_TARGET_READY,   give_to_target, FAILOVER_RELEASING,   "shut down" },
        { FAILOVER_SWITCHING,   MASTER_STEPS_DONE,     release,        FAILOVER_RELEASING,   "shut down cleanly, ready for the next master" },
        { FAILOVER_SWITCHING,   MASTER_TARGET_LOST,    stay,           FAILOVER_MASTER,      TARGET_LOST },
        { FAILOVER_SWITCHING,   MASTER_REFUSED,        stay,           FAILOVER_MASTER,      AGENT_REFUSES },
        { FAILOVER_SWITCHING,   MASTER_VETOED,         stay,           FAILOVER_MASTER,      "before_demote failed, and nothing was shut down" },
        { FAILOVER_SWITCHING,   MASTER_HOOK_LATE,       stay,          FAILOVER_MASTER,      "before_demote took too long, and nothing was shut down" },
        { FAILOVER_SWITCHING,   MASTER_CALLED_OFF,     stay,           FAILOVER_MASTER,      "called off during before_demote" },
        { FAILOVER_SWITCHING,   MASTER_STEPS_FAILED,   demote,         FAILOVER_DEMOTING,    "the switchover failed during the shutdown" },
        { FAILOVER_SWITCHING,   MASTER_TIMED_OUT,      undo_handover,  FAILOVER_RESTARTING,  "the target did not receive all data in time" },
        { FAILOVER_SWITCHING,   MASTER_CLOSE_INCOMPLETE, undo_handover,  FAILOVER_RESTARTING,  "the database did not complete its shutdown" },

        /* A lost lease is obeyed in every state that could be serving writes. */
        { FAILOVER_PROMOTING,   MASTER_LEASE_ENDED,    demote,         FAILOVER_DEMOTING,    "lost the lease during the promotion" },
        { FAILOVER_MASTER,      MASTER_LEASE_ENDED,    demote,         FAILOVER_DEMOTING,    "lost the lease" },
        { FAILOVER_SWITCHING,   MASTER_LEASE_ENDED,    demote,         FAILOVER_DEMOTING,    "lost the lease during the switchover" },
        { FAILOVER_RESTARTING,  MASTER_LEASE_ENDED,    demote,         FAILOVER_DEMOTING,    "lost the lease during the restart" },

        /* A major upgrade is a long restart; see upgrade-master.c. */
        { FAILOVER_MASTER,      MASTER_UPGRADE_READY,  upgrade_pause,  FAILOVER_RESTARTING,  "the database is stopped for a major upgrade" },
        { FAILOVER_STANDBY,     MASTER_UPGRADE_FOUND,  upgrade_resume, FAILOVER_RESTARTING,  "this node has the lease, and has an upgrade to end" },

        /* A master that is only late waits for its lease, and serves nobody meanwhile. */
        { FAILOVER_MASTER,      MASTER_LEASE_LATE,     suspension_begin, FAILOVER_SUSPENDED, "cannot renew the lease: clients have to wait" },
        { FAILOVER_SUSPENDED,   MASTER_LEASE_OURS,     suspension_resume, FAILOVER_MASTER,   "has the lease again, and no other node has had it" },
        { FAILOVER_SUSPENDED,   MASTER_LEASE_ENDED,    demote,         FAILOVER_DEMOTING,    "lost the lease" },
        { FAILOVER_SUSPENDED,   MASTER_TIMED_OUT,      demote,         FAILOVER_DEMOTING,    "lost the lease: suspend_timeout is over" },
        { FAILOVER_SUSPENDED,   MASTER_NOT_PRIMARY,    demote,         FAILOVER_DEMOTING,    "this node no longer has a primary" },
        { FAILOVER_SUSPENDED,   MASTER_CLOSED,         release,        FAILOVER_RELEASING,   "the executor has released the service" },
        { FAILOVER_SUSPENDED,   MASTER_UNPROVED,       retry_later,    FAILOVER_FENCED,      "cannot verify that writes have stopped" },

        /* The hands know best: what they closed is closed. */
        { FAILOVER_PROMOTING,   MASTER_CLOSED,         release,        FAILOVER_RELEASING,   "the executor has released the service" },
        { FAILOVER_MASTER,      MASTER_CLOSED,         release,        FAILOVER_RELEASING,   "the executor has released the service" },
        { FAILOVER_SWITCHING,   MASTER_CLOSED,         release,        FAILOVER_RELEASING,   "the executor has released the service" },
        { FAILOVER_RESTARTING,  MASTER_CLOSED,         release,        FAILOVER_RELEASING,   "the executor has released the service" },
        { FAILOVER_DEMOTING,    MASTER_CLOSED,         release,        FAILOVER_RELEASING,   "the executor has released the service" },
        { FAILOVER_FENCED,      MASTER_CLOSED,         release,        FAILOVER_RELEASING,   "the executor has released the service after a delay" },
        { FAILOVER_PROMOTING,   MASTER_UNPROVED,       retry_later,    FAILOVER_FENCED,      "cannot verify that writes have stopped" },
        { FAILOVER_MASTER,      MASTER_UNPROVED,       retry_later,    FAILOVER_FENCED,      "cannot verify that writes have stopped" },
        { FAILOVER_SWITCHING,   MASTER_UNPROVED,       retry_later,    FAILOVER_FENCED,      "cannot verify that writes have stopped" },
        { FAILOVER_RESTARTING,  MASTER_UNPROVED,       retry_later,    FAILOVER_FENCED,      "cannot verify that writes have stopped" },
        { FAILOVER_DEMOTING,    MASTER_UNPROVED,       retry_later,    FAILOVER_FENCED,      "cannot verify that writes have stopped" },

        { FAILOVER_DEMOTING,    MASTER_STEPS_DONE,     release,        FAILOVER_RELEASING,   "the service is shut down" },
        { FAILOVER_DEMOTING,    MASTER_STEPS_FAILED,   retry_later,    FAILOVER_FENCED,      "cannot verify that writes have stopped" },
        { FAILOVER_DEMOTING,    MASTER_TIMED_OUT,      retry_later,    FAILOVER_FENCED,      "cannot verify that writes have stopped" },
        { FAILOVER_FENCED,      MASTER_TIMED_OUT,      close_by_force, FAILOVER_DEMOTING,    "retrying the shutdown" },

        { FAILOVER_RELEASING,   MASTER_LEASE_FREE,     rest,           FAILOVER_STANDBY,     "the lease is released" },
        { FAILOVER_RELEASING,   MASTER_LEASE_THEIRS,   rest,           FAILOVER_STANDBY,     "another node has the lease" },
        { FAILOVER_RELEASING,   MASTER_TIMED_OUT,      release,        FAILOVER_RELEASING,   "retrying the release of the lease" },
};
/* clang-format on */

const struct master_rule *master_rule_at(size_t i)
{
        return i < sizeof(rules) / sizeof(rules[0]) ? &rules[i] : NULL;
}

const struct master_rule *master_rule_for(enum failover_state state, enum master_event event)
{
        for (size_t i = 0; i < sizeof(rules) / sizeof(rules[0]); i++) {
                if (rules[i].state == state && rules[i].event == event)
                        return &rules[i];
        }
        return NULL;
}

/* The one place that changes the state. */
static void move(struct failover *f, const struct failover_view *v, const struct master_rule *rule,
                 const char *detail)
{
        struct failover_effect moved = { .type = FAILOVER_MOVED,
                                         .history_kind = rule->event == MASTER_OUTRANKED ? "failback" : NULL,
                                         .from = f->state,
                                         .to = rule->next };

        assert(rule->state == f->state);
        failover_text(&moved, "%s%s%s", rule->text, detail[0] ? ": " : "", detail);
        memcpy(f->why, moved.text, sizeof(f->why));
        f->deadline = INSTANT_FOREVER;
        if (rule->next == f->state) { /* once more the same is no news */
                rule->action(f, v);
                return;
        }
        outage_moved(f, v);
        *failover_add(f, FAILOVER_MOVED) = moved;
        if (f->state == FAILOVER_SUSPENDED)
                suspension_ended(f, v, &moved);
        preparation_moved(f, &moved);
        if (rule->action != renew)
                restart_moved(f, &moved);
        upgrade_moved(f, v, rule->event);
        if (rule->action)
                rule->action(f, v);
        account_moved(f, v, rule, detail);
        f->state = rule->next;
        f->since = v->now;
        if (f->state == FAILOVER_MASTER || f->state == FAILOVER_PROMOTING)
                f->change.yielded = FAILOVER_CAUSE_NONE;
        if (rule->event == MASTER_DATABASE_LOST || rule->event == MASTER_RECOVERY_LONG)
                f->change.yielded = FAILOVER_CAUSE_UNHEALTHY;
        failover_add(f, FAILOVER_REPORT);
}

/* After these the master cannot go back, and a successor needs the store. */
static bool gives_way(enum master_event event)
{
        return event == MASTER_DATABASE_LOST || event == MASTER_RECOVERY_LONG || event == MASTER_TARGET_READY;
}

/* Applies the rule for @event if the state has one. */
bool happen(struct failover *f, const struct failover_view *v, enum master_event event, const char *detail)
{
        const struct master_rule *rule = master_rule_for(f->state, event);

        if (!rule)
                return false;
        if (gives_way(event) && v->is_store_doubted) {
                failover_add(f, FAILOVER_TEST_STORE);
                return false;
        }
        move(f, v, rule, detail);
        return true;
}

bool is_acting(const struct failover *f)
{
        return f->state == FAILOVER_PROMOTING || f->state == FAILOVER_MASTER ||
               f->state == FAILOVER_SWITCHING || f->state == FAILOVER_RESTARTING;
}
