/*
 * One member of the cluster as a whole, still pure: Raft, the store and the services, wired
 * together. The daemon feeds events and carries out effects; so does the simulator, with the same
 * code in between. It may include the rooms of election/ and nothing else.
 */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "election/base/boot.h"
#include "election/base/etcd.h"
#include "election/base/marks.h"
#include "election/base/names.h"
#include "election/base/time.h"
#include "election/events/events.h"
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
        uint64_t incarnation; /* differs for each start of the process, below 2^63; see boot.h */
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

/* What engines tell each other, and the core ignores. The numbers are those of extensions, and a format. */
enum node_topic {
        NODE_TOPIC_GOSSIP_KEYS = 12,
        NODE_TOPIC_CLOSING = 32,
        NODE_TOPIC_TERMS = 40,
};

void node_message_begin_topic(struct buffer *b, enum node_topic topic);
/* Where the content of such a message begins; 0 for any other message. */
size_t node_message_topic_offset(const uint8_t *bytes, size_t n, enum node_topic topic);
/* Whether the member @id did so when it was last heard. */
bool node_runs_1_2(const struct node *n, node_id id);

/*
 * Whether the log of the member @id is what was heard of it earlier, and no older copy of that: it is on the
 * disk @incarnation and names @milestones. For our own, too: the log may know more of us than we do.
 */
bool node_recognises(const struct node *n, node_id id, uint64_t incarnation,
                     const struct milestones *milestones);

/* Whether the member @id lives on another machine than @boot. If so, @boot must be refused. */
enum twin node_twin_of(const struct node *n, node_id id, uint32_t boot);
/* Whether two machines have lately run as the member @id, by any member's word. */
bool node_has_duplicate(const struct node *n, node_id id);
/* Whether this machine takes no part, because another one runs as this member, or may do so. */
bool node_is_kept_out(const struct node *n);
bool node_service_is_removed(const struct node *n, size_t service);

/* Whether @id is missing from our committed member list. @ret is then for its NODE_DISMISSED. */
bool node_dismisses(const struct node *n, node_id id, struct node_standing *ret);
/* Whether such an answer of @by proves that this node is no member any more. */
bool node_is_superseded(const struct node *n, node_id by, struct node_standing standing);
/* The member that has gone on without this one, which therefore takes no part; or nobody. */
node_id node_deposed_by(const struct node *n);

/* Writes a snapshot of what is now to @sink. Returns 0, or its negative result. */
int node_snapshot_write(const struct node *n, store_sink *sink, void *userdata);

/* Whether what was committed before the start has been applied. */
bool node_is_current(const struct node *n);
/* Whether requests can be answered now: a leader is known, or etcd is ready. */
bool node_is_connected(const struct node *n);
/* Whether a message has come from the member @id within the last few seconds. */
bool node_hears(const struct node *n, node_id id);
/* Whether the member @id has stopped announcing itself. Early versions never begin. */
bool node_link_is_silent(const struct node *n, node_id id);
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
        node_set awaited; /* a repair waits for these members, or for the operator (rule E12) */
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
        bool has_refused_reload;
        bool do_members_differ;
        uint64_t disk_size, disk_free; /* of its data directory; 0: not known */
        bool lacks_address_tags; /* its kernel does */
        bool has_stray_vips[SERVICES_MAX];
        char address_conflict
                [FAILOVER_REASON_SIZE]; /* who else has one of its virtual IPs; or "" */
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
