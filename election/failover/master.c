/*
 * The role of this node for one service as a table of rules: what may happen in which state, what
 * is done about it, and what comes then. Who reads the table needs no C.
 */
#include <assert.h>
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "election/base/memory.h"
#include "election/base/outcome.h"
#include "election/base/words.h"
#include "election/failover/failover-internal.h"
#include "election/failover/observed.h"
#include "election/failover/master.h"

static void set_deadline(struct failover *f, const struct failover_view *v, usec_t limit)
{
        f->deadline = instant_after(v->now, limit);
}

static void candidate(struct failover *f, const struct failover_view *v)
{
        if (f->waited_round != v->freed) {
                f->waited_round = v->freed;
                f->waited_since = v->now;
        }
}

/* Remembers for the history why there will be a change of master. */
__attribute__((format(printf, 3, 4))) static void set_cause(struct failover *f, enum failover_cause code,
                                                            const char *format, ...)
{
        va_list ap;

        f->cause_code = code;
        va_start(ap, format);
        words_vprint(f->cause, sizeof(f->cause), format, ap);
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

        if (v->lease == FAILOVER_LEASE_UNUSED || v->holder == NODE_NOBODY)
                set_cause(f, FAILOVER_CAUSE_FIRST, "the first master");
        else if (v->reserved_for == f->config.self)
                set_cause_of_handover(f, v);
        else if (v->expired)
                set_cause(f, FAILOVER_CAUSE_EXPIRED, CHANGE_LEASE_OF "%s expired", last);
        else
                set_cause(f, FAILOVER_CAUSE_RELEASED, "%s" CHANGE_RELEASED "%s", last,
                          v->reports[v->holder].yielded == FAILOVER_CAUSE_UNHEALTHY ? " after its database failed" : "");
        f->began = v->freed_at.usec ? v->freed_at : v->now;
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

        /* Without a campaign, the process before this one had the lease: was it through with it? */
        if (!f->cause[0] && is_known_not_to_be_primary(own))
                set_cause(f, FAILOVER_CAUSE_UNKNOWN, CHANGE_AFTER_RESTART);
        care_drop(f);
        f->apart_since = INSTANT_NEVER;
        f->bootstrapped = false;
        f->frozen_epoch = 0;
        if (f->began.usec == 0)
                f->began = v->now;
        plan_promotion(f, v);
}

/* Each order is answered once, though it stays in sight until its end is committed. */
__attribute__((format(printf, 4, 5))) static void end_order(struct failover *f,
                                                            const struct failover_view *v,
                                                            enum outcome outcome,
                                                            const char *format, ...)
{
        struct failover_effect *e = failover_add(f, FAILOVER_END_ORDER);
        char why[FAILOVER_REASON_SIZE];
        va_list ap;

        va_start(ap, format);
        words_vprint(why, sizeof(why), format, ap);
        va_end(ap);
        f->order_answered = v->order.id;
        e->ok = outcome == OUTCOME_DONE;
        failover_text(e, "%s%s%s", outcome_name(outcome), why[0] ? ": " : "", why);
}

/* The order for the mastership before this one; others may have been faster than its target. */
static void end_earlier_order(struct failover *f, const struct failover_view *v)
{
        const char *self = failover_member(&f->config, f->config.self);
        const struct failover_order *order = &v->order;

        if (order->type == FAILOVER_ORDER_NONE || order->epoch >= v->epoch)
                return;
        if (order->epoch == f->handed_epoch && order->type == FAILOVER_ORDER_SWITCHOVER)
                end_order(f, v, OUTCOME_UNDONE,
                          "the target did not take over, and %s is the master again", self);
        else if (order->target == NODE_NOBODY || order->target == f->config.self)
                end_order(f, v, OUTCOME_DONE, "%s", "");
        else
                end_order(f, v, OUTCOME_OVERTAKEN, "%s has become the master", self);
}

static void rule(struct failover *f, const struct failover_view *v)
{
        /* A master that was only taken up again is no change of master. */
        if (f->cause[0]) {
                struct failover_effect *e = failover_add(f, FAILOVER_HISTORY);

                e->took = v->now.usec - f->began.usec;
                e->ok = true;
                e->cause = f->cause_code;
                failover_text(e, "%s", f->cause);
        }
        f->cause[0] = '\0';
        end_earlier_order(f, v);
        f->began = INSTANT_NEVER;
}

__attribute__((format(printf, 2, 3))) static void set_stays(struct failover *f, const char *format,
                                                            ...)
{
        va_list ap;

        va_start(ap, format);
        words_vprint(f->stays, sizeof(f->stays), format, ap);
        va_end(ap);
}

/* Whoever wanted the hand-over is told that it came to nothing. */
static void end_in_vain(struct failover *f, const struct failover_view *v, enum outcome outcome)
{
        if (f->is_ordered)
                end_order(f, v, outcome, "%s", f->why);
        else
                set_stays(f, "%s: %s", outcome_name(outcome), f->why);
}

/* This master closes whatever becomes of the target. */
static bool is_stopping(const struct failover *f, const struct failover_view *v)
{
        return !f->is_ordered && v->drain == FAILOVER_DRAIN_STOP;
}

/* The checkpoint comes first, while clients are still served: a stop leaves half of its time for the rest. */
static void hand_over(struct failover *f, const struct failover_view *v)
{
        f->began = v->now;
        f->closed = (struct failover_position){ 0 };
        planned_begin(f, v, f->is_ordered ? CONDITION_SWITCHOVER : 0);
        plan_handover(f, v);
        set_deadline(f, v, FAILOVER_STEP_LIMIT);
        if (is_stopping(f, v))
                f->deadline = instant_earlier(
                        f->deadline,
                        instant_after(v->now, instant_until(v->drain_until, v->now) / 2));
}

static void give_to_target(struct failover *f, const struct failover_view *v)
{
        plan_drop(f);
        f->release_reserved = true;
        f->handed_epoch = v->epoch;
        failover_add(f, FAILOVER_RELEASE)->peer = f->target;
        set_deadline(f, v, FAILOVER_RELEASE_RETRY);
}

static void restart(struct failover *f, const struct failover_view *v)
{
        set_cause(f, FAILOVER_CAUSE_RESTART, "the database was restarted in place");
        f->began = v->now;
        plan_restart(f, v);
        set_deadline(f, v, FAILOVER_RECOVERY_LIMIT);
}

static void renew(struct failover *f, const struct failover_view *v)
{
        set_cause(f, FAILOVER_CAUSE_RESTART, "the operator restarted the database");
        f->began = v->now;
        restart_close(f, v);
        set_deadline(f, v, FAILOVER_RECOVERY_LIMIT);
}

static void undo_handover(struct failover *f, const struct failover_view *v)
{
        end_in_vain(f, v, OUTCOME_UNDONE);
        set_cause(f, FAILOVER_CAUSE_UNDONE, "a switchover was undone");
        f->began = v->now;
        plan_undo(f, v);
        set_deadline(f, v, FAILOVER_RECOVERY_LIMIT);
}

static void stay(struct failover *f, const struct failover_view *v)
{
        plan_drop(f);
        end_in_vain(f, v, OUTCOME_UNDONE);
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
        f->release_reserved = false;
        if (f->state == FAILOVER_SWITCHING)
                end_in_vain(f, v, OUTCOME_FAILED);
        plan_demotion(f, v, mode);
        set_deadline(f, v, FAILOVER_STEP_LIMIT);
}

static void close_by_force(struct failover *f, const struct failover_view *v)
{
        f->release_reserved = false;
        plan_demotion(f, v, FAILOVER_MODE_KILL);
        set_deadline(f, v, FAILOVER_STEP_LIMIT);
}

static void release(struct failover *f, const struct failover_view *v)
{
        plan_drop(f);
        failover_add(f, FAILOVER_RELEASE)->peer = f->release_reserved ? f->target : NODE_NOBODY;
        set_deadline(f, v, FAILOVER_RELEASE_RETRY);
}

static void rest(struct failover *f, const struct failover_view *v)
{
        plan_drop(f);
        f->release_reserved = false;
        f->began = INSTANT_NEVER;
        f->care_again = v->now;
}

static void fence(struct failover *f, const struct failover_view *v)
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

        { FAILOVER_CANDIDATE,   MASTER_CHOSEN,         campaign,       FAILOVER_CAMPAIGNING, "the best candidate for a free lease" },
        { FAILOVER_CANDIDATE,   MASTER_LEASE_THEIRS,   rest,           FAILOVER_STANDBY,     "another node took the lease" },
        { FAILOVER_CANDIDATE,   MASTER_LEASE_OURS,     promote,        FAILOVER_PROMOTING,   "this node has the lease" },
        { FAILOVER_CANDIDATE,   MASTER_LEASE_EARLIER,  demote,         FAILOVER_DEMOTING,    "the lease was granted too late to be used" },
        { FAILOVER_CANDIDATE,   MASTER_TIMED_OUT,      rest,           FAILOVER_STANDBY,     "this node may not take the lease now" },

        { FAILOVER_CAMPAIGNING, MASTER_LEASE_OURS,     promote,        FAILOVER_PROMOTING,   "the lease was granted" },
        { FAILOVER_CAMPAIGNING, MASTER_LEASE_THEIRS,   rest,           FAILOVER_STANDBY,     "another node got the lease first" },
        { FAILOVER_CAMPAIGNING, MASTER_LEASE_EARLIER,  demote,         FAILOVER_DEMOTING,    "the lease was granted too late to be used" },
        { FAILOVER_CAMPAIGNING, MASTER_TIMED_OUT,      rest,           FAILOVER_STANDBY,     "no answer to the request for the lease" },

        { FAILOVER_PROMOTING,   MASTER_STEPS_DONE,     rule,           FAILOVER_MASTER,      "the promotion is complete" },
        { FAILOVER_PROMOTING,   MASTER_STEPS_FAILED,   demote,         FAILOVER_DEMOTING,    "the promotion failed" },

        { FAILOVER_MASTER,      MASTER_ORDERED,        hand_over,      FAILOVER_SWITCHING,   "the operator has requested a switchover" },
        { FAILOVER_MASTER,      MASTER_DRAINED,        hand_over,      FAILOVER_SWITCHING,   "this node is being drained, and another node can take over" },
        { FAILOVER_MASTER,      MASTER_STOPPED,        hand_over,      FAILOVER_SWITCHING,   "failoverd is stopping here, and no other node can take over" },
        { FAILOVER_MASTER,      MASTER_RESTART_ORDERED, renew,         FAILOVER_RESTARTING,  "the operator has requested a restart of the database" },
        { FAILOVER_MASTER,      MASTER_OUTDATED,       hand_over,      FAILOVER_SWITCHING,   "the database's binaries were upgraded, and another node can take over" },
        { FAILOVER_MASTER,      MASTER_UNADDRESSED,    hand_over,      FAILOVER_SWITCHING,   "clients cannot reach this node, and another node can take over" },
        { FAILOVER_MASTER,      MASTER_UNHEALTHY,      hand_over,      FAILOVER_SWITCHING,   "the service is unhealthy here, and another node can take over" },
        { FAILOVER_MASTER,      MASTER_DATABASE_LOST,  demote,         FAILOVER_DEMOTING,    "the database failed and another node can take over" },
        { FAILOVER_MASTER,      MASTER_NOT_PRIMARY,    demote,         FAILOVER_DEMOTING,    "this node no longer has a primary" },
        { FAILOVER_MASTER,      MASTER_RECOVERY_LONG,  close_by_force, FAILOVER_DEMOTING,    "the database is slow to recover, and another node can take over" },
        { FAILOVER_MASTER,      MASTER_DATABASE_RESTARTABLE, restart,  FAILOVER_RESTARTING,  "the database failed and is being restarted here" },
        { FAILOVER_MASTER,      MASTER_DATABASE_READ_ONLY, restart,    FAILOVER_RESTARTING,  "the database was started outside failoverd and accepts no writes: making it writable" },

        { FAILOVER_RESTARTING,  MASTER_STEPS_DONE,     rule,           FAILOVER_MASTER,      "the database is running again" },
        { FAILOVER_RESTARTING,  MASTER_RECOVERY_LONG,  close_by_force, FAILOVER_DEMOTING,    "the database is slow to recover, and another node can take over" },
        { FAILOVER_RESTARTING,  MASTER_STEPS_FAILED,   demote,         FAILOVER_DEMOTING,    "the database could not be restarted" },
        { FAILOVER_RESTARTING,  MASTER_TIMED_OUT,      demote,         FAILOVER_DEMOTING,    "the database did not start in time" },

        { FAILOVER_SWITCHING,   MASTER_TARGET_READY,   give_to_target, FAILOVER_RELEASING,   "shut down, and the target has all data" },
        { FAILOVER_SWITCHING,   MASTER_STEPS_DONE,     release,        FAILOVER_RELEASING,   "shut down cleanly, ready for the next master" },
        { FAILOVER_SWITCHING,   MASTER_TARGET_LOST,    stay,           FAILOVER_MASTER,      "the target failed before anything was shut down" },
        { FAILOVER_SWITCHING,   MASTER_VETOED,         stay,           FAILOVER_MASTER,      "before_demote failed, and nothing was shut down" },
        { FAILOVER_SWITCHING,   MASTER_CHECKPOINT_LATE, stay,          FAILOVER_MASTER,      "the checkpoint took too long, and nothing was shut down" },
        { FAILOVER_SWITCHING,   MASTER_STEPS_FAILED,   demote,         FAILOVER_DEMOTING,    "the switchover failed during the shutdown" },
        { FAILOVER_SWITCHING,   MASTER_TIMED_OUT,      undo_handover,  FAILOVER_RESTARTING,  "the target did not receive all data in time" },
        { FAILOVER_SWITCHING,   MASTER_CLOSE_LATE,     undo_handover,  FAILOVER_RESTARTING,  "the database did not shut down in time" },

        /* A lost lease is obeyed in every state that could be serving writes. */
        { FAILOVER_PROMOTING,   MASTER_LEASE_ENDED,    demote,         FAILOVER_DEMOTING,    "lost the lease during the promotion" },
        { FAILOVER_MASTER,      MASTER_LEASE_ENDED,    demote,         FAILOVER_DEMOTING,    "lost the lease" },
        { FAILOVER_SWITCHING,   MASTER_LEASE_ENDED,    demote,         FAILOVER_DEMOTING,    "lost the lease during the switchover" },
        { FAILOVER_RESTARTING,  MASTER_LEASE_ENDED,    demote,         FAILOVER_DEMOTING,    "lost the lease during the restart" },

        /* The hands know best: what they closed is closed. */
        { FAILOVER_PROMOTING,   MASTER_CLOSED,         release,        FAILOVER_RELEASING,   "the executor has released the service" },
        { FAILOVER_MASTER,      MASTER_CLOSED,         release,        FAILOVER_RELEASING,   "the executor has released the service" },
        { FAILOVER_SWITCHING,   MASTER_CLOSED,         release,        FAILOVER_RELEASING,   "the executor has released the service" },
        { FAILOVER_RESTARTING,  MASTER_CLOSED,         release,        FAILOVER_RELEASING,   "the executor has released the service" },
        { FAILOVER_DEMOTING,    MASTER_CLOSED,         release,        FAILOVER_RELEASING,   "the executor has released the service" },
        { FAILOVER_FENCED,      MASTER_CLOSED,         release,        FAILOVER_RELEASING,   "the executor has released the service after a delay" },
        { FAILOVER_PROMOTING,   MASTER_UNPROVED,       fence,          FAILOVER_FENCED,      "cannot verify that writes have stopped" },
        { FAILOVER_MASTER,      MASTER_UNPROVED,       fence,          FAILOVER_FENCED,      "cannot verify that writes have stopped" },
        { FAILOVER_SWITCHING,   MASTER_UNPROVED,       fence,          FAILOVER_FENCED,      "cannot verify that writes have stopped" },
        { FAILOVER_RESTARTING,  MASTER_UNPROVED,       fence,          FAILOVER_FENCED,      "cannot verify that writes have stopped" },
        { FAILOVER_DEMOTING,    MASTER_UNPROVED,       fence,          FAILOVER_FENCED,      "cannot verify that writes have stopped" },

        { FAILOVER_DEMOTING,    MASTER_STEPS_DONE,     release,        FAILOVER_RELEASING,   "the service is shut down" },
        { FAILOVER_DEMOTING,    MASTER_STEPS_FAILED,   fence,          FAILOVER_FENCED,      "cannot verify that writes have stopped" },
        { FAILOVER_DEMOTING,    MASTER_TIMED_OUT,      fence,          FAILOVER_FENCED,      "cannot verify that writes have stopped" },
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

struct failover_effect *failover_add(struct failover *f, enum failover_effect_type type)
{
        struct failover_effect *e;

        assert(f->n_effects < FAILOVER_EFFECTS_MAX);
        e = &f->effects[f->n_effects++];
        *e = (struct failover_effect){ .type = type };
        return e;
}

void failover_text(struct failover_effect *e, const char *format, ...)
{
        va_list ap;

        va_start(ap, format);
        words_vprint(e->text, sizeof(e->text), format, ap);
        va_end(ap);
}

const char *failover_member(const struct failover_config *c, node_id node)
{
        return node <= MEMBERS_MAX && c->names[node] ? c->names[node] : "nobody";
}

void failover_note(struct failover *f, const char *format, ...)
{
        struct failover_effect *e = failover_add(f, FAILOVER_NOTE);
        va_list ap;

        va_start(ap, format);
        words_vprint(e->text, sizeof(e->text), format, ap);
        va_end(ap);
}

uint64_t failover_run(struct failover *f, enum failover_step step, struct instant deadline,
                      node_id peer)
{
        struct failover_effect *e = failover_add(f, FAILOVER_RUN);

        e->step = step;
        e->id = ++f->next_id;
        e->deadline = deadline;
        e->peer = peer;
        return e->id;
}

/* The one place that changes the state. */
static void move(struct failover *f, const struct failover_view *v, const struct master_rule *rule,
                 const char *detail)
{
        struct failover_effect moved = { .type = FAILOVER_MOVED,
                                         .from = f->state,
                                         .to = rule->next };

        failover_text(&moved, "%s%s%s", rule->text, detail[0] ? ": " : "", detail);
        memcpy(f->why, moved.text, sizeof(f->why));
        f->deadline = INSTANT_FOREVER;
        if (rule->next == f->state) { /* once more the same is no news */
                rule->action(f, v);
                return;
        }
        *failover_add(f, FAILOVER_MOVED) = moved;
        if (rule->event != MASTER_RESTART_ORDERED)
                restart_moved(f, v, &moved);
        if (rule->action)
                rule->action(f, v);
        f->state = rule->next;
        f->since = v->now;
        if (f->state == FAILOVER_MASTER || f->state == FAILOVER_PROMOTING)
                f->yielded = FAILOVER_CAUSE_NONE;
        if (rule->event == MASTER_DATABASE_LOST || rule->event == MASTER_RECOVERY_LONG)
                f->yielded = FAILOVER_CAUSE_UNHEALTHY;
        failover_add(f, FAILOVER_REPORT);
}

/* Applies the rule for @event if the state has one. */
static bool happen(struct failover *f, const struct failover_view *v, enum master_event event,
                   const char *detail)
{
        const struct master_rule *rule = master_rule_for(f->state, event);

        if (!rule)
                return false;
        move(f, v, rule, detail);
        return true;
}

static bool is_acting(const struct failover *f)
{
        return f->state == FAILOVER_PROMOTING || f->state == FAILOVER_MASTER ||
               f->state == FAILOVER_SWITCHING || f->state == FAILOVER_RESTARTING;
}

bool failover_wants_lease(const struct failover *f)
{
        return is_acting(f) || f->state == FAILOVER_CAMPAIGNING;
}

enum failover_cause failover_yielded(const struct failover *f)
{
        return f->yielded;
}

bool failover_is_closed(const struct failover *f)
{
        if (f->state == FAILOVER_SWITCHING)
                return f->plan_done;
        return f->state == FAILOVER_STANDBY || f->state == FAILOVER_CANDIDATE ||
               f->state == FAILOVER_CAMPAIGNING || f->state == FAILOVER_RELEASING;
}

static bool look_at_grant(struct failover *f, const struct failover_view *v)
{
        if (!master_rule_for(f->state, MASTER_LEASE_OURS))
                return false;
        switch (sync_claim(f, v)) {
        case CLAIM_RECORDED:
                return happen(f, v, MASTER_LEASE_OURS, "");
        case CLAIM_VOID:
                return happen(f, v, MASTER_LEASE_EARLIER, "another master may have acknowledged commits meanwhile");
        case CLAIM_PENDING:
                break;
        }
        return false;
}

static bool look_at_lease(struct failover *f, const struct failover_view *v)
{
        bool ours = v->lease == FAILOVER_LEASE_OURS && !instant_reached(v->demote_at, v->now);

        if (is_acting(f)) {
                f->wake = instant_earlier(f->wake, v->demote_at);
                return !ours && happen(f, v, MASTER_LEASE_ENDED, "");
        }
        if (ours)
                return look_at_grant(f, v);
        switch (v->lease) {
        case FAILOVER_LEASE_FREE:
                if (f->state == FAILOVER_STANDBY && !candidate_may_run(f, v))
                        return false;
                return happen(f, v, MASTER_LEASE_FREE, "");
        case FAILOVER_LEASE_THEIRS:
                return happen(f, v, MASTER_LEASE_THEIRS, "");
        case FAILOVER_LEASE_OURS:
        case FAILOVER_LEASE_EARLIER:
                return happen(f, v, MASTER_LEASE_EARLIER, "");
        case FAILOVER_LEASE_UNUSED:
                return false;
        }
        return false;
}

static bool look_at_choice(struct failover *f, const struct failover_view *v)
{
        if (f->state == FAILOVER_STANDBY)
                return v->lease == FAILOVER_LEASE_UNUSED && f->bootstrapped &&
                       happen(f, v, MASTER_CHOSEN, "");
        if (f->state != FAILOVER_CANDIDATE)
                return false;
        if (!candidate_may_run(f, v))
                return happen(f, v, MASTER_TIMED_OUT, "");
        return candidate_is_chosen(f, v) && happen(f, v, MASTER_CHOSEN, "");
}

/* In what way the database of an acting master is not what it should be; NULL if it is. */
static const char *database_trouble(const struct failover_report *own)
{
        switch (own->database) {
        case FAILOVER_DATABASE_RUNNING:
                return NULL;
        case FAILOVER_DATABASE_HUNG:
                return "it hangs";
        case FAILOVER_DATABASE_CRASHED:
                return "it crashed";
        case FAILOVER_DATABASE_DOWN:
        case FAILOVER_DATABASE_STOPPING:
                return "it was stopped";
        case FAILOVER_DATABASE_ABSENT:
                return "its data directory is gone";
        case FAILOVER_DATABASE_FOREIGN:
                return "a server of another user or version is running instead";
        case FAILOVER_DATABASE_UNKNOWN:
        case FAILOVER_DATABASE_STARTING:
                return NULL;
        }
        return NULL;
}

/*
 * Whoever but us starts a database gets one that accepts no writes: an administrator, a package's upgrade, or
 * the server itself when one of its processes has crashed. Opening it is the shortest way, and what is expected
 * of us in a pause, too.
 */
static bool is_to_be_opened(const struct failover_report *own)
{
        return own->database == FAILOVER_DATABASE_RUNNING && own->role == FAILOVER_ROLE_STANDBY;
}

/* Who pauses, restarts the database and resumes is faster than the report of the new server. */
static bool has_just_resumed(struct failover *f, const struct failover_view *v)
{
        struct instant settled = instant_after(f->resumed_at, FAILOVER_RESUME_PAUSE);

        if (f->resumed_at.usec == INSTANT_NEVER.usec || instant_reached(settled, v->now))
                return false;
        f->wake = instant_earlier(f->wake, settled);
        return true;
}

/*
 * Without a disk that takes writes no restart helps, and a server that is started again and again makes it worse:
 * this node gives way to another one, or waits. Closing a server whose disk hangs is killing it, so what has been
 * acknowledged must have arrived.
 */
static bool look_at_disk(struct failover *f, const struct failover_view *v)
{
        const struct failover_report *own = own_report(f, v);
        bool hangs = own->disk == FAILOVER_DISK_HANGS;
        node_id other;

        if (v->paused || !f->config.automatic || !rank_finds_other(f, v, &other))
                return false;
        if (hangs && v->reports[other].streaming && position_missing(&v->reports[other].position, &own->position) > 0)
                return false;
        return happen(f, v, MASTER_DATABASE_LOST, hangs ? "its disk hangs" : "its disk accepts no writes");
}

static bool look_at_database(struct failover *f, const struct failover_view *v)
{
        const char *trouble;
        node_id other;

        if (f->was_paused && !v->paused)
                f->resumed_at = v->now;
        f->was_paused = v->paused;
        if (f->state != FAILOVER_MASTER || !f->config.has_database)
                return false;
        if (own_report(f, v)->disk != FAILOVER_DISK_WELL)
                return look_at_disk(f, v);
        if (is_to_be_opened(own_report(f, v)))
                return happen(f, v, MASTER_DATABASE_READ_ONLY, "");
        if (v->paused)
                return false;
        trouble = database_trouble(own_report(f, v));
        if (!trouble || has_just_resumed(f, v))
                return false;
        if (f->config.crash_restart || !f->config.automatic || !rank_finds_other(f, v, &other))
                return happen(f, v, MASTER_DATABASE_RESTARTABLE, trouble);
        return happen(f, v, MASTER_DATABASE_LOST, trouble);
}

static bool look_at_observed(struct failover *f, const struct failover_view *v)
{
        char why[FAILOVER_REASON_SIZE];

        return observed_is_lost(f, v, why) && happen(f, v, MASTER_NOT_PRIMARY, why);
}

/* Whether the database of @node has all that was written here before the crash. */
static bool has_all_of_ours(const struct failover *f, const struct failover_view *v, node_id node)
{
        const struct failover_position *own = &own_report(f, v)->position;
        enum position_relation relation = position_compare(&v->reports[node].position, own, NULL);

        return position_is_known(own) && (relation == POSITION_SAME || relation == POSITION_AHEAD);
}

/*
 * A database that recovers will come back, with all that it had, and nobody knows when. As long as it takes nobody
 * is served, so another one takes over, the sooner the less is lost by that.
 */
static bool look_at_recovery(struct failover *f, const struct failover_view *v)
{
        struct instant limit;
        node_id other;
        bool has_all;

        if ((f->state != FAILOVER_MASTER && f->state != FAILOVER_RESTARTING) ||
            own_report(f, v)->database != FAILOVER_DATABASE_STARTING) {
                f->recovers_since = INSTANT_NEVER;
                return false;
        }
        if (f->recovers_since.usec == 0)
                f->recovers_since = v->now;
        if (v->paused || !f->config.automatic || !rank_finds_other(f, v, &other))
                return false;
        has_all = has_all_of_ours(f, v, other);
        if (!has_all && f->config.crash_restart)
                return false;
        limit = instant_after(f->recovers_since, has_all ? FAILOVER_RECOVERY_PATIENCE : FAILOVER_RECOVERY_PATIENCE_MAX);
        f->wake = instant_earlier(f->wake, limit);
        return instant_reached(limit, v->now) && happen(f, v, MASTER_RECOVERY_LONG, own_report(f, v)->reason);
}

static const struct failover_verdict *verdict_of(const struct failover_verdict *verdicts,
                                                 unsigned n, node_id node)
{
        for (unsigned i = 0; i < n; i++) {
                if (verdicts[i].node == node)
                        return &verdicts[i];
        }
        return NULL;
}

/* The old master is about to follow, or streams already and is known to be healthy only after some looks. */
static bool order_may_wait(struct failover *f, const struct failover_view *v)
{
        struct instant limit;

        if (f->order_seen != v->order.id || f->order_seen_at.usec == 0)
                f->order_seen_at = v->now;
        f->order_seen = v->order.id;
        limit = instant_after(f->order_seen_at, FAILOVER_ORDER_PATIENCE);
        if (instant_reached(limit, v->now) || !target_is_rejoining(f, v, v->order.target))
                return false;
        f->wake = instant_earlier(f->wake, limit);
        return true;
}

static bool look_at_order(struct failover *f, const struct failover_view *v)
{
        node_id target = v->order.target;
        char why_not[FAILOVER_REASON_SIZE];

        if (f->state != FAILOVER_MASTER || v->order.type == FAILOVER_ORDER_NONE ||
            v->order.epoch != v->epoch || f->order_answered == v->order.id)
                return false;
        if (!(target == NODE_NOBODY ? target_find(f, v, &target, why_not)
                                    : target_is_fit(f, v, target, why_not))) {
                if (!order_may_wait(f, v))
                        end_order(f, v, OUTCOME_REFUSED, "%s", why_not);
                return false;
        }
        f->target = target;
        f->is_ordered = true;
        return happen(f, v, MASTER_ORDERED, "");
}

/* A standby that is never promoted by itself does not become master because this machine is stopped. */
static bool may_hand_over(const struct failover *f, const struct failover_view *v)
{
        return f->config.automatic || v->drain == FAILOVER_DRAIN_MOVE;
}

/* One hand-over is tried for each drain: it costs an outage, also where it has to be undone. */
static bool look_at_drain(struct failover *f, const struct failover_view *v)
{
        char why_not[FAILOVER_REASON_SIZE] = "the service is in manual mode";
        bool is_new = f->drain_tried != v->drain_id;

        if (f->state != FAILOVER_MASTER || v->drain == FAILOVER_DRAIN_NONE)
                return false;
        if (is_new)
                f->stays[0] = '\0';
        if (v->paused) {
                set_stays(f, "the service is paused");
                return false;
        }
        f->is_ordered = false;
        if (is_new && may_hand_over(f, v) && target_find(f, v, &f->target, why_not)) {
                f->drain_tried = v->drain_id;
                return happen(f, v, MASTER_DRAINED, "");
        }
        if (!f->stays[0])
                set_stays(f, "%s", why_not);
        f->target = NODE_NOBODY;
        return v->drain == FAILOVER_DRAIN_STOP && happen(f, v, MASTER_STOPPED, f->stays);
}

/*
 * The old master starts its database with the new programs. Standbys have been restarted before, where they
 * had old ones, too.
 */
static bool look_at_upgrade(struct failover *f, const struct failover_view *v)
{
        char why_not[FAILOVER_REASON_SIZE];
        node_id target;

        if (f->state != FAILOVER_MASTER || !own_report(f, v)->outdated) {
                f->upgrade_at = INSTANT_NEVER;
                return false;
        }
        if (v->paused || !f->config.upgrade_restart || !f->config.automatic)
                return false;
        if (f->upgrade_at.usec == 0)
                f->upgrade_at = instant_after(v->now, FAILOVER_UPGRADE_PAUSE);
        if (!instant_reached(f->upgrade_at, v->now)) {
                f->wake = instant_earlier(f->wake, f->upgrade_at);
                return false;
        }
        if (!target_find(f, v, &target, why_not) || v->reports[target].outdated)
                return false;
        f->target = target;
        f->is_ordered = false;
        return happen(f, v, MASTER_OUTDATED, "");
}

/* A step may have failed before the hands took it up: then the addresses do not come when their obstacle goes. */
static void ask_for_addresses_again(struct failover *f, const struct failover_view *v)
{
        if (v->has_addresses)
                f->addresses_again = INSTANT_NEVER;
        if (f->addresses_again.usec == INSTANT_NEVER.usec || f->state != FAILOVER_MASTER || v->has_address_problem ||
            f->plan_step != 0 || f->restart != RESTART_NONE)
                return;
        if (instant_reached(f->addresses_again, v->now))
                plan_addresses(f, v);
        else
                f->wake = instant_earlier(f->wake, f->addresses_again);
}

/* The hands go on trying to put the addresses back. Whoever can have them at once is better. */
static bool look_at_addresses(struct failover *f, const struct failover_view *v)
{
        char why_not[FAILOVER_REASON_SIZE];
        node_id target;

        if (!v->unaddressed && !own_report(f, v)->elastic.is_stuck) {
                f->unaddressed_until = INSTANT_NEVER;
                f->address_patience = FAILOVER_ADDRESS_PATIENCE;
                return false;
        }
        if (f->state != FAILOVER_MASTER || v->paused || !f->config.automatic)
                return false;
        if (f->unaddressed_until.usec == 0)
                f->unaddressed_until = instant_after(v->now, f->address_patience);
        if (!instant_reached(f->unaddressed_until, v->now)) {
                f->wake = instant_earlier(f->wake, f->unaddressed_until);
                return false;
        }
        if (v->unaddressed ? !target_find(f, v, &target, why_not) : !target_find_for_elastic(f, v, &target))
                return false;
        f->unaddressed_until = INSTANT_NEVER;
        f->address_patience = backoff_next(f->address_patience, FAILOVER_ADDRESS_PATIENCE_MAX);
        f->target = target;
        f->is_ordered = false;
        f->yielded = FAILOVER_CAUSE_ADDRESS;
        return happen(f, v, MASTER_UNADDRESSED, v->unaddressed ? own_report(f, v)->reason : own_report(f, v)->elastic.reason);
}

static bool look_at_health(struct failover *f, const struct failover_view *v)
{
        char why_not[FAILOVER_REASON_SIZE];
        node_id target;

        health_tell(f, v);
        if (!health_is_lost(f, v) || !target_find(f, v, &target, why_not))
                return false;
        health_moves(f, v);
        f->target = target;
        f->is_ordered = false;
        f->yielded = FAILOVER_CAUSE_UNHEALTHY;
        return happen(f, v, MASTER_UNHEALTHY, own_report(f, v)->reason);
}

static bool look_at_checks(struct failover *f, const struct failover_view *v)
{
        if (!health_yields(f, v, &f->target))
                return false;
        f->is_ordered = false;
        f->yielded = FAILOVER_CAUSE_CHECK;
        return happen(f, v, MASTER_UNHEALTHY, own_report(f, v)->checks.problem);
}

static bool look_at_restart(struct failover *f, const struct failover_view *v)
{
        return restart_is_ready(f) && happen(f, v, MASTER_RESTART_ORDERED, "");
}

/* An order to take a free lease, here, where the database does not become fit for it. */
static bool look_at_forced_order(struct failover *f, const struct failover_view *v)
{
        struct instant limit = instant_after(f->since, FAILOVER_SWITCH_LIMIT);
        struct failover_verdict verdicts[MEMBERS_MAX];
        const struct failover_verdict *own;
        unsigned n;

        if (f->state != FAILOVER_CANDIDATE || !order_is_current(v, FAILOVER_ORDER_FAILOVER) ||
            v->order.target != f->config.self || f->order_answered == v->order.id)
                return false;
        n = failover_rank(&f->config, v, verdicts);
        own = verdict_of(verdicts, n, f->config.self);
        if (!own || own->eligible)
                return false;
        if (instant_reached(limit, v->now))
                end_order(f, v, OUTCOME_REFUSED, "%s cannot take over: %s",
                          failover_member(&f->config, f->config.self), own->reason);
        else
                f->wake = instant_earlier(f->wake, limit);
        return false;
}

/* In what way the target of a hand-over cannot be the next master any more; NULL if it can. */
static const char *target_trouble(const struct failover *f, const struct failover_view *v)
{
        const struct failover_report *r = &v->reports[f->target];
        struct instant grace = instant_after(f->closed_at, FAILOVER_TARGET_GRACE);

        if (!rank_is_fresh(&f->config, v, f->target))
                return "it stopped reporting";
        if (!f->config.has_database || !instant_reached(f->began, r->heard))
                return NULL;
        if (r->database != FAILOVER_DATABASE_RUNNING)
                return "its database is not running";
        /* We have closed: what it does not receive now, it never will. */
        if (f->plan_done && !r->streaming && position_missing(&r->position, &f->closed) > 0 &&
            instant_reached(grace, r->heard))
                return "it is not streaming";
        /* How far a server was that did not end cleanly, nobody will tell, and a stop has no time to wait. */
        if (f->plan_done && is_stopping(f, v) && !position_says_how_far(&f->closed))
                return "this node's final position is not known";
        return NULL;
}

/*
 * Without knowing where the stop ended, nobody can say that the target has everything; and what it
 * said before the stop does not show that it still lives.
 */
static bool target_has_everything(const struct failover *f, const struct failover_view *v)
{
        const struct failover_report *r = &v->reports[f->target];

        if (!f->config.has_database || order_forces(v, f->target))
                return true;
        return position_says_how_far(&f->closed) && position_missing(&r->position, &f->closed) == 0 &&
               instant_reached(f->closed_at, r->heard);
}

/* Whether clients are still served in a hand-over. */
static bool is_serving(const struct failover *f)
{
        return f->plan.current < f->plan.n &&
               (f->plan.steps[f->plan.current] == FAILOVER_STEP_CHECKPOINT ||
                f->plan.steps[f->plan.current] == FAILOVER_STEP_BEFORE_DEMOTE);
}

static bool look_at_target(struct failover *f, const struct failover_view *v)
{
        const char *trouble;

        if (f->state != FAILOVER_SWITCHING || f->target == NODE_NOBODY)
                return false;
        trouble = target_trouble(f, v);
        if (trouble && is_serving(f))
                return happen(f, v, MASTER_TARGET_LOST, trouble);
        if (trouble && is_stopping(f, v)) {
                set_stays(f, "%s was to take over: %s", failover_member(&f->config, f->target), trouble);
                f->target = NODE_NOBODY;
                return true;
        }
        if (trouble)
                return happen(f, v, MASTER_TIMED_OUT, trouble);
        return f->plan_done && target_has_everything(f, v) && happen(f, v, MASTER_TARGET_READY, "");
}

static bool look_at_steps(struct failover *f, const struct failover_view *v)
{
        return f->plan_done && (f->state != FAILOVER_SWITCHING || f->target == NODE_NOBODY) &&
               happen(f, v, MASTER_STEPS_DONE, v->unaddressed ? "except for the virtual IPs" : "");
}

/* The database closes when its standbys have everything, so it may be the target that holds it up. */
static bool target_is_behind(const struct failover *f, const struct failover_view *v)
{
        return f->plan_done || position_missing(&v->reports[f->target].position, &own_report(f, v)->position) > 0;
}

/* A stop goes on when the time for one thing is over; an order is given up as long as that costs nothing. */
static bool look_at_late_handover(struct failover *f, const struct failover_view *v)
{
        if (!is_stopping(f, v))
                return happen(f, v, is_serving(f)            ? MASTER_CHECKPOINT_LATE
                                    : target_is_behind(f, v) ? MASTER_TIMED_OUT
                                                             : MASTER_CLOSE_LATE, "");
        if (is_serving(f)) {
                f->deadline = v->drain_until;
                plan_next(f, v);
                return true;
        }
        f->target = NODE_NOBODY;
        return f->plan_done || happen(f, v, MASTER_STEPS_FAILED, "timed out");
}

static bool look_at_clock(struct failover *f, const struct failover_view *v)
{
        if (!instant_reached(f->deadline, v->now))
                return false;
        if (f->state == FAILOVER_SWITCHING)
                return look_at_late_handover(f, v);
        return happen(f, v, MASTER_TIMED_OUT, "");
}

/* Looks at the world until nothing in it moves the state any more. */
static void look(struct failover *f, const struct failover_view *v)
{
        static bool (*const looks[])(struct failover *, const struct failover_view *) = {
                look_at_lease,    look_at_steps, look_at_target,       look_at_drain,   look_at_database, look_at_observed,
                look_at_recovery, look_at_order, look_at_forced_order, look_at_addresses, look_at_health,
                look_at_checks,   look_at_restart, look_at_upgrade,    look_at_clock,   look_at_choice,
        };
        /* A bound, not a rule: no chain of moves within one view is longer than the states. */
        unsigned left = FAILOVER_STATES;
        size_t i = 0;

        f->wake = INSTANT_FOREVER;
        while (i < sizeof(looks) / sizeof(looks[0])) {
                bool moved = looks[i](f, v);

                assert(!moved || left-- > 0);
                i = moved ? 0 : i + 1;
        }
        ask_for_addresses_again(f, v);
        hooks_look(f, v);
        errant_look(f, v);
        sync_look(f, v);
        if (f->state == FAILOVER_STANDBY || f->state == FAILOVER_CANDIDATE)
                care_look(f, v);
}

/* A hand-over counts its time from the first thing that clients notice. */
static void handover_step_ended(struct failover *f, const struct failover_event *event,
                                const struct failover_view *v, enum failover_step step)
{
        bool had_own_time = step == FAILOVER_STEP_CHECKPOINT || failover_step_is_hook(step);

        if (had_own_time && is_stopping(f, v))
                f->deadline = v->drain_until;
        else if (had_own_time)
                set_deadline(f, v, FAILOVER_SWITCH_LIMIT);
        if (step == FAILOVER_STEP_DEMOTE) {
                f->closed = event->position;
                f->closed_at = v->now;
        }
}

/*
 * Without the checkpoint before it, the stop of a hand-over is only slower. Addresses that could not be set are tried
 * again by the hands: to close a database for them, and to open it again, would help nobody.
 */
static bool may_fail(const struct failover_view *v, enum failover_step step)
{
        return step == FAILOVER_STEP_CHECKPOINT || step == FAILOVER_STEP_BEFORE_DEMOTE ||
               step == FAILOVER_STEP_AFTER_DEMOTE || (step == FAILOVER_STEP_ADDRESS_ADD && v->has_address_problem);
}

/* No hook keeps the service on a node that cannot serve it, or against an operator who insists. */
static bool may_veto(const struct failover *f, const struct failover_view *v)
{
        return health_is_good(f, v) && !is_stopping(f, v) && !order_forces(v, f->target);
}

static void step_ended(struct failover *f, const struct failover_event *event,
                       const struct failover_view *v)
{
        bool ok = event->type == FAILOVER_EVENT_STEP_DONE;
        enum failover_step step;

        if (event->id != 0 && event->id == f->care_step) {
                care_step_ended(f, v, ok, event->text ? event->text : "");
                return;
        }
        if (event->id == 0 || event->id != f->plan_step)
                return; /* of a plan that was dropped */
        step = f->plan.steps[f->plan.current];
        if (step == FAILOVER_STEP_ADDRESS_ADD)
                f->addresses_again = ok ? INSTANT_NEVER : instant_after(v->now, FAILOVER_ADDRESS_PATIENCE);
        if (!ok && f->restart == RESTART_PREPARING) {
                f->plan_step = 0;
                restart_fail(f, event->text ? event->text : "");
                return;
        }
        if (!ok && step == FAILOVER_STEP_BEFORE_DEMOTE && may_veto(f, v)) {
                f->plan_step = 0;
                (void)happen(f, v, MASTER_VETOED, event->text ? event->text : "");
                return;
        }
        if (!ok && step == FAILOVER_STEP_BEFORE_PROMOTE)
                hooks_bar(f, v, event->text ? event->text : "");
        if (!ok && !may_fail(v, step)) {
                f->plan_step = 0;
                (void)happen(f, v, MASTER_STEPS_FAILED, event->text ? event->text : "");
                return;
        }
        if (!ok && instant_reached(f->deadline, v->now))
                return; /* that is looked at next */
        if (f->state == FAILOVER_SWITCHING)
                handover_step_ended(f, event, v, step);
        plan_next(f, v);
}

void failover_step(struct failover *f, const struct failover_event *event,
                   const struct failover_view *view, struct failover_effects *ret)
{
        f->n_effects = 0;
        switch (event->type) {
        case FAILOVER_EVENT_VIEW:
                break;
        case FAILOVER_EVENT_STEP_DONE:
        case FAILOVER_EVENT_STEP_FAILED:
                step_ended(f, event, view);
                break;
        case FAILOVER_EVENT_CLOSED:
                (void)happen(f, view, event->ok ? MASTER_CLOSED : MASTER_UNPROVED,
                             event->text ? event->text : "");
                break;
        case FAILOVER_EVENT_BOOTSTRAP:
                care_bootstrap(f, view, event->bootstrap);
                break;
        case FAILOVER_EVENT_CLONE:
                care_clone(f, view);
                break;
        case FAILOVER_EVENT_RESTART:
                restart_begin(f, view);
                break;
        }
        look(f, view);
        planned_look(f, view);
        *ret = (struct failover_effects){ .list = f->effects, .n = f->n_effects };
}

struct failover *failover_new(const struct failover_config *config, struct instant now)
{
        struct failover *f = must_alloc(1, sizeof(*f));

        f->config = *config;
        f->since = now;
        f->deadline = INSTANT_FOREVER;
        f->wake = now;
        f->address_patience = FAILOVER_ADDRESS_PATIENCE;
        f->next_id = config->steps_before;
        f->order_answered = UINT64_MAX; /* none */
        f->waited_round = UINT64_MAX; /* a lease that was never granted is free in round 0 */
        return f;
}

void failover_free(struct failover *f)
{
        free(f);
}

void failover_configure(struct failover *f, const struct failover_config *config)
{
        assert(config->self == f->config.self && config->steps_before == f->config.steps_before);
        f->config = *config;
        f->wake = INSTANT_NEVER; /* what was compared may be gone: look again */
        f->hooks.barred_until = INSTANT_NEVER; /* the hook may have been mended */
}

struct instant failover_deadline(const struct failover *f)
{
        return instant_earlier(f->deadline, f->wake);
}

enum failover_state failover_state(const struct failover *f)
{
        return f->state;
}

struct instant failover_since(const struct failover *f)
{
        return f->since;
}

bool failover_hands_over(const struct failover *f)
{
        return (f->state == FAILOVER_SWITCHING && f->target != NODE_NOBODY) ||
               (f->state == FAILOVER_RELEASING && f->release_reserved);
}

const char *failover_stays(const struct failover *f)
{
        return f->stays;
}

/* A mastership ends once: who froze for its end did so for the lease that is free behind it. */
uint64_t failover_frozen_round(const struct failover *f, const struct failover_view *view)
{
        bool frozen = f->frozen_epoch != 0 && f->frozen_epoch == view->epoch;

        return frozen && view->lease == FAILOVER_LEASE_FREE ? view->freed : 0;
}
