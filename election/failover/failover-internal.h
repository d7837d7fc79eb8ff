/* What the files of this room share: the state of one service on this node. */
#pragma once

#include "election/base/backoff.h"
#include "election/failover/failover.h"

enum {
        FAILOVER_PLAN_MAX = 6, /* steps of one role change */
        FAILOVER_EFFECTS_MAX = 32, /* effects of one call; asserted */
};

#define FAILOVER_STEP_LIMIT (60 * USEC_PER_SEC) /* of a clean stop */
/* of one that saves nothing; then the executor kills */
#define FAILOVER_HARD_STOP_LIMIT (10 * USEC_PER_SEC)
/* Of a promotion, restart or start: whether recovery goes on, only the hands can see, and give up if not. */
#define FAILOVER_RECOVERY_LIMIT (USEC_PER_SEC * 3600 * 24)
#define FAILOVER_ADDRESS_LIMIT (2 * USEC_PER_SEC) /* of one change of addresses */
#define FAILOVER_FREEZE_LIMIT (2 * USEC_PER_SEC)
#define FAILOVER_REJOIN_LIMIT (600 * USEC_PER_SEC) /* a rewind, or a copy of a small database */
/* before a restart: nobody misses anything meanwhile */
#define FAILOVER_CHECKPOINT_LIMIT (3600 * USEC_PER_SEC)
#define FAILOVER_CLONE_LIMIT (USEC_PER_SEC * 3600 * 24)
#define FAILOVER_SWITCH_LIMIT (10 * USEC_PER_SEC) /* until the target has everything */
#define FAILOVER_ORDER_PATIENCE (2 * USEC_PER_SEC) /* with a target that is rejoining */
#define FAILOVER_RECONNECT_WAIT (5 * USEC_PER_SEC) /* of a drain, for a target without etcd */
#define FAILOVER_TARGET_GRACE (500 * USEC_PER_MSEC) /* for what the target still has on its way */
#define FAILOVER_COLD_PAUSE                                                                        \
        (2 * USEC_PER_SEC) /* until a stopped database is started though another is fit */
#define FAILOVER_COLD_WAIT (20 * USEC_PER_SEC) /* for databases that start, and may have more */
#define FAILOVER_FENCE_RETRY (1 * USEC_PER_SEC)
#define FAILOVER_RELEASE_RETRY (200 * USEC_PER_MSEC)
/* Crash recovery of the master's database, until another one that has all of its data takes over, */
#define FAILOVER_RECOVERY_PATIENCE (5 * USEC_PER_SEC)
/* or one that lacks no more than max_loss. */
#define FAILOVER_RECOVERY_PATIENCE_MAX (30 * USEC_PER_SEC)
/* Without its addresses a master is of no use, but a cable or a network manager may bring them back. */
#define FAILOVER_ADDRESS_PATIENCE (2 * USEC_PER_SEC)
/* Each hand-over that came to nothing doubles the wait, up to this one. */
#define FAILOVER_ADDRESS_PATIENCE_MAX (60 * USEC_PER_SEC)
/* The longest back-off after bad health, failing checks or a failed hook. */
#define FAILOVER_PATIENCE_MAX (300 * USEC_PER_SEC)
#define FAILOVER_UPGRADE_PAUSE (5 * USEC_PER_SEC) /* for standbys that are restarted first */
/* until the agent has seen what was done to the database in a pause */
#define FAILOVER_RESUME_PAUSE USEC_PER_SEC
#define FAILOVER_LAG_MAX ((uint64_t)16 << 20) /* bytes behind, for a switchover to begin */
#define FAILOVER_LAG_TRANSACTIONS_MAX 10000 /* or transactions */

/* What may happen to a master, as far as the table of rules is concerned. */
enum master_event {
        MASTER_LEASE_FREE, /* and this node may be the next master */
        MASTER_LEASE_OURS,
        MASTER_LEASE_EARLIER, /* held in our name, but not by this process, or not any more */
        MASTER_LEASE_THEIRS,
        MASTER_LEASE_ENDED, /* not ours any more, or too close to its end */
        MASTER_LEASE_LATE, /* too close to its end, and the hands suspend the service */
        MASTER_CHOSEN, /* this node should take the lease */
        MASTER_STEPS_DONE,
        MASTER_STEPS_FAILED,
        MASTER_DATABASE_LOST, /* and another node can take over */
        MASTER_NOT_PRIMARY, /* an observed database, by its own cluster */
        MASTER_RECOVERY_LONG, /* of its database, and another node can take over */
        MASTER_DATABASE_READ_ONLY, /* others than us have started it */
        MASTER_DATABASE_RESTARTABLE, /* lost, and this node is the best place for it */
        MASTER_ORDERED, /* a switchover whose target is fit */
        MASTER_PROMOTED, /* the standby cluster that it leads, by the operator */
        MASTER_DRAINED, /* another node can take over */
        MASTER_STOPPED, /* nobody can, and failoverd ends here */
        MASTER_RESTART_ORDERED, /* all is ready for it */
        MASTER_OUTDATED, /* the database runs old programs, and another node can take over */
        MASTER_OUTRANKED, /* a node with a higher priority has been ready for long enough */
        MASTER_UNADDRESSED, /* nobody reaches it, and another node can take over */
        MASTER_UNHEALTHY, /* for good, and another node can take over */
        MASTER_TARGET_LOST, /* before anything was closed */
        MASTER_VETOED, /* a hand-over, by a hook, before anything was closed */
        MASTER_TARGET_READY, /* it has everything */
        MASTER_CHECKPOINT_LATE, /* that of a hand-over, before anything was closed */
        MASTER_CLOSE_LATE, /* that of a hand-over */
        MASTER_CLOSED, /* the hands let go by themselves, and proved it */
        MASTER_UNPROVED, /* nobody can say whether something still serves */
        MASTER_UNVERIFIED, /* this node was the last master, and this process has not released */
        MASTER_TIMED_OUT,
        MASTER_EVENTS,
};

/* How far a restart is that the operator wants of the database here. */
enum restart_stage {
        RESTART_NONE,
        /* a checkpoint is made, and the configuration looked at, while all goes on */
        RESTART_PREPARING,
        RESTART_LEAVING, /* a standby waits until commits no longer wait for it */
        RESTART_CLOSING,
        RESTART_STARTING, /* of a standby; a master has a plan */
};

struct failover_hooks {
        /* on the way to being master, or back to it */
        bool owes_before_promote, owes_after_promote;
        struct instant deadline; /* of those that were begun last */
        char bar[FAILOVER_REASON_SIZE]; /* why this node is no candidate; empty: it is one */
        struct instant barred_until;
        usec_t bar_length;
};

struct failover_plan {
        enum failover_step steps[FAILOVER_PLAN_MAX];
        unsigned n;
        unsigned current;
};

/* What the database here has and its master lacks; see errant.c. */
struct failover_errant {
        struct gtid_set before; /* what it had at the mark before */
        struct gtid_set marked; /* what it had at marked_at */
        struct instant marked_at;
        bool is_suspected; /* the last comparison has found some, */
        uint64_t n; /* and so many were found twice, or more */
        bool needs_rejoin; /* none has succeeded since they were found */
        struct gtid_set strays; /* of MariaDB, what came here from elsewhere than the master */
        char text[FAILOVER_REASON_SIZE];
};

/* What a master has seen of a standby; see standbys.c. */
struct failover_standby {
        struct instant until; /* it is counted on */
        bool keeps_up;
        uint64_t lsn; /* where it last went on to, */
        uint64_t goal; /* and where the master was then */
};

/* See failback.c. */
struct failover_failback {
        struct instant ready_since[MEMBERS_MAX + 1]; /* by node; NEVER: it is not */
        struct instant tried_at; /* the last one */
        usec_t penalty; /* added to the delay, until a failback has lasted */
};

/* The operator makes the database here the service's; see bootstrap.c. */
struct failover_first {
        enum failover_bootstrap how;
        uint64_t epoch; /* of the last mastership at that time; another one voids the order */
        bool is_wanted; /* the step waits until this node has released the lease */
        bool is_ready; /* the step has succeeded */
        struct instant stored_at; /* FAILOVER_FOLLOWS was last asked for */
};

/* See sync.c. */
struct failover_sync {
        uint64_t campaign_lsn; /* with which this node asked for the lease */
        /* the mastership that this process has begun, until a standby follows */
        uint64_t new_epoch;
        uint64_t resumed_epoch; /* continues the one in the record, after a suspension */
        uint64_t doubted; /* the version of the record at which the last standby was lost; or 0 */
        unsigned conditions; /* see failover_sync_conditions() */
        uint64_t bypassed_epoch; /* its database last said that it counts on no standby; or 0 */
        uint64_t written_over; /* the version that the last write replaces */
        struct instant written_at;
        bool is_watching;
        struct failover_standby standbys[MEMBERS_MAX + 1]; /* by node */
};

/* Whether the database here still has all that it had before its start; see quorum.c. */
struct failover_confirmation {
        struct instant running_since; /* NEVER: it does not run */
        uint64_t epoch, goal; /* the first lsn that this master has reported since */
        bool is_given;
};

/* See suspension.c. */
struct failover_suspension {
        uint64_t epoch; /* that is suspended */
        struct instant began; /* when clients were cut off; a stalled process notices that later */
        bool is_noticed_late; /* so late that the gate may have closed by itself */
        struct instant campaign_at; /* the next request for a free lease */
        struct instant settles_at; /* TCP backs off for about as long as the outage has lasted */
};

/* See fencing.c. */
struct failover_fencing {
        enum fencing_end own_end; /* of this process's last mastership */
        struct fencing_record released; /* the last RELEASE of the node that the record named */
        uint64_t written_over; /* the version that the last write replaces */
        struct instant write_at; /* it is repeated then */
        struct fencing_promotion {
                bool is_held_back;
                uint64_t version_before; /* of the record: only later writes count */
                struct instant patient_until; /* with an old master that still reports */
                node_id victim; /* of the last attempt, */
                uint64_t step; /* which is running; or 0 */
                struct instant attempt_at; /* it began; after a failure: the next one begins */
                unsigned n_failures;
                node_id settled; /* it is off, or the promotion goes on without that */
        } promotion;
};

struct failover {
        struct failover_config config;
        enum failover_state state;
        struct instant since;
        struct instant deadline; /* MASTER_TIMED_OUT comes then; FOREVER if never */
        struct instant wake; /* when a view should be looked at again */
        struct failover_plan plan;
        struct failover_hooks hooks;
        enum failover_mode demote_mode;
        bool plan_done;
        uint64_t plan_step; /* id of the running step of the plan, or 0 */
        uint64_t next_id;
        node_id target; /* of the hand-over; nobody: it closes for whoever comes next */
        uint64_t drain_tried; /* the drain for which a hand-over was begun */
        uint64_t drain_seen; /* the last one that found no target */
        struct instant reconnect_by; /* until then it waits for one to reconnect to etcd */
        struct instant recovers_since; /* the master's own database; NEVER: it does not */
        /* then it is handed over, because nobody reaches it; NEVER: all is well */
        struct instant unaddressed_until;
        usec_t address_patience; /* the next wait of that kind */
        /* they could not be set, and are asked for again then; NEVER: they were */
        struct instant addresses_again;
        /* then it is handed over, because its health is lost; NEVER: all is well */
        struct instant unhealthy_until;
        usec_t health_patience; /* the next wait of that kind, */
        struct instant health_calm_at; /* which is the first one again from here on */
        usec_t red_patience; /* how long it is master before red checks move the service */
        /* as the master; NEVER: not since the last one that was green */
        struct instant tried_at[MEMBERS_MAX + 1];
        bool is_told_ill; /* the journal has it, */
        struct instant ill_told_at; /* for the last time since then */
        /* a hand-over for new programs is not tried before; NEVER: no need */
        struct instant upgrade_at;
        bool was_paused; /* at the last look */
        struct instant resumed_at; /* the service was paused until then */
        bool is_ordered; /* the hand-over under way: somebody waits for its end */
        enum restart_stage restart;
        struct instant restart_leaves_by; /* the end of RESTART_LEAVING, at the latest */
        struct instant restart_closing; /* since when the database is missed for it */
        unsigned planned; /* see failover_planned() */
        uint64_t planned_epoch;
        struct instant planned_since;
        char stays[FAILOVER_REASON_SIZE]; /* why the last drain left it here */
        bool awaits_target; /* a switchover serves clients until its target has reached `goal` */
        struct failover_position goal;
        struct failover_position closed; /* where the clean stop of a switchover ended */
        struct instant closed_at; /* when that was known */
        uint64_t order_answered; /* id of the order that was answered last */
        uint64_t order_seen; /* id of the last one that found no fit target */
        struct instant order_seen_at;
        bool release_reserved;
        uint64_t handed_epoch; /* the last mastership that this node handed over */
        struct instant began; /* of the role change that is under way */
        char why[FAILOVER_REASON_SIZE]; /* it is in its state */
        char cause[FAILOVER_REASON_SIZE]; /* of the role change that is under way */
        enum failover_cause cause_code;
        enum failover_cause yielded;
        struct failover_sync sync;
        struct failover_confirmation confirmation;
        struct failover_failback failback;
        struct failover_suspension suspension;
        struct failover_fencing fencing;

        /* The database while the service is not ours; see care.c. */
        uint64_t care_step; /* id of the running step, or 0 */
        enum failover_step care_kind;
        bool clone_wanted; /* behind the step that closes what is here */
        struct instant care_again; /* not before, */
        enum failover_step care_paused; /* because of this one */
        unsigned care_failures;
        usec_t care_longest; /* of the steps that have failed in a row */
        struct instant care_began;
        struct instant position_at; /* the next question how far it is comes then at the earliest */
        /* one that was closed is started for its master then at the earliest */
        struct instant rejoin_at;
        unsigned closings; /* how often it was closed in a row */
        /* it should follow the master and does not; NEVER: all is well */
        struct instant apart_since;
        struct failover_position marked; /* where the database was at marked_at */
        struct instant marked_at;
        bool is_ahead; /* of its master: that has lost what is here */
        uint64_t joined_epoch; /* of the master that the last successful rejoin or clone was for */
        struct failover_errant errant;
        node_id care_peer;
        uint64_t care_epoch; /* of the mastership that it was started in, or behind */
        uint64_t frozen_epoch; /* the end of this mastership finds us frozen; 0: none */
        uint64_t started_round; /* the free lease for which the database had to be started */
        struct failover_first first;
        bool leads; /* its last mastership is that of a standby cluster, and opens nothing */
        bool is_resuming; /* the promotion only continues the mastership of an earlier process */
        struct instant waited_since; /* the free lease was seen */
        uint64_t waited_round;
        struct instant turn_since; /* our rank among the candidates is */
        unsigned turn_rank; /* this one */
        uint64_t served_epoch; /* the last mastership that we have seen at work */
        uint64_t unheard_epoch; /* its master may have served since we last heard it; otherwise 0 */
        uint64_t streamed_epoch; /* of the last master that the database here has streamed from */
        bool has_listened; /* this process has looked at the master before */
        /* for whom, and why, although we could take the lease; or empty */
        char waits[FAILOVER_REASON_SIZE];

        struct failover_effect effects[FAILOVER_EFFECTS_MAX];
        size_t n_effects;
};

/* Adds an effect; the caller fills in the rest. */
struct failover_effect *failover_add(struct failover *f, enum failover_effect_type type);
__attribute__((format(printf, 2, 3))) void failover_note(struct failover *f, const char *format,
                                                         ...);
/* Words an effect. */
__attribute__((format(printf, 2, 3))) void failover_text(struct failover_effect *e,
                                                         const char *format, ...);
/* What to call @node in a text. */
const char *failover_member(const struct failover_config *c, node_id node);
/* Starts a step and returns its id. */
uint64_t failover_run(struct failover *f, enum failover_step step, struct instant deadline,
                      node_id peer);

/* plan.c: the steps of a role change, one after the other. */
void plan_start(struct failover *f, const struct failover_view *v, const enum failover_step *steps,
                unsigned n);
/* Runs the current step, also once more after it has failed. */
void plan_run_step(struct failover *f, const struct failover_view *v);
void plan_next(struct failover *f, const struct failover_view *v);
void plan_drop(struct failover *f);
void plan_promotion(struct failover *f, const struct failover_view *v);
void plan_addresses(struct failover *f, const struct failover_view *v);
void plan_restart(struct failover *f, const struct failover_view *v);
void plan_renewal(struct failover *f, const struct failover_view *v);
void plan_forced_restart(struct failover *f, const struct failover_view *v);
void plan_undo(struct failover *f, const struct failover_view *v);
void plan_handover(struct failover *f, const struct failover_view *v);
void plan_demotion(struct failover *f, const struct failover_view *v, enum failover_mode mode);

/* care.c: keeps the database of a node that is not master fit to become one. */
void care_look(struct failover *f, const struct failover_view *v);
void care_step_ended(struct failover *f, const struct failover_view *v, bool ok, const char *text);
void care_drop(struct failover *f);
/* Whether the master is far enough for others to follow it. */
bool care_master_serves(const struct failover *f, const struct failover_view *v);
void care_clone(struct failover *f, const struct failover_view *v);

void care_run(struct failover *f, const struct failover_view *v, enum failover_step step,
              usec_t limit, node_id peer);

/* bootstrap.c */
void bootstrap_begin(struct failover *f, const struct failover_view *v,
                     enum failover_bootstrap how);
/* On a node that does not hold the lease. */
void bootstrap_look(struct failover *f, const struct failover_view *v);
/* Whether this node is to take the lease, whatever the last master had. */
bool bootstrap_is_ready(const struct failover *f, const struct failover_view *v);

/* sync.c */
enum sync_claim {
        CLAIM_RECORDED, /* or there is nothing to record: the promotion may begin */
        CLAIM_PENDING,
        CLAIM_VOID, /* commits may have been acknowledged since this node was found to have all */
};
void sync_campaign(struct failover *f, const struct failover_view *v);
/* The lease is ours: the record has to name this node before its database opens. */
enum sync_claim sync_claim(struct failover *f, const struct failover_view *v);
void sync_look(struct failover *f, const struct failover_view *v);

/* standbys.c */
node_set standbys_all(const struct failover *f);
/* Those that commits may wait for. */
node_set standbys_allowed(const struct failover *f, const struct failover_view *v);
void standbys_watch(struct failover *f, const struct failover_view *v);
struct sync_order standbys_choose(const struct failover *f, const struct failover_view *v);
/* So many of @among that any @number of them, which is not 0, are where the policy wants a commit. */
node_set standbys_by_site(const struct failover *f, const struct failover_view *v, node_set among,
                          unsigned number);
/* How many of @among follow this node and have reached @lsn. */
unsigned standbys_count_at(const struct failover *f, const struct failover_view *v, node_set among,
                           uint64_t lsn);

/* quorum.c */
void quorum_look(struct failover *f, const struct failover_view *v);
/* Whether @node has every acknowledged commit. There is a record. */
bool quorum_admits(const struct failover_config *c, const struct failover_view *v, node_id node,
                   char ret_why_not[static FAILOVER_REASON_SIZE]);

/* errant.c */
void errant_look(struct failover *f, const struct failover_view *v);

/* health.c */
/* Whether clients are served by this master, for all that is known. */
bool health_is_good(const struct failover *f, const struct failover_view *v);
/* It would be good but for a red check. */
bool health_is_only_red(const struct failover *f, const struct failover_view *v);
/* Notes for people that a master's health has gone bad, and why, and that it is well again. */
void health_tell(struct failover *f, const struct failover_view *v);
/* Of a master: for so long that another node should have the service. */
bool health_is_lost(struct failover *f, const struct failover_view *v);
/* It is being handed over for that. */
void health_moves(struct failover *f, const struct failover_view *v);
/* Whether a master hands over now because its checks are red, and to which green node. */
bool health_yields(struct failover *f, const struct failover_view *v, node_id *ret_target);

/* hooks.c */
void hooks_promotion(struct failover *f, const struct failover_view *v);
bool hooks_are_due(const struct failover *f, enum failover_step step);
/* Their step is started; returns its deadline. */
struct instant hooks_begin(struct failover *f, const struct failover_view *v,
                           enum failover_step step);
/* before_promote has failed: others have their turn. */
void hooks_bar(struct failover *f, const struct failover_view *v, const char *why);
void hooks_look(struct failover *f, const struct failover_view *v);

/* planned.c: what monitoring is told about an operator's restart or switchover. */
void planned_begin(struct failover *f, const struct failover_view *v, unsigned condition);
void planned_look(struct failover *f, const struct failover_view *v);

/* restart.c: the operator's restart of the database of this node, whatever that is. */
void restart_begin(struct failover *f, const struct failover_view *v);
/* On a master: the preparation is over, and it can close. */
bool restart_is_ready(const struct failover *f);
void restart_close(struct failover *f, const struct failover_view *v);
/* The state changes: that is its end, one way or the other. */
void restart_moved(struct failover *f, const struct failover_view *v,
                   const struct failover_effect *moved);
/* On a standby: a step of care has ended. Returns whether the restart goes on with another one. */
bool restart_step_ended(struct failover *f, const struct failover_view *v, bool ok,
                        const char *text);
/* In RESTART_LEAVING: closes the standby when it is time. Returns whether the restart goes on. */
bool restart_leave(struct failover *f, const struct failover_view *v);
/* If there is one, it ends without success. */
void restart_fail(struct failover *f, const char *text);

/* intruder.c: whether the database of this node accepts writes without the lease. */
bool intruder_is_own(const struct failover_view *v, const struct failover_report *own);

/* candidate.c: the wait for the others' positions, and the choice. */
bool candidate_may_run(const struct failover *f, const struct failover_view *v);
bool candidate_is_chosen(struct failover *f, const struct failover_view *v);

/* arrival.c: the wait for the elastic addresses at the end of a switchover. */
usec_t arrival_limit(const struct failover_config *c);
/* Whether the order in the view is a switchover to this node that is not answered yet. */
bool arrival_is_awaited(const struct failover *f, const struct failover_view *v);
/* Whether this node has given up getting them under the lease that it holds. */
bool arrival_has_failed(const struct failover *f, const struct failover_view *v);
/* The target of the order, if it has handed the service on for that reason; else nobody. */
node_id arrival_failed_on(const struct failover *f, const struct failover_view *v);
/* Whether this node has handed over by the open order, and the new master cannot get them. */
bool arrival_needs_old_master(const struct failover *f, const struct failover_view *v);
void arrival_look(struct failover *f, const struct failover_view *v);

/* handover.c */
/* Whether a hand-over is under way, but has not turned clients away yet. */
bool handover_still_serves(const struct failover *f);

/* target.c: to whom a master can hand over. */
bool target_is_fit(const struct failover *f, const struct failover_view *v, node_id target,
                   char ret_why_not[static FAILOVER_REASON_SIZE]);
/* The best one that is fit; else what is in the way. */
bool target_find(const struct failover *f, const struct failover_view *v, node_id *ret,
                 char ret_why_not[static FAILOVER_REASON_SIZE]);
/* Whether @target, or anybody for NODE_NOBODY, is rejoining: it may be fit in a moment. */
bool target_is_rejoining(const struct failover *f, const struct failover_view *v, node_id target);

/* The best one among those that can get the elastic addresses: when the cloud fails all nodes, nothing moves. */
bool target_find_for_elastic(const struct failover *f, const struct failover_view *v, node_id *ret);

/* rank.c */
/* As failover_rank(), for a hand-over: that gives its target everything, synchronous standby or not. */
unsigned rank_targets(const struct failover_config *c, const struct failover_view *v,
                      struct failover_verdict *ret);
/* Whether the last master has reported more than @node has. */
bool rank_is_behind_record(const struct failover_view *v, node_id node);
/* What would delay or endanger its promotion, by its own tests; or NULL. */
const char *rank_flaw(const struct failover_report *r);
bool rank_finds_other(const struct failover *f, const struct failover_view *v, node_id *ret);
bool rank_is_fresh(const struct failover_config *c, const struct failover_view *v, node_id node);
/*
 * Of a service without a database: who looks at its health there finds it bad. Such a node is not handed the service,
 * but it takes a free lease if nobody else does: addresses that lead to it are better than none.
 */
bool rank_is_unhealthy(const struct failover_config *c, const struct failover_view *v,
                       node_id node);
bool rank_is_eligible(const struct failover_config *c, const struct failover_view *v, node_id node);

/* An order counts for the mastership that it names, and the time until the next one. */
static inline bool order_is_current(const struct failover_view *v, enum failover_order_type type)
{
        return v->order.type == type && v->order.epoch == v->epoch;
}

/* Whether the operator wants @node to be the next master, whatever may be lost. */
static inline bool order_forces(const struct failover_view *v, node_id node)
{
        return order_is_current(v, FAILOVER_ORDER_FAILOVER) && v->order.target == node;
}

/* What the hands have done that is not yet in the newest report of ourselves is not guessed. */
static inline const struct failover_report *own_report(const struct failover *f,
                                                       const struct failover_view *v)
{
        return &v->reports[f->config.self];
}
