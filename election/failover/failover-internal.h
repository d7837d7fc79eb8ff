/* What the files of this folder share: time limits, and a section for each file. */
#pragma once

#include "election/base/backoff.h"
#include "election/base/status/outcome.h"
#include "election/failover/state.h"

#define FAILOVER_STEP_LIMIT (60 * USEC_PER_SEC) /* of a clean stop */
/* of one that saves nothing; then the executor kills */
#define FAILOVER_HARD_STOP_LIMIT (10 * USEC_PER_SEC)
/* Of a promotion or restart: whether recovery goes on, only the hands can see, and give up if not. */
#define FAILOVER_RECOVERY_LIMIT STEP_UNLIMITED
#define FAILOVER_ADDRESS_LIMIT (2 * USEC_PER_SEC) /* of one change of addresses */
#define FAILOVER_FREEZE_LIMIT (2 * USEC_PER_SEC)
#define FAILOVER_REJOIN_LIMIT (600 * USEC_PER_SEC) /* a rewind, or a copy of a small database */
/* before a restart: nobody misses anything meanwhile */
#define FAILOVER_CHECKPOINT_LIMIT (3600 * USEC_PER_SEC)
#define FAILOVER_CLONE_LIMIT (USEC_PER_SEC * 3600 * 24)
#define FAILOVER_SWITCH_LIMIT (10 * USEC_PER_SEC) /* until the target has everything */
#define FAILOVER_ORDER_PATIENCE (2 * USEC_PER_SEC) /* with a target that may get fit */
#define FAILOVER_RECONNECT_WAIT (5 * USEC_PER_SEC) /* of a drain, for a target without etcd */
#define FAILOVER_TARGET_GRACE (500 * USEC_PER_MSEC) /* for what the target still has on its way */
#define FAILOVER_COLD_PAUSE                                                                        \
        (2 * USEC_PER_SEC) /* until a stopped database is started though another is fit */
#define FAILOVER_COLD_WAIT (20 * USEC_PER_SEC) /* for databases that start, and may have more */
#define FAILOVER_FENCE_RETRY (1 * USEC_PER_SEC)
#define FAILOVER_RELEASE_RETRY (200 * USEC_PER_MSEC)
/* Without its addresses a master is of no use, but a cable or a network manager may bring them back. */
#define FAILOVER_ADDRESS_PATIENCE (2 * USEC_PER_SEC)
/* Each hand-over that came to nothing doubles the wait, up to this one. */
#define FAILOVER_ADDRESS_PATIENCE_MAX (60 * USEC_PER_SEC)
/* The longest back-off after bad health, failing checks or a failed hook. */
#define FAILOVER_BACKOFF_MAX (300 * USEC_PER_SEC)
#define FAILOVER_UPGRADE_PAUSE (5 * USEC_PER_SEC) /* for standbys that are restarted first */
/* Of a phase of a major upgrade. The agent ends one that stands still much sooner. */
#define FAILOVER_PHASE_LIMIT (USEC_PER_SEC * 3600 * 24)
#define FAILOVER_UPGRADE_SETTLES (15 * USEC_PER_SEC) /* for standbys to stream after its outcome */
/* until the agent has seen what was done to the database in a pause */
#define FAILOVER_UPGRADE_RETRY (600 * USEC_PER_SEC) /* after a restart that was refused */
#define FAILOVER_START_PAUSE (2 * USEC_PER_SEC) /* between the two halves of a restart by others */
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
        MASTER_RESTART_DUE, /* the same for new programs, where a hand-over would cost something */
        MASTER_UPGRADE_READY, /* all is ready for the pause of a major upgrade */
        MASTER_UPGRADE_FOUND, /* the process before this one has ended in that pause */
        MASTER_OUTDATED, /* the database runs old programs, and another node can take over */
        MASTER_OUTRANKED, /* a node with a higher priority has been ready for long enough */
        MASTER_UNADDRESSED, /* nobody reaches it, and another node can take over */
        MASTER_UNHEALTHY, /* for good, and another node can take over */
        MASTER_TARGET_LOST, /* before anything was closed */
        MASTER_REFUSED, /* a hand-over, by the agent's last look behind a hook */
        MASTER_VETOED, /* a hand-over, by a hook, before anything was closed */
        MASTER_CALLED_OFF, /* a hand-over has lost its reason, before anything was closed */
        MASTER_TARGET_READY, /* it has everything */
        MASTER_HOOK_LATE, /* that of a hand-over, before anything was closed */
        MASTER_CLOSE_INCOMPLETE, /* that of a hand-over */
        MASTER_CLOSED, /* the hands let go by themselves, and proved it */
        MASTER_UNPROVED, /* nobody can say whether something still serves */
        MASTER_UNVERIFIED, /* this node was the last master, and this process has not released */
        MASTER_TIMED_OUT,
        MASTER_EVENTS,
};

/* failover.c */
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

/* master.c */
struct master_rule {
        enum failover_state state;
        enum master_event event;
        void (*action)(struct failover *f, const struct failover_view *v);
        enum failover_state next;
        const char *text;
};

/* The rules one after the other from @i = 0; NULL behind the last. */
const struct master_rule *master_rule_at(size_t i);

/* The rule for @event in @state, or NULL: then nothing happens. */
const struct master_rule *master_rule_for(enum failover_state state, enum master_event event);

bool happen(struct failover *f, const struct failover_view *v, enum master_event event,
            const char *detail);
bool is_acting(const struct failover *f);
bool is_stopping(const struct failover *f, const struct failover_view *v);
void set_deadline(struct failover *f, const struct failover_view *v, usec_t limit);
__attribute__((format(printf, 2, 3))) void set_stays(struct failover *f, const char *format, ...);
__attribute__((format(printf, 4, 5))) void end_order(struct failover *f,
                                                     const struct failover_order *order,
                                                     enum outcome outcome, const char *format, ...);

/* suspension.c */
/* Whether a master whose lease has ended is suspended, rather than demoted. */
bool suspension_begins(const struct failover *f, const struct failover_view *v);
bool look_at_suspension(struct failover *f, const struct failover_view *v);
void suspension_begin(struct failover *f, const struct failover_view *v);
void suspension_resume(struct failover *f, const struct failover_view *v);
/* The state changes from suspended to another one. */
void suspension_ended(struct failover *f, const struct failover_view *v,
                      const struct failover_effect *moved);

/* handover.c. For all look_at_…() functions, see the list in triggers.c. */
/* Prepares it first, if clients are served. Returns whether something has changed. */
bool handover_begin(struct failover *f, const struct failover_view *v, enum handover_reason reason,
                    node_id target, const char *detail);
/* The only way from FAILOVER_MASTER to FAILOVER_SWITCHING. Returns what happen() does. */
/* Whether the planned hand-over would lose something that nobody has agreed to lose. */
bool handover_lacks_consent(const struct failover *f, const struct failover_view *v,
                            char ret_why[static FAILOVER_REASON_SIZE]);
bool handover_close(struct failover *f, const struct failover_view *v);
/* Whoever wanted the hand-over is told that it came to nothing. */
/* The lease is being released for the target. */
void handover_released(struct failover *f, const struct failover_view *v);
/* Whether the database here is to follow the target of the last hand-over, even in a pause. */
bool handover_owes_rejoin(const struct failover *f, const struct failover_view *v);
void handover_end_in_vain(struct failover *f, enum outcome outcome, const char *why);
/* Nothing keeps the service on a node that cannot serve it, or against an operator who insists. */
bool handover_may_be_vetoed(const struct failover *f, const struct failover_view *v);
/* In what way the target cannot be the next master any more; NULL if it can. */
const char *handover_target_trouble(const struct failover *f, const struct failover_view *v);
/* Whether a hand-over is under way, but has not turned clients away yet. */
bool handover_still_serves(const struct failover *f);
/* Why the reason for the hand-over is gone, or NULL. */
const char *handover_change_of_mind(const struct failover *f, const struct failover_view *v);
/* Whether cancel can end it: one that is ordered ends with its order instead. */
bool handover_may_be_cancelled(const struct failover *f, const struct failover_view *v);
/* Ends one that still serves, if its reason is gone. Returns whether it has. */
bool handover_reconsider(struct failover *f, const struct failover_view *v);
bool look_at_order(struct failover *f, const struct failover_view *v);
bool look_at_drain(struct failover *f, const struct failover_view *v);
bool look_at_upgrade(struct failover *f, const struct failover_view *v);
bool look_at_addresses(struct failover *f, const struct failover_view *v);
bool look_at_health(struct failover *f, const struct failover_view *v);
bool look_at_checks(struct failover *f, const struct failover_view *v);
bool look_at_target(struct failover *f, const struct failover_view *v);
bool look_at_late_handover(struct failover *f, const struct failover_view *v);
void ask_for_addresses_again(struct failover *f, const struct failover_view *v);

/* preparation.c */
#define PREPARATION_CANCELLED "the operator has cancelled it, and nothing was shut down"
#define AGENT_REFUSES "nothing was shut down"
#define TARGET_LOST "the target failed before anything was shut down"
void preparation_begin(struct failover *f, const struct failover_view *v);
/* @error is NULL if it has succeeded. */
void preparation_step_ended(struct failover *f, const struct failover_view *v, const char *error);
/* The hand-over goes on without the rest of it. */
void preparation_drop(struct failover *f);
/* The hand-over ends with it. Returns whether there was one. */
bool preparation_call_off(struct failover *f, const char *why, const char *detail);
/* The state changes, which ends the hand-over too. */
void preparation_moved(struct failover *f, const struct failover_effect *moved);
bool look_at_preparation(struct failover *f, const struct failover_view *v);

/* patience.c */
enum patience_verdict { PATIENCE_WAIT, PATIENCE_RESTART, PATIENCE_FAIL_OVER };
void patience_look(struct failover *f, const struct failover_view *v);
/* For a master whose database does not run. */
enum patience_verdict patience_judge(struct failover *f, const struct failover_view *v);

static inline bool upgrade_pauses(const struct failover *f)
{
        return f->upgrade.task >= TASK_STOP;
}

/* Whether this node has been serving, and means to go on. */
static inline bool patience_applies(const struct failover *f)
{
        return f->config.has_database && !upgrade_pauses(f) &&
               (f->state == FAILOVER_MASTER || f->state == FAILOVER_RESTARTING ||
                (f->state == FAILOVER_PROMOTING && f->change.is_resuming));
}

static inline bool patience_is_tried(const struct failover *f)
{
        return f->primary.patient_until.usec != INSTANT_NEVER.usec;
}

/* cost.c */
/* Whether @master has unlogged tables whose rows still exist. */
bool cost_has_unlogged(const struct failover_report *master);
/* Whether a hand-over to @target, which may be nobody, would lose something. Only then @ret says what. */
bool cost_of_handover(const struct failover *f, const struct failover_view *v, node_id target,
                      char ret[static FAILOVER_REASON_SIZE]);
/* Whether @node may take the free lease with its database down, and start that as the primary. */
bool cost_lets_resume(const struct failover_config *c, const struct failover_view *v, node_id node);
/* By its report, or else by the files here. */
bool cost_last_master_has_unlogged(const struct failover *f, const struct failover_view *v);
/* Whether this candidate leaves the free lease to the last master for now. */
bool cost_awaits_last_master(struct failover *f, const struct failover_view *v);

/* outage.c */
void outage_change_is_complete(struct failover *f);
/* The state is about to change. */
void outage_moved(struct failover *f, const struct failover_view *v);
void outage_look(struct failover *f, const struct failover_view *v);
/* Whether the operator's command should wait for the first commit a little longer. */
bool outage_holds_answer(struct failover *f, const struct failover_view *v);
/* What that command says of the outage; may be empty. Returns @ret. */
const char *outage_describe(const struct failover *f, char ret[static FAILOVER_REASON_SIZE]);

/* fencing.c */
/* Starts the plan of a promotion, as soon as the last master is harmless. */
void fencing_promote(struct failover *f, const struct failover_view *v);
/* The release is verified. To be called before the state changes. */
void fencing_released(struct failover *f);
/* F1. An adopted primary serves already, so the record names it, with epoch 0, before it asks for the first lease. */
bool fencing_lacks_nomination(const struct failover *f, const struct failover_view *v);
void fencing_nominate(struct failover *f, const struct failover_view *v);
/* @error is NULL if the machine is off. */
void fencing_step_ended(struct failover *f, const struct failover_view *v, const char *error);
bool look_at_fencing(struct failover *f, const struct failover_view *v);

/* failback.c */
bool look_at_failback(struct failover *f, const struct failover_view *v);

/* following.c */
bool look_at_following(struct failover *f, const struct failover_view *v);

/* observed.c */
/* Whether the node of @r may take the service; if not, @ret_why_not says why. */
bool observed_is_primary(const struct failover_report *r,
                         char ret_why_not[static FAILOVER_REASON_SIZE]);

/* Whether this node is master and has to give the service up; if so, @ret_why says why. */
bool observed_is_lost(const struct failover *f, const struct failover_view *v,
                      char ret_why[static FAILOVER_REASON_SIZE]);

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
/* The step goes on until the agent has undone it, and then fails. */
void care_cancel_clone(struct failover *f);

void care_run(struct failover *f, const struct failover_view *v, enum failover_step step,
              usec_t limit, node_id peer);

/* tail.c */
/* Whether @from could send the end of its log to @to. */
bool tail_is_possible(const struct failover_report *from, const struct failover_report *to);
/* Call it before anything is decided. */
void tail_look(struct failover *f, const struct failover_view *v);
/* Sends or fetches it. Returns whether it has begun a step. */
bool tail_care(struct failover *f, const struct failover_view *v);
void tail_step_ended(struct failover *f, enum failover_step step, bool ok);
/* Until when this node's position may still grow by it; INSTANT_NEVER if it will not. */
struct instant tail_awaited_until(const struct failover *f, const struct failover_view *v);
/* Whether the last master, which is still heard, has not got it here. */
bool tail_is_missed(const struct failover *f, const struct failover_view *v);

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
/* An adopted database may have commits that no standby has: the record must say so before the first lease can expire. */
bool sync_lacks_nomination(const struct failover *f, const struct failover_view *v);
void sync_nominate(struct failover *f, const struct failover_view *v);
/* The lease is ours: the record has to name this node before its database opens. */
enum sync_claim sync_claim(struct failover *f, const struct failover_view *v);
void sync_look(struct failover *f, const struct failover_view *v);
/*
 * The master is stopped, and the standbys in @linked, which suffice, have all its data. Returns
 * whether the record relies on no other, and its floor is at most @floor; if not, asks for that.
 */
bool sync_rests_on(struct failover *f, const struct failover_view *v, node_set linked,
                   uint64_t floor);

/* standbys.c */
node_set standbys_all(const struct failover *f);
/* Those that commits may wait for. */
node_set standbys_allowed(const struct failover *f, const struct failover_view *v);
void standbys_watch(struct failover *f, const struct failover_view *v);
/* Whether a standby says that its server has exited, and the database here that commits wait. */
bool standbys_exit_stalls_commits(const struct failover *f, const struct failover_view *v);
struct sync_order standbys_choose(const struct failover *f, const struct failover_view *v);
/* The order in force if it names only standbys in @among; otherwise the best one of them. */
struct sync_order standbys_confine(const struct failover *f, const struct failover_view *v,
                                   node_set among);
/* Whether commits can wait for as many standbys as now, if there are only those in @among. */
bool standbys_suffice(const struct failover *f, const struct failover_view *v, node_set among);
/* So many of @among that any @number of them, which is not 0, are where the policy wants a commit. */
node_set standbys_by_site(const struct failover *f, const struct failover_view *v, node_set among,
                          unsigned number);
/* How many of @among follow this node and have reached @lsn. */
unsigned standbys_count_at(const struct failover *f, const struct failover_view *v, node_set among,
                           uint64_t lsn);

/* quorum.c */
void quorum_look(struct failover *f, const struct failover_view *v);
/* Whether the confirmed databases alone show that @node, which is admitted, has every acknowledged commit. */
bool quorum_proves(const struct failover_config *c, const struct failover_view *v, node_id node);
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
void restart_begin(struct failover *f, const struct failover_view *v, bool is_forced);
/* On a master: the preparation is over, and it can close. */
bool restart_is_ready(const struct failover *f);
void restart_close(struct failover *f, const struct failover_view *v);
/* On a master whose database runs again: ends it at the first commit. */
void restart_look(struct failover *f, const struct failover_view *v);
/* The state changes, which only the start of the master's database may do. */
void restart_moved(struct failover *f, const struct failover_effect *moved);
/* On a standby: a step of care has ended. Returns whether the restart goes on with another one. */
bool restart_step_ended(struct failover *f, const struct failover_view *v, bool ok,
                        const char *text);
/* In RESTART_LEAVING: closes the standby when it is time. Returns whether the restart goes on. */
bool restart_leave(struct failover *f, const struct failover_view *v);
/* If there is one, it ends without success. */
void restart_fail(struct failover *f, const char *text);

/* Ends the preparation of a master without a word. */
void restart_drop(struct failover *f);

/* upgrade.c: the record of a major upgrade. */
/* Whether something in the view speaks against one, and why. */
bool upgrade_is_hindered(const struct failover_config *c, const struct failover_view *v,
                         char ret_why[static FAILOVER_REASON_SIZE]);
/* Whether the mastership that the record belongs to goes on. */
bool upgrade_has_its_master(const struct failover_view *v);
/* Asks that @next replace the record in the view. Call it until the view has changed. */
void upgrade_write(struct failover *f, const struct failover_view *v,
                   const struct upgrade_record *next);
void upgrade_look(struct failover *f, const struct failover_view *v);
/* Whether the data of @r are from before the last commit. */
bool upgrade_outdates(const struct failover_view *v, const struct failover_report *r);
/* Rule U6: whether the database of @r must not become the master, whoever wants that, and why. */
bool upgrade_bars(const struct failover_view *v, const struct failover_report *r,
                  char ret_why[static FAILOVER_REASON_SIZE]);
/*
 * Whether a node that has got the lease cannot tell yet if it may use it. A request can be granted
 * long after the choice that it followed from.
 */
bool upgrade_delays_promotion(const struct failover *f, const struct failover_view *v);
struct upgrade_arguments upgrade_arguments_for(const struct failover *f,
                                               const struct failover_view *v,
                                               enum failover_phase phase);
/* Whether the record has to change before the operator's database here can take the lease. */
bool upgrade_precedes_bootstrap(const struct failover *f, const struct failover_view *v);
void upgrade_supersede(struct failover *f, const struct failover_view *v);

/* upgrade-master.c */
bool look_at_major_upgrade(struct failover *f, const struct failover_view *v);
/* The master has a task, and will not ask for the commit. */
void upgrade_give_up(struct failover *f, const char *why);
/* The state is about to change, which only the upgrade's own pause may do. */
void upgrade_moved(struct failover *f, const struct failover_view *v, enum master_event event);
void upgrade_pause(struct failover *f, const struct failover_view *v);
/* Whether this new process has taken up a lease in the pause; upgrade_resume() then ends that. */
bool upgrade_was_interrupted(const struct failover *f, const struct failover_view *v);
void upgrade_resume(struct failover *f, const struct failover_view *v);
void upgrade_step_ended(struct failover *f, const struct failover_view *v,
                        const struct failover_event *event);
/* Whether a red check of the master may only be the echo of the pause. */
bool upgrade_excuses_checks(const struct failover *f, const struct failover_view *v);

/* upgrade-standby.c */
/* Returns whether the database needs no other care now. */
bool upgrade_care(struct failover *f, const struct failover_view *v);
void upgrade_care_ended(struct failover *f, const struct failover_view *v, enum failover_step kind,
                        bool ok);
/* The database runs. Returns, once, whether the upgrade has kept it as it was when it stopped. */
bool upgrade_vouches(struct failover *f, const struct failover_view *v);

/* intruder.c: whether the database of this node accepts writes without the lease. */
bool intruder_is_own(const struct failover_view *v, const struct failover_report *own);

/* candidate.c: the wait for the others' positions, and the choice. */
bool candidate_may_run(const struct failover *f, const struct failover_view *v);
bool candidate_is_chosen(struct failover *f, const struct failover_view *v);

/* arrival.c: the wait for the first commit and the elastic addresses at the end of a switchover. */
usec_t arrival_limit(const struct failover_config *c);
/* Whether the order in the view is a switchover to this node that waits for the addresses. */
bool arrival_is_awaited(const struct failover *f, const struct failover_view *v);
/* Whether this node has given up getting them under the lease that it holds. */
bool arrival_has_failed(const struct failover *f, const struct failover_view *v);
/* The target of the order, if it has handed the service on for that reason; else nobody. */
node_id arrival_failed_on(const struct failover *f, const struct failover_view *v);
/* Whether the new master is about to give the service back to this node. */
bool arrival_needs_old_master(const struct failover *f, const struct failover_view *v);
/* This node has become the master: the order for the mastership before is its own to end. */
void arrival_begin(struct failover *f, const struct failover_view *v);
void arrival_look(struct failover *f, const struct failover_view *v);

/* trial.c: the tests from outside, before and after a change of master. */
/* Whether a hand-over must not go to @target, because it cannot be reached. */
bool trial_bars_target(const struct failover *f, const struct failover_view *v, node_id target);
/* Likewise, because it would serve at other virtual IPs. */
bool trial_bars_addresses(const struct failover *f, const struct failover_view *v, node_id target);
/* At the end of the preparation: asks for a new test of the target. Returns whether to wait for it. */
bool trial_awaits_target(struct failover *f, const struct failover_view *v);
/* The same for a master that runs but is not well, and so hands over without a preparation. */
bool trial_awaits_refuge(struct failover *f, const struct failover_view *v, node_id target);
/* On a new master: the node that has given the service back to it, or nobody. */
node_id trial_returned_by(const struct failover *f, const struct failover_view *v);
/* Call these two when the cause of the change is known, and when the promotion is complete. */
void trial_campaign(struct failover *f, const struct failover_view *v);
void trial_begin(struct failover *f, const struct failover_view *v);
bool look_at_trial(struct failover *f, const struct failover_view *v);
/* Whether the operator's command has to wait for the trial. */
bool trial_holds_answer(const struct failover *f);
/* Ends the order in the view if the trial was not passed. Returns whether it has. */
bool trial_ends_order(struct failover *f, const struct failover_view *v);
/* What an answer "done" must add if nothing shows that clients reach this new master; or NULL. */
const char *trial_doubt(const struct failover *f, const struct failover_view *v);

/* Whether the master wants to give the service back to @node. */
static inline bool trial_returns_to(const struct failover_view *v, node_id node)
{
        return v->lease != FAILOVER_LEASE_FREE && v->reports[v->holder].reach.returns_to == node;
}

/* Whether @node could not be reached when it was last the master. */
static inline bool trial_was_failed_by(const struct failover_view *v, node_id node)
{
        return v->reports[node].reach.returns_to != NODE_NOBODY;
}

/* target.c: to whom a master can hand over. */
bool target_is_fit(const struct failover *f, const struct failover_view *v, node_id target,
                   char ret_why_not[static FAILOVER_REASON_SIZE]);
/* The best one that is fit; else what is in the way. */
bool target_find(const struct failover *f, const struct failover_view *v, node_id *ret,
                 char ret_why_not[static FAILOVER_REASON_SIZE]);
/*
 * Whether @target, or anybody for NODE_NOBODY, is rejoining, has yet to report to this process or to pass its first
 * health checks, or streams and seems far behind, as after a burst of writes that is newer than its report.
 */
bool target_may_get_fit(const struct failover *f, const struct failover_view *v, node_id target);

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

/* Whether this node may act as the master now. */
static inline bool holds_lease(const struct failover_view *v)
{
        return v->lease == FAILOVER_LEASE_OURS && !instant_reached(v->demote_at, v->now) &&
               !v->deposed;
}

/* An order counts for the mastership that it names, and the time until the next one. */
static inline bool order_is_current(const struct failover_view *v, enum failover_order_type type)
{
        return v->order.type == type && v->order.epoch == v->epoch;
}

/* Whether there is one for this mastership that has not been answered. */
static inline bool order_is_open(const struct failover *f, const struct failover_view *v)
{
        return v->order.type != FAILOVER_ORDER_NONE && v->order.epoch == v->epoch &&
               f->orders.answered != v->order.id;
}

/* account.c */
/* Notes why this node stops serving, if @rule says that it does. Call it before the state changes. */
void account_moved(struct failover *f, const struct failover_view *v,
                   const struct master_rule *rule, const char *detail);
/* Remembers what a database no longer reports once it has crashed. Call it before any decision. */
void account_look(struct failover *f, const struct failover_view *v);
/* How the master may have acknowledged commits that @node lacks, despite synchronous replication; or NULL. */
const char *account_bypass(const struct failover *f, const struct failover_view *v, node_id node);
/* Whether a failover to @node could lose acknowledged commits that only the master's log has. */
bool account_needs_log(const struct failover *f, const struct failover_view *v, node_id node);
void account_campaign(struct failover *f, const struct failover_view *v);
/* The account of the change that is now complete. */
struct failover_account account_close(struct failover *f, const struct failover_view *v);

/* Whether the operator wants @node to be the next master, whatever may be lost. */
static inline bool order_forces(const struct failover_view *v, node_id node)
{
        return order_is_current(v, FAILOVER_ORDER_FAILOVER) && v->order.target == node;
}

/* Whether the switchover or drain was ordered with --force: it may cause an outage, but no loss. */
static inline bool operator_insists(const struct failover_view *v)
{
        if (v->drain != FAILOVER_DRAIN_NONE && v->drain_is_forced)
                return true;
        return order_is_current(v, FAILOVER_ORDER_SWITCHOVER) && v->order.is_forced;
}

/* What the hands have done that is not yet in the newest report of ourselves is not guessed. */
static inline const struct failover_report *own_report(const struct failover *f,
                                                       const struct failover_view *v)
{
        return &v->reports[f->config.self];
}
