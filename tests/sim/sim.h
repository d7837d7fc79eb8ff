/*
 * The deterministic simulator: whole clusters of real node_step() members in one process, with
 * modelled machines, clocks, disks, network, hands and databases. A seed decides everything, and
 * replays exactly. What may never happen is checked in true time after each step; then the faults
 * stop and the cluster must come to rest.
 */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "election/base/random.h"
#include "election/node.h"
#include "election/snapshot.h"
#include "tests/sim/clock.h"
#include "tests/sim/history.h"
#include "tests/sim/queue.h"

#define SIM_TICK (200 * USEC_PER_MSEC) /* between two writes of a database */

enum {
        SIM_SERVICES_MAX = 2,
        SIM_WRITE_MAX = 1000, /* bytes, or transactions, of one such write */
        SIM_ETCD = 0, /* the number of an external etcd on the network */
        SIM_FILES_KEPT = 4, /* snapshots that a disk keeps, with those that the log has passed */
        SIM_FILES_MAX = 32,
        SIM_WATCHERS = 3, /* clients that wait for changes */
        SIM_STEPS_MAX = 16, /* steps that hands carry out at a time, for one service */
        SIM_PPM_MAX = 1000, /* of the clocks' error, as the formulas of the lease assume */
        SIM_PPM_USABLE = 500000, /* whose clock is faster still cannot follow a leader */
        SIM_PACKET_MAX = 1280, /* bytes; the daemon sends no larger ones */
        SIM_STORY_LINES = 200, /* what is shown before a violation */
        SIM_LOCAL_STATE_SIZE = 1024,
        SIM_LINE_SIZE = 400,
        SIM_FAILURE_SIZE = 512,
};

/* Faults that come at random times, and that may follow a step of the protocol. */
enum sim_fault {
        FAULT_ENGINE_CRASH,
        FAULT_EXECUTOR_CRASH, /* and its engine; the agent goes on until its deadline */
        FAULT_AGENT_CRASH,
        FAULT_DAEMONS_CRASH, /* all three */
        FAULT_MACHINE_CRASH,
        FAULT_ENGINE_PAUSE,
        FAULT_EXECUTOR_PAUSE,
        FAULT_AGENT_PAUSE,
        FAULT_MACHINE_SUSPEND,
        FAULT_ISOLATE,
        FAULT_CUT_ONE_WAY,
        FAULT_CUT_PAIR,
        FAULT_SPLIT,
        FAULT_BRIDGE,
        FAULT_SURPRISE, /* a restart forgets the leader in the moment when it is cut off */
        FAULT_LATE_ANSWER, /* to one renewal, when the next ones were lost */
        FAULT_CLOG,
        FAULT_SWIZZLE, /* links stop one by one and come back in another order */
        FAULT_DISK_STALL,
        FAULT_DISK_SYNC, /* fails, which ends the engine */
        FAULT_DISK_FULL,
        FAULT_DISK_ROT, /* in what was acknowledged: the log is refused from then on */
        FAULT_DISK_COPY, /* is made, and put back later */
        FAULT_DATABASE_CRASH,
        FAULT_DATABASE_HANG,
        FAULT_DATABASE_RECOVERY, /* one of the server's processes crashed */
        FAULT_DATABASE_LAG, /* a standby is connected, and receives nothing */
        FAULT_UNPLUG, /* the link to the clients, which has the addresses */
        FAULT_UNHEALTHY, /* what runs there is found to be of no use, as by a check */
        FAULT_SWITCHOVER, /* an operator's orders disturb as well as any fault */
        FAULT_FAILOVER,
        FAULT_PAUSE,
        FAULT_DRAIN, /* and perhaps the end of the process that it was for */
        FAULT_RESTART, /* of a database, in good order */
        FAULT_POWER, /* every machine at once */
        FAULTS,
};

/* Steps of the protocol behind which a fault may be aimed. */
enum sim_aim {
        AIM_VOTED,
        AIM_ELECTED,
        AIM_COMMITTED, /* on a leader */
        AIM_RECEIVED,
        AIM_PERSISTED,
        AIM_GRANTED,
        AIM_HELD, /* a renewal was confirmed */
        AIM_EXPIRED,
        AIM_RELEASED,
        AIM_STEP_STARTED,
        AIM_STEP_ENDED,
        AIM_MOVED,
        AIM_SENT,
        AIM_SNAPSHOT, /* taken, sent or installed */
        AIM_MEMBERS, /* another member list is in force */
        AIMS,
};

/* What the members are told about one another's health. */
enum sim_hints {
        HINTS_OFF,
        HINTS_TRUE,
        HINTS_LYING, /* besides true ones */
};

/* What a seed draws before anything happens. */
struct sim_plan {
        uint64_t seed;
        unsigned n_nodes; /* that found the cluster, and that are its members in the end */
        unsigned n_machines; /* those behind the members are no members at first */
        unsigned n_candidates; /* nodes 1 to this one can be master; the others are witnesses */
        size_t n_services;
        usec_t length; /* faults go on for so long */
        usec_t heal_bound; /* then it must be at rest within this */
        bool heal_all; /* otherwise a minority stays dead */
        usec_t setup_max; /* faults begin when all is set up, or after this */
        usec_t ttl;
        usec_t renew;
        usec_t demote_soft;
        usec_t demote_hard;
        usec_t suspend_timeout;
        uint16_t ungated; /* machines that cannot suspend a service; bit by machine */
        bool only_blips; /* no fault gives a reason to shut the master down: see blips.c */
        bool has_disaster; /* see disaster.c */
        bool has_wires; /* the network is that of wire.c */
        usec_t round_trip_max; /* up to which progress is promised */
        bool has_variety; /* see variety.c */
        bool has_etcd;
        bool has_orders; /* see orders.c */
        bool has_ports; /* see ports.c */
        bool has_upgrades; /* see upgrades.c */
        usec_t order_every; /* mean */
        unsigned mishap_permille; /* orders that a fault of the master follows at once */
        enum node_order_type favorite_order;
        bool accepts_loss; /* that operator also forces failovers, and replaces databases */
        bool has_twin; /* the last fault is that of duplicate.c */
        bool moves; /* operators move members between the two stores, in any order */
        bool relists; /* operators take the third candidate off the others' lists, and put it back */
        bool tampers; /* its operators delete keys, and restore old ones */
        usec_t heartbeat;
        usec_t election_timeout;
        usec_t request_timeout;
        bool pre_vote;
        bool has_database;
        bool has_address;
        bool crash_restart;
        bool has_own_agents; /* they watch long work, and estimate a recovery */
        bool priorities; /* later nodes are preferred */
        uint64_t max_loss;
        struct sync_policy sync;
        struct fencing_policy fencing;
        unsigned fence_failure_permille;
        bool pauses_machines; /* instead of suspending them: their clocks stop too */
        enum gtid_kind gtids; /* by which the databases name their transactions */
        unsigned loss_permille;
        unsigned duplicate_permille;
        usec_t delay_min;
        usec_t delay_max;
        unsigned tail_permille; /* messages that take up to delay_tail */
        usec_t delay_tail;
        usec_t sync_min;
        usec_t sync_max;
        unsigned stall_permille; /* syncs that take up to stall_max */
        usec_t stall_max;
        usec_t wake_late_max; /* processes wake so late at most; hands within the guard */
        unsigned step_failure_permille;
        usec_t step_max; /* what a step of the hands takes, mostly */
        unsigned lag_permille; /* looks at which a standby gets a part of what it lacks */
        usec_t fault_every; /* mean; 0: none */
        unsigned fault_weight[FAULTS];
        unsigned aim_permyriad[AIMS];
        unsigned large_permille; /* writes too large to share an append with another */
        usec_t request_every; /* mean time between requests of clients */
        usec_t change_every; /* mean time between changes of the member list; 0: none */
        uint64_t snapshot_bytes; /* of the log that call for a snapshot; 0: none are taken */
        usec_t snapshot_age;
        usec_t snapshot_max; /* what taking one lasts, at most */
        unsigned snapshot_failure_permille;
        enum sim_hints hints;
        usec_t hint_delay; /* mean, from a death until another member hears of it */
        usec_t lie_every; /* mean */
        int ppm[MEMBERS_MAX + 1];
};

struct disk_entry {
        uint64_t term;
        enum raft_entry_type type;
        uint8_t *bytes;
        size_t n;
};

enum disk_record_type {
        DISK_HARD_STATE,
        DISK_TRUNCATE,
        DISK_ENTRY,
        DISK_SNAPSHOT, /* the log goes on from one */
};

/* A snapshot under its name: durable and whole. */
struct disk_file {
        uint64_t index;
        uint64_t term;
        uint8_t *bytes;
        size_t n;
};

struct disk_record {
        enum disk_record_type type;
        uint64_t term; /* HARD_STATE, SNAPSHOT */
        node_id vote;
        uint64_t index; /* TRUNCATE, ENTRY, SNAPSHOT */
        bool resets; /* SNAPSHOT */
        struct disk_entry entry;
};

struct disk {
        uint64_t term;
        node_id vote;
        uint64_t incarnation; /* random for each new log */
        struct milestones milestones; /* that the log has passed */
        uint64_t base; /* index of the snapshot that the log goes on from; 0: none */
        uint64_t base_term;
        struct disk_file files[SIM_FILES_MAX]; /* oldest first */
        size_t n_files;
        struct disk_file arriving; /* what was received of a snapshot */
        struct disk_entry *entries; /* durable; the one behind the base first */
        size_t n_entries;
        size_t n_entries_max;
        struct disk_record *pending; /* in the order of writing, not durable yet */
        size_t n_pending;
        size_t n_pending_max;
        uint64_t generation; /* of the last of them */
        size_t n_syncing; /* those that the sync under way covers */
        uint64_t generation_syncing;
        bool syncing;
        uint64_t life;
        usec_t stalled_until;
        bool fails; /* the next sync does */
        bool is_bare; /* at the next crash nothing survives that was not synced */
        usec_t full_until;
        bool rotten; /* nobody starts with it any more */
        bool outdated; /* it is an older copy of what it was */
        char memo[SIM_LOCAL_STATE_SIZE];
};

/* The major version of some data; see conversion.c. */
struct edition {
        unsigned n_upgrades;
        uint64_t origin; /* the timeline with which it began; 0 for the first version */
};

/* What an agent has on its disk during an upgrade. */
struct marker {
        uint64_t id; /* 0: there is none */
        enum failover_phase phase; /* the last one that has succeeded */
        struct edition copy; /* that was converted or linked, */
        uint64_t copy_lsn; /* and its position */
};

struct database {
        bool exists;
        bool running;
        bool hung; /* stopped: serves nothing, but is there */
        bool primary; /* by its files */
        bool open; /* accepts writes as soon as somebody reaches it */
        bool suspended; /* frozen by its agent */
        bool clean;
        bool frozen;
        bool streaming;
        usec_t streaming_since;
        usec_t lags_until; /* it receives nothing before */
        bool crashed; /* it ended without being told to */
        bool noticed; /* the agent knows that it hangs */
        bool recovering; /* the server repairs itself, and serves nobody */
        usec_t crashed_at, recovered_at;
        bool leads; /* a standby cluster */
        bool guarded; /* a primary by its files that has come back without writes */
        node_id upstream;
        uint64_t system_id;
        uint64_t timeline;
        uint64_t lsn;
        usec_t busy_until; /* steps of the agent follow one another */
        struct sync_order ordered, in_force;
        struct sync_answer answer;
        usec_t stall, measures_until; /* see struct database_facts */
        enum {
                UNKNOWN_CLIENT_NONE,
                UNKNOWN_CLIENT_CONNECTED,
                UNKNOWN_CLIENT_ACKNOWLEDGES
        } unknown_client;
        bool differs; /* from its master, by a comparison of their data */
        bool is_flawed; /* its proof of a promotion fails */
        bool is_stuck; /* a rejoin starts it, but fails */
        bool is_unflushed; /* its agent has noted that commits do not wait for the disk */
        usec_t note_stays_until; /* that of a crash is not replaced at once */
        struct edition edition;
        struct marker marker;
        bool is_retired; /* by an upgrade, so no operator orders its clone */
};

/* All that clients were told, however early; see answers.c. */
struct told_clients {
        node_id by; /* nobody: nothing since a database last opened */
        struct database data;
        node_set lost_of; /* whose commits a database has opened without */
        uint64_t lost_in_epoch; /* of the last such opening */
        node_set to_answer; /* the same when the last master arrived */
};

struct hands_step {
        bool running;
        uint64_t id;
        uint64_t epoch;
        struct node_run run;
        uint64_t life;
        uint64_t engine_life; /* who ordered it, and is told of its end */
};

/* What a standby has been told of the master's position. */
struct hearsay {
        uint64_t life; /* of the engine that has heard; 0: none has */
        usec_t heard_at;
        uint64_t lsn_heard;
        uint64_t lsn_known; /* heard so long ago that it must outlast a restart */
};

/* What executor and agent of one machine hold for one service. */
struct hands {
        bool armed;
        uint64_t epoch;
        struct node_hold hold;
        uint64_t epoch_seen; /* on the agent's disk: older steps are refused */
        uint64_t epoch_dead; /* what was let go of is never held again */
        uint64_t epoch_lost; /* the engine let go of it without giving the lease back */
        uint64_t epoch_forced; /* the engine let go of it for a forced failover */
        bool is_disowned; /* the service was removed, and serves on without a hold */
        bool letting_go;
        bool suspended; /* instead of letting go */
        bool address;
        bool address_wanted; /* the executor puts it back when it vanishes */
        struct instant address_until; /* kernel lifetime */
        struct instant gate_until;
        uint64_t deadline_life;
        struct hands_step steps[SIM_STEPS_MAX];
        struct database database;
        struct hearsay told;
};

struct etcd_keys {
        struct etcd_pair *list; /* by key; the values are owned */
        size_t n, n_max;
        uint64_t revision;
};

struct sim_etcd {
        struct etcd_keys keys;
        struct etcd_keys backup;
        bool has_rebooted;
        uint64_t life; /* counts its starts, from 1 */
        usec_t down_until;
        usec_t full_until;
};

struct etcd_client {
        uint64_t connection; /* to this life of etcd; 0: none */
        uint64_t request; /* the number of the one that is under way, or of the next */
};

struct engine {
        struct etcd_client etcd;
        bool running;
        struct node *node;
        uint64_t life;
        usec_t paused_until;
        usec_t timer_at; /* when the earliest planned timer comes */
        uint64_t timer_number;
        bool stepping;
        usec_t stepped_at;
        usec_t slept_at; /* a pause or sleep ended then */
        unsigned steps_at_once;
        struct instant fed; /* the last reading that it was given */
        bool condemned; /* ends after the effect that is carried out now */
        enum sim_fault verdict;
        bool was_leader;
        uint64_t term_led;
        usec_t led_since; /* in that term */
        usec_t full_since; /* its node was told so; 0: it has room */
        uint64_t index_checked; /* committed, and compared with what others committed */
        bool members_checked; /* since the start or the last snapshot */
        uint64_t met[MEMBERS_MAX + 1]; /* lives of the engines of other machines */
        uint64_t change_next; /* of the store: not compared with what others show */
        uint64_t index_read; /* of the store: what a plain read has shown */
};

/* What one machine has of its own for one service, with --varied. */
struct sim_settings {
        struct failover_options options;
        usec_t ttl;
        bool is_red; /* its checks */
};

struct machine {
        node_id id; /* the machine's number; its name and its port say it, too */
        node_id node; /* the member that it is, or was; nobody: it has no log */
        struct members joined; /* whom it was told to join */
        struct machine *original; /* that it is a copy of, or NULL */
        bool is_called[MEMBERS_MAX + 1]; /* that machine will try to connect again */
        bool wants_to_join;
        bool is_on_raft; /* although the plan has an etcd */
        bool lists_two; /* its services lack the third candidate */
        struct members known; /* whom its engine would talk to, when it last said so */
        bool up;
        uint64_t boot; /* counts */
        struct marks marks; /* of its log, kept by the executor of that boot */
        usec_t suspended_until;
        usec_t pause_length; /* of that sleep, if its clock does not count it; else 0 */
        bool was_paused; /* in this boot */
        struct sim_clock clock;
        struct engine engine;
        struct disk disk;
        struct disk *copy; /* of it, from earlier; or NULL */
        size_t snapshot_got; /* the most bytes of one since the faults stopped; SIZE_MAX: all */
        bool executor_up;
        uint64_t executor_life;
        usec_t executor_paused_until;
        bool agent_up;
        uint64_t agent_life;
        usec_t agent_paused_until;
        usec_t unplugged_until; /* clients do not reach it */
        usec_t unhealthy_until; /* its services are found to be */
        usec_t to_hands_last; /* both directions keep their order */
        usec_t to_engine_last;
        struct hands hands[SIM_SERVICES_MAX];
        struct sim_settings settings[SIM_SERVICES_MAX];
        bool awaits_reload;
};

struct link_state {
        unsigned cuts; /* how many faults cut it; 0: it works */
        usec_t clogged_until;
};

/* One direction of a link, and the connection that carries messages that way. */
struct wire {
        usec_t delay;
        usec_t jitter; /* is added to the delay, at most */
        usec_t detour; /* is added too, while the link is spoilt */
        unsigned loss_permille; /* of packets */
        size_t packet_max; /* larger ones are dropped; 0: none are */
        bool is_blocked;
        bool flaps;
        enum { WIRE_CLOSED, WIRE_CONNECTING, WIRE_OPEN } state;
        uint64_t life; /* of the engine at the far end; 0: this one has never been connected */
        usec_t tried_at;
        uint64_t turn; /* of the one occurrence that counts */
        usec_t backoff;
        struct segment *first, *last; /* sent, and not delivered yet */
};

/* How a connection is at one instant, from bad to good. */
enum wire_flow {
        WIRE_BROKEN,
        WIRE_STALLED, /* it waits for a retransmission */
        WIRE_FLOWING,
};

/* What progress.c demands of the first service. */
struct trial {
        node_id master;
        usec_t quiet_until; /* the master dies then; once it is dead: nothing is due before */
        usec_t calm; /* for so long the connections that matter have worked */
        bool must_serve; /* without a gap */
        bool must_survive; /* it may be suspended, but not shut down */
        bool is_suspended;
        usec_t tallies_kept_from; /* 0: etcd is up */
        bool lacks_tally; /* a standby has lost its own: rule E10 */
        usec_t since; /* its death */
        bool is_protected; /* its commits were, then */
        node_id hub; /* reaches all of @group, which is promised a takeover; or nobody */
        node_set group;
        node_id prophet; /* has foreseen a takeover; or nobody */
        bool is_too_slow; /* the hub has warned of its links: only a calm promises anything */
        bool is_shaken; /* the group may have been without a quorum */
        bool had_grace;
        bool had_false_restart;
        uint64_t milestones; /* of the group, when the master died */
};

/* How far the story of disaster.c has come. */
struct disaster {
        enum disaster_stage {
                DISASTER_NONE,
                DISASTER_SECESSION,
                DISASTER_RETURN,
                DISASTER_APART,
                DISASTER_RIVAL, /* a promoted standby cluster tells each primary here to stop */
                DISASTER_DEPOSED,
                DISASTER_ATTACHING,
                DISASTER_FOLLOWING,
                DISASTER_PROMOTION,
        } stage;
        usec_t since;
        usec_t ordered_at, attached_at;
        node_id survivor; /* who secedes; from then on there are two logs */
        usec_t told_at[MEMBERS_MAX + 1]; /* by the survivor; 0: not yet */
};

/* From HANDICAP_FLAWED on they need a database, and from HANDICAP_BEHIND on it receives nothing. */
enum handicap {
        HANDICAP_NONE,
        HANDICAP_MAINTENANCE,
        HANDICAP_EXCLUDED,
        HANDICAP_RED,
        HANDICAP_RESTARTED,
        HANDICAP_FLAWED,
        HANDICAP_DIFFERS,
        HANDICAP_BEHIND,
        HANDICAP_FAR_BEHIND,
        HANDICAP_OTHER_SYSTEM,
        HANDICAP_OLD_TIMELINE,
        HANDICAPS,
};

/* The current round of encore.c. */
struct encore {
        unsigned n_rounds;
        const struct happening *happening;
        size_t service;
        node_id master; /* before it, */
        uint64_t epoch; /* under this epoch */
        node_id standby; /* the one that a happening or a second fault is for */
        enum handicap handicaps[MEMBERS_MAX + 1];
        bool is_held; /* by the manual mode, */
        bool is_paused; /* or by a pause */
        bool is_idle; /* clients write nothing */
        bool has_second_fault;
        usec_t struck_at;
        uint64_t lsns[MEMBERS_MAX + 1]; /* at that time, or after a transfer of the log */
        node_set fetched; /* who has had all of that */
        uint32_t steps[MEMBERS_MAX + 1]; /* a bit for each that was started since */
        node_id best; /* of the standbys that may take over; or nobody */
        bool must_stay; /* without a gap */
        bool must_serve; /* anew */
        node_id successor; /* who has taken over; or nobody */
};

enum request_kind {
        REQUEST_WRITE,
        REQUEST_READ,
        REQUEST_ORDER,
        REQUEST_CHANGE, /* of the member list */
};

struct request {
        enum request_kind kind;
        bool open;
        bool answered_ok;
        node_id node;
        uint64_t life;
        usec_t sent;
        unsigned key;
        uint64_t index; /* WRITE: where it was committed, or 0 */
        enum node_order_type order;
};

/* A client that waits for the next change of a key, of whichever member it reaches. */
struct watcher {
        unsigned key; /* or HISTORY_ALL */
        uint64_t next; /* it was told of all before this index */
        uint64_t number; /* of the store of @node; 0: it does not wait */
        node_id node;
        uint64_t life;
};

struct committed {
        uint64_t term; /* of the entry */
        uint64_t term_seen; /* of the member that committed it first */
        usec_t lives_until; /* a key with a TTL that it has written, in true time; or 0 */
        uint64_t digest;
};

/* A planned hand-over: nothing of what the old master had may be missing at the new one. */
struct handover {
        node_id to;
        uint64_t lsn;
};

struct tally {
        uint64_t seeds;
        uint64_t events;
        uint64_t violations;
        uint64_t simulated_usec;
        uint64_t messages;
        uint64_t messages_lost;
        uint64_t elections;
        uint64_t grants;
        uint64_t moves; /* the master changed */
        uint64_t expiries;
        uint64_t releases;
        uint64_t expiries_refused;
        uint64_t renewals_refused;
        uint64_t leases_ran_out;
        uint64_t let_go; /* the hands let go by themselves */
        uint64_t suspensions;
        uint64_t resumed; /* under the same epoch, */
        uint64_t resumed_anew; /* or the next one */
        uint64_t blips; /* that a master has outlived */
        uint64_t adopted; /* leases that outlived a restart */
        uint64_t promotions;
        uint64_t recoveries; /* of a primary, after the crash of a process */
        uint64_t tails_fetched, tails_broken;
        uint64_t lags;
        uint64_t losses_ruled_out; /* by the history, and rightly so */
        uint64_t losses_admitted;
        uint64_t headlines_of_loss;
        uint64_t orders_done;
        uint64_t choices; /* promotions when all was well and a standby had less than another */
        uint64_t restarts;
        uint64_t rejoins;
        uint64_t switchovers; /* orders that were accepted */
        uint64_t drains;
        uint64_t unplugged;
        uint64_t unhealthy;
        uint64_t unhealthy_moved; /* masters that gave the service away for that */
        uint64_t ordered_restarts;
        uint64_t handovers; /* leases given to whom they were meant for, without loss */
        uint64_t crashes;
        uint64_t machine_crashes;
        uint64_t torn_writes;
        uint64_t pauses;
        uint64_t cuts;
        uint64_t stalls;
        uint64_t stalls_survived; /* of all disks, by a master */
        uint64_t syncs_failed;
        uint64_t disks_lost;
        uint64_t copies; /* older ones, put back in the place of a disk, */
        uint64_t copies_refused; /* and found out */
        uint64_t disks_full;
        uint64_t writes_full; /* refused for want of room */
        uint64_t snapshots_taken;
        uint64_t snapshots_installed;
        uint64_t snapshots_failed;
        uint64_t starts_from_snapshot;
        uint64_t member_changes; /* that were carried out */
        uint64_t member_refusals;
        uint64_t member_lists; /* in force, each counted once */
        uint64_t joins;
        uint64_t machines_lost; /* with their disks */
        uint64_t messages_foreign; /* of or for a member that is another machine now */
        uint64_t aimed;
        uint64_t hints_true; /* about processes that had died */
        uint64_t hints_false;
        uint64_t successors; /* of masters that were lost when all was well */
        uint64_t frozen_early; /* standbys that were ready when the lease became free */
        uint64_t writes_acknowledged;
        uint64_t writes_unknown;
        uint64_t writes_failed; /* by a condition of theirs */
        uint64_t writes_repeated; /* whose answer is that of the first time */
        uint64_t reads;
        uint64_t reads_locally;
        uint64_t watched;
        uint64_t watches_cleared;
        uint64_t committed;
        uint64_t database_writes;
        uint64_t encores; /* rounds in which the service has moved */
        uint64_t secessions;
        uint64_t sites_promoted;
        uint64_t etcd_outages;
        uint64_t etcd_tamperings;
        uint64_t etcd_repairs;
        uint64_t etcd_moves, etcd_relistings;
        uint64_t etcd_forks; /* seeds in which members have continued the log in two ways */
        uint64_t machine_pauses;
        uint64_t powered_off;
        uint64_t powered_off_paused;
        uint64_t fence_failures;
        uint64_t commits_protected;
        uint64_t commits_alone;
        uint64_t stalls_measured;
        uint64_t returns;
        uint64_t takeovers_refused;
        uint64_t openings_checked;
        uint64_t retransmissions;
        uint64_t connections_lost;
        uint64_t resumptions_promised;
        uint64_t takeovers_promised;
        uint64_t takeovers_foreseen;
        uint64_t standbys_held_back;
        uint64_t twins_kept_out;
        uint64_t twins_joined; /* when the first machine was gone */
        uint64_t removals; /* that a master has carried out */
        uint64_t upgrades_committed;
        uint64_t upgrades_undone; /* after the master had stopped */
        uint64_t upgrade_links;
        uint64_t upgrade_clones;
        uint64_t upgrade_takeovers; /* from a master that was lost in one */
        usec_t heal_usec;
        usec_t heal_max_usec;
};

struct story {
        bool recording;
        bool printing;
        char (*lines)[SIM_LINE_SIZE];
        size_t n; /* ever written */
};

/* The second machine of one member. */
struct sim_duplicate {
        struct machine *copy; /* or NULL */
        bool first_lives; /* and is heard by all */
        bool reaches_members;
        uint64_t epochs[SIM_SERVICES_MAX]; /* when the copy was made */
};

/* What firewalls keep out; a bit for each machine. */
struct sim_ports {
        node_set address_closed; /* connections to the service's address there */
        node_set closed; /* all connections to its database */
        node_set blind; /* all that it makes to a database */
};

enum { SIM_GRANTS_KEPT = 16 };

/* Of one service; see planned.c. */
struct sim_planned {
        struct sim_grant {
                uint64_t epoch;
                node_id holder;
        } grants[SIM_GRANTS_KEPT]; /* the last ones */
        size_t n_grants;
        /* by machine: it is switching, and has closed nothing */
        bool serves_under_order[MEMBERS_MAX + 1];
};

/* Of one service; see upgrades.c. */
struct sim_upgrades {
        struct upgrade_record record; /* the newest that any member has applied */
        bool has_opened; /* a database, since an upgrade last stopped one */
        bool is_replaced; /* the operator has adopted data of another version than the one in force */
        enum upgrade_stage fatal_stage; /* of the last upgrade, for its master; or none */
};

struct sim {
        struct sim_plan plan;
        struct random random;
        usec_t now; /* true time */
        struct queue queue;
        struct machine machines[MEMBERS_MAX + 1];
        struct link_state links[MEMBERS_MAX + 1][MEMBERS_MAX + 1];
        struct wire wires[MEMBERS_MAX + 1][MEMBERS_MAX + 1];
        usec_t flap_down, flap_up; /* of all links that flap */
        struct trial trial;
        struct encore encore;
        struct sim_duplicate twin;
        struct sim_ports ports;
        struct disaster disaster;
        struct sim_etcd etcd;
        struct node_service_config services[SIM_SERVICES_MAX];
        bool faults_stopped;
        bool has_healed; /* all has been at rest since */
        bool has_stalled; /* all disks, after the faults had stopped */
        /* all was at rest, and nothing but the loss of a master has happened since; 0: not so */
        usec_t calm_since;
        usec_t lost_at; /* that loss */
        node_set restarted; /* who had no chance to catch up between a restart and that time */
        usec_t undisturbed_until; /* a blip of etcd must not even suspend the master */
        usec_t waited_until; /* when a candidate last waited for it to come back */
        bool over; /* at rest, or a violation */
        bool failed;
        uint16_t dead; /* engines that do not come back; bit by node */
        char failure[SIM_FAILURE_SIZE];
        char waiting_for[SIM_FAILURE_SIZE]; /* what is not at rest yet */
        uint64_t digest; /* of all that happened */
        struct members members; /* the newest list that was committed anywhere */
        uint64_t *lists; /* the entries that were committed and hold one, in order */
        size_t n_lists, n_lists_max;
        node_id doomed; /* a machine that will be lost, if nobody is missed by then */
        usec_t doomed_at; /* until then, the member list is left alone */

        /* What must hold for the whole cluster. */
        struct leadership {
                uint64_t term;
                node_id id;
        } *leaders, newest;
        size_t n_leaders;
        size_t n_leaders_max;
        struct committed *committed; /* index 1 first */
        size_t n_committed;
        size_t n_committed_max;
        uint64_t index_of_raft; /* the highest that a member has committed after its move to Raft */
        node_id accepting[SIM_SERVICES_MAX]; /* whose database takes writes of clients */
        node_id writable[SIM_SERVICES_MAX]; /* whose database would take them */
        node_id addressed[SIM_SERVICES_MAX];
        node_id accepted_last[SIM_SERVICES_MAX];
        struct sim_planned planned[SIM_SERVICES_MAX];
        struct sim_upgrades upgrades[SIM_SERVICES_MAX];
        uint64_t epoch_accepted[SIM_SERVICES_MAX];
        usec_t accepting_since[SIM_SERVICES_MAX];
        uint64_t epoch_expired[SIM_SERVICES_MAX];
        bool has_written_fencing[MEMBERS_MAX + 1][SIM_SERVICES_MAX]; /* since its last attempt */
        struct handover handovers[SIM_SERVICES_MAX];
        struct database acknowledged[SIM_SERVICES_MAX]; /* has all that was, and no more */
        struct database acknowledged_apart[SIM_SERVICES_MAX]; /* the same of one that has seceded */
        struct told_clients told[SIM_SERVICES_MAX];
        usec_t acknowledged_at[SIM_SERVICES_MAX];
        bool is_alone[SIM_SERVICES_MAX]; /* an operator has allowed commits without a standby */
        bool is_forced[SIM_SERVICES_MAX]; /* an operator has accepted a loss */
        uint64_t timelines[SIM_SERVICES_MAX];
        uint64_t timeline_fork[SIM_SERVICES_MAX][512]; /* where each one begins */
        uint64_t timeline_parent[SIM_SERVICES_MAX][512];

        struct request *requests; /* request 1 first */
        size_t n_requests;
        size_t n_requests_max;
        size_t first_open; /* no request before it waits */
        struct history *history;
        struct watcher watchers[SIM_WATCHERS];
        usec_t healed_at;
        usec_t heal_at; /* the faults stop */
        usec_t clients_rest_until;
        node_id only_writer; /* if it is somebody, the clients of all other members only read */
        uint16_t wrote_since; /* members through which a write went since then; bit by node */
        usec_t ordered_at[MEMBERS_MAX + 1][SIM_SERVICES_MAX];

        struct story story;
        struct tally tally;
};

/* run.c: one seed from beginning to end. */
struct sim_options {
        uint64_t seed;
        usec_t length;
        bool varied; /* services and nodes have their own settings, and faults repeat */
        bool members; /* come and go in each seed */
        bool sync; /* replication is synchronous in each seed */
        bool fence; /* each seed has fence devices */
        bool etcd; /* each seed has an external etcd */
        bool network; /* each seed has a real network */
        bool orders; /* each seed has any order at any time */
        bool twin; /* each seed ends with a copy of a machine */
        bool ports; /* members test each other's databases, and firewalls close ports */
        bool upgrade; /* each seed has major upgrades of the database */
        bool disaster; /* each seed ends with a secession, or with a change of sites */
        bool record; /* keep the last lines of the story */
        bool print; /* the whole story to standard output */
};

struct sim *sim_run(const struct sim_options *options);
void sim_free(struct sim *s);
void tally_add(struct tally *sum, const struct tally *t);

/* Ends the run: what must never happen has happened. */
void sim_fail(struct sim *s, const char *format, ...) __attribute__((format(printf, 2, 3)));

const struct sync_policy *sim_sync(const struct sim *s, size_t service);

/* Random numbers of the seed. */
bool sim_chance(struct sim *s, unsigned permille);
uint64_t sim_between(struct sim *s, uint64_t low, uint64_t high); /* both included */
usec_t sim_about(struct sim *s, usec_t mean); /* exponentially distributed, up to ten means */
void sim_mix(struct sim *s, uint64_t value); /* into the digest */

/* Plans an occurrence for @m, which may be NULL. The caller fills what it needs. */
struct occurrence *sim_plan_at(struct sim *s, usec_t at, occurrence_fn *happen, struct machine *m);

/* plan.c: draws the plan of a seed. */
/* @members: in any case with members that come and go. */
void sim_plan_draw(struct sim_plan *p, uint64_t seed, usec_t length, bool members);
/* Makes it a plan with synchronous replication, whose time goes into the databases rather than the store. */
void sim_plan_draw_sync(struct sim_plan *p, bool members);

/* story.c: what happened, in words, for people. Costs nothing unless somebody reads it. */
void story_tell(struct sim *s, const struct machine *m, const char *format, ...)
        __attribute__((format(printf, 3, 4)));
#define STORY(s, m, ...)                                                                           \
        do {                                                                                       \
                if ((s)->story.recording)                                                          \
                        story_tell((s), (m), __VA_ARGS__);                                         \
        } while (0)
void story_note(struct sim *s, const struct machine *m, const struct node_note *note);
void story_event(struct sim *s, const struct machine *m, const struct node_event *event);
void story_effect(struct sim *s, const struct machine *m, const struct node_effect *effect);
/* Prints the last lines. */
void story_print(const struct sim *s);
const char *sim_node_name(const struct sim *s, node_id id);

/* tail.c: the transfer of a stopped master's log. */
#define TAIL_OFFER_LASTS (2 * USEC_PER_SEC) /* as in actions/agent/tail.c */
void tail_report(const struct sim *s, const struct machine *m, size_t service,
                 struct node_database_status *ret);
/* One of its steps begins, and is to end at @end. */
void tail_begin(struct sim *s, struct machine *m, size_t service, const struct hands_step *step,
                usec_t end);
const char *tail_fetch(struct sim *s, struct machine *m, size_t service,
                       const struct node_run *run);

/* machine.c: power, sleep, processes. */
struct machine *sim_machine(struct sim *s, node_id id);
struct instant machine_clock(const struct sim *s, const struct machine *m);
bool machine_is_awake(const struct sim *s, const struct machine *m);
void machine_boot(struct sim *s, struct machine *m);
void machine_crash(struct sim *s, struct machine *m, usec_t down);
void machine_suspend(struct sim *s, struct machine *m, usec_t length);
void machine_free(struct machine *m);

/* engine.c: the real node, and what its effects do. */
void engine_start(struct sim *s, struct machine *m);
void engine_crash(struct sim *s, struct machine *m);
void engine_reload(struct sim *s, struct machine *m);
void engine_feed(struct sim *s, struct machine *m, struct node_event *event);
void engine_pause(struct sim *s, struct machine *m, usec_t length);
bool engine_is_listening(const struct sim *s, const struct machine *m);
/* Whether the engine that @o is meant for takes it now. If it sleeps, @o is planned again. */
bool engine_takes(struct sim *s, struct occurrence *o);

/* network.c */
void network_start(struct sim *s);
/* To the machine that @from takes for the member @id. */
void network_send(struct sim *s, struct machine *from, node_id id, const uint8_t *bytes, size_t n);
usec_t network_delay(struct sim *s);
bool network_is_cut(const struct sim *s, node_id from, node_id to);
void network_cut(struct sim *s, node_id from, node_id to, usec_t length);
void network_clog(struct sim *s, node_id from, node_id to, usec_t length);
/* Whether the engine of @m runs, and is not standing still. */
bool network_is_up(const struct sim *s, const struct machine *m);
/* The connection of @from to @to has been made. */
void network_connected(struct sim *s, struct machine *from, const struct machine *to);
/* @from calls @m, and they get a connection if @m admits it. */
void network_greet(struct sim *s, struct machine *m, struct machine *from);

/* wire.c: the links and connections of a real network. */
void wire_engine_started(struct sim *s, const struct machine *m);
/* Takes @arrival, which has the message, and plans it for when that is delivered. */
void wire_send(struct sim *s, node_id from, node_id to, struct occurrence *arrival);
/* What one packet takes, with its retransmissions. */
usec_t wire_delay(struct sim *s, node_id from, node_id to);
/* At most, if nothing is lost. */
usec_t wire_round_trip(const struct sim *s, node_id a, node_id b);
enum wire_flow wire_flow(const struct sim *s, node_id from, node_id to);
void wire_done(struct sim *s);

/* terrain.c: what a seed draws for those links. */
void terrain_plan(struct sim_plan *p, bool members);
void terrain_start(struct sim *s);
/* Some links go bad. Cuts and flapping end at @until, the rest with terrain_mend(). */
void terrain_spoil(struct sim *s, usec_t until);
void terrain_mend(struct sim *s);

/* progress.c: at rest, links go bad for good, and the service must go on. Ends the run. */
void progress_start(struct sim *s);
/* For how long connections must work for a master to resume, or to follow one that has expired. */
usec_t progress_calm_needed(const struct sim *s);

/* disaster.c: secessions and standby clusters. */
void disaster_plan(struct sim_plan *p);
/* At rest. Ends the run. */
void disaster_start(struct sim *s);
/* The engine of @from connects to that of @to, whose list may lack it. */
void disaster_call(struct sim *s, struct machine *from, const struct machine *to);
/* Whether a promoted standby cluster tells @d to stop. */
bool disaster_tells(const struct sim *s, const struct database *d, size_t service);
void disaster_check(struct sim *s, const struct machine *m, size_t service);

/* loss.c: the option max_loss. */
void loss_start(struct sim *s);
/* Perhaps the standbys of the first service receive nothing from now on. */
void loss_hold_back(struct sim *s);
/* Perhaps their engines restart. */
void loss_make_forget(struct sim *s);
void loss_check_promotion(struct sim *s, const struct machine *m, size_t service);

/* member.c: which machine is which member, and who changes that. */
void member_start(struct sim *s);
void member_found(struct sim *s, struct machine *m); /* makes it one of the first members */
/* The list that @m goes by: who may talk to it, and where the others are. */
const struct members *member_list(const struct machine *m);
/* The machine where @m looks for the member @id, or NULL. */
struct machine *member_machine(struct sim *s, const struct machine *m, node_id id);
/* Whether @m takes @from for the member that it says it is. */
bool member_accepts(const struct machine *m, const struct machine *from);
/* Whether @m takes the log of @from for an older copy of what it was. */
bool member_outdated(const struct machine *m, const struct machine *from);
/* A configuration is committed for the first time. */
void member_committed(struct sim *s, const struct raft_entry *e);
/* The engine of @m has another list to go by. */
void member_list_changed(struct sim *s, struct machine *m);
/* Fails unless @m goes by the list that was committed last, of those up to what it has committed. */
void member_check(struct sim *s, const struct machine *m);
/* Whether @m sees the founders as the members, as it must in the end. */
bool member_is_settled(const struct sim *s, const struct machine *m);

/* snapshot.c: the files of a member beside its log. */
void snapshot_take(struct sim *s, struct machine *m, const struct node_effect *e);
void snapshot_read(struct sim *s, struct machine *m, const struct node_effect *e);
void snapshot_receive(struct sim *s, struct machine *m, const struct node_effect *e);
/* The store that the log of @m goes on from, and the configuration there; NULL without a snapshot. */
struct snapshot_reader *snapshot_load(struct sim *s, const struct machine *m);

/* disk.c */
/* A new, empty log. */
void disk_wipe(struct sim *s, struct machine *m);
bool disk_is_full(const struct sim *s, const struct machine *m);
void disk_fill(struct sim *s, struct machine *m, usec_t length);
/* The engine hears soon whether there is room. */
void disk_tell_space(struct sim *s, struct machine *m, usec_t delay);
/* What is written under a name once and for all; takes over the bytes. */
void disk_add_file(struct disk *d, struct disk_file file);
const struct disk_file *disk_find_file(const struct disk *d, uint64_t index, uint64_t term);
void disk_write(struct sim *s, struct machine *m, const struct raft_persist *p);
void disk_write_memo(struct sim *s, struct machine *m, const char *text);
/* A prefix of what was written and not synced survives. */
void disk_crash(struct sim *s, struct machine *m);
/* What was acknowledged cannot be read any more. */
void disk_rot(struct sim *s, struct machine *m);
/* Copies the disk as it is, */
void disk_keep(struct machine *m);
/* and puts the copy back, if that is older by what all others know. Else the copy is thrown away. */
void disk_put_back(struct sim *s, struct machine *m);
/* The other members refuse the log of @m as an older copy. */
void disk_found_out(struct sim *s, struct machine *m);
/* The log goes on to its next milestone. */
struct milestone disk_pass(struct sim *s, struct machine *m);
void disk_done(struct disk *d);
/* What survived; entries are borrowed from the disk, the array is the caller's. */
struct raft_durable disk_durable(const struct disk *d, struct raft_entry **ret_entries);

/* hands.c: executor and agent. */
void hands_hold(struct sim *s, struct machine *m, const struct node_effect *e);
void hands_let_go(struct sim *s, struct machine *m, const struct node_effect *e);
void hands_run(struct sim *s, struct machine *m, const struct node_effect *e);
void hands_cancel(struct sim *s, struct machine *m, const struct node_effect *e);
void hands_start(struct sim *s, struct machine *m);
/* The executor starts an engine if none runs. */
void hands_start_engine(struct sim *s, struct machine *m, usec_t delay);
void hands_executor_crash(struct sim *s, struct machine *m);
void hands_agent_crash(struct sim *s, struct machine *m);
void hands_machine_crash(struct sim *s, struct machine *m);
/* No client reaches its addresses for so long. */
void hands_unplug(struct sim *s, struct machine *m, usec_t length);
void hands_find_unhealthy(struct sim *s, struct machine *m, usec_t length);
/* What is overdue is done, before anything else happens on a machine that has slept. */
void hands_catch_up(struct sim *s, struct machine *m);
/* The clock has stood still: what was planned by it comes later. */
void hands_unpause(struct sim *s, struct machine *m);
/* What an engine is told first: the state of each database. */
void hands_greet(struct sim *s, struct machine *m);
size_t hands_adopted(const struct sim *s, const struct machine *m, struct node_adopted *ret);
bool hands_executor_awake(const struct sim *s, const struct machine *m);
bool hands_gate_is_closed(const struct sim *s, const struct machine *m, size_t service);
bool hands_agent_awake(const struct sim *s, const struct machine *m);
/* The engine has ended, and with it each suspension. */
void hands_engine_gone(struct sim *s, struct machine *m);
/* Tells the engine how the database of @service is, a little later. */
void hands_report(struct sim *s, struct machine *m, size_t service);
/* Tells the engine @event, a little later and in order; text must be static. */
void hands_tell(struct sim *s, struct machine *m, const struct node_event *event);

/* database.c: the modelled database. */
void database_status(const struct sim *s, const struct machine *m, size_t service,
                     struct node_database_status *ret);
/* Carries out the step; returns NULL or why it failed. */
const char *database_step(struct sim *s, struct machine *m, size_t service,
                          const struct hands_step *step);
void database_crash(struct sim *s, struct machine *m, size_t service);
void database_hang(struct sim *s, struct machine *m, size_t service, usec_t length);
void database_recover(struct sim *s, struct machine *m, size_t service, usec_t length);
void database_lag(struct sim *s, struct machine *m, size_t service, usec_t length);
/* Whether @b has all that @a has, on the same line of timelines. */
bool database_has_all(const struct sim *s, size_t service, const struct database *b,
                      const struct database *a);
/* Ends the server; @clean: after its standbys have everything. */
void database_close(struct sim *s, struct machine *m, size_t service, bool clean);
/* Puts @d on a timeline of its own, unless there are too many. */
void database_new_timeline(struct sim *s, size_t service, struct database *d);
void database_tick(struct sim *s, struct occurrence *o);

/* commits.c: what the databases acknowledge under synchronous replication. */
void commits_order(struct sim *s, struct machine *m, const struct node_effect *e);
/* The database on @m is about to accept writes. */
void commits_open(struct sim *s, struct machine *m, size_t service);
void commits_acknowledge(struct sim *s, size_t service);
/* Whether the master, which there is, acknowledges commits as the policy says. */
bool commits_are_protected(const struct sim *s, size_t service);
/* The agent of @m has noticed that an unknown client has come or gone. */
void commits_answer_again(struct sim *s, struct machine *m, size_t service);

/* records.c: whether what the store says about the services is true now. */
void records_check(struct sim *s);

/* answers.c: settings that acknowledge commits early, and whether the history denies a loss. */
void answers_report(const struct sim *s, const struct machine *m, size_t service,
                    struct node_database_status *ret);
/* The master @m has written more. */
void answers_write(struct sim *s, struct machine *m, size_t service);
void answers_acknowledge(struct sim *s, const struct machine *m, size_t service, uint64_t lsn);
/* An open database shuts down cleanly. */
void answers_shut_down(struct sim *s, struct machine *m, size_t service);
/* The database on @m is about to accept writes. */
void answers_open(struct sim *s, struct machine *m, size_t service);
void answers_moved(struct sim *s, const struct node_note *note);
/* @m records a change of master. */
void answers_check(struct sim *s, const struct machine *m, size_t service);

/* ports.c */
void ports_plan(struct sim_plan *p);
void ports_configure(const struct sim *s, struct node_service_config *c);
void ports_start(struct sim *s);
void ports_mend(struct sim *s);
void ports_knock(struct sim *s, struct machine *m, const struct node_effect *e);
void ports_moved(struct sim *s, const struct machine *m, const struct node_note *note);
/* Returns whether it ends the seed, instead of successor.c. */
bool ports_end(struct sim *s);

/* doubts.c: returns whether it ends the seed, instead of successor.c. */
bool doubts_start(struct sim *s);

/* client.c: requests to the store, and what their answers must be. */
void client_start(struct sim *s);
void client_answered(struct sim *s, struct machine *m, const struct node_effect *e);
void client_give(struct sim *s, struct machine *m, struct node_order order);
void client_order(struct sim *s, struct machine *m, enum node_order_type order, size_t service,
                  node_id target);
void client_bootstrap(struct sim *s, struct machine *m, size_t service,
                      enum failover_bootstrap how);
void client_drain(struct sim *s, struct machine *m, enum failover_drain drain, usec_t length);
/* For a while @reader is asked for reads, and all others for writes, many times. */
void client_insist(struct sim *s, node_id reader, usec_t length);
void client_change(struct sim *s, struct machine *m, const struct node_change *change);
/* Each engine that runs is asked for a read and a write. */
void client_ask_all(struct sim *s);
/* The engine is gone: its clients will never know. */
void client_engine_gone(struct sim *s, struct machine *m);

/* observe.c: what the replicas show, to plain readers and to watchers as well. */
void observe_start(struct sim *s);
const char *observe_path(unsigned key); /* of HISTORY_ALL: the directory */
void observe_engine(struct sim *s, struct machine *m);
void observe_woken(struct sim *s, struct machine *m, const struct node_effect *e);
struct history_found observe_key(const struct machine *m, unsigned key);
void observe_read_locally(struct sim *s, struct machine *m, unsigned key);
/* Fails if the history does. */
void observe_verdict(struct sim *s);

/* check.c: what must always hold. */
void check_engine(struct sim *s, struct machine *m);
/* The etcd has stored @e. */
void check_stored(struct sim *s, const struct raft_entry *e);
/* What a leader appends while its voters have no room. */
void check_room(struct sim *s, struct machine *m, const struct raft_persist *persist);
void check_resources(struct sim *s, struct machine *m, size_t service);
bool check_accepts(const struct sim *s, const struct machine *m, size_t service);
uint64_t check_digest(const uint8_t *bytes, size_t n, uint64_t digest);
/* Whether a clock is off by more than the formulas of the lease assume. */
bool check_clock_lies(const struct sim *s);
/* The database on @m becomes a primary with what it has. */
void check_let_go(const struct sim *s, struct machine *m, const struct node_effect *e);
void check_promotion(struct sim *s, struct machine *m, size_t service);
/* The engine of @m has its standby stop to receive. */
void check_freeze(struct sim *s, struct machine *m, size_t service);
/* Others compare what the engine of @m says of its database; it is @state from now on. */
void check_position(struct sim *s, struct machine *m, size_t service, enum failover_state state);
/* A number for all that the store of @n holds, the same on every replica. */
uint64_t check_store_digest(const struct node *n);

/* fault.c */
/* Faults come until heal_at, which is set here. */
void fault_start(struct sim *s);
void fault_aim(struct sim *s, struct machine *m, enum sim_aim aim);
enum sim_fault fault_draw(struct sim *s);
void fault_strike(struct sim *s, struct machine *m, enum sim_fault fault);

/* At most @length, but never beyond the end of the faults. */
usec_t fault_length(struct sim *s, usec_t length);

/* variety.c: settings that differ and change, and faults that repeat. */
void variety_plan(struct sim_plan *p);
void variety_start(struct sim *s);
void variety_configure(const struct sim *s, const struct machine *m, size_t service,
                       struct node_service_config *c);
/* The engine of @m takes up its settings, now or when it can. */
void variety_reload(struct sim *s, struct machine *m);
void variety_tell_checks(struct sim *s, struct machine *m);
/* @fault has struck @m at a random time. */
void variety_follow_fault(struct sim *s, struct machine *m, enum sim_fault fault);
/* @m gets settings that keep it from nothing. */
void variety_calm(struct sim *s, struct machine *m);
void variety_stop_faults(struct sim *s);

/* encore.c: at rest, rounds of trouble and recovery. Ends the run. */
void encore_start(struct sim *s);
void verdict_note_step(struct sim *s, const struct machine *m, const struct node_note *note);

/* blips.c: outages that a master must outlive. They take the place of all other faults. */
void blips_plan(struct sim_plan *p);
void blips_start(struct sim *s);

/* renewals.c: direct renewals. */
/* The first member has applied the expiry of a service's lease. */
void renewals_check_expired(struct sim *s, const struct node_note *note);
void renewals_check_appended(struct sim *s, struct machine *m, const struct raft_persist *persist);
/* At rest, all disks may stall, and the master must go on. Returns for how long, or 0. */
usec_t renewals_stall_disks(struct sim *s);

/* etcd.c: an external etcd in the place of Raft. */
void etcd_plan(struct sim_plan *p);
void etcd_ask(struct sim *s, struct machine *m, const struct etcd_transaction *t);
void etcd_go_down(struct sim *s, usec_t length);
void etcd_start_faults(struct sim *s);
/* Something happens to etcd alone. Returns for how long. */
usec_t etcd_disturb(struct sim *s, usec_t length);
/* The manual's remedy if a node has seen an epoch that the log has forgotten. False: not applicable. */
bool etcd_reboot_after_fork(struct sim *s);
void etcd_done(struct sim_etcd *e);

/* fence.c */
void fence_plan(struct sim_plan *p);
void fence_configure(const struct sim *s, struct node_service_config *ret);
/* @e is committed for the first time, on whichever branch of a forked log. */
void fence_committed(struct sim *s, const struct raft_entry *e);
/* The engine of @m orders the step that powers a machine off. */
void fence_check_ordered(struct sim *s, struct machine *m, const struct node_effect *e);
/* Carries that step out; returns NULL or why it failed. */
const char *fence_power_off(struct sim *s, struct machine *m, const struct hands_step *step);

/* hint.c: what members hear of one another's health, true or not. */
void hint_start(struct sim *s);
void hint_engine_died(struct sim *s, struct machine *m);
/* At @at all others hear that @m answers nobody, which is not true. */
void hint_falsely(struct sim *s, struct machine *m, usec_t at);

/* operator.c: who sets the services up, and repairs what only people repair. */
void operator_start(struct sim *s);

/* orders.c: any order, on any node, at any time. */
void orders_plan(struct sim_plan *p);
void orders_start(struct sim *s);
void orders_set_maintenance(struct sim *s, struct machine *m, bool begins);
/* If @m is in it. */
void orders_end_maintenance(struct sim *s, struct machine *m);
/* If that grant is for the return of a removed service, its master may never hear of it. */
void orders_granted(struct sim *s, const struct node_note *note);
/* A mode that the operator has yet to end, or NULL. The engines of all candidates must run. */
const char *orders_find_leftover(const struct sim *s);

/* conversion.c: the agent's part in a major upgrade. */
unsigned conversion_version(const struct database *d);
void conversion_report(const struct sim *s, const struct database *d,
                       struct node_database_status *ret);
/* Whether the marker keeps @step from running. */
bool conversion_refuses(const struct database *d, enum failover_step step);
/* Carries out the phase; returns NULL or why it failed. */
const char *conversion_step(struct sim *s, struct machine *m, size_t service,
                            const struct node_run *run);

/* upgrades.c: who orders them, and what must hold. */
void upgrades_plan(struct sim_plan *p);
void upgrades_configure(const struct sim *s, struct node_service_config *c);
void upgrades_start(struct sim *s);
/* A fault may follow the phase that @m runs now. */
void upgrades_aim(struct sim *s, struct machine *m, size_t service);
/* After each step of the engine of @m. */
void upgrades_observe(struct sim *s, const struct machine *m);
void upgrades_check_outcome(struct sim *s, const struct machine *m, size_t service,
                            const struct upgrade_arguments *a);
/* The database on @m is about to accept writes. */
void upgrades_check_opening(struct sim *s, const struct machine *m, size_t service);
/* Whether it takes an operator to clone the standby @d. There is a master. */
bool upgrades_want_clone(const struct sim *s, const struct database *d, size_t service);
/* What has yet to end, or NULL. */
const char *upgrades_find_leftover(const struct sim *s);
/* Returns whether it ends the seed, instead of successor.c. */
bool upgrades_end(struct sim *s);

/* outcomes.c */
void outcomes_noted(struct sim *s, const struct machine *m, const struct node_note *note);
/* An @order was accepted. @result may be NULL. */
void outcomes_answered(struct sim *s, enum node_order_type order,
                       const struct store_result *result);

/* planned.c */
/* Of before_demote; 0: there is none. */
usec_t planned_hook_limit(const struct sim_plan *p);
void planned_noted(struct sim *s, const struct machine *m, const struct node_note *note);

/* heal.c: the faults stop, and the cluster must come to rest. */
void heal_start(struct sim *s);
/* If not, sets waiting_for. */
bool heal_is_at_rest(struct sim *s);
/* A part of a snapshot has reached @m. */
void heal_allow_for_snapshot(struct sim *s, struct machine *m, bool is_last);
/* Whether there will be a majority, and a master for every service, without @m for ever. */
bool heal_can_spare(const struct sim *s, const struct machine *m);

/* duplicate.c: two machines with one identity. */
/* At rest, a copy of a machine is booted. Ends the run. */
void twin_start(struct sim *s);
/* The number of @m, or of the machine that it is a copy of. */
node_id twin_home(const struct machine *m);
uint32_t twin_boot(const struct machine *m);
/* Whether @m lets @from in. If not, @from is told so, and calls again. */
bool twin_admits(struct sim *s, struct machine *m, struct machine *from);
void duplicate_call_later(struct sim *s, struct machine *m, const struct machine *from);
/* @to, or its copy if @from is connected with that. */
struct machine *twin_route(const struct sim *s, const struct machine *from, struct machine *to);
void twin_noted(struct sim *s, const struct machine *m, const struct node_note *note);

/* successor.c: at rest, a master is lost, and another must follow. Ends the run. */
void successor_start(struct sim *s);
/* How long after the loss of a master the next one must serve. */
usec_t successor_patience(const struct sim *s, bool disturbed);
bool successor_waits_for_last_master(const struct sim *s, size_t service);
