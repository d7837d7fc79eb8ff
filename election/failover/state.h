/*
 * What this node remembers about one service, grouped by the question that it answers. state.c has
 * the invariants of the groups, in the same order.
 */
#pragma once

#include "election/failover/failover.h"

enum {
        FAILOVER_PLAN_MAX = 6, /* steps of one role change */
        FAILOVER_EFFECTS_MAX = 32, /* effects of one call; asserted */
};

/* --- In a change of role */

/* Why did the role last change, and into what? See master.c. */
struct failover_change {
        struct instant began;
        char cause[FAILOVER_REASON_SIZE]; /* for the history; empty once that has it */
        enum failover_cause cause_code;
        enum failover_cause yielded; /* see failover_yielded() */
        struct failover_departure departure; /* see failover_departure() */
        struct failover_account account; /* from the campaign until the history has it */
        char unflushed[FACT_TEXT_SIZE]; /* that fact of the last primary here, after its end */
        bool is_resuming; /* the promotion only continues the mastership of an earlier process */
        bool starts_in_place; /* it has asked for the lease with a stopped primary */
        uint64_t failover_slots; /* that the master has last reported */
        bool leads; /* its last mastership is that of a standby cluster, and opens nothing */
};

/* Has the master acknowledged commits without its synchronous standbys? See account.c. */
struct failover_early {
        node_id master;
        bool is_examined; /* it has reported that nothing lets it do so */
        char bypass[FAILOVER_REASON_SIZE]; /* what has let it, */
        uint64_t bypassed_until; /* up to this position; UINT64_MAX: that goes on */
};

/* Which steps does the change take, and how far is it? See plan.c. */
struct failover_plan {
        enum failover_step steps[FAILOVER_PLAN_MAX];
        unsigned n;
        unsigned current;
        uint64_t step; /* id of the running one, or 0 */
        bool is_done;
        bool is_urgent; /* a demotion after a failure */
        bool is_flushing; /* the running one is a shutdown without a time limit */
        bool is_due_again; /* the current one has failed, and is repeated at the state's deadline */
        enum failover_mode demote_mode; /* chosen before the plan starts */
};

/* Which hooks are due, and has one failed? See hooks.c. */
struct failover_hooks {
        /* on the way to being master, or back to it */
        bool owes_before_promote, owes_after_promote;
        struct instant deadline; /* of those that were begun last */
        char bar[FAILOVER_REASON_SIZE]; /* why this node is no candidate; empty: it is one */
        struct instant barred_until;
        usec_t bar_length;
};

/* Is the last master harmless? See fencing.c. */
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

/* The list in triggers.c says which one goes first. */
enum handover_reason {
        HANDOVER_DRAIN,
        HANDOVER_STOP,
        HANDOVER_ORDER,
        HANDOVER_RETURN,
        HANDOVER_ADDRESSES,
        HANDOVER_HEALTH,
        HANDOVER_CHECKS,
        HANDOVER_MAKE_WAY,
        HANDOVER_UPGRADE,
        HANDOVER_FAILBACK,
};

/* Who gets the service, and does it have all data? See handover.c. */
struct failover_handover {
        enum handover_reason reason;
        char detail[FAILOVER_REASON_SIZE];
        node_id target; /* nobody: it closes for whoever comes next */
        bool is_ordered; /* an operator waits for its end, */
        struct failover_order order; /* and may have withdrawn this */
        bool is_final; /* the target keeps the service even if nobody reaches it */
        struct failover_position closed; /* where the clean stop ended */
        struct instant closed_at; /* when that was known */
        bool is_reserved; /* the lease is being released for the target */
        uint64_t last_epoch; /* the last mastership that this node handed over */
        bool began_in_pause;
        struct instant rejoin_owed_until; /* one attempt is made even in a pause; or NEVER */
};

/* Since when do clients wait? See outage.c. */
struct failover_outage {
        struct instant served_at; /* the last moment that is known; or NEVER */
        bool is_well; /* this node was serving at the last look */
        bool is_ending; /* a change is complete, and its first commit is awaited */
        usec_t took; /* the last one; 0: not known */
        struct instant began; /* the last one */
};

enum trial_stage {
        TRIAL_NONE, /* there is none, or it is over */
        TRIAL_DUE, /* after the promotion */
        TRIAL_ARRIVING, /* the elastic IPs are on their way */
        TRIAL_ASKED,
        TRIAL_UNJUDGED, /* nobody can test now; in this and the next stage, a later failure still counts */
        TRIAL_IN_DOUBT, /* no verdict has come in time */
        TRIAL_RETURNING, /* it has failed, and the old master is not yet fit */
        TRIAL_STRANDED, /* it has failed, and waits for any standby that is fit */
        TRIAL_LEAVING,
        TRIAL_LOST, /* it has failed, and stays */
};

/* Do other members reach this node after a change of master? See trial.c. */
struct failover_trial {
        enum trial_stage stage;
        uint64_t epoch;
        uint64_t question; /* see struct reach_report, */
        node_id returns_to; /* which has this until the next campaign */
        node_id from;
        bool is_forced;
        bool may_return; /* @from was serving when it handed over */
        bool spares_from; /* it had failed the tests itself */
        uint64_t
                retested_order; /* the id of the last order for which closed standbys were tested again */
        bool has_master_failed; /* the last verdict about any master */
        struct instant refuge_tested_by; /* see trial_awaits_refuge() */
        struct instant
                client_due; /* where only a client can prove anything, the answer waits until then */
        struct instant patient_until; /* a failure counts from then */
        struct instant limit; /* of the stage */
        char failure[REACH_TEXT_SIZE];
        char obstacle[FAILOVER_REASON_SIZE]; /* on the way back */
};

/* --- As the master */

/* Is all ready for a hand-over? See preparation.c. All zero if none is being prepared. */
struct failover_preparation {
        uint64_t step; /* id of the running checkpoint, or 0 */
        bool awaits_target; /* behind it, */
        bool has_ended; /* if it has ended in time, */
        struct failover_position goal; /* until the target has this; unknown: no need */
        struct instant limit;
        bool is_for_stop; /* the checkpoint knows of one */
        bool is_hurried; /* that was shortened for a stop */
        struct instant tested_by; /* the target, from outside; NEVER: that was not asked for yet */
};

/* Is the database recovering, outdated, or just out of a pause? See patience.c, handover.c and triggers.c. */
struct failover_primary {
        struct instant patient_until; /* with a database that has failed; NEVER: it has not */
        const char *cost; /* why no standby takes over meanwhile; or NULL */
        const char *cost_told; /* the last one that the journal has */
        uint64_t failover_slots; /* that it had when it last ran */
        /* a hand-over for new programs is not tried before; NEVER: no need */
        struct instant upgrade_at;
        struct instant down_since; /* it was stopped cleanly; NEVER: it was not */
        bool was_paused; /* in the last view */
        struct instant resumed_at; /* the service was paused until then */
};

/* Do clients reach this node? See handover.c. */
struct failover_addresses {
        struct instant hand_over_at; /* because they do not; NEVER: all is well */
        usec_t patience; /* the next wait of that kind */
        struct instant retry_at; /* the addresses could not be set; NEVER: they were */
};

/* Has the service been unhealthy here for too long? See health.c. */
struct failover_health {
        struct instant hand_over_at; /* NEVER: all is well */
        usec_t backoff; /* the next wait of that kind, */
        struct instant calm_at; /* which is the first one again from here on */
        usec_t red_backoff; /* how long it is master before red checks move the service */
        /* by node, as the master; NEVER: not since the last one that was green */
        struct instant tried_at[MEMBERS_MAX + 1];
        bool is_logged; /* the journal says that it is unhealthy */
        struct instant logged_at;
};

/* Is a node with a higher priority ready? See failback.c. */
struct failover_failback {
        struct instant ready_since[MEMBERS_MAX + 1]; /* by node; NEVER: it is not */
        struct instant tried_at; /* the last one */
        usec_t penalty; /* added to the delay, until a failback has lasted */
        bool is_held_back; /* by its cost, and the journal says so */
};

/* What a master has seen of a standby; see standbys.c. */
struct failover_standby {
        struct instant until; /* it is counted on */
        bool keeps_up;
        uint64_t lsn; /* where it last went on to, */
        uint64_t goal; /* and where the master was then */
        bool has_exited; /* its server has, and does not stream again yet */
        bool is_given_up; /* before @until, because it is suspected and commits stand still */
        bool has_failed; /* it was given up or has run out of time, and is not back yet */
        usec_t backoff; /* for how long it must be back before it is trusted again, */
        struct instant trusted_at; /* which is then */
};

/* For which standbys do commits wait? See sync.c. */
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
        bool suspects; /* see failover_suspects_standby() */
        struct instant cut_off_until; /* the silence of a standby may be this node's own fault */
        struct failover_standby standbys[MEMBERS_MAX + 1]; /* by node */
};

/* Which mastership waits for its lease? See suspension.c. */
struct failover_suspension {
        uint64_t epoch; /* that is suspended */
        struct instant began; /* when clients were cut off; a stalled process notices that later */
        bool is_noticed_late; /* so late that the gate may have closed by itself */
        struct instant campaign_at; /* the next request for a free lease */
        struct instant settles_at; /* TCP backs off for about as long as the outage has lasted */
};

/* --- As a standby */

/* What is being done to the database, and when may the next step begin? See care.c. */
struct failover_repair {
        uint64_t step; /* id of the running one, or 0 */
        enum failover_step kind;
        node_id peer;
        uint64_t epoch; /* of the mastership that it was started in, or behind */
        struct instant began;
        bool clone_wanted; /* behind the step that closes what is here */
        struct instant next_at; /* no step begins before, */
        enum failover_step last_kind; /* because of this one */
        unsigned n_failures; /* in a row, */
        usec_t longest; /* and the longest of them */
        struct instant position_at; /* it is not asked for its position before */
        struct instant rejoin_at; /* one that was closed is not started for its master before */
        unsigned n_closings; /* in a row */
};

/* Does the database follow the master? See care.c. */
struct failover_stream {
        struct instant apart_since; /* it should and does not; NEVER: all is well */
        uint64_t joined_epoch; /* of the master that the last successful rejoin or clone was for */
        uint64_t streamed_epoch; /* of the last master that it has streamed from */
        uint64_t frozen_epoch; /* the end of this mastership finds it frozen; 0: none */
        struct failover_position sample; /* where it was at @sampled_at */
        struct instant sampled_at;
        bool is_ahead; /* of its master: that has lost what is here */
};

/* Which transactions does it have that its master lacks? See errant.c. */
struct failover_errant {
        struct gtid_set before; /* what it had at the sample before */
        struct gtid_set sample; /* what it had at sampled_at */
        struct instant sampled_at;
        bool is_suspected; /* the last comparison has found some, */
        uint64_t n; /* and so many were found twice, or more */
        bool needs_rejoin; /* none has succeeded since they were found */
        struct gtid_set strays; /* of MariaDB, what came here from elsewhere than the master */
        char text[FAILOVER_REASON_SIZE];
};

/* Does it still have all that it had before its start? See quorum.c. */
struct failover_confirmation {
        struct instant running_since; /* NEVER: it does not run */
        uint64_t epoch, goal; /* the first lsn that this master has reported since */
        bool is_given;
        struct failover_position frozen; /* where it was frozen while confirmed; or unknown */
};

/* Has the end of the last master's log got to the standbys? See tail.c. */
struct failover_tail {
        uint64_t round; /* the log index that freed the lease, */
        uint64_t order; /* and the id of a forced failover, which begins anew; or 0 */
        struct instant since;
        bool has_stopped, has_offered; /* as the last master */
        bool was_expected; /* as a standby: the last master was there to offer it */
        char tried[FACT_TEXT_SIZE]; /* the secret of the last offer that was taken up */
        bool was_behind; /* the last master's recorded position, when it did that */
        bool is_taken;
};

/* When is it this node's turn to ask for a free lease? See candidate.c. */
struct failover_candidacy {
        uint64_t round; /* the log index that freed the lease, */
        struct instant since; /* and when that was seen */
        uint64_t started_round; /* the one for which the database had to be started */
        unsigned turn_rank; /* among the candidates, */
        struct instant turn_since; /* unchanged since then */
        uint64_t served_epoch; /* the last mastership that we have seen at work */
        uint64_t unheard_epoch; /* its master may have served since we last heard it; otherwise 0 */
        uint64_t awaited_epoch; /* its master has asked for time to come back */
        bool has_listened; /* this process has looked at the master before */
};

/* --- For the operator */

/* Which switchover or failover has been dealt with? See end_order(). */
struct failover_orders {
        uint64_t answered; /* id of the last one */
        uint64_t seen; /* id of the last one that found no fit target */
        struct instant seen_at;
        bool has_arrived; /* it has made this node the master, and only the first commit is missing */
};

/* What has been tried for a drain of this node? See handover.c. */
struct failover_draining {
        uint64_t tried; /* id of the drain for which a hand-over was begun */
        uint64_t seen; /* id of the last one that found no target */
        uint64_t costly; /* id of the last stop that has kept the service here for its cost */
        struct instant reconnect_by; /* until then it waits for one to reconnect to etcd */
        char stays[FAILOVER_REASON_SIZE]; /* why the last one left the service here */
};

enum restart_stage {
        RESTART_NONE,
        /* a checkpoint is made, and the configuration looked at, while all goes on */
        RESTART_PREPARING,
        RESTART_LEAVING, /* a standby waits until commits no longer wait for it */
        RESTART_CLOSING,
        RESTART_STARTING, /* a master has started by then, and waits for its first commit */
};

/* How far is a restart of the database? See restart.c. */
struct failover_restart {
        enum restart_stage stage;
        struct instant leaves_by; /* the end of RESTART_LEAVING, at the latest */
        struct instant down_since;
        bool is_for_programs; /* nobody has ordered it: they were replaced */
};

/* What the master does for a major upgrade, in this order. */
enum upgrade_task {
        TASK_NONE,
        TASK_READY,
        TASK_PREPARE, /* as for a restart */
        TASK_STOP, /* clients wait from here on */
        TASK_CONVERT,
        TASK_AWAIT_LINKS,
        TASK_AWAIT_OUTCOME, /* it has given up */
        TASK_CONCLUDE,
        TASK_OPEN,
        TASKS,
};

/* How far is a major upgrade here? See upgrade.c. */
struct failover_upgrade {
        uint64_t joined, left; /* see struct upgrade_report */
        uint64_t seen; /* the last open one, */
        struct instant seen_at; /* and since when */
        uint64_t written_over; /* the version that the last write replaces */
        struct instant asked_at, written_at; /* its first and its last attempt */
        enum failover_phase phase; /* of the last step */
        struct instant conclude_at; /* that phase is not repeated before */
        bool keeps_lease; /* while upgrade_delays_promotion() */
        struct instant settles_by; /* the standbys should stream again by then */

        /* As the master */
        enum upgrade_task task;
        char why[FAILOVER_REASON_SIZE]; /* it has left */
        uint64_t step; /* id of the running one, or 0 */
        struct instant step_began;
        usec_t step_took;
        unsigned n_failures; /* to conclude */
        node_set standbys; /* that it asks to keep their files */
        struct upgrade_checkpoint last, origin;
        struct instant links_awaited_from;
        bool has_paused; /* for the upgrade that is under way */
        struct instant calm_until; /* red checks move nothing before */

        /* As a standby */
        struct upgrade_arguments arguments; /* of the last step, */
        bool had_marker; /* and whether that found one */
        enum failover_phase reached; /* the last phase that has succeeded */
        bool was_confirmed; /* when it joined; see quorum.c */
        bool is_intact; /* it has all that it ever acknowledged, and has not run since */
        bool owes_start;
        uint64_t concluded; /* the last commit that this process has told its agent of */
};

/* Is the database here to become the service's? See bootstrap.c. */
struct failover_first {
        enum failover_bootstrap how;
        uint64_t epoch; /* of the last mastership at that time; another one voids the order */
        bool is_wanted; /* the step waits until this node has released the lease */
        bool is_ready; /* the step has succeeded */
        struct instant stored_at; /* FAILOVER_FOLLOWS was last asked for */
};

/* Which work should raise no alarm? See planned.c. */
struct failover_planned {
        unsigned condition; /* see failover_planned() */
        uint64_t epoch;
        struct instant since;
};

struct failover {
        struct failover_config config;

        enum failover_state state; /* only move() in master.c changes it */
        struct instant since;
        char why[FAILOVER_REASON_SIZE]; /* it is in its state */
        char waits[FAILOVER_REASON_SIZE]; /* see failover_waits() */
        struct instant deadline; /* MASTER_TIMED_OUT comes then; FOREVER if never */
        struct instant wake; /* when a view should be looked at again */

        /* In a change of role */
        struct failover_change change;
        struct failover_early early;
        struct failover_plan plan;
        struct failover_hooks hooks;
        struct failover_fencing fencing;
        struct failover_handover handover;
        struct failover_outage outage;
        struct failover_trial trial;

        /* As the master */
        struct failover_preparation preparation;
        struct failover_primary primary;
        struct failover_addresses addresses;
        struct failover_health health;
        struct failover_failback failback;
        struct failover_sync sync;
        struct failover_suspension suspension;

        /* As a standby */
        struct failover_repair repair;
        struct failover_stream stream;
        struct failover_errant errant;
        struct failover_confirmation confirmation;
        struct failover_tail tail;
        struct failover_candidacy candidacy;

        /* For the operator */
        struct failover_orders orders;
        struct failover_draining drain;
        struct failover_restart restart;
        struct failover_upgrade upgrade;
        struct failover_first first;
        struct failover_planned planned;

        /* For the caller */
        uint64_t next_id; /* of steps */
        struct failover_effect effects[FAILOVER_EFFECTS_MAX];
        size_t n_effects;
};

/* Asserts what holds at the end of failover_step() with the view @v. */
void failover_assert_invariants(const struct failover *f, const struct failover_view *v);
