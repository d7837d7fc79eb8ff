/* What the files of serf's control protocol share: clients, and what goes on for them. */
#pragma once

#include "daemon/gossip/gossip.h"
#include "daemon/gossip/rpc.h"
#include "election/gossip/wire/msgpack.h"
#include "system/loop.h"

enum {
        LIST_MAX = 64, /* elements of a list in a request */
        FILTER_SIZE = 512,
        ASKED_MAX = 64, /* queries that a client may still answer */
        TASKS_MAX = 64, /* of one client at a time */
};

/* Something that goes on answering a request of a client. */
struct task {
        struct client *client; /* NULL: it has gone */
        uint64_t sequence;
        uint64_t number; /* of the order */
        void (*hear)(struct task *t, const struct gossip_effect *e);
        bool is_stream; /* hears all; otherwise the answers to one order */
        char filter[FILTER_SIZE]; /* of a stream */
        bool is_starting;
        bool is_accepted; /* of a query: its client knows whether it was sent */
        bool is_over;
        struct buffer keys, messages; /* of an order about keys: maps without their heads */
        size_t n_keys, n_messages, n_responses, n_failed;
        struct task *prev, *next;
};

struct asked {
        uint64_t time;
        uint32_t id;
};

struct client {
        struct gossip_rpc *rpc;
        struct bufferevent *connection;
        struct loop_timer later; /* when the guard is asked again */
        struct address from;
        bool is_greeted;
        bool is_known;
        bool is_ending; /* when all is sent */
        struct task *tasks;
        struct asked asked[ASKED_MAX]; /* by their number */
        uint64_t n_asked;
        struct client *prev, *next;
};

struct gossip_rpc {
        struct event_base *base;
        struct gossiper *gossiper;
        char *key;
        gossip_rpc_guard *guard;
        void *userdata;
        bool is_on_loopback;
        struct port *port;
        struct client *clients;
        unsigned n_clients;
};

/* All that a body can hold. */
struct body {
        int64_t version;
        struct raw auth_key;
        struct raw name, payload, node, status, type, key;
        struct raw existing, tags, delete_tags, filter_nodes, filter_tags; /* as they are encoded */
        bool coalesce, prune, replay, wants_acks;
        uint8_t relays;
        int64_t timeout; /* nanoseconds */
        uint64_t stop, id;
};

/* rpc.c */

void rpc_put_header(struct buffer *b, uint64_t sequence, const char *error);
/* Sends and releases @b. */
void rpc_send(struct client *c, struct buffer *b);
void rpc_reply(struct client *c, uint64_t sequence, const char *error);
/* Text in terms of C, cut where it is too long. */
char *rpc_text(struct raw text, char *ret, size_t size);
void rpc_put_member(struct buffer *b, const struct gossip_member *m);

/* A task hears what its order or its stream brings; rpc_task_started() tells it the order's number. */
struct task *rpc_task_new(struct client *c, uint64_t sequence,
                          void (*hear)(struct task *t, const struct gossip_effect *e));
void rpc_task_started(struct task *t, uint64_t number);
void rpc_task_end(struct task *t);
/* Its client does not want it any more. */
void rpc_task_stop(struct task *t);
/* The gossip_listener of all tasks. */
void rpc_on_effect(void *userdata, const struct gossip_effect *e);
/* An order that is answered by its end alone. */
void rpc_order(struct client *c, uint64_t sequence, struct gossip_event *event);

/* The commands. */
void rpc_event(struct client *c, uint64_t sequence, const struct body *b);
void rpc_force_leave(struct client *c, uint64_t sequence, const struct body *b);
void rpc_join(struct client *c, uint64_t sequence, const struct body *b);
void rpc_members(struct client *c, uint64_t sequence, const struct body *b);
void rpc_tags(struct client *c, uint64_t sequence, const struct body *b);
void rpc_stream(struct client *c, uint64_t sequence, const struct body *b);
void rpc_monitor(struct client *c, uint64_t sequence, const struct body *b);
void rpc_stop(struct client *c, uint64_t sequence, const struct body *b);
void rpc_leave(struct client *c, uint64_t sequence, const struct body *b);
void rpc_query(struct client *c, uint64_t sequence, const struct body *b);
void rpc_respond(struct client *c, uint64_t sequence, const struct body *b);
void rpc_install_key(struct client *c, uint64_t sequence, const struct body *b);
void rpc_use_key(struct client *c, uint64_t sequence, const struct body *b);
void rpc_remove_key(struct client *c, uint64_t sequence, const struct body *b);
void rpc_list_keys(struct client *c, uint64_t sequence, const struct body *b);
void rpc_stats(struct client *c, uint64_t sequence, const struct body *b);
void rpc_get_coordinate(struct client *c, uint64_t sequence, const struct body *b);
