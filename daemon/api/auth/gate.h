/*
 * What stands between every request and its handler: who asks, may they, and the record of it. Where that takes
 * time the request is put aside, and later judged again from the beginning, by the policy of then.
 */
#pragma once

#include "daemon/access/logins.h"
#include "daemon/api/auth/audit.h"
#include "daemon/gossip/rpc.h"

/* Where the policy is. Listings and watches of directories leave out what begins with '_'. */
#define GATE_POLICY_KEY STORE_SYSTEM_DIRECTORY "/_access"

struct gate_calls {
        http_handler *serve; /* gets what is let in */
        /* Requests for keys are refused and fail in etcd's format. */
        void (*refuse_key)(struct api *a, struct http_request *r);
        void (*fail_key)(struct api *a, struct http_request *r, const struct node_effect *answer);
};

enum { GATE_CLIENTS_MAX = 64, GATE_CLIENT_SIZE = 256 };

/* Those that the next stage of closing the cluster would cut off. */
struct gate_clients {
        struct gate_client {
                char text[GATE_CLIENT_SIZE]; /* who it is, and what it asks for */
                struct instant seen, until;
        } list[GATE_CLIENTS_MAX];
};

struct gate {
        struct api *api;
        const struct gate_calls *calls;
        struct logins *logins;
        struct audit audit;
        json_t *policy; /* see gate_policy() */
        json_t *closed_policy; /* see gate_closed_policy(); NULL until it is needed */
        bool is_closed; /* the stage that @policy was made for */
        struct gate_clients anonymous, plaintext;
        uint64_t watched_index; /* the policy that these were last compared with */
        uint64_t policy_index; /* of its key; 0: there is none */
        uint64_t policy_entry; /* its last change in the log that we have started with; 0: none */
        uint64_t reviewed_index; /* the policy that answers under way were last compared with */
        struct gate_request *requests; /* all requests that are not answered yet, oldest first */
        struct gate_request *waiting; /* those that wait for @logins */
        size_t n_bytes_kept; /* of requests that were put aside */
};

/* One request, from its arrival to the end of its answer. */
struct gate_request {
        struct gate *gate;
        struct http_request *request; /* NULL: it has ended while it was judged or served */
        struct demand demand;
        struct audit_entry entry;
        struct caller shown; /* who it would be with authentication; only if gate_watches() */
        struct key_use key; /* the path is our copy; NULL: it is about no key */
        struct buffer kept; /* the strings of a request that was put aside */
        bool is_admitted; /* an order whose result is to be recorded */
        bool is_confirmed; /* the store has all that was committed before it came */
        bool is_waiting;
        bool is_on_stack;
        struct gate_request *prev, *next;
        struct gate_request *prev_waiting, *next_waiting;
};

/* gate.c */

/* Serves or refuses an identified caller. Returns false if the policy must be confirmed first. */
bool gate_judge(struct gate_request *v);
/* Whether @r may do that; it has been answered if not. */
bool gate_admits_key(struct http_request *r, const struct key_use *use);

/* Before watchers are told anything: cuts off those that a new policy does not allow. */
void gate_review(struct gate *g);
void gate_second(struct gate *g);

/* gate-request.c */

struct gate *gate_new(struct api *a, const struct gate_calls *calls);
/* When all requests have ended. */
void gate_free(struct gate *g);

void gate_enter(struct gate *g, struct http_request *r, struct demand demand);
/* It is judged again when the store has all that is committed now, or answered if no majority says what that is. */
void gate_request_confirm(struct gate_request *v);
/* For anything but LOGIN_DONE: it is judged again later, or answered now. */
void gate_request_wait(struct gate_request *v, enum login login);
/* One that was put aside before is judged again, soon. */
void gate_request_repeat(struct gate_request *v);

/* gate-policy.c */

/* As the store has it now; valid until the next call. */
const json_t *gate_policy(struct gate *g);
/* What it will be once the cluster has closed itself. */
const json_t *gate_closed_policy(struct gate *g);
/* Whether credentials are not even looked at. */
bool gate_is_open(const struct gate_request *v);
/* Why @policy does not let @who have what @v asks for; NULL if it does. */
const char *gate_objection(const struct gate_request *v, const json_t *policy,
                           const struct caller *who);
/* After a start, the log may have a policy that the store has not yet. */
bool gate_is_behind(const struct gate *g);
/* The index of the last change of the policy in the log; 0: none. */
uint64_t gate_find_policy_entry(const struct node *n);

/* gate-caller.c */

/* Finds out who asks, unless anybody may. What the policy makes of that is another matter. */
enum login gate_identify(struct gate_request *v);
/* The user of this machine at the other end of @fd; anonymous if there is none. */
enum login gate_local_caller(struct gate *g, int fd, struct caller *ret);

/* gate-watch.c */

bool gate_watches(const struct gate_request *v);
/* For a request that is served. */
void gate_watch(struct gate_request *v);
/* Tells the engine who would be cut off. */
void gate_watch_second(struct gate *g);

/* gate-rpc.c */

gossip_rpc_guard gate_judge_rpc; /* its userdata is the API */
