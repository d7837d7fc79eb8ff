/*
 * One member of the cluster as a whole, still pure: Raft, the store and the services, wired
 * together. The daemon feeds events and carries out effects; so does the simulator, with the same
 * code in between. It may include the rooms of election/ and nothing else.
 */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "election/base/etcd.h"
#include "election/base/marks.h"
#include "election/base/names.h"
#include "election/base/time.h"
#include "election/failover/failover.h"
#include "election/gossip/gossip.h"
#include "election/members.h"
#include "election/raft/raft.h"
#include "election/service/service.h"
#include "election/store/store.h"

enum {
        NODE_MESSAGE_BYTES_MAX = RAFT_ENTRY_BYTES_MAX + 64 * 1024,
        NODE_REQUESTS_MAX = 4096, /* client requests that wait for an answer */
        NODE_SNAPSHOT_PART_MAX = 256 * 1024, /* bytes of a snapshot in one message */
};

struct node_config {
        node_id self;
        uint64_t cluster_id;
        uint64_t disk_incarnation; /* of our log; 0 if nobody needs to tell it from another */
        struct milestone milestone; /* the last one of our log */
        const struct marks *marks; /* of that log, by an earlier process of this boot; or NULL */
        const char *memo; /* the text of the last NODE_MEMO that reached the disk; or NULL */
        uint64_t incarnation; /* random for each start of the process, below 2^63 */
        uint64_t seed;
        struct members members; /* founding; none in a member that joins */
        usec_t heartbeat;
        usec_t election_timeout;
        usec_t request_timeout; /* a client's request is answered within it */
        uint64_t snapshot_bytes; /* of the log that call for a snapshot; 0: none are taken */
        usec_t snapshot_age; /* after which there is one for fewer */
        bool pre_vote;
        bool rests; /* it saves wake-ups while the cluster is idle; see node-rest.c */
        bool has_etcd; /* an external etcd orders the log; see node-etcd.c */
        const struct node_service_config *services; /* the same names on each member, copied */
        size_t n_services;
};

/* A snapshot, or a part of one. */
struct node_snapshot {
        uint64_t index; /* of the last entry that it holds, */
        uint64_t term; /* and its term: these two name it */
        uint64_t bytes; /* of all of it */
        uint64_t offset; /* of a part */
        size_t n_wanted; /* bytes that a part should have, if there are so many */
        bool is_last; /* nothing follows the part */
};

enum node_change_type {
        NODE_CHANGE_ADD,
        NODE_CHANGE_PROMOTE, /* an observer begins to learn, a learner becomes a voter */
        NODE_CHANGE_REMOVE,
        NODE_CHANGE_UPDATE, /* where it is reached */
        NODE_CHANGES,
};

/* A change of the member list. */
struct node_change {
        enum node_change_type type;
        char name[NAME_SIZE]; /* of the member */
        enum member_kind kind; /* ADD */
        struct endpoint peer; /* ADD and UPDATE */
        struct endpoint api;
};

enum node_event_type {
        NODE_TIMEOUT, /* node_deadline() has come */
        NODE_RECEIVED, /* @bytes of one message from the member @from */
        NODE_PERSISTED, /* all NODE_PERSIST effects up to @generation are durable; @milestone is the
                         * last one of our log, or zeros: no news */
        NODE_WRITE, /* a client's @key change; NODE_ANSWERED with @request follows */
        NODE_READ, /* a client wants to read what is true now; NODE_ANSWERED follows */
        /*
         * @evidence that the member @from is gone, or well after all. A hint: it may shorten a wait,
         * and never ends a lease or replaces a vote.
         */
        NODE_HINT,
        NODE_FORGET, /* the client of @request has gone */
        NODE_ORDER, /* switchover, failover, pause, …; NODE_ANSWERED follows */
        NODE_RESIGN, /* this process is about to end: if it leads the log, somebody else shall */
        NODE_SPACE, /* our disk has room for more, if @ok; else it is full */
        NODE_CHANGE, /* of the member list: @change; NODE_ANSWERED follows */
        NODE_SEEN, /* the machine behind @from has the disk @incarnation */
        NODE_GREETED, /* by @from, whose log on the disk @incarnation is at @milestone */
        NODE_SNAPSHOT_ORDERED, /* for a backup: NODE_SNAPSHOT_TAKE follows if anything is newer */
        NODE_SNAPSHOT_TAKEN, /* @snapshot is durable, with its bytes, if @ok */
        NODE_SNAPSHOT_PART_READ, /* the part @snapshot for the member @from: @bytes, if @ok */
        /* the part asked for last; the last one: all is durable, if @ok */
        NODE_SNAPSHOT_PART_WRITTEN,
        /*
         * @config has other options for how a service is handled (mode, max_loss, priority and their like) or
         * for snapshots. All else in it stays as it began: times, members, services.
         */
        NODE_CONFIGURED,
        NODE_HANDS_STATUS, /* @status of the database of @service */
        NODE_HANDS_ACK, /* the hold of @service and @epoch is armed; @ok: they would suspend */
        NODE_CHECKED, /* the checks of @service have new @findings */
        NODE_HANDS_DONE, /* step @id of @service ended: @ok, @text, @status->position */
        NODE_HANDS_CLOSED, /* the hands let go of @service by themselves: @ok if it is proved */
        /* clients reach this node at those of @service: @ok; @text: what is in the way, or would
         * be */
        NODE_HANDS_ADDRESSES,
        NODE_HANDS_GATE, /* the kernel's gate for @service is in the state @gate */
        NODE_ETCD_ANSWERED, /* @answer to the last NODE_ETCD */
        NODE_MEMO_STORED, /* the last NODE_MEMO is durable, if @ok */
};

struct node_event {
        enum node_event_type type;
        struct instant now; /* read after the event happened; never earlier than the event before */
        uint64_t wall; /* microseconds since 1970: for the history, never for a decision */
        bool more; /* another event follows at once: what may go out together waits for it; in
                    * node_deadline(), which is now if there is such */
        uint64_t request; /* the caller's number, not 0 */
        node_id from;
        enum gossip_evidence evidence;
        const uint8_t *bytes;
        size_t n;
        uint64_t generation;
        const struct store_key_command *key;
        const struct node_change *change;
        const struct node_config *config;
        uint64_t incarnation;
        struct milestone milestone;
        struct node_snapshot snapshot;
        size_t service;
        enum node_order order;
        node_id target;
        enum failover_bootstrap bootstrap;
        uint64_t due; /* of a switchover, by the wall clock; 0: now */
        enum failover_drain drain;
        uint64_t spared; /* a bit for each service */
        usec_t length;
        uint64_t epoch;
        uint64_t id;
        bool ok;
        const char *text;
        const struct node_database_status *status;
        const struct failover_findings *findings;
        /* NODE_HANDS_ADDRESSES: it is about these instead */
        const struct failover_elastic *elastic;
        enum gate_state gate; /* NODE_HANDS_GATE */
        const struct etcd_answer *answer;
};

enum node_outcome {
        NODE_OK, /* carried out, or what is read now is true */
        NODE_REFUSED, /* by the rules: @text says why */
        NODE_NO_QUORUM, /* nothing was done, or for a write: not known in time */
        NODE_OVERLOADED, /* too many requests, nothing was done */
        NODE_FULL, /* the disk of the leader is full, or those of a majority; nothing was done */
};

enum node_effect_type {
        NODE_PERSIST, /* @persist; entries by node_entry_at() */
        NODE_SEND, /* @bytes to the member @to, now */
        NODE_ANSWERED, /* @request: @outcome, @result of a write */
        NODE_HOLD, /* the lease of @service, @epoch is ours: deadlines in @hold */
        NODE_LET_GO, /* the lease of @service, @epoch is over and all is closed: disarm */
        NODE_RUN, /* step @run of @service under @epoch */
        NODE_CANCEL, /* step @id of @service is no longer wanted */
        NODE_SYNC, /* the database of @service is to follow @sync, which each NODE_RUN has, too */
        NODE_WOKEN, /* @watchers of the store have something to take */
        NODE_MEMBERS, /* node_members() or node_contacts() has changed; also in the first step */
        /*
         * Write a snapshot of what is now, by node_snapshot_write(), before the next step or from a
         * copy of this moment; NODE_SNAPSHOT_TAKEN follows.
         */
        NODE_SNAPSHOT_TAKE,
        NODE_SNAPSHOT_READ, /* @snapshot->n_wanted bytes of @snapshot for the member @to */
        /*
         * Write a part that was received; offset 0 begins anew, whatever was begun before. The last
         * one is confirmed when all of it is durable under its name.
         */
        NODE_SNAPSHOT_WRITE,
        NODE_ETCD, /* run @transaction; exactly one NODE_ETCD_ANSWERED follows */
        NODE_MEMO, /* replace the memo on disk by @text, all or nothing; NODE_MEMO_STORED follows */
        NODE_NOTE, /* something worth a line in the journal; describe.h words it */
};

enum node_note_type {
        NODE_NOTE_RAFT, /* @raft */
        NODE_NOTE_ROLE, /* Raft role, term or leader changed */
        NODE_NOTE_CURRENT, /* has caught up after the start */
        NODE_NOTE_LEASE_GRANTED, /* @service, @epoch to @member */
        /* @service, @epoch, of @member; @took: since its time was over by our own notes */
        NODE_NOTE_LEASE_EXPIRED,
        NODE_NOTE_LEASE_RELEASED,
        NODE_NOTE_LEASE_REFUSED, /* a renewal of ours was refused */
        NODE_NOTE_LEASE_RAN_OUT, /* no renewal was confirmed in time */
        /* our lease was taken while it was valid by our clock: a clock lied */
        NODE_NOTE_EXPIRY_EARLY,
        NODE_NOTE_EXPIRY_REFUSED, /* an expiry was not attested */
        NODE_NOTE_STEP_STARTED, /* @step */
        NODE_NOTE_STEP_ENDED, /* @step, @ok, @took, @text */
        NODE_NOTE_MOVED, /* failover state @state_from to @state_to, @text */
        NODE_NOTE_FAILOVER, /* @text; @ok if it tells of the promotion of a standby cluster */
        /* the restart that was ordered here is over: @ok, @took without the database, @text */
        NODE_NOTE_RESTARTED,
        /* @member writes without the lease of @service; @ok: no more, after @took */
        NODE_NOTE_INTRUDER,
        NODE_NOTE_BAD_MESSAGE, /* from @member */
        NODE_NOTE_MEMBERS, /* the member list is now that of entry @index */
        NODE_NOTE_SNAPSHOT_TAKEN, /* of all up to @index */
        NODE_NOTE_SNAPSHOT_SENT, /* to @member, begun */
        NODE_NOTE_SNAPSHOT_INSTALLED, /* of all up to @index */
        NODE_NOTE_ETCD, /* @ok: this member can use etcd now; else it no longer can */
        NODE_NOTE_ETCD_REPAIRED, /* our log up to @index has replaced what etcd had */
};

struct node_note {
        enum node_note_type type;
        size_t service;
        uint64_t epoch;
        uint64_t term;
        node_id member;
        enum raft_role role;
        enum raft_note raft;
        uint64_t index;
        enum failover_step step;
        enum failover_state state_from;
        enum failover_state state_to;
        bool ok;
        bool is_unrelated; /* INTRUDER: its database never had the data of the service */
        bool is_change; /* FAILOVER: it goes into the history, as a change of master */
        usec_t took;
        char text[FAILOVER_REASON_SIZE];
};

struct node_effect {
        enum node_effect_type type;
        node_id to;
        const uint8_t *bytes; /* SEND, SNAPSHOT_WRITE; valid until the next step */
        size_t n;
        struct node_snapshot snapshot;
        struct raft_persist persist;
        uint64_t request;
        enum node_outcome outcome;
        const struct store_result
                *result; /* of a write that was applied; valid until the next step */
        const char *text; /* valid until the next step */
        size_t service;
        uint64_t epoch;
        uint64_t id;
        struct node_hold hold;
        struct node_run run;
        struct sync_order sync;
        const uint64_t *watchers;
        size_t n_watchers;
        const struct etcd_transaction *transaction; /* valid until it is answered */
        struct node_note note;
};

struct node_effects {
        const struct node_effect *list;
        size_t n;
};

struct node;

/*
 * A member as it is after a start at @now, with what was durable and what its hands still hold.
 * Takes over @store, which is what the snapshot of @durable holds, or NULL without one. Keeps
 * nothing else that the pointers point to.
 */
struct node *node_new(const struct node_config *config, const struct raft_durable *durable,
                      struct store *store, const struct node_adopted *adopted, size_t n_adopted,
                      struct instant now);
void node_free(struct node *n);

/*
 * Let one event happen. @ret lists what must now be done, in order; it stays valid until the next
 * call. Cannot fail.
 */
void node_step(struct node *n, const struct node_event *event, struct node_effects *ret);

/* When to call node_step() with NODE_TIMEOUT if nothing else happens first. */
struct instant node_deadline(const struct node *n);

/*
 * Copies @event for the history, within a step or between two. It has no effects of its own, but node_deadline() may
 * become now. The event waits in memory for as long as there is no quorum.
 */
void node_history_add(struct node *n, const struct history_event *event);
/* Whether the store still lacks an event that was added. */
bool node_history_is_pending(const struct node *n);
/*
 * Visits the events that would be lost if this process ended now: those that the store still lacks,
 * and the end of each suspension. An event is valid during its visit only.
 */
void node_history_visit_unwritten(const struct node *n,
                                  void (*visit)(const struct history_event *event, void *userdata),
                                  void *userdata);

const struct raft *node_raft(const struct node *n);
/* For reads, and to add, take and remove watchers. */
struct store *node_store(const struct node *n);
const struct raft_entry *node_entry_at(const struct node *n, uint64_t index);
/* The member list as it is in force. Valid until the next step. */
const struct members *node_members(const struct node *n);
/* Whom to talk to: the same, or a newer list that another member has told. */
const struct members *node_contacts(const struct node *n);

/*
 * Whether a message may come from a member that is not where the list has it: it tells where the others are, or
 * asks for a change of the list, and promises nothing.
 */
bool node_message_is_for_all(const uint8_t *bytes, size_t n);

/*
 * Whether the log of the member @id is what was heard of it earlier, and no older copy of that: it is on the
 * disk @incarnation and names @milestones. For our own, too: the log may know more of us than we do.
 */
bool node_recognises(const struct node *n, node_id id, uint64_t incarnation,
                     const struct milestones *milestones);

/* Writes a snapshot of what is now to @sink. Returns 0, or its negative result. */
int node_snapshot_write(const struct node *n, store_sink *sink, void *userdata);

/* Whether what was committed before the start has been applied. */
bool node_is_current(const struct node *n);
/* Whether requests can be answered now: a leader is known, or etcd is ready. */
bool node_is_connected(const struct node *n);
/* Whether a message has come from the member @id within the last few seconds. */
bool node_hears(const struct node *n, node_id id);
/* Ordered from worst to best. The numbers are a format. */
enum node_link_state {
        NODE_LINK_UNKNOWN, /* we hear neither end, or one runs an earlier version */
        NODE_LINK_DOWN, /* in one direction or in both */
        NODE_LINK_DROPS_LARGE, /* small messages pass, but not packets of full size */
        NODE_LINK_UNPROBED, /* small messages pass */
        NODE_LINK_UP,
};

struct node_link_view {
        enum node_link_state state;
        usec_t round_trip; /* the shortest of the last few; 0: none has been measured */
        usec_t slow_trip; /* a quarter of them have lately taken this long, or longer */
};

/* The link between two members, by our own measurement or by theirs. */
struct node_link_view node_link_view(const struct node *n, node_id a, node_id b);

/* Whether the member @id has said that it uses Raft and we etcd, or the reverse, or another etcd. */
bool node_uses_other_store(const struct node *n, node_id id);
/* Whether member @id is in step with our etcd and may write to it, as far as it has told. */
bool node_writes_to_etcd(const struct node *n, node_id id);
/* With etcd: whether member @id has lately said that its log ends where ours does. */
bool node_is_level_with(const struct node *n, node_id id);

enum node_etcd_state {
        NODE_ETCD_UNREACHABLE,
        NODE_ETCD_LOADING,
        NODE_ETCD_REPAIRING, /* it lacks a part of our log, or all of it */
        NODE_ETCD_WAITING, /* only in the view: a repair waits for the others (rule E8) */
        NODE_ETCD_FOREIGN, /* the prefix has the log of other data directories */
        NODE_ETCD_NEWER, /* or of a later version */
        NODE_ETCD_READY,
};

struct node_etcd_view {
        enum node_etcd_state state;
        bool is_refused; /* our last write was */
        bool is_slow; /* its answers come too late for a lease to be used */
        bool is_too_large; /* the store does not fit into a checkpoint */
};

struct node_etcd_view node_etcd_view(const struct node *n);

/* The longest time between two heartbeats in an idle cluster. */
usec_t node_rest_interval(const struct node *n);

/* Whether all voters confirm renewals from memory. If not, renewals go through the log. */
bool node_renews_directly(const struct node *n);

/* Whether a write to the log has been waiting for seconds on the member @id, by its last word. */
bool node_disk_hangs(const struct node *n, node_id id);

/* Whether one process of the member @id was there before @from, and was heard after @until. */
bool node_ran_through(const struct node *n, node_id id, struct instant from, struct instant until);

/* The result of a test of a fence device, from good to bad. The numbers are a format. */
enum node_device_state {
        NODE_DEVICE_NONE,
        NODE_DEVICE_ON,
        NODE_DEVICE_OFF,
        NODE_DEVICE_PENDING,
        NODE_DEVICE_MISSING, /* the result is overdue */
        NODE_DEVICE_FAILED,
        NODE_DEVICE_WRONG, /* it says "off" of a machine that runs */
        NODE_DEVICE_STATES,
};

struct node_device {
        enum node_device_state state;
        usec_t age;
        char text[FAILOVER_REASON_SIZE]; /* why it has failed */
};

/* What only a member itself can find out. It is passed on for monitoring, and decides nothing. */
struct node_faults {
        bool is_config_invalid;
        bool do_members_differ;
        bool has_stray_vips[SERVICES_MAX];
        struct node_device devices[MEMBERS_MAX + 1]; /* by the member that each powers off */
};

/* The other members hear of ours within a second. */
void node_set_faults(struct node *n, const struct node_faults *faults);
/* By the last word of the member @id. Earlier versions tell of none. */
const struct node_faults *node_faults_of(const struct node *n, node_id id);

/* A member's watchdog, by its last word. All zero if it uses none, or runs an earlier version. */
struct node_watchdog {
        bool is_on;
        bool is_required;
        bool is_usable;
        bool is_armed;
        bool is_softdog;
        usec_t timeout;
        usec_t lateness;
        char device[NAME_SIZE]; /* empty: none was found */
        char why_unusable[FAILOVER_REASON_SIZE];
        char unguarded[NAME_SIZE]; /* a service whose present lease is too short for the device */
};

/* The other members hear of ours with the next event. */
void node_set_watchdog(struct node *n, const struct node_watchdog *watchdog);
const struct node_watchdog *node_watchdog_of(const struct node *n, node_id id);

void node_service_view(const struct node *n, size_t service, struct instant now,
                       struct node_service_view *ret);

struct node_drain_view node_drain_view(const struct node *n);

/* The verdict about each member as the next master; @ret holds MEMBERS_MAX. Returns how many. */
unsigned node_why_not(const struct node *n, size_t service, struct instant now,
                      struct failover_verdict *ret);

/* See failover_foresee(). It adds the obstacles on the network to @voters. */
void node_foresee(const struct node *n, size_t service, struct instant now,
                  const struct failover_voters *voters, struct failover_prospect *ret);

const char *node_outcome_name(enum node_outcome o);
