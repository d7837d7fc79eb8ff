/*
 * What happens to a node, and what it has the daemon do. Only types: election/node.h takes the events, and it and the
 * services fill in the effects.
 */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "election/base/boot.h"
#include "election/base/endpoint.h"
#include "election/base/etcd.h"
#include "election/base/milestone.h"
#include "election/base/names.h"
#include "election/base/time.h"
#include "election/failover/failover.h"
#include "election/gossip/gossip.h"
#include "election/raft/raft.h"

struct node_change;
struct node_config;
struct store_key_command;
struct store_result;

/* What the executor or an agent says of a service of this node. */
struct node_database_status {
        struct instant at; /* when this was so; NEVER: when it arrives */
        enum failover_database_state state;
        enum failover_database_role role;
        bool healthy;
        bool writable;
        bool streaming;
        bool frozen;
        struct database_facts facts;
        enum failover_disk disk;
        struct failover_position position;
        node_id upstream;
        uint64_t replayed; /* the lsn up to which a standby has applied that; 0: unknown */
        struct sync_answer sync;
        struct proof proofs[PROOF_KINDS];
        char escape[FAILOVER_REASON_SIZE];
        char reason[FAILOVER_REASON_SIZE];
};

enum node_order_type {
        NODE_ORDER_SWITCHOVER, /* to @target, or the best if nobody is named */
        NODE_ORDER_FAILOVER, /* to @target, whatever may be lost */
        NODE_ORDER_CANCEL,
        NODE_ORDER_PAUSE,
        NODE_ORDER_RESUME,
        NODE_ORDER_KEEP_MASTER, /* a pause in which the master needs no quorum */
        NODE_ORDER_KEEP_ALONE, /* nor a standby, even with strict replication */
        NODE_ORDER_MASTER_IS_OFF, /* resume, without waiting for a kept master to confirm it */
        NODE_ORDER_REMOVE, /* the service */
        NODE_ORDER_BOOTSTRAP, /* here; @bootstrap */
        NODE_ORDER_CLONE, /* here */
        NODE_ORDER_PROMOTE, /* the standby cluster */
        NODE_ORDER_RESTART, /* the database of @target, or the one here, whatever it is */
        /*
         * This node gives away all that it is master of and the leadership of the log, and takes nothing
         * over: @drain, for at most @length. Services in @spared are left alone. node_drain_view() tells
         * how it goes.
         */
        NODE_ORDER_DRAIN,
        NODE_ORDER_SECEDE, /* all other members are lost: this node goes on as the only one */
        NODE_ORDER_UPGRADE, /* of the database, to the major @version */
};

/* An operator's command, as it travels from the API to the services. */
struct node_order {
        enum node_order_type type;
        bool is_dry_run; /* only answer whether it would be accepted */
        /* SWITCHOVER, DRAIN, RESTART: despite an outage. MASTER_IS_OFF: although a standby says that it streams */
        bool is_forced;
        bool accepts_loss; /* SWITCHOVER, DRAIN: of unlogged tables and logical slots */
        bool master_is_off; /* BOOTSTRAP: the last one of a removed service, says the operator */
        size_t service;
        node_id target;
        enum failover_bootstrap bootstrap;
        unsigned version;
        uint64_t due; /* of a switchover, by the wall clock; 0: now */
        enum failover_drain drain;
        uint64_t spared; /* a bit for each service */
        bool is_patient; /* a database that advances with its last checkpoints gets more than @length */
        usec_t length;
};

struct node_hold {
        uint64_t incarnation;
        struct instant demote_at;
        struct instant close_by;
        struct instant valid_until;
        usec_t ttl; /* from which these follow */
        /* suspend the service at @demote_at, and give up then; NEVER: close it */
        struct instant suspend_until;
        uint64_t resumes; /* the suspended epoch that this one continues, or 0 */
        bool is_respite; /* it may be longer than the TTL by LEASE_RESPITE */
};

struct node_run {
        uint64_t id;
        enum failover_step step;
        struct instant deadline;
        enum failover_mode mode;
        enum failover_bootstrap bootstrap;
        bool follows; /* the service is a standby cluster */
        bool is_stale; /* the data here must be replaced by a clone */
        bool for_restart;
        bool for_stop;
        bool is_forced;
        node_id peer;
        char secret[FACT_TEXT_SIZE]; /* of the offer that FAILOVER_STEP_FETCH_TAIL takes up */
        struct upgrade_arguments upgrade;
};

/* The ways on which a member tries to reach a service's databases. From 1 on, a node's id is its own address. */
enum {
        REACH_WAY_MASTER = 0, /* the own address of whoever is the master */
        REACH_WAY_ADDRESS = MEMBERS_MAX + 1, /* the first of the service's addresses */
        REACH_ADDRESSES_MAX = 24,
        REACH_WAYS = REACH_WAY_ADDRESS + REACH_ADDRESSES_MAX,
};

/* Where clients connect to a service's database. */
struct node_doors {
        uint16_t port;
        struct address addresses[REACH_ADDRESSES_MAX];
        unsigned n_addresses;
        unsigned
                n_elastic; /* the last so many are no virtual IPs, so the master sees no client there */
};

/* A test of whether the database's port is open. The sets have a bit for each way. */
struct node_syn_probe {
        uint64_t id;
        uint64_t ways; /* to be tried; in an answer, those that have ended */
        uint64_t open, closed; /* of these; the rest could not be tried */
        node_id master;
        usec_t limit; /* a way that is silent for so long is closed */
};

/* New connections from other hosts to the database. */
struct node_arrivals {
        uint64_t ways; /* a bit for each of the service's addresses that has had one */
        struct instant since; /* they are no older; NEVER: they are as old as the address is here */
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

/* How far the log of a member is committed. */
struct node_standing {
        uint64_t term;
        uint64_t index;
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
        NODE_ORDER, /* an operator's @order; NODE_ANSWERED with @request follows */
        NODE_RESIGN, /* this process is about to end: if it leads the log, somebody else shall */
        NODE_SPACE, /* our disk has room for more, if @ok; else it is full */
        NODE_CHANGE, /* of the member list: @change; NODE_ANSWERED follows */
        NODE_SEEN, /* the machine behind @from has the disk @incarnation */
        NODE_CALLED, /* by @boot, which says that it is @from; node_twin_of() has the verdict */
        NODE_GREETED, /* by @boot of @from, whose log on the disk @incarnation is at @milestone */
        NODE_HUNG_UP, /* @from has itself closed its connection to us */
        NODE_JUDGED, /* @from has answered our call: @twin */
        NODE_DISMISSED, /* @from has refused us, because its member list at @standing lacks us */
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
        NODE_HANDS_ACK, /* the hold of @service, @epoch and @close_by is armed; @ok: can suspend */
        NODE_CHECKED, /* the checks of @service have new @findings */
        NODE_HANDS_DONE, /* step @id of @service ended: @ok, @text, @status->position */
        NODE_HANDS_CLOSED, /* the hands let go of @service by themselves: @ok if it is proved */
        /* clients reach this node at those of @service: @ok; @text: what is in the way, or would
         * be */
        NODE_HANDS_ADDRESSES,
        NODE_HANDS_GATE, /* the kernel's gate for @service is in the state @gate */
        NODE_KNOCKED, /* some ways of the @knock for @service have ended */
        NODE_CLIENTS_ARRIVED, /* @arrivals at the addresses of @service */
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
        uint32_t boot;
        enum twin twin;
        struct milestone milestone;
        struct node_standing standing;
        struct node_snapshot snapshot;
        size_t service;
        struct node_order order;
        uint64_t epoch;
        uint64_t id;
        bool ok;
        const char *text;
        const struct node_database_status *status;
        const struct failover_findings *findings;
        /* NODE_HANDS_ADDRESSES: it is about these instead */
        const struct failover_elastic *elastic;
        struct instant close_by; /* NODE_HANDS_ACK */
        enum gate_state gate; /* NODE_HANDS_GATE */
        struct node_syn_probe knock;
        struct node_arrivals arrivals;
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
        NODE_CANCEL, /* step @id of @service is no longer wanted; or, by @run.step, its clone */
        NODE_SYNC, /* the database of @service is to follow @sync, which each NODE_RUN has, too */
        NODE_KNOCK, /* @knock for @service, in place of the last one; NODE_KNOCKED follows */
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
        NODE_MEMO, /* replace the local state on disk by @text, all or nothing; NODE_MEMO_STORED follows */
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
        /* behind a change of master: @ok if it has committed, after an outage of @took, if that is not 0 */
        NODE_NOTE_SERVED,
        /* @member writes without the lease of @service; @ok: no more, after @took */
        NODE_NOTE_INTRUDER,
        NODE_NOTE_TWIN, /* two machines run as @member; @ok: no more */
        NODE_NOTE_BAD_MESSAGE, /* from @member */
        NODE_NOTE_MEMBERS, /* the member list is now that of entry @index */
        NODE_NOTE_DEPOSED, /* @member has gone on without this one; @ok: it was no master */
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
        bool is_kept_out; /* TWIN: this machine is the second one */
        const char *history_kind; /* MOVED, FAILOVER: it is also an event of that kind */
        bool is_change; /* FAILOVER: it goes into the history, as a change of master */
        usec_t took;
        char text[FAILOVER_REASON_SIZE];
};

struct node_effect {
        enum node_effect_type type;
        bool is_removed; /* NODE_LET_GO: nothing is closed yet, and a database is to stay open */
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
        struct node_syn_probe knock;
        struct sync_order sync;
        const uint64_t *watchers;
        size_t n_watchers;
        const struct etcd_transaction *transaction; /* valid until it is answered */
        struct node_note note;
};
