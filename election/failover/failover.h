/*
 * What one node does about one service: whether it may be master, which steps make it master or
 * end that, and why not. Pure: each call gets the world as one view and answers with effects. It
 * decides; others know how. It may include election/base only.
 *
 * A node is master of a service while it holds the service's lease. The room never looks at the
 * lease's clock arithmetic: the view says whether the lease is ours and until when we may act.
 */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "election/base/names.h"
#include "election/base/status/conditions.h"
#include "election/base/status/digests.h"
#include "election/base/status/facts.h"
#include "election/base/status/gate-state.h"
#include "election/base/status/proofs.h"
#include "election/base/steps.h"
#include "election/base/time.h"
#include "election/failover/account.h"
#include "election/failover/fencing.h"
#include "election/failover/position.h"
#include "election/failover/reach.h"
#include "election/failover/sync.h"
#include "election/failover/upgrade.h"

enum {
        FAILOVER_REASON_SIZE = 160, /* bytes of a reason as text, with the final NUL */
};

/* What the node does about the service; the table in master.c has the moves. */
enum failover_state {
        FAILOVER_STANDBY, /* somebody else is master, or nobody may be */
        FAILOVER_CANDIDATE, /* the lease is free: positions are frozen and compared */
        FAILOVER_CAMPAIGNING, /* asked for the lease */
        FAILOVER_PROMOTING, /* has the lease, the steps run */
        FAILOVER_MASTER, /* has the lease, all is in place */
        FAILOVER_SWITCHING, /* planned hand-over: closing with the lease still held */
        FAILOVER_RESTARTING, /* the database crashed and is started again under the lease */
        FAILOVER_DEMOTING, /* closing because it must */
        FAILOVER_RELEASING, /* all is closed, the lease is being given back */
        FAILOVER_FENCED, /* the release is unverified. The name is an interface; see fencing.h */
        FAILOVER_SUSPENDED, /* serves nobody, but keeps its server until the lease is back */
        FAILOVER_STATES,
};

/* Whether a node is being drained: it gives away what it is master of, and takes nothing over. */
enum failover_drain {
        FAILOVER_DRAIN_NONE,
        FAILOVER_DRAIN_MOVE, /* what nobody can take over stays */
        FAILOVER_DRAIN_STOP, /* failoverd is about to be stopped: that is closed in good order */
};

enum failover_mode {
        FAILOVER_MODE_FAST,
        FAILOVER_MODE_IMMEDIATE,
        FAILOVER_MODE_KILL,
};

enum failover_bootstrap {
        FAILOVER_BOOTSTRAP_INITDB,
        FAILOVER_BOOTSTRAP_ADOPT,
        FAILOVER_BOOTSTRAP_ADOPT_RESTART, /* the server may be restarted for it */
        /* The rest is only for a database that is replaceable. */
        FAILOVER_BOOTSTRAP_ADOPT_STANDBY, /* it may be a standby that has lost its primary */
        FAILOVER_BOOTSTRAP_RECOVER, /* a restored backup, up to its target; this makes no master */
        FAILOVER_BOOTSTRAP_ADOPT_RECOVERED, /* its recovery ends at that target */
        FAILOVER_BOOTSTRAP_FOLLOW_CLONE, /* a standby cluster, from a clone of the upstream */
        FAILOVER_BOOTSTRAP_FOLLOW_ADOPT, /* the same, from the database that is here */
};

enum failover_database_state {
        FAILOVER_DATABASE_UNKNOWN, /* nothing heard of it */
        FAILOVER_DATABASE_ABSENT, /* no data directory */
        FAILOVER_DATABASE_DOWN,
        FAILOVER_DATABASE_CRASHED,
        FAILOVER_DATABASE_STARTING,
        FAILOVER_DATABASE_STOPPING,
        FAILOVER_DATABASE_RUNNING,
        FAILOVER_DATABASE_HUNG,
        FAILOVER_DATABASE_FOREIGN, /* something else runs there */
};

/* Or is about to: a crash looks like a stop until the last process has gone. */
static inline bool failover_database_has_exited(enum failover_database_state s)
{
        return s == FAILOVER_DATABASE_STOPPING || s == FAILOVER_DATABASE_CRASHED ||
               s == FAILOVER_DATABASE_DOWN;
}

/* Whether the disk of the database takes writes: a server goes on to answer questions without. */
enum failover_disk {
        FAILOVER_DISK_WELL,
        FAILOVER_DISK_REFUSES, /* full, read-only, or failing */
        FAILOVER_DISK_HANGS,
};

enum failover_database_role {
        FAILOVER_ROLE_NONE,
        FAILOVER_ROLE_PRIMARY,
        FAILOVER_ROLE_STANDBY,
};

/* What the checks of a service say of a node, from good to bad. Members tell each other these numbers. */
enum failover_color {
        FAILOVER_UNCHECKED, /* it has none in its role */
        FAILOVER_GREEN,
        FAILOVER_UNDECIDED, /* they have not voted, or one has begun to fail */
        FAILOVER_RED,
};

struct failover_checks {
        enum failover_color color;
        /* the first check that is red; or else a failed hook, or a check that warns or does not vote */
        char problem[FAILOVER_REASON_SIZE];
        unsigned conditions; /* if @problem is about a hook or a warning */
};

/* For both roles, so that a node is never judged by the checks of the one that it has just left. */
struct failover_findings {
        struct failover_checks as_master, as_standby;
};

static inline bool failover_stands_by(enum failover_state s)
{
        return s == FAILOVER_STANDBY || s == FAILOVER_CANDIDATE || s == FAILOVER_CAMPAIGNING;
}

/* Where the cloud has the elastic addresses, as a node sees it. The numbers are a format. */
enum failover_elastic_state {
        FAILOVER_ELASTIC_NONE, /* there are none */
        FAILOVER_ELASTIC_HELD,
        FAILOVER_ELASTIC_NOT_HELD,
        FAILOVER_ELASTIC_UNKNOWN,
};

struct failover_elastic {
        enum failover_elastic_state state;
        bool is_stuck; /* as the master, now or lately, it was refused or has used up the budget */
        char reason[FAILOVER_REASON_SIZE];
        bool is_in_place; /* on this master, when the cloud last answered */
        bool is_proved; /* a recent test says that the cloud would move them here */
        char obstacle[FAILOVER_REASON_SIZE]; /* why it is not; empty if there was no test */
        uint64_t epoch; /* of this node only: under which all this was found; 0 on a standby */
};

const char *failover_elastic_name(enum failover_elastic_state state);

/* Whether that node has them, or can be expected to get them. */
bool failover_elastic_works(const struct failover_elastic *e);
/* There are some, and the node would not get them. */
bool failover_elastic_fails(const struct failover_elastic *e);
/* Why, if it fails. May be empty. */
const char *failover_elastic_trouble(const struct failover_elastic *e);

/* Why a node became the master. The names are stored, and members send the numbers: both are a format. */
enum failover_cause {
        FAILOVER_CAUSE_NONE, /* one that this version does not know */
        FAILOVER_CAUSE_HANDOVER, /* planned: a switchover, a drain, an upgrade */
        FAILOVER_CAUSE_RELEASED,
        FAILOVER_CAUSE_EXPIRED,
        FAILOVER_CAUSE_UNKNOWN, /* failoverd was restarted during the promotion */
        FAILOVER_CAUSE_CHECK, /* the old master handed over because a check was failing */
        FAILOVER_CAUSE_UNHEALTHY, /* because its database was unhealthy */
        FAILOVER_CAUSE_ADDRESS, /* because clients could not reach it */
        /* In the rest, no other node was the master before. */
        FAILOVER_CAUSE_FIRST,
        FAILOVER_CAUSE_RESTART,
        FAILOVER_CAUSE_UNDONE,
        FAILOVER_CAUSES,
};

static inline bool failover_cause_changes_master(enum failover_cause c)
{
        return c >= FAILOVER_CAUSE_HANDOVER && c <= FAILOVER_CAUSE_ADDRESS;
}

/* The faults that make a master hand over by itself. */
static inline bool failover_cause_is_fault(enum failover_cause c)
{
        return c >= FAILOVER_CAUSE_CHECK && c <= FAILOVER_CAUSE_ADDRESS;
}

/* What a node tells the others about its side of a service. */
struct failover_report {
        bool known; /* ever heard */
        struct instant heard; /* by this node's clock */
        /* when it was sent and heard, by each one's wall clock; 0: unknown. For people only */
        uint64_t wall, heard_wall;
        enum failover_state state;
        enum failover_database_state database;
        enum failover_database_role role;
        bool healthy;
        /* of this node only; neither this nor healthy: nobody has looked at it, or not often
         * enough */
        bool unhealthy;
        struct failover_checks checks;
        bool writable;
        bool streaming;
        struct database_facts facts;
        bool frozen; /* receives nothing any more, for the free lease of @round */
        bool closed; /* nothing of ours serves: no address, no writable database */
        /* of this node only; the others hear that it is not healthy, and why */
        enum failover_disk disk;
        bool drained; /* gives the service away, or all: it takes nothing over now */
        uint64_t round; /* log index that freed the lease for which it froze */
        uint64_t epoch; /* of the mastership that it acts for, or knows */
        struct failover_position position;
        uint64_t n_errant; /* transactions that its master never had */
        uint64_t sync_id; /* of the order of synchronous replication that its database obeys */
        struct failover_elastic elastic;
        uint64_t vips_digest; /* of its configured virtual IPs; 0: not sent */
        struct option_digests option_digests;
        enum gate_state gate; /* only for people */
        node_id upstream; /* from whom it streams, or nobody */
        uint32_t priority; /* higher is preferred among equals */
        char site[NAME_SIZE]; /* where its machine stands, or empty */
        /* how commits there can escape synchronous replication, or empty */
        char escape[FAILOVER_REASON_SIZE];
        bool is_kept; /* a master that needs no quorum now. Only for people */
        bool can_follow; /* always true: 1.2 refuses a member without it in a standby cluster */
        bool can_leave; /* always true: 1.2 keeps no master without it */
        char reason[FAILOVER_REASON_SIZE]; /* why it is not healthy, or cannot have the addresses */
        unsigned conditions; /* enum condition; includes those of @checks */
        struct proof proofs[PROOF_KINDS]; /* with their age at @heard */
        enum failover_cause yielded; /* see failover_yielded() */
        struct failover_departure departure; /* see failover_departure() */
        usec_t outage; /* see failover_outage() */
        uint64_t followed; /* see failover_followed() */
        struct reach_report reach;
        struct upgrade_report upgrade;
};

/* How long a candidate waits for the last master, which has more, if it has not seen that fail. */
#define FAILOVER_RETURN_WAIT (60 * USEC_PER_SEC)

#define REASON_DEPOSED "the service goes on elsewhere, and is deposed here"

enum failover_lease_state {
        FAILOVER_LEASE_UNUSED, /* never granted: the service was not set up yet */
        FAILOVER_LEASE_FREE,
        FAILOVER_LEASE_OURS, /* held by this process, and valid */
        FAILOVER_LEASE_EARLIER, /* held by an earlier process of this node, or by us and void */
        FAILOVER_LEASE_THEIRS,
};

enum failover_order_type {
        FAILOVER_ORDER_NONE,
        FAILOVER_ORDER_SWITCHOVER, /* planned, only without loss */
        FAILOVER_ORDER_FAILOVER, /* the operator takes @target whatever may be lost */
};

struct failover_order {
        enum failover_order_type type;
        uint64_t epoch; /* of the mastership that shall end */
        node_id target;
        uint64_t id; /* tells it from an order of the same words before */
        bool is_forced; /* a switchover that may cause an outage, but still no loss */
        bool accepts_loss; /* of unlogged tables and logical slots */
};

/* The lease that this process holds or held last, as far as a suspension depends on it. */
struct failover_tenure {
        uint64_t epoch;
        uint64_t resumes; /* the suspended epoch that this one directly follows, or 0 */
        /* the hands suspend the service at demote_at, and give up then; NEVER: they close it */
        struct instant suspend_until;
        bool hands_answer;
};

/* The world at one moment. */
struct failover_view {
        struct instant now;
        enum failover_lease_state lease;
        node_id holder; /* of the lease, or who held it last */
        bool is_of_other_boot; /* EARLIER: the holder may be another machine, and alive */
        uint64_t epoch; /* of the lease, or of the last mastership */
        uint64_t freed; /* log index that freed it */
        bool expired; /* it was freed because it ran out */
        struct instant freed_at; /* when this node learnt it */
        node_id reserved_for;
        /* Where the master was a second or two ago, if known. A standby that has reported less lags. */
        struct failover_position moments_ago;
        bool is_forecast; /* so standbys that do not lag count as equal */
        bool has_recorded; /* the last master's position is known */
        struct failover_position recorded;
        struct instant recorded_at; /* when this node learnt it; it may be any older */
        bool doubted; /* THEIRS: the holder seems to be gone, which is a hint and no more */
        struct instant closed_by; /* THEIRS: unless it renews, the holder has closed by then */
        struct instant valid_until; /* OURS: act only before */
        struct instant demote_at; /* OURS: closing begins here at the latest */
        usec_t renewal_age; /* OURS: since the last renewal that has succeeded was sent */
        struct failover_tenure tenure;
        bool has_addresses; /* they are here */
        /* the hands know what is wrong with the addresses here, and try again; perhaps: */
        bool has_address_problem;
        bool unaddressed; /* clients do not reach this node at them */
        bool is_in_turn; /* OURS: nobody has had the lease since this process asked for it */
        struct sync_record sync;
        struct sync_answer sync_answer; /* of the database here */
        node_set members_on_1_2; /* of the cluster, as they were last heard */
        bool waives_sync; /* for now, commits are to wait for no standby in any mode */
        struct fencing_record fencing;
        struct upgrade_record upgrade;
        /* another node has announced, before this one's announcement, that it powers this one off */
        bool is_fenced_first;
        /* By node: when it may take a lease in etcd; INSTANT_FOREVER: it cannot write there. */
        struct instant may_acquire_at[MEMBERS_MAX + 1];
        usec_t slack; /* added to each wait for another node: a few round trips to the farthest */
        node_set bystanders; /* the master does without them, and they may not expire its lease */
        bool is_store_doubted; /* the store may have failed, and may_acquire_at not show it yet */
        bool paused;
        uint64_t pause_id; /* above the id of an order that came before the pause */
        bool is_red_by_plan; /* only planned work on another service fails the checks here */
        bool follows; /* the service is a standby cluster; see following.c */
        bool deposed; /* the service goes on elsewhere, and no lease of this store counts */
        node_set stale; /* nodes that must be cloned from a master */
        uint64_t stale_epoch; /* that is later than this one */
        enum failover_drain drain; /* of this node */
        uint64_t drain_id; /* tells it from the one before */
        struct instant drain_until; /* all should be closed by then */
        bool drain_is_patient; /* that is put off while failover_is_flushing() */
        bool drain_is_forced; /* like a forced switchover */
        bool drain_accepts_loss; /* likewise */
        struct failover_order order;
        node_id order_from; /* the master when it was given; nobody: not known */
        struct reach_verdicts reach;
        struct failover_report reports[MEMBERS_MAX + 1]; /* by node; own one included */
};

enum failover_event_type {
        FAILOVER_EVENT_VIEW, /* something in the view may have changed, or time passed */
        FAILOVER_EVENT_STEP_DONE, /* step @id ended well */
        FAILOVER_EVENT_STEP_FAILED,
        FAILOVER_EVENT_CLOSED, /* the hands have let go by themselves; @ok if it is proved */
        FAILOVER_EVENT_BOOTSTRAP, /* the operator makes this node the first master */
        FAILOVER_EVENT_CLONE, /* the operator wants a copy of the master here */
        /* he wants the database here restarted; see failover_restart_objection() */
        FAILOVER_EVENT_RESTART,
        FAILOVER_EVENT_CANCEL, /* he calls off what is being prepared; see failover_may_cancel() */
};

struct failover_event {
        enum failover_event_type type;
        uint64_t id;
        bool ok;
        const char *text; /* error of a failed step */
        struct failover_position position; /* what a step reported */
        struct failover_position reported; /* the same, with nothing filled in from the status */
        enum failover_bootstrap bootstrap;
        bool is_forced; /* of a restart */
};

enum failover_effect_type {
        FAILOVER_CAMPAIGN, /* ask for the lease */
        FAILOVER_RELEASE, /* give it back, @peer is meant to follow or nobody */
        FAILOVER_TEST_STORE, /* settle is_store_doubted */
        FAILOVER_RUN, /* a step: @step, @id, @deadline, @mode, @bootstrap, @peer */
        /* step @id is no longer wanted; if @step is a clone, the operator wants that undone */
        FAILOVER_CANCEL,
        FAILOVER_REPORT, /* tell the others about us at once */
        /* @record replaces the version that it names; one without members removes it */
        FAILOVER_RECORD,
        FAILOVER_UPGRADE_RECORD, /* @upgrade replaces the version that it names */
        FAILOVER_FOLLOWS, /* @ok is to be stored as whether the service is a standby cluster */
        FAILOVER_FENCING_RECORD, /* @fencing replaces the version that it names */
        FAILOVER_FENCING_RESULT, /* @peer was powered off, if @ok: @took, @text */
        FAILOVER_END_ORDER, /* the operator's @order has ended: @text begins with its outcome */
        /* the restart that was ordered here has ended: @ok, @took without the database, @text */
        FAILOVER_RESTARTED,
        FAILOVER_HISTORY, /* a change of master is complete: @cause, @text, @account, and @took */
        /* follows each FAILOVER_HISTORY: @ok if the master has committed, after an outage of @took, if known */
        FAILOVER_SERVED,
        FAILOVER_SUSPENSION, /* one has ended after @took: @ok if the master continues, @text */
        FAILOVER_MOVED, /* state changed from @from to @to because of @text */
        FAILOVER_NOTE, /* @text for the journal */
};

struct failover_effect {
        enum failover_effect_type type;
        enum failover_step step;
        uint64_t id;
        struct instant deadline;
        enum failover_mode mode;
        enum failover_bootstrap bootstrap;
        /* Of a checkpoint or a shutdown: the server is to be started again. Of a promotion: as the primary. */
        bool for_restart;
        bool is_forced; /* of a checkpoint: clients need not finish, and @peer need only receive */
        bool for_stop; /* of a checkpoint: failoverd is stopping, so clients need not finish */
        const char *history_kind; /* of a move or a note: it is also an event of that kind */
        struct failover_account account;
        node_id peer;
        enum failover_state from;
        enum failover_state to;
        struct sync_record record;
        struct upgrade_record upgrade;
        struct upgrade_arguments arguments; /* of FAILOVER_STEP_UPGRADE */
        struct fencing_record fencing;
        struct failover_order order;
        enum failover_cause cause;
        usec_t took;
        bool ok;
        char text[FAILOVER_REASON_SIZE];
};

struct failover_effects {
        const struct failover_effect *list;
        size_t n;
};

/* What a reload changes. */
struct failover_options {
        uint64_t vips_digest; /* for the report */
        struct option_digests digests; /* likewise */
        bool automatic; /* otherwise only an operator makes a master */
        bool crash_restart; /* a crashed database is started again here, rather than moved */
        /* a master whose health is lost gives the service to another node by itself */
        bool health_failover;
        bool upgrade_restart; /* a database whose programs were replaced is restarted by itself */
        uint64_t max_loss; /* bytes */
        uint64_t max_lost_transactions; /* instead, where they have names */
        uint64_t max_switchover_lag, max_switchover_transactions; /* likewise; 0: the default */
        struct sync_policy sync;
        struct fencing_policy fencing;
        char site[NAME_SIZE];
        uint32_t priority;
        unsigned exclusions; /* CONDITION_NEVER_PROMOTED, CONDITION_NEVER_SYNCHRONOUS */
        bool failback; /* a master hands over to a node with a higher priority, */
        usec_t failback_delay; /* once that has been ready for so long */
        bool last_resort; /* red checks do not keep a node from taking a free lease */
        bool tests_reach; /* other members test whether its databases can be reached */
        /* between two looks at the database, by which its position is known */
        usec_t health_interval;
        usec_t suspend_timeout;
        usec_t recovery_timeout; /* how long a failed database has, if a failover would cost something */
        /* how long the hooks of a step may take together; 0: it has none */
        usec_t hook_limits[FAILOVER_STEPS];
};

struct failover_config {
        node_id self;
        uint64_t steps_before; /* ids of steps count from here: no two processes share one */
        node_id members[MEMBERS_MAX]; /* who can be master of this service */
        unsigned n_members;
        const char *names[MEMBERS_MAX + 1]; /* by node; borrowed for as long as the service lives */
        bool observes; /* a database that elects for itself, and is not ours: see observed.c */
        bool has_database;
        bool watches_progress; /* its agent ends long work that hangs, so that needs no deadline */
        bool is_replaceable; /* its agent can adopt a database for a service that has had one */
        bool has_address;
        usec_t ttl;
        usec_t report_interval;
        usec_t demote_soft;
        usec_t demote_hard;
        usec_t elastic_budget; /* the longest one; 0: there are no elastic addresses */
        struct failover_options options;
};

/* What is known of a node whose database accepts writes without the lease. All zero at first. */
struct failover_intruder {
        bool is_unrelated; /* its database never had the data of the service */
        bool suspected;
        bool certain;
        struct instant since, last; /* it was first said, and last */
        uint64_t last_wall; /* by the sender's clock */
};

/*
 * Takes the newest report of @node into account, also where this node is no member of the service. Returns
 * whether @i->certain has changed, or the database has turned out to be related after all.
 * Silence changes nothing: nobody has said that it was closed.
 */
bool failover_intruder_look(struct failover_intruder *i, const struct failover_config *c,
                            const struct failover_view *v, node_id node, bool is_self);

/* Why a node may not, or should not, be the next master. Kept until the next comparison. */
struct failover_verdict {
        node_id node;
        bool eligible;
        unsigned rank; /* 0 is the best; only if eligible */
        char reason[FAILOVER_REASON_SIZE];
};

struct failover;

struct failover *failover_new(const struct failover_config *config, struct instant now);
void failover_free(struct failover *f);

/* Members, names and options are from now on those of @config, for the same node and process. */
void failover_configure(struct failover *f, const struct failover_config *config);

/* Lets one event happen in the world that @view shows. @ret is valid until the next call. */
void failover_step(struct failover *f, const struct failover_event *event,
                   const struct failover_view *view, struct failover_effects *ret);

/* When to come again with FAILOVER_EVENT_VIEW if nothing else happens first. */
struct instant failover_deadline(const struct failover *f);

enum failover_state failover_state(const struct failover *f);
/* Since when it is in its state. */
struct instant failover_since(const struct failover *f);
/* Whether the lease should be renewed: acting, or about to act. */
bool failover_wants_lease(const struct failover *f);
/* Whether the hands should suspend the service, rather than close it, if renewals stop now. */
bool failover_may_suspend(const struct failover *f);
/* Whether another node is meant to have the service next. */
bool failover_hands_over(const struct failover *f);
/* The fault for which this node last began to hand over; none if it has been the master since. */
enum failover_cause failover_yielded(const struct failover *f);
/* On the last holder of the lease: why it has stopped serving, if it has. */
struct failover_departure failover_departure(const struct failover *f,
                                             const struct failover_view *v);
/* Why a master that is drained stays where it is; empty if it does not, or that is not known yet. */
const char *failover_stays(const struct failover *f);

/* Whether a checkpoint or a shutdown is running that its agent lets run for as long as it advances. */
bool failover_is_flushing(const struct failover *f);
/* Whether a hand-over is being prepared, in the state FAILOVER_MASTER. */
bool failover_is_preparing(const struct failover *f);
/* Whether this master is working on the order in the view, which must not expire meanwhile. */
bool failover_carries_order(const struct failover *f);
/* Whether an operator's clone is under way here. It may have been ordered before this engine started. */
bool failover_is_cloning(const struct failover *f, const struct failover_view *v);
/* Why that clone cannot be cancelled, or NULL. */
const char *failover_clone_goes_on(const struct failover *f, const struct failover_view *v);
/* Whether a clone runs; or a restart, or a hand-over that no order, stop or fault asks for, has shut nothing down. */
bool failover_may_cancel(const struct failover *f, const struct failover_view *v);
/* The bootstrap, clone or restart that an operator has ordered of this node, until it ends; or none. */
enum failover_step failover_ordered_work(const struct failover *f, const struct failover_view *v);
/* On the last holder of the lease: for how long the service has not been known to commit; or 0. */
usec_t failover_outage(const struct failover *f, const struct failover_view *v);
/* The last mastership that the database here has caught up with since it was started, or 0. */
uint64_t failover_followed(const struct failover *f);
struct reach_report failover_reach_report(const struct failover *f, const struct failover_view *v);
/* For whom a candidate or a new holder waits, and why; empty if it does not. */
const char *failover_waits(const struct failover *f);
/* Why a master waits for its failed database although a standby could take over; or NULL. */
const char *failover_patience(const struct failover *f);
/* Why this node is no candidate for a while (CONDITION_BARRED), or empty. */
const char *failover_bar(const struct failover *f);
/* Whether the database here has what its master lacks: the one or the other is of no use. */
bool failover_is_ahead(const struct failover *f);
/* Whether this node's data are from before the service was attached to an upstream; see following.c. */
bool failover_is_stale(const struct failover *f, const struct failover_view *v);
/* How many transactions the database here has that its master never had; @ret_text names them, or is empty. */
uint64_t failover_errant(const struct failover *f, const char **ret_text);

/* The node whose restore a failover would undo, or NODE_NOBODY. */
node_id failover_find_restore(const struct failover_config *c, const struct failover_view *v);
/* Whether the master would begin that switchover, whatever its epoch. Any member may ask. */
bool failover_would_switch(const struct failover_config *c, const struct failover_view *v,
                           const struct failover_order *order,
                           char ret_why_not[static FAILOVER_REASON_SIZE]);
/* Which of CONDITION_UNCONFIRMED and CONDITION_FOREIGN_ACKS are the case. */
unsigned failover_sync_conditions(const struct failover *f);
/* Whether commits wait for a standby that may have failed, so that the agent should measure their stall. */
bool failover_suspects_standby(const struct failover *f);
/* Whether CONDITION_REJOIN_FAILS is the case. */
bool failover_rejoin_fails(const struct failover *f, const struct failover_view *view);
/* Whether CONDITION_REJOINING is the case. */
bool failover_is_rejoining(const struct failover *f, const struct failover_view *view);
/* CONDITION_RESTART, CONDITION_SWITCHOVER or 0. */
unsigned failover_planned(const struct failover *f, const struct failover_view *v);
/* Why this node's database cannot become the service's now, or NULL. */
const char *failover_bootstrap_objection(const struct failover *f, const struct failover_view *v,
                                         enum failover_bootstrap how);
/* Whether this standby cluster cannot be promoted now, and why. @c->self may be nobody. */
bool failover_objects_to_promotion(const struct failover_config *c, const struct failover_view *v,
                                   char ret_why[static FAILOVER_REASON_SIZE]);
/* Why the database of this node cannot be restarted now, or NULL. Valid until the next call. */
const char *failover_restart_objection(const struct failover *f, const struct failover_view *view);
/* Whether no upgrade to version @to can be ordered now, and why. @c->self may be nobody. */
bool failover_objects_to_upgrade(const struct failover_config *c, const struct failover_view *v,
                                 unsigned to, char ret_why[static FAILOVER_REASON_SIZE]);
/* The record that orders it. */
struct upgrade_record failover_order_upgrade(const struct failover_view *v, unsigned to,
                                             bool is_forced);
/* Rule U7: replaces a recorded position from before an upgrade. Returns whether it has. */
bool failover_correct_recorded(struct failover_view *v);
struct upgrade_report failover_upgrade_report(const struct failover *f);
/* Whether CONDITION_UPGRADE is the case. */
bool failover_is_upgrading(const struct failover *f, const struct failover_view *v);
/* Whether CONDITION_AWAITED is the case. */
bool failover_asks_to_be_awaited(const struct failover *f, const struct failover_view *v);
/* Whether this standby is being restarted, so that commits should not wait for it. */
bool failover_is_leaving(const struct failover *f);
/* for the master to stop waiting for a standby that leaves; one of an earlier version never does */
#define FAILOVER_RELIEVED_WITHIN (3 * USEC_PER_SEC)
/* Whether commits would stall if this standby went now, although its master is about to do without it. */
bool failover_is_still_awaited(const struct failover *f, const struct failover_view *v);
/* Whether nothing of the service may be serving here. */
bool failover_is_closed(const struct failover *f);
/* For which free lease (log index) this node has frozen, or 0: also one that froze before it was free. */
uint64_t failover_frozen_round(const struct failover *f, const struct failover_view *view);

/*
 * The verdict about each member by what is known at this moment, best first; @ret holds
 * MEMBERS_MAX. Returns how many. Pure.
 */
unsigned failover_rank(const struct failover_config *c, const struct failover_view *view,
                       struct failover_verdict *ret);

/* The same for people, to whom the master is no candidate, with a database or without. */
unsigned failover_why_not(const struct failover_config *c, const struct failover_view *view,
                          struct failover_verdict *ret);

/* How much longer hooks, fencing and elastic addresses may make a change of master, with the way back. */
usec_t failover_hooks_limit(const struct failover_config *c);

struct failover_voters {
        bool is_up[MEMBERS_MAX + 1]; /* by node */
        unsigned quorum;
        /* By node: why it could not reach a quorum in time without the master; or empty. */
        char obstacles[MEMBERS_MAX + 1][FAILOVER_REASON_SIZE];
        node_set unheard[MEMBERS_MAX + 1]; /* by node: whose reports it would no longer get */
};

struct failover_prospect {
        node_id successor; /* who would take over without an operator; or nobody */
        unsigned n_ready; /* standbys that are fit, whatever else is in the way */
        char reason[3 * FAILOVER_REASON_SIZE];
};

/* What would happen if the master's machine died now. */
void failover_foresee(const struct failover_config *c, const struct failover_view *view,
                      const struct failover_voters *voters, struct failover_prospect *ret);

const char *failover_state_name(enum failover_state s);
const char *failover_state_phrase(enum failover_state s);
const char *failover_cause_name(enum failover_cause c);
const char *failover_color_name(enum failover_color c);
const char *failover_database_state_name(enum failover_database_state s);
const char *failover_database_role_name(enum failover_database_role r);
const char *failover_mode_name(enum failover_mode m);
const char *failover_bootstrap_name(enum failover_bootstrap b);
