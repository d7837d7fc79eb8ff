/* What the files of the engine share. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "conf/conf.h"
#include "daemon/disk/snapshots.h"
#include "daemon/disk/wal.h"
#include "daemon/engine/clients.h"
#include "daemon/engine/closing.h"
#include "daemon/engine/engine.h"
#include "daemon/peers/peers.h"
#include "election/describe.h"
#include "election/snapshot.h"
#include "system/cadence.h"
#include "system/loop.h"

struct engine_etcd;
struct engine_hosts;
struct lookup_answer;
struct event;
struct gossip_effect;
struct gossip_rpc;
struct handlers;
struct gossiper;
struct waiter;

/* A snapshot that the log was told to go on from, until that is durable. */
struct engine_recording {
        uint64_t generation; /* of the change that says so; 0: none */
        struct snapshot_id id;
        bool resets;
};

enum { ENGINE_STALL_SECONDS = 60 };

/* What this process has seen a fence device say of a machine that ran, the last time. */
enum engine_device_verdict {
        ENGINE_DEVICE_UNJUDGED,
        ENGINE_DEVICE_RIGHT,
        ENGINE_DEVICE_WRONG,
};

struct engine_fencing {
        enum engine_device_verdict verdicts[MEMBERS_MAX + 1];
        bool is_writing; /* one of them to the store */
        struct node_run attempts[SERVICES_MAX]; /* the last step "power_off" of each */
};

/* Kept for monitoring; only the tests in @fences also decide something. */
struct engine_vitals {
        json_t *statuses[SERVICES_MAX];
        json_t *files, *strays, *conflict,
                *fences; /* from the last messages of these types, or NULL */
        bool lacks_address_tags;
        uint64_t disk_size, disk_free; /* as last measured */
        bool is_measuring;
        struct instant timer_due;
        usec_t stalls[ENGINE_STALL_SECONDS]; /* the longest of each second: a ring */
        size_t second;
        uint64_t n_hooks_failed[SERVICES_MAX][FAILOVER_STEPS];
        struct instant found_serving[SERVICES_MAX];
};

/* Whether a service could fail over, as an event for handlers. */
struct engine_prospect {
        const char *told; /* NULL: none yet */
        const char *seen;
        unsigned n_seconds; /* for which it was seen */
};

/* What was passed on of a service's settings, in both directions. */
struct engine_settings {
        uint64_t told_current, told_proposed; /* revisions */
        json_t *report; /* the agent's last one, or NULL */
        bool is_writing;
};

/* The same of a survey. */
struct engine_survey {
        bool has_told;
        int64_t told; /* the request's id; 0: that there is none */
        json_t *answer; /* the agent's last one, or NULL */
        bool is_writing;
};

/* The same of the shared configuration. */
struct engine_config {
        uint64_t told_current, told_proposed; /* indexes of the keys */
        json_t *report; /* the executor's last one, or NULL */
        bool is_writing;
        unsigned n_turn_seconds; /* since this member has asked for a respite to restart */
};

struct engine {
        struct conf *conf; /* its member list follows that of the cluster */
        struct endpoint home; /* of this member, as the files had it at the start */
        char dir[CONF_PATH_SIZE + 8]; /* of the log and the snapshots */
        struct event_base *base;
        struct loop_timer timer;
        struct instant timer_at; /* when it comes; INSTANT_FOREVER: it is not armed */
        struct loop_timer turn_end; /* comes when all that the loop has found was fed */
        bool is_in_turn; /* something was fed since turn_end came last */
        struct instant turn_began;
        struct loop_timer later; /* what must not be done while effects are carried out */
        struct event *disk_event;
        struct event *terminate;
        struct loop_timer ending; /* comes when nobody has taken over the leadership in time */
        bool is_ending;
        struct cadence alive; /* tells the executor that the loop runs */
        bool is_preferred; /* our session has our priority */
        struct link *link;
        struct disk *disk;
        struct snapshots *snapshots;
        struct peers *peers;
        struct {
                struct worker *worker; /* NULL until the first write */
                bool has_lost_job; /* later: there was no thread for it */
                int result; /* of the last write */
        } memo;
        struct engine_default_service {
                char name[NAME_SIZE]; /* "": none is chosen yet */
                bool is_final;
                bool is_writing, has_written; /* the key */
        } default_service;
        struct engine_etcd *etcd; /* NULL: the store is the built-in one */
        struct engine_hosts *hosts;
        struct tls *tls;
        struct {
                struct worker *worker; /* NULL until it is needed */
                bool is_looking;
                bool is_for_reload; /* the look has begun with the new options */
                unsigned n_missed; /* looks, because this one lasts */
        } tls_files;
        struct engine_closing closing;
        bool is_reloading; /* the executor waits for the answer */
        struct instant expiry_warning_due; /* of our certificate */
        struct marks marks; /* when our log was received */
        bool keeps_marks; /* the executor takes them */
        bool has_told_events; /* the executor keeps events that the history lacked */
        unsigned n_seconds; /* since they were given to it */
        const struct engine_api *calls; /* of the API */
        struct api *api;
        struct gossiper *gossip; /* NULL: it is off */
        bool has_lost_gossip; /* it is off, although the configuration wants it */
        struct instant vouched_at[MEMBERS_MAX + 1]; /* by id */
        struct gossip_gap {
                struct instant heard_at, missed_at;
                usec_t length; /* for which it was heard, and gossip missed it */
        } gossip_gaps[MEMBERS_MAX + 1]; /* by id */
        struct engine_key_peer {
                unsigned n_seconds; /* for which it is connected */
                bool has_no_gossip, is_undecided;
        } key_peers[MEMBERS_MAX + 1];
        struct gossip_rpc *gossip_rpc; /* NULL: it is off */
        struct node *node;
        struct checks *checks[SERVICES_MAX];
        struct handlers *handlers;
        struct loop_timer leaderless; /* comes when no leader was known for too long: */
        bool is_quorum_lost; /* then handlers were told so */
        bool had_leader;
        bool has_asked; /* for pre-votes, since the role changed last */
        uint64_t epochs_told[SERVICES_MAX]; /* of the masters that handlers were told of */
        bool is_standby_told[SERVICES_MAX]; /* since the start, or since it last served */
        struct engine_prospect prospects[SERVICES_MAX];
        struct engine_vitals vitals;
        struct engine_fencing fencing;
        struct client_listing client_listing;
        struct client_resets client_resets;
        struct {
                bool is_told, has_diverged;
        } divergences[SERVICES_MAX]; /* as the executor knows them */
        bool is_protected[SERVICES_MAX]; /* its agent was told that the cluster is closed */
        node_id last_masters[SERVICES_MAX]; /* while this node takes over from them; see slots.c */
        struct engine_settings settings[SERVICES_MAX];
        struct engine_survey surveys[SERVICES_MAX];
        struct engine_config config;

        /* Of the start. */
        struct wal_recovered recovered;
        struct snapshot_reader *loaded; /* the snapshot that the log goes on from, or NULL */
        struct snapshot_id loaded_id;
        struct members joined; /* whom a member that joins can talk to; else none */
        bool has_told_removal;
        /* by id: who has last called under one that the member list lacks */
        struct engine_caller {
                struct address address;
                struct instant at;
        } callers[MEMBERS_MAX + 1];
        uint64_t disk_incarnation;
        struct milestones milestones; /* of our log, as it is now */

        struct describe_names names;
        const char **service_names;
        struct waiter *waiters;
        uint64_t n_requests;
        uint64_t incarnation;
        struct instant defends_until; /* the executor announces our own address */
        uint64_t cluster_id; /* as the log has it */
        struct instant now; /* of the last event: the core's time never goes back */
        uint64_t generation; /* the last one that the disk reported */
        struct engine_recording recording;
        bool is_list_new; /* later: the member list has changed */
        engine_backed_up *backed_up; /* somebody waits for a snapshot; or NULL */
        void *backed_up_userdata;
        bool is_backup_there; /* later: nothing is newer than the last snapshot */
        bool has_take_failed; /* later: tell the core that a snapshot was not taken, */
        bool has_write_failed; /* or that a part was not written */
        int space_error;
        int exit_status;
};

/* Lets one event happen at the time that it is now. Not while effects are carried out. */
void engine_feed(struct engine *e, struct node_event *event);
/* What waits until effects are carried out is done in the next turn of the loop. */
void engine_come_later(struct engine *e);

/*
 * The data directory is an older copy of what it was, as @who knows. That is noted there for good, and the
 * engine ends, because it must not vote, acknowledge or lead.
 */
void engine_renounce(struct engine *e, const char *who);

/* requests.c */

/* Gives the answer to whoever waits for it. */
void engine_answered(struct engine *e, const struct node_effect *effect);
void engine_requests_done(struct engine *e);

/* start.c */

/* Takes the log, or makes one, and reads the snapshot that it goes on from. */
int engine_log_open(struct engine *e);
/* Makes the node from what was read, and from what the hands still hold. */
int engine_node_start(struct engine *e, const struct node_adopted *adopted, size_t n_adopted);

/* marks.c: what the executor's hello says of the age of our log, and what it is told of it. */
void engine_marks_read(struct engine *e, const json_t *hello);
/* The boot that an earlier engine on this machine had, or a new one. */
uint32_t engine_marks_boot(const json_t *hello);
/* Once the node has started. Replaces what an earlier engine has left with the executor. */
void engine_marks_resume(struct engine *e, const json_t *hello);
void engine_marks_tell(struct engine *e);
void engine_marks_noted(struct engine *e, const struct node_note *note);
void engine_marks_second(struct engine *e);

/* unwritten.c: the events that the history still lacks, as a JSON array. */
json_t *engine_unwritten_pack(const struct engine *e);
void engine_unwritten_restore(struct engine *e, const json_t *list);
/* Releases what was read at the start. */
void engine_start_forget(struct engine *e);

/* Goes by what can change while the node lives, after the configuration was read again. */
void engine_node_configure(struct engine *e);

/* checks.c */

/* Starts the checks, or goes by another configuration or member list. */
void engine_checks_configure(struct engine *e);
void engine_checks_noted(struct engine *e, const struct node_note *note);
void engine_checks_answered(struct engine *e, const json_t *message);
void engine_checks_retrying(struct engine *e, const json_t *message);
void engine_checks_done(struct engine *e);

/* syn-probes.c */

void engine_knocks_configure(const struct conf_service *s, struct node_doors *ret);
void engine_knocks_ask(struct engine *e, const struct node_effect *effect);
/* A "knocked" message of the executor. */
void engine_knocks_answered(struct engine *e, const json_t *message);

/* default-service.c */

void engine_default_service_read(struct engine *e);
void engine_default_service_look(struct engine *e);

/* local-state.c */

/* Leaves @ret alone if there is no local state. Logs an error. */
int engine_memo_read(struct engine *e, char **ret);
void engine_memo_write(struct engine *e, const char *text);
void engine_memo_later(struct engine *e);

/* hosts.c */

/* Notes the host names in the configuration, before the cluster's list replaces its members. */
void engine_hosts_configure(struct engine *e);
/* Gives @m the host name that it has in the files. */
void engine_hosts_name(const struct engine *e, struct conf_member *m);
/* The member list has changed. */
void engine_hosts_follow(struct engine *e);
void engine_hosts_second(struct engine *e);
/* What the name server has last said about an endpoint. */
const struct lookup_answer *engine_hosts_of_etcd(const struct engine *e, size_t endpoint);
void engine_hosts_done(struct engine *e);

/* etcd.c */

void engine_etcd_start(struct engine *e);
void engine_etcd_ask(struct engine *e, const struct etcd_transaction *transaction);
void engine_etcd_later(struct engine *e);
void engine_etcd_second(struct engine *e);
const struct address *engine_etcd_address(const struct engine *e, size_t endpoint);
/* Waits for the transaction that is under way, so it comes before node_free(). */
void engine_etcd_done(struct engine *e);

/* fence.c */

void engine_fence_configure(const struct conf *conf, const struct conf_service *s,
                            struct node_service_config *ret);
/* Fills in the devices of @ret, which are zero. */
void engine_fence_tests(const struct engine *e, struct node_faults *ret);
/* Judges the devices by the executor's last tests, and keeps the store up to date. */
void engine_fence_look(struct engine *e);
/* Of any step. A power-off by a device that is not believed is turned into a failure. */
void engine_fence_step_begun(struct engine *e, const struct node_effect *effect);
void engine_fence_step_ended(const struct engine *e, struct node_event *event);

/* crashes.c */
/* Of any event of the hands, before the node or the vitals get it. */
void engine_crashes_heard(struct engine *e, const struct node_event *event);

/* slots.c */
void engine_slots_noted(struct engine *e, const struct node_note *note);

/* watchdog.c */
void engine_watchdog_heard(struct engine *e, const json_t *message);

/* hooks.c */

void engine_hooks_configure(const struct conf_service *s, struct failover_config *ret);
void engine_hooks_forget_failures(struct engine *e);
/* A "hooked" message of the executor. */
void engine_hook_ended(struct engine *e, const json_t *message);

/* settings.c */

void engine_settings_second(struct engine *e);
/* A "settings" message of an agent. */
void engine_settings_heard(struct engine *e, const json_t *message);
void engine_settings_done(struct engine *e);

/* config.c */

void engine_config_second(struct engine *e);
/* A "config" message of the executor. */
void engine_config_heard(struct engine *e, const json_t *message);
void engine_config_done(struct engine *e);

/* survey.c */

void engine_survey_second(struct engine *e);
/* An "upgrade" message of an agent. */
void engine_survey_heard(struct engine *e, const json_t *message);
void engine_survey_done(struct engine *e);

/* tls.c: each second, and after a reload. */
void engine_tls_refresh(struct engine *e);

/* reload.c */

/* Takes over from the file @path what can change while we run, and tells the executor. */
void engine_reload(struct engine *e, const char *path);
/* The TLS files are read. Answers the reload, if there is one. */
void engine_reload_end(struct engine *e);

/* members.c */

/* The member list with which the node starts: that of the configuration, or none in one that joins. */
int engine_members_found(struct engine *e, struct members *ret);
/* Takes over the node's list: configuration, words, connections. */
void engine_members_follow(struct engine *e);
void engine_members_second(struct engine *e);
/* Who the members are for the connections; returns how many. */
unsigned engine_members_peers(const struct engine *e, struct peers_member ret[MEMBERS_MAX]);

/* handlers-events.c */

void engine_handlers_start(struct engine *e);
void engine_handlers_done(struct engine *e);
/* Runs the handlers that want to hear of @note. */
void engine_handlers_noted(struct engine *e, const struct node_note *note);
/* Runs those that want to hear of what has lasted long enough by now. */
void engine_handlers_second(struct engine *e);

/* Hands to them what the pool says, and us as the pool knows us. */
void engine_handlers_heard(struct engine *e, const struct gossip_effect *effect);
void engine_handlers_joined(struct engine *e);

/* vitals.c */

/* The executor's @message was read as @event. */
void engine_vitals_greeted(struct engine *e, const json_t *hello);
void engine_vitals_heard(struct engine *e, const struct node_event *event, json_t *message);
void engine_vitals_timer_ended(struct engine *e);
void engine_vitals_second(struct engine *e);
/* Replaces @kept by the value of @key in @message. */
void engine_vitals_keep(json_t **kept, const json_t *message, const char *key);
void engine_vitals_done(struct engine *e);

/* gossip.c */

/* Joins the pool, if it can: nothing here needs it. */
void engine_gossip_start(struct engine *e, bool is_new);
void engine_gossip_done(struct engine *e);
/* Its configuration is another than @before. */
void engine_gossip_configure(struct engine *e, const struct conf_gossip *before);
/* The connection of member @id has ended: gossip looks whether it lives. */
void engine_gossip_doubt(struct engine *e, node_id id);
/* A message has come from @id, so gossip need not ask whether it lives. */
void engine_gossip_vouch(struct engine *e, node_id id);
/* gossip-gaps.c */
void engine_gossip_gap_heard(struct engine *e, node_id id);
/* Whether gossip takes the member for dead, and no message on raft_port has proved it wrong. */
bool engine_gossip_says_failed(const struct engine *e, node_id id);

/* gossip-keys.c */

/* Gets every message of a member, before the core does. */
void engine_gossip_keys_heard(struct engine *e, node_id from, const uint8_t *bytes, size_t n);
void engine_gossip_keys_second(struct engine *e);

/* terms.c */

/* Passes a "terms" message of an agent on to the other members. */
void engine_terms_send(struct engine *e, const json_t *message);
/* Gets every message of a member, before the core does. */
void engine_terms_heard(struct engine *e, node_id from, const uint8_t *bytes, size_t n);
void engine_terms_second(struct engine *e);

/* snapshots.c */

/*
 * Reads the snapshot from which log @w goes on, and tells the log if that had to be the spare one.
 * Returns 0 or a negative errno, said in the journal.
 */
int engine_snapshots_load(struct engine *e, struct wal *w);
int engine_snapshots_start(struct engine *e);
void engine_snapshot_take(struct engine *e, const struct node_effect *effect);
void engine_snapshot_read(struct engine *e, const struct node_effect *effect);
void engine_snapshot_write(struct engine *e, const struct node_effect *effect);
/* The log was told in @persist; engine_snapshot_persisted() says when that is durable. */
void engine_snapshot_recording(struct engine *e, const struct raft_persist *persist);
void engine_snapshot_persisted(struct engine *e);
void engine_snapshot_later(struct engine *e);

/* lost.c: what an agent says of lost transactions goes into the history and the journal. */

/* @message: `lost` of the agent protocol, with the name of its service. */
void lost_record(struct engine *e, json_t *message);
