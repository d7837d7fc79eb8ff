/*
 * The engine: the unprivileged process that all of the network can reach. It runs the node's core
 * over sockets, disk and clock, answers HTTP, and tells the executor what to hold and to do.
 */
#pragma once

#include <jansson.h>
#include <stdint.h>

#include "conf/conf.h"
#include "daemon/gossip/rpc.h"
#include "election/node.h"

/* A key for each certificate that is revoked, by its serial number. */
#define ENGINE_REVOKED_DIRECTORY STORE_SYSTEM_DIRECTORY "/revoked"

enum {
        ENGINE_REQUESTS_MAX = NODE_REQUESTS_MAX, /* requests that wait for the core's answer */
};

struct api;
struct engine;
struct event_base;
struct gossiper;
struct tls;
struct tls_session;

/* What the engine calls in the API, which stands above it. @a is NULL before open() and if that failed. */
struct engine_api {
        /* Listens. Returns 0 or a negative errno. */
        int (*open)(struct engine *e, struct api **ret);
        void (*close)(struct api *a);
        /* These watchers of the store have something to take. */
        void (*woken)(struct api *a, const uint64_t *watchers, size_t n);
        /* For those who wait for the end of what they ordered. */
        void (*noted)(struct api *a, const struct node_note *note);
        /* What the agent of a database does: "service", "text", and "passing" if it is true for a moment only. */
        void (*said)(struct api *a, const json_t *message);
        /* Another second has passed. */
        void (*second)(struct api *a);
        gossip_rpc_guard *judge_rpc; /* its userdata is the API */
};

/*
 * Runs the engine until the executor goes away or ends it; the conversation with the executor is
 * the descriptor that LINK_FD_ENVIRONMENT names. The member list in @conf follows that of the
 * cluster. Returns an exit status.
 */
int engine_main(struct conf *conf, const struct engine_api *api);

/* For the API. All calls belong to the loop; answers come from the loop, never within the call. */

const struct conf *engine_conf(const struct engine *e);
struct event_base *engine_base(const struct engine *e);
/* NULL until the executor has said hello. For looking only; changes go through the calls below. */
struct node *engine_node(const struct engine *e);

/* The service of paths that name none; NULL: the first one. */
const char *engine_default_service(const struct engine *e);

/* The checks of a service on this node, each with its last result. */
json_t *engine_checks_json(const struct engine *e, size_t service);
/* NULL: it is off. */
struct gossiper *engine_gossiper(const struct engine *e);
/* Whether gossip is off until the next start, although the configuration wants it. */
bool engine_has_lost_gossip(const struct engine *e);

/* A new object for the status, or NULL if the store is the built-in one. */
json_t *engine_etcd_json(const struct engine *e);

/* A new array of the host names that do not lead to the address in use; NULL if all do. */
json_t *engine_hosts_json(const struct engine *e);

/* The same on all members, however each of them is configured. */
uint64_t engine_cluster_id(const struct engine *e);

/*
 * Whether TLS is required between the members, and the cluster protects everything else by itself. A new cluster
 * is closed from the start. One that was open becomes so at the earliest after the option closing_delay.
 */
bool engine_is_closed(const struct engine *e);
/* Whether the cluster may yet close itself, so that it matters who would be cut off. */
bool engine_watches_clients(const struct engine *e);
/* Takes { anonymous: [TEXT], plaintext: [TEXT], complete }: those of this member's API. */
void engine_closing_set_clients(struct engine *e, json_t *clients);
/* A new object for the status. */
json_t *engine_closing_json(const struct engine *e);
/* The version of failoverd on the member @id when it was last heard, or NULL. */
const char *engine_release(const struct engine *e, node_id id);
/* What it has said of its options, by conf_voter_digests(); or NULL. */
const json_t *engine_option_digests(const struct engine *e, node_id id);

struct tls *engine_tls(const struct engine *e);
bool engine_do_tls_files_hang(const struct engine *e);
/* With the member @id, or NULL; and why a new one could not take its place, or "". */
const struct tls_session *engine_tls_session(const struct engine *e, node_id id);
const char *engine_tls_refusal(const struct engine *e, node_id id);

/* Whether this member can send to @id, and why not; always true for ourselves. */
bool engine_is_connected(const struct engine *e, node_id id, char *ret_reason, size_t size);
/* How many percent of our packets to that member are being lost. */
unsigned engine_packet_loss(const struct engine *e, node_id id);
/* Whether it is connected, and not known to stand still. */
bool engine_is_up(const struct engine *e, node_id id);
/* "failed" or "unknown" if gossip has long taken the member for that while it was heard; or NULL. */
const char *engine_gossip_gap(const struct engine *e, node_id id);
/* Whether the cluster has removed this member. It informs people; no decision uses it. */
bool engine_is_removed(const struct engine *e);
/* Where failoverd still runs as the former member @id, or NULL. For people, too. */
const struct address *engine_former_member(const struct engine *e, node_id id);
/* Why this member cannot judge the services, as words to follow its name; or NULL. */
const char *engine_why_uninformed(const struct engine *e);
/* What the death of its master would do to @service. False if this member cannot know: the reason says why. */
bool engine_foresee(const struct engine *e, size_t service, struct failover_prospect *ret);

/* Whether the fence device of @m has told @tester that @m is off while it ran, and not "on" since. */
bool engine_fence_has_misled(const struct engine *e, const struct conf_member *m,
                             const struct conf_member *tester);
/* How often hooks without must_succeed have failed at @step, which did not fail for that. */
uint64_t engine_hook_failures(const struct engine *e, size_t service, enum failover_step step);
/* The last "status" message about @service on this machine, or NULL. */
const json_t *engine_agent_status(const struct engine *e, size_t service);
/* When failoverd, at its start, found the database serving past its lease; or INSTANT_NEVER. */
struct instant engine_found_serving(const struct engine *e, size_t service);
/* What is wrong with this machine's configuration files, as { error, differences }; or NULL. */
const json_t *engine_files(const struct engine *e);
/* Whether this member is a witness, and has a virtual IP of @service all the same. */
bool engine_has_stray_vip(const struct engine *e, size_t service);
bool engine_is_disk_full(const struct engine *e);
/* By how much the loop was late, at most, in the last minute. */
usec_t engine_longest_stall(const struct engine *e);

/*
 * Called with the core's answer, which is valid only meanwhile; @answer->result is set for a write
 * that was applied, @answer->text for a refusal.
 */
typedef void engine_answer(void *userdata, const struct node_effect *answer);

/* Each returns the number of the request, for engine_forget(), or 0 if there are too many. */
uint64_t engine_write(struct engine *e, const struct store_key_command *key, engine_answer *answer,
                      void *userdata);
uint64_t engine_read(struct engine *e, engine_answer *answer, void *userdata);

uint64_t engine_order(struct engine *e, const struct node_order *order, engine_answer *answer,
                      void *userdata);

/* Copies @event into the history. May be called from anywhere in the loop, once there is a node. */
void engine_history_add(struct engine *e, const struct history_event *event);

/* A change of the member list; the answer has a text when it is refused. */
uint64_t engine_change(struct engine *e, const struct node_change *change, engine_answer *answer,
                       void *userdata);

/*
 * Takes a snapshot of all that is applied here. @done is called from the loop with the path of its
 * file, which stays at least until two more have been taken; or with why there is none, and NULL.
 * -EBUSY: somebody waits for one already.
 */
typedef void engine_backed_up(void *userdata, const char *path, int r);
int engine_backup(struct engine *e, engine_backed_up *done, void *userdata);
/* It is not wanted any more. */
void engine_backup_forget(struct engine *e, void *userdata);

/* The client has gone: the answer is not wanted any more. */
void engine_forget(struct engine *e, uint64_t request);
