/* What the files of election/service/ share. */
#pragma once

#include "election/failover/readers.h"
#include "election/service/backend.h"
#include "election/service/keys.h"
#include "election/service/reach.h"
#include "election/service/service.h"

enum {
        NODE_STAMPS_MAX = 64, /* renewals of one service that are not answered */
};

/* The lease clock when a request for the lease was made (rule L1). */
struct node_stamp {
        uint64_t sequence;
        struct instant at;
};

/* This process as the holder of one service's lease. */
struct node_holder {
        uint64_t epoch; /* of the lease that we hold or held; 0: none */
        bool over; /* rule L7 or L12: never act on this epoch again */
        bool is_released; /* the service is proved to be closed here */
        uint64_t old_incarnation; /* adopted, and not renewed by this process yet; else 0 */
        struct instant valid_until;
        struct instant demote_at;
        struct instant close_by;
        struct instant renew_at;
        struct instant
                hands_asked; /* the oldest hold that the hands have not confirmed; or NEVER */
        struct instant suspend_until; /* of the last hold */
        bool hands_suspend; /* as they said last */
        struct instant hands_close_by; /* of the hold that they confirmed last */
        uint64_t resumes; /* see struct node_hold */
        struct instant valid_at_most; /* the latest end of any hold so far, except lasting ones */
        usec_t ttl_asked; /* of the store, while @ttl_after is the last renewal; see ttl.c */
        uint64_t ttl_after;
        struct node_stamp stamps[NODE_STAMPS_MAX]; /* ring by sequence */
};

/* The last epoch in the other nodes' reports. It informs people; no decision uses it. */
struct node_claim {
        node_id node;
        uint64_t epoch;
        bool has_held; /* that node was its master */
};

enum { PACE_REPORTS = 3 }; /* between two samples: longer than a position takes to be reported */

/* The last sample of the master's position. The one before is in the view. */
struct node_pace {
        uint64_t epoch;
        struct failover_position newer;
        struct instant due;
};

/* Whether a member is taken for gone, by what is said about it. */
struct node_doubt {
        bool stands; /* it was not seen since */
        struct instant since;
        struct instant paid_until; /* by the hints that were believed; see hint.c */
};

/* Orders that wait in the store for their time, or for this node. Each is known by the version of its key. */
struct node_deferred {
        struct service_schedule schedule;
        uint64_t schedule_id, schedule_taken, schedule_refused; /* 0: there is none */
        struct instant schedule_retry_at; /* if the key is still there, our writes were lost */
        uint64_t restart_id, restart_taken;
        bool is_restart_forced;
        bool is_restarting; /* and the outcome is to be written into that key */
        uint64_t order_version; /* of the key of the order in the view */
        struct instant renew_at;
        bool is_renewing; /* the next version may be ours */
        uint64_t ended_id; /* of the last order that has ended here, */
        char ended_result[SERVICE_KEY_VALUE_SIZE]; /* and how */
        struct instant ended_written_at;
};

/* See changes.c. */
struct node_changes {
        char pending[SERVICE_KEY_VALUE_SIZE]; /* written, but not yet seen in the store; or empty */
        struct instant check_at;
};

/* What this process knows of the key kept/SERVICE; see pause.c. */
struct node_pause {
        bool is_ordered; /* the service is paused with --keep-master */
        bool is_alone; /* even strict replication is to wait for no standby */
        uint64_t version; /* of the key; 0: there is none */
        uint64_t renewed_seen; /* `renewed` of the lease when this version was first seen */
        uint64_t epoch_own; /* that it names, if this process wrote it; else 0 */
        struct instant stamp; /* that it names if it is for a respite; else NEVER */
        bool is_withdrawn; /* we have asked to delete this version */
        struct instant extended_at; /* we last relied on the key */
        bool hands_rely; /* they may have a lasting hold */
        struct instant recalled_by; /* close_by of the hold that has replaced it */
        struct instant retry_at;
};

/* The last hold that may rely on a key with a TTL; see respite.c. */
struct node_respite {
        struct instant close_by;
        struct instant stamp; /* from which it counts, if this process has given it */
        bool is_adopted; /* and the hands have confirmed no shorter one */
};

/* The key removed/SERVICE; see removal.c. */
struct node_removal {
        bool is_stored;
        node_id master; /* whose database goes on accepting writes, or nobody */
        uint64_t last_epoch; /* a later grant ends the removal; 0: none does */
        bool is_removed; /* as of the last look */
        struct instant retry_at;
};

/* The key bystanders/SERVICE. */
struct node_non_expiring {
        uint64_t version; /* 0: there is none */
        node_set members;
        uint64_t epoch_own; /* that it names, if this process wrote it and relies on it; else 0 */
        uint64_t renewed_seen; /* `renewed` of the lease when this version was first seen */
        struct instant retry_at;
};

/* This node's pledge to the master. */
struct node_pledge {
        struct service_pledge given;
        bool is_stored;
        bool is_told; /* to the master */
        struct instant apart_since; /* commits have waited for us in vain; or INSTANT_NEVER */
        uint64_t return_epoch; /* of the master that we ask to release us; or 0 */
        struct instant return_stamp; /* of the first renewal that we have answered so */
};

/* The other members' pledges to this node, as their master. */
struct node_pledges {
        uint64_t epoch;
        enum service_stance stances[MEMBERS_MAX + 1]; /* by id, */
        struct instant stamps[MEMBERS_MAX + 1]; /* and the renewal that each has answered */
        bool is_alone; /* commits wait for nobody, although the store does not say so yet */
        bool is_record_true; /* no commit of that kind is hidden from the store */
        struct instant write_at;
};

struct node_service {
        struct node_service_config config;
        struct failover *failover; /* NULL where this node is no member of the service */
        struct failover_view view;
        struct failover_intruder intruders[MEMBERS_MAX + 1]; /* by node */
        struct node_holder holder;
        struct node_pause pause;
        struct node_respite respite;
        struct node_removal removal;
        struct node_non_expiring non_expiring;
        struct node_pledge pledge;
        struct service_statement
                answered; /* the newest renewal: the master sorts statements by those */
        struct node_pledges pledges;
        struct sync_record sync_stored; /* the view has it as pledges amend it */
        struct node_database_status status;
        struct instant status_at; /* it came */
        struct failover_findings findings;
        struct instant sync_order_at; /* the database is told again then, unless it has answered */
        struct instant stall_asked_at; /* NEVER: no standby is suspected */
        struct node_deferred deferred;
        struct node_changes changes;
        struct instant stale_retry_at; /* this node asks again then to be taken off that list */
        struct {
                bool is_told; /* by the database here, and not in the store yet */
                bool is_stored;
                struct instant write_at;
        } deposed;
        struct {
                struct readers lag;
                struct instant
                        planned_until; /* trouble that begins before then comes from planned work */
                struct failover_checks checks; /* FAILOVER_UNCHECKED in other services */
        } readers;
        bool has_campaigned; /* since the last grant to anybody */
        bool is_position_outdated; /* the lease has one from before an upgrade */
        bool addresses;
        char objection[FAILOVER_REASON_SIZE]; /* to the last order; its answer points here */
        struct node_pace pace;
        struct node_claim claim;
        struct node_reach reach;
        /* how the last attempt failed to start the database, or to make it follow */
        char why_apart[FAILOVER_REASON_SIZE];
        struct failover_elastic elastic;
        enum gate_state gate;
        /* why this node cannot have them; empty: it can */
        char address_problem[FAILOVER_REASON_SIZE];
        bool looked_at; /* nothing has changed since the last look */
        struct instant report_at;
        struct instant grace_from, grace_until; /* rule S6 */
        struct instant over_at; /* the end of a lease that is held, by our notes */
        uint64_t step_started_id;
        struct instant step_started;
        enum failover_step step_started_kind;
};

/* See NODE_ORDER_DRAIN. */
struct node_drain {
        enum failover_drain drain;
        uint64_t spared;
        uint64_t
                returned; /* the services that are coming back, because nobody reaches them elsewhere */
        usec_t reserve; /* that is left when the databases have flushed; 0: they get no extra time */
        uint64_t id;
        struct instant began;
        struct instant until; /* all should be closed by then */
        struct instant ends_at; /* nobody has stopped us: as if there had been none */
        bool is_forced, accepts_loss;
        bool is_settled;
};

struct service_node {
        struct service_node_config config;
        struct node *node; /* only for backend.h */
        struct instant now;
        uint64_t wall;
        struct instant started;
        bool current; /* see service_store_caught_up() */
        bool is_deposed; /* see service_depose_all() */
        bool has_read_keys; /* none has changed since */
        struct instant switched_at; /* see service_store_switched() */
        struct service_members members;
        struct instant heard[MEMBERS_MAX + 1]; /* by id */
        struct node_doubt doubts[MEMBERS_MAX + 1];
        struct {
                bool is_usable;
                char why_unusable[FAILOVER_REASON_SIZE];
        } watchdog;
        struct node_drain drain;
        node_set maintenance; /* the members that are in it */
        struct instant respite_asked; /* the time in our key restarting/NODE */
        struct instant respite_foreign; /* such a time that is not from this boot's clock */
        struct node_history_entry *history; /* what the store does not have yet, oldest first */
        struct node_service services[];
};

static inline bool service_store_is_reachable(const struct service_node *n)
{
        return backend_state(n->node) != SERVICE_STORE_UNREACHABLE;
}

static inline const struct store_lease *service_lease(const struct service_node *n,
                                                      const struct node_service *s)
{
        return backend_lease(n->node, s->config.name);
}

static inline bool service_lacks_watchdog(const struct service_node *n,
                                          const struct node_service *s)
{
        return s->config.needs_watchdog && !n->watchdog.is_usable;
}

/* service.c */
const char *service_member_name(const struct service_node *n, node_id id);
void service_look_again(struct service_node *n); /* at all services */
/* Brings the view of the service up to now. */
void service_refresh(struct service_node *n, size_t service);
void service_step(struct service_node *n, size_t service, const struct failover_event *event);
bool service_knows_holder(const struct service_node *n);
/* Whether @node can be master of the service. */
bool service_has(const struct failover_config *c, node_id node);

/* own-report.c */
/* Updates this node's report in the view. */
void service_own_report(struct service_node *n, struct node_service *s);
bool service_status_is_outdated(const struct service_node *n, const struct node_service *s);

/* view.c */
void service_note_claim(struct node_service *s, node_id from, const struct failover_report *r);
/* The configuration by which this node judges the others. Outside of the service, it goes by what it has heard. */
struct failover_config service_judge(const struct service_node *n, size_t service);

/* store.c */
struct service_value service_key_get(const struct service_node *n, enum service_key key,
                                     const char *service);
/* Fills in the path of @write. */
void service_key_write(struct service_node *n, const struct node_service *s, enum service_key key,
                       struct service_write write);

/* lease.c */
/* The deadlines of a lease that was granted for @ttl, whatever the configuration says now. */
struct lease_chain service_lease_chain(const struct node_service_config *c, usec_t ttl);
/* This node has become master: the hold that it has allows a suspension from now on. */
void service_lease_allow_suspension(struct service_node *n, size_t service);
void service_lease_campaign(struct service_node *n, size_t service);
void service_lease_release(struct service_node *n, size_t service, node_id reserved_for);
enum failover_lease_state service_lease_state(const struct service_node *n, size_t service);
/* Whether the newest hold is one without an end. */
bool service_lease_lasts(const struct service_node *n, const struct node_service *s);
/* The least time that is left until the release begins, while renewals succeed. */
usec_t service_lease_margin(const struct service_node *n, const struct node_service *s);
/* Rule K7: gives the hold of a respite that counts from @stamp, unless it has done so. */
void service_lease_take_respite(struct service_node *n, size_t service, struct instant stamp);
bool service_lease_wanted(const struct node_service *s);
bool service_lease_hands_answer(const struct service_node *n, const struct node_service *s);
struct instant service_lease_deadline(const struct service_node *n);
/* The last known position of the master of @l, from the record or from a direct renewal. */
bool service_lease_position(const struct service_node *n, const struct store_lease *l,
                            struct failover_position *ret);

/* non-expiring.c */
/* Whether we are a non-expiring member, and have seen no renewal for a TTL. The master may still be serving. */
node_set service_bystanders_recorded(const struct service_node *n, const struct node_service *s);
bool service_bystanders_miss_master(const struct service_node *n, const struct node_service *s,
                                    struct instant now);
void service_bystanders_read(struct service_node *n, struct node_service *s);
/* Whether the next renewal must reach the record. */
bool service_bystanders_need_entry(const struct service_node *n, const struct node_service *s);

/* pledge.c */

/* Whether this node is about to stop, and the master would lose its lease without a pledge. */
bool service_pledge_is_due(const struct service_node *n, const struct node_service *s);
/* This node may expire the lease again. */
void service_pledge_void(struct service_node *n, struct node_service *s);
/* The members that have pledged not to expire our lease. */
node_set service_pledges_aside(const struct node_service *s);
/* The record of synchronous replication, without the promises that pledges have set aside. */
struct sync_record service_pledge_amend(const struct service_node *n, struct node_service *s);

/* pause.c */
/* Whether this node is the master, and would continue without a quorum and without failoverd. */
bool service_pause_keeps(const struct service_node *n, const struct node_service *s);
/* Whether commits are to wait for no standby. */
bool service_pause_waives_sync(const struct node_service *s);
/* Whether the master is to be kept, and has not reported yet that all of that is in effect. */
bool service_pause_is_pending(const struct node_service *s);
/* Why the master cannot be kept, or NULL. */
const char *service_pause_objection(const struct service_node *n, const struct node_order *order);
/* After the store has changed. @pause is the value of paused/SERVICE, or NULL. */
void service_pause_read(struct service_node *n, struct node_service *s, const char *pause);
/* Whether the next renewal must reach the record. */
bool service_pause_needs_entry(const struct service_node *n, const struct node_service *s);
/* Whether the holder may give a lasting hold now. Notes that it does. */
bool service_pause_extends(struct service_node *n, struct node_service *s);
/* The hands have confirmed a hold. */
void service_pause_acknowledged(struct service_node *n, struct node_service *s);
/* Whether there is a key kept/SERVICE that expires by itself. */
bool service_pause_is_respite(const struct node_service *s);
/* Whether the lease is spared until somebody deletes that key. */
bool service_pause_is_indefinite(const struct service_node *n, const struct node_service *s);

/* removal.c */
/* For an order to remove a service, and for one to a removed service: why not, or NULL. */
const char *service_removal_objection(struct service_node *n, const struct node_order *order);
void service_removal_begin(struct service_node *n, const struct node_event *event);
/* The hands have confirmed a hold, which only a bootstrap gets for a removed service. */
void service_removal_end(struct service_node *n, const struct node_service *s);
/* The lease of a removed service, as its core is to see it. */
enum failover_lease_state service_removal_lease_state(const struct service_node *n,
                                                      const struct node_service *s);
void service_removal_read(const struct service_node *n, struct node_service *s);
void service_removal_look(struct service_node *n, size_t service);

/* suspend.c */
/* For a hold that begins to end at @demote_at; see struct node_hold. */
struct instant service_suspend_until(const struct node_service *s, struct instant demote_at);
/* When the holder must forget its epoch: at the end of its validity, or of its suspension. */
struct instant service_suspend_end(const struct node_service *s);
bool service_is_suspended(const struct node_service *s);
void service_suspend_ended(struct service_node *n, const struct node_service *s,
                           const struct failover_effect *f);
/* What the history should say of the suspension of @s if this process ended now. */
struct history_event service_suspend_cut_short(const struct service_node *n,
                                               const struct node_service *s);

/* respite.c */
void service_respite_read(struct service_node *n);
bool service_respite_is_asked(const struct service_node *n);
void service_respite_look(struct service_node *n, size_t service);
/* Whether the next renewal must go into the log. */
bool service_respite_needs_entry(const struct service_node *n, size_t service);
/* Whether the hands have confirmed the hold for the restart that has just been announced. */
bool service_respite_is_secured(const struct service_node *n, const struct node_service *s);
/* Whether the renewal that was sent at @stamped replaces the longer hold that we have adopted. */
bool service_respite_ends(const struct service_node *n, size_t service, struct instant stamped);
void service_respite_acknowledged(struct node_service *s);
bool service_respite_needs_key(const struct service_node *n, const struct node_service *s);

/* maintenance.c */
void service_maintenance_read(struct service_node *n);
/* The conditions that its maintenance gives to member @id, or 0. */
unsigned service_maintenance_of(const struct service_node *n, node_id id);

/* drain.c */
void service_drain_begin(struct service_node *n, const struct node_event *event);
enum failover_drain service_drain_of(const struct service_node *n, size_t service);
struct instant service_drain_deadline(const struct service_node *n);

/* hint.c */
/* Whether the holder is silent, and its lease about to expire. With a short TTL, gossip takes longer. */
bool service_hint_misses(const struct service_node *n, size_t service);
/* Whether the holder of @l seems to be gone. */
bool service_hint_doubts(const struct service_node *n, const struct store_lease *l);

/* readers.c */
/* If @s is an address for readers, judges this node by the database's service. */
void service_readers_look(struct service_node *n, struct node_service *s);

/* history.c */
struct instant service_history_deadline(const struct service_node *n);
void service_history_done(struct service_node *n);

/* sync.c */
void service_sync_write(struct service_node *n, const struct node_service *s,
                        struct sync_record record);
void service_sync_read(struct service_node *n, size_t service); /* into the view */
/* Tells the database what the record says, until it has answered. */
void service_sync_order(struct service_node *n, size_t service);
/* Has the agent measure the stall of commits, for as long as a standby is suspected. */
void service_sync_ask_for_stall(struct service_node *n, size_t service);

/* upgrade.c */
/* @request is that of the order that waits for the write, or 0. */
void service_upgrade_write(struct service_node *n, const struct node_service *s,
                           struct upgrade_record record, uint64_t request);
void service_upgrade_read(struct service_node *n, size_t service); /* into the view */
/* Why no upgrade can be ordered, or why one keeps another order from being given; or NULL. */
const char *service_upgrade_objection(struct service_node *n, const struct node_order *order);

/* fencing.c */
void service_fencing_write(struct service_node *n, const struct node_service *s,
                           const struct fencing_record *record);
void service_fencing_read(const struct service_node *n, struct node_service *s); /* into the view */
/* Rule F5: whether another node has announced to power this one off, before it did so for @own. */
bool service_fencing_comes_second(const struct service_node *n, const struct node_service *own);
void service_fencing_follow_members(const struct service_node *n, struct node_service_config *c);
void service_fencing_ended(struct service_node *n, const struct node_service *s,
                           const struct failover_effect *f);

/* order.c */
void service_order_take(struct service_node *n, const struct node_event *event);
/* Into the views: what is ordered, and whether the service is paused. */
void service_order_read_all(struct service_node *n);
/* Begins the deferred orders of a service that are due here. */
void service_order_look(struct service_node *n, size_t service);
void service_order_restarted(struct service_node *n, struct node_service *s,
                             const struct failover_effect *f);
/* The core knows where an order has left the service. This adds what the history says about loss on the way. */
struct failover_effect service_order_judge(const struct service_node *n,
                                           const struct node_service *s,
                                           const struct failover_effect *end);
/* What became of the order that stands in the view. */
void service_order_ended(struct service_node *n, struct node_service *s,
                         const struct failover_effect *f);
void service_order_follows(struct service_node *n, const struct node_service *s, bool follows);

/* changes.c */
void service_changes_add(struct service_node *n, struct node_service *s,
                         const struct failover_effect *f);
void service_changes_look(struct service_node *n, struct node_service *s);
/* Whether the history proves that this master has all commits since the mastership @epoch. @master had that, or is nobody. */
bool service_changes_rule_out_loss(const struct service_node *n, const struct node_service *s,
                                   uint64_t epoch, node_id master);

/* deposed.c */
void service_deposed_read(const struct service_node *n, struct node_service *s);
void service_deposed_look(struct service_node *n, struct node_service *s);
bool service_is_deposed(const struct service_node *n, const struct node_service *s);

/* The report of @node, or NULL if that has been silent for a TTL. */
const struct failover_report *service_recent_report(const struct service_node *n,
                                                    const struct node_service *s, node_id node);
/* Why the operator's word that the master is off cannot be true, or NULL. */
const char *service_pause_doubts_death(const struct service_node *n, struct node_service *s);

/* --- ttl.c */

/* The TTL that the store may yet give our lease, or 0. */
usec_t service_ttl_pending(const struct service_node *n, const struct node_service *s);

/* Lets @renewal ask for the configured TTL, if the lease has another one and that is safe now. */
void service_ttl_ask(struct service_node *n, struct node_service *s, struct store_renewal *renewal);
