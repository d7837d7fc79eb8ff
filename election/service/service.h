/*
 * The services of one node: the leases that it holds, the failover core of each service, and the
 * commands, reports and history that go with them. Pure. It reaches its store only through backend.h.
 * Types that are called node_* pass unchanged through election/node.h to the daemon.
 */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "election/base/buffer.h"
#include "election/base/chain.h"
#include "election/base/names.h"
#include "election/base/time.h"
#include "election/events/events.h"
#include "election/failover/failover.h"
#include "election/service/history-keys.h"

/* Of a service that is the address for the readers of another one. */
struct node_reads {
        size_t service;
        usec_t max_lag; /* 0: it is no such service */
        uint32_t priority; /* as configured */
};

struct node_service_config {
        char name[NAME_SIZE];
        usec_t ttl;
        usec_t renew;
        struct lease_chain chain;
        struct failover_config failover;
        struct node_reads reads;
        struct node_doors doors;
        /* Who may hold it, if not failover.members for good: all that may hold any, or these. */
        bool is_for_all;
        char holders[MEMBERS_MAX][NAME_SIZE];
        unsigned n_holders;
        char fenceable[MEMBERS_MAX][NAME_SIZE]; /* failover.fencing.devices follows from these */
        unsigned n_fenceable;
        bool needs_watchdog; /* without a usable one, this node is no candidate */
};

/* A lease that the hands still hold for an earlier process of this node. */
struct node_adopted {
        size_t service;
        uint64_t epoch;
        uint64_t incarnation;
        struct instant demote_at;
        struct instant close_by;
};

/* One service as this node sees it. */
struct node_service_view {
        const char *name;
        enum failover_state state;
        struct instant since;
        bool holds; /* the lease is ours until @valid_until */
        struct instant valid_until; /* compare with a fresh clock before saying "master" */
        uint64_t epoch;
        enum failover_lease_state lease;
        node_id holder;
        node_id reserved_for; /* of a free lease */
        bool follows; /* the service is a standby cluster */
        bool deposed; /* by the promotion of a standby cluster */
        node_set stale; /* nodes that must be cloned since it became one */
        bool paused;
        bool is_kept; /* the lease does not expire: see pause.c */
        bool is_keep_pending; /* but its holder has not reported yet that it needs no quorum */
        bool lasts; /* this node is that holder */
        bool has_respite; /* the lease expires later than its TTL says: see respite.c */
        bool is_restart_secured; /* the hands here have the hold of that respite */
        usec_t restart_margin; /* how long this master can do without failoverd, unless it lasts */
        bool is_removed;
        node_id last_master; /* of a removed service */
        node_id informant; /* knows of a change of master that this member cannot read; or NODE_NOBODY */
        node_id successor; /* the informant, if it has been master itself; or NODE_NOBODY */
        bool is_master_unknown; /* for that reason, or a non-expiring member cannot judge an overdue lease (E9) */
        bool is_position_stale; /* the master may have written on, unknown to this member */
        node_set awaited_upgrades; /* replication becomes synchronous once these members run 2.0 */
        bool addresses; /* in place here, and reached by clients */
        bool has_diverged; /* the database here, so it must serve no reader */
        uint64_t unapplied; /* what it has received, but not yet replayed */
        char stays[FAILOVER_REASON_SIZE]; /* why the last drain has left it here, or empty */
        struct failover_order order;
        enum failover_step work; /* see failover_ordered_work() */
        bool may_cancel; /* see failover_may_cancel() */
        struct failover_position recorded; /* of the holder, with its lease in the store */
        usec_t hooks_limit; /* by so much an order lives longer */
        struct sync_record sync;
        struct fencing_record fencing;
        struct upgrade_record upgrade;
        struct reach_verdicts reach;
        struct failover_report reports[MEMBERS_MAX + 1];
        bool intruders[MEMBERS_MAX + 1]; /* whose databases accept writes without the lease */
};

/* The last drain of this node. */
struct node_drain_view {
        enum failover_drain drain; /* as it is now: it ends by itself */
        uint64_t spared;
        bool is_flushing; /* its end is being put off for a database */
        uint64_t id; /* grows with each; 0: there was none */
        bool is_settled; /* all that can be given away is */
};

struct service_node_config {
        node_id self;
        uint64_t incarnation; /* random for each start of the process */
        usec_t heartbeat; /* a message or a stored change reaches the members within this time */
        usec_t election_timeout; /* the store needs at least this long to replace a failed server */
        usec_t request_timeout; /* a write that has had no effect for this long is lost */
        size_t n_services;
};

struct service_members {
        char names[MEMBERS_MAX + 1][NAME_SIZE]; /* by id; a former member keeps its name */
        node_set present;
        node_set full; /* these may hold services */
};

struct node;
struct service_node;

/* Copies @config and @services, and keeps @node, their backend. service_members_changed() must follow. */
struct service_node *service_node_new(const struct service_node_config *config,
                                      const struct node_service_config *services, struct node *node,
                                      struct instant now);
void service_node_free(struct service_node *n);
/* Rule L10. Before the first step. */
void service_lease_adopt(struct service_node *n, const struct node_adopted *adopted);

/*
 * A step begins with service_set_time(), which ignores a @wall of 0. The caller then reports what
 * has happened, and ends the step with the next six functions, in this order.
 */
void service_set_time(struct service_node *n, struct instant now, uint64_t wall);
void service_look(struct service_node *n);
/* If this returns true, the services have left, and the drain waits for service_drain_settle(). */
bool service_drain_look(struct service_node *n);
void service_pause_look(struct service_node *n);
void service_bystanders_look(struct service_node *n);
void service_lease_renew(struct service_node *n);
void service_history_look(struct service_node *n);
/* When the next step is due if nothing happens. */
struct instant service_deadline(const struct service_node *n);

/* An order other than NODE_ORDER_SECEDE, NODE_CHECKED, NODE_KNOCKED, NODE_CLIENTS_ARRIVED, or one of NODE_HANDS_*. */
void service_take(struct service_node *n, const struct node_event *event);
/* Takes over what may change while a service is held: no times, which leases depend on. */
void service_configure(struct service_node *n, const struct node_service_config *services);
void service_set_watchdog(struct service_node *n, bool is_usable, const char *why_unusable);
void service_drain_settle(struct service_node *n);
void service_history_add(struct service_node *n, const struct history_event *event);

/* The other members. */
void service_members_changed(struct service_node *n, const struct service_members *members);
/* Another machine has this @id next. */
void service_member_forget(struct service_node *n, node_id id);
/* @from lives: a message or a connection has come. */
void service_hint_heard(struct service_node *n, node_id from);
void service_hint_well(struct service_node *n, node_id about);
/* Returns whether the hint is believed. */
bool service_hint_gone(struct service_node *n, node_id about);
void service_reported(struct service_node *n, node_id from, size_t service,
                      const struct failover_report *report);
/* Sends our report now if it is due before the next renewal, and delays the next by @slack. */
void service_report_early(struct service_node *n, size_t service, usec_t slack);
void service_report_put(struct buffer *b, const struct failover_report *r);
void service_report_get(struct reader *r, struct failover_report *ret);
/* The results of @from's tests from outside, as backend_tell_reach() got them there. */
void service_reach_told(struct service_node *n, node_id from, struct reader *r);
/* Sends ours again if that is due. Call it when all members get a message anyway. */
void service_reach_repeat(struct service_node *n);

/* Questions. election/node.h describes those that it passes on. */
size_t service_find(const struct service_node *n, const char *name); /* n_services: none */
const struct node_service_config *service_config(const struct service_node *n, size_t service);
/* This node is no member any more: it gives up what it is master of, and takes nothing over. */
void service_depose_all(struct service_node *n);
/* Whether @id runs a version that would promote a standby cluster, so that it must get no quorum. */
bool service_keeps_out(const struct service_node *n, node_id id);
/* Whether a database on this node replicates from another member. */
bool service_any_replicates(const struct service_node *n);
bool service_is_removed(const struct service_node *n, size_t service);
bool service_history_is_pending(const struct service_node *n);
void service_history_visit_unwritten(const struct service_node *n,
                                     void (*visit)(const struct history_event *event,
                                                   void *userdata),
                                     void *userdata);
void service_view(const struct service_node *n, size_t service, struct instant now,
                  struct node_service_view *ret);
struct node_drain_view service_drain_view(const struct service_node *n);
unsigned service_why_not(const struct service_node *n, size_t service, struct instant now,
                         struct failover_verdict *ret);
void service_foresee(const struct service_node *n, size_t service, struct instant now,
                     const struct failover_voters *voters, struct failover_prospect *ret);
