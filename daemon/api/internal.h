/* What the files of the API share. */
#pragma once

#include <jansson.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "daemon/api/base/form.h"
#include "daemon/api/monitoring/counters.h"
#include "daemon/api/status/lag-series.h"
#include "daemon/api/status/steps.h"
#include "daemon/engine/engine.h"
#include "daemon/http/http.h"

struct joining;
struct keys_clock;
struct watching;

enum {
        API_BODY_KEEP_MAX = 256 * 1024, /* bytes of the buffer for bodies that are worth keeping */
        API_OWN_ROOM = 256, /* for who waits on this machine, beside all others */
        API_REMOVED_MAX = 32, /* members that are remembered after they were removed */
};

/* What this member has answered; for /v2/stats. */
struct api_stats {
        uint64_t gets[2]; /* failed, succeeded */
        uint64_t started; /* microseconds since 1970 */
        uint64_t leader_since; /* the same; of the leader as it is now */
        uint64_t leader_seen; /* the same; the last second in which there was one */
};

/* How the last bootstrap, clone or restart on this node ended; kept for whoever ordered it. */
struct api_step {
        uint64_t n_ended; /* of this process, so that two with the same end differ */
        enum failover_step step;
        bool ok;
        usec_t took;
        char text[FAILOVER_REASON_SIZE];
};

/* What the agent of a service has said last, numbered, for whoever ordered what it does. */
struct api_sayings {
        uint64_t n; /* all of this process */
        json_t *lines; /* the last ones; NULL: none */
};

/* Members as they were last seen, and those who were removed since this process began. */
struct api_past_members {
        uint64_t listed[MEMBERS_MAX]; /* their ids, as etcd's clients see them */
        size_t n_listed;
        uint64_t removed[API_REMOVED_MAX]; /* a ring */
        size_t n_removed;
};

/* What the displays need of one history. All zero at first. */
struct recent_history {
        json_t *json; /* its newest entries: { "history", "events", "more" } */
        json_t *summary; /* see problems_recent() */
        json_t *events; /* those entries, and the earlier ones that the status needs */
        uint64_t n_keys, newest; /* of the keys from which they were made */
        uint64_t store_index; /* at which that was last checked */
};

struct api {
        struct engine *engine;
        const struct conf *conf;
        struct http *http;
        struct gate *gate;
        struct patroni_port *patroni_port;
        uint16_t port_first,
                port; /* of ours, at which clients looked for us at the start, and look now */
        struct watching *watching; /* clients that wait for a change of a key */
        size_t n_calls; /* requests that wait for a majority */
        struct buffer body; /* in which each body of /v2/keys is made */
        node_id leader; /* the last one that was noted */
        struct api_stats stats;
        struct api_past_members past;
        struct api_step steps[SERVICES_MAX];
        struct counters tallies[SERVICES_MAX];
        struct api_sayings sayings[SERVICES_MAX];
        struct live *live; /* NULL until the first client watches /v1/live */
        struct recent_history histories[SERVICES_MAX], cluster_history;
        struct steps change_steps[SERVICES_MAX];
        struct lag_series lags[SERVICES_MAX][MEMBERS_MAX + 1];
};

/* A service as a request names it. */
struct api_target {
        size_t service; /* its number, the same as in the configuration */
        const struct conf_service *conf;
};

/* A request that waits for the core's answer. It ends with the answer, or when its client goes. */
struct call {
        struct api *api;
        struct http_request *request;
        void (*answered)(struct call *c, const struct node_effect *answer);
        void (*done)(void *data); /* releases @data; may be NULL */
        void *data;
        struct api_target target;
        bool no_value; /* see struct keys_request */
        uint64_t number; /* of the engine; 0 until it is known */
        bool is_starting; /* within the call of the engine */
        bool is_over;
};

/*
 * Makes @r wait for the core; what is asked is begun by call_started() with the number that the
 * engine gave. NULL without memory, or when too many wait: @r has been answered then, and @data
 * released.
 */
struct call *call_new(struct api *a, struct http_request *r,
                      void (*answered)(struct call *c, const struct node_effect *answer),
                      void *data, void (*done)(void *data));
/* Whether @r may wait where @n of @max do already. */
bool api_may_wait(const struct http_request *r, size_t n, size_t max);
/* The engine_answer of all calls; its userdata is the call. */
void call_answered(void *call, const struct node_effect *answer);
/* Returns false if there was no place: the caller answers and ends it by call_end(). */
bool call_started(struct call *c, uint64_t number);
/* Sets or deletes a key below STORE_SYSTEM_DIRECTORY, and answers @r with an empty object. */
void call_write_own_key(struct api *a, struct http_request *r, struct store_key_command command);
/* The same; takes @hazards, and adds them to the answer unless they are NULL. */
void call_write_judged_key(struct api *a, struct http_request *r, struct store_key_command command,
                           json_t *hazards);
/* For call_new(), if the data are JSON. */
void call_free_json(void *data);
void call_end(struct call *c);

/* Takes @body, which may be NULL without memory. */
void api_reply_json(struct http_request *r, int status, json_t *body);
/* {"error": …} */
void api_reply_error(struct http_request *r, int status, const char *format, ...)
        __attribute__((format(printf, 3, 4)));
void api_reply_text(struct http_request *r, int status, const char *text);
/* 405 with the methods that are allowed, as "GET,HEAD". */
void api_reply_not_allowed(struct http_request *r, const char *allowed);
void api_reply_unknown_path(struct http_request *r);
/* Takes @why. */
void api_reply_refusal(struct http_request *r, json_t *why);
/* Replies, and returns true, unless a conditional write of @what has succeeded. */
bool api_reply_if_unwritten(struct http_request *r, const struct node_effect *answer,
                            const char *what);
/* The answer of the core was not "ok". */
void api_reply_outcome(struct http_request *r, const struct node_effect *answer);

void api_put_cluster_id(const struct api *a, struct http_request *r);

/* For the status: whether authentication is enabled, and the counts of orders and refusals. */
json_t *api_access(struct api *a);

/* Appends a line of the agent; one that was true for a moment only is replaced by the next one of that kind. */
void api_keep_saying(struct api_sayings *s, const json_t *message);

/* What @m needs to join; false if it has joined already, and @r has been answered. */
bool api_joining(struct api *a, struct http_request *r, const struct member *m,
                 struct joining *ret);
void api_join_token(struct api *a, struct http_request *r, const struct member *m);
#define API_NO_ROOM "too many requests are waiting for an answer"
#define API_UNKNOWN_SERVICE "unknown service \"%s\""

/* The service of that name; the only one, or the first by name, if @name is NULL. */
bool api_find_service(const struct api *a, const char *name, struct api_target *ret);
const char *api_member_name(const struct api *a, node_id id); /* NULL for nobody */
/* "https" or "http": how the client of @r is to reach the other members. */
const char *api_tls_scheme(const struct api *a, const struct http_request *r);
/* A string, or null if it is NULL. */
json_t *api_json_string(const char *s);
json_t *api_json_u64(uint64_t n);
json_t *api_json_msec(usec_t length);
/* As PostgreSQL writes a position, "1/2A000060", or the number of transactions; null if it is unknown. */
json_t *api_json_lsn(const struct failover_position *p);
json_t *api_json_timeline(const struct failover_position *p);
/* The transactions that a database names, as its server does. */
json_t *api_json_gtids(const struct gtid_set *s);
/* The address of a member as a string. */
json_t *api_json_address(const struct address *a);

/* Whether the report @r has arrived within the last @ttl. */
bool api_is_recent(const struct failover_report *r, usec_t ttl, struct instant now);
/* Whether the lease has run out and its holder is not known to serve, but etcd refuses the write that would end it. */
bool api_is_lease_stuck(const struct api *a, const struct node_service_view *v, struct instant now);

/* What @node lacks of the master's last known position, in bytes or transactions; false if it cannot be said. */
bool api_last_lag(const struct node_service_view *v, node_id node, uint64_t *ret);
/* The same, but also false if the master may have gone far beyond that position. */
bool api_lag(const struct node_service_view *v, node_id node, uint64_t *ret);

void api_keys_woken(struct api *a, const uint64_t *watchers, size_t n);
/* Tells streams that want to know it up to which index they have been sent everything. */
void api_keys_tell_progress(struct api *a);
struct store *api_store(struct api *a);
/* Those of etcd, where @index is that of the store. */
void api_keys_headers(struct api *a, struct http_request *r, uint64_t index);
/* For a request that cannot be served, unless there is more wrong with it. */
void api_keys_no_answer(struct api *a, struct http_request *r, const struct node_effect *answer);
void api_keys_unauthorized(struct api *a, struct http_request *r);
/* Answers with what is in the directory @node, now or piece by piece. Returns false if too many wait. */
bool api_list(struct api *a, struct http_request *r, const struct store_node *node,
              struct store_listing listing, struct keys_clock clock);

json_t *api_status_json(struct api *a);
/* Adds to @status what monitoring wants to know. */
void api_add_vitals(struct api *a, json_t *status, struct instant now);
/* Once a second. */
void api_sample_lag(struct api *a, size_t service, struct instant now);
/* When all requests have ended. */
void api_live_free(struct live *l);
/* Of microseconds since 1970. */
json_t *api_json_time(uint64_t wall);
json_t *api_why_not(struct api *a, const struct api_target *t);

/* Whether node @id has another database than the master, as before its first clone. settings.c */
bool api_has_other_database(const struct node_service_view *v, node_id id);
/* Adds "settings" to what is said of node @id, if the service has any. settings.c */
void api_put_settings(const struct api *a, const struct api_target *t, node_id id, json_t *node);

/* The last drill of @service that passed, and the last that failed. drill.c */
json_t *api_drills_json(struct api *a, const char *service);
bool api_drill_is_locked(struct api *a);

/* Add "elastic_ip" to what is said of a node, and "elastic_ips" to a service. elastic.c */
void api_put_elastic(json_t *node, const struct failover_report *r, const struct conf_service *s);
void api_put_elastic_ips(json_t *service, const struct conf_service *s);

/* status/reach.c */
void api_put_reach(const struct api *a, const struct node_service_view *v, node_id id,
                   json_t *node);
/* Whether the last planned change may still be taken back, or is being taken back to this node. */
bool api_is_on_trial(const struct api *a, const struct node_service_view *v, usec_t ttl,
                     struct instant now);

/* status/links.c */
json_t *api_links_json(const struct api *a);

/* status/fence.c. Both add nothing to a cluster without fence blocks. */
void api_put_fence_device(const struct api *a, const struct conf_member *m, json_t *member);
void api_put_fencing(const struct api *a, const struct conf_service *conf,
                     const struct node_service_view *v, json_t *service);
