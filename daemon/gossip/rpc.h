/*
 * The control protocol of the serf agent, so that the serf client's commands and programs written for
 * it work against this node. Only for those who may order anyway: it belongs on loopback.
 */
#pragma once

#include "election/base/endpoint.h"

struct event_base;
struct gossiper;
struct gossip_rpc;

enum {
        GOSSIP_RPC_PORT = 7373, /* where clients look if nothing else is said */
        GOSSIP_RPC_CLIENTS_MAX = 64, /* at a time */
        GOSSIP_RPC_REQUEST_MAX = 64 * 1024, /* bytes of one request */
        GOSSIP_RPC_OUTPUT_MAX = 4 << 20, /* bytes that wait for a client that does not read */
};

/* A command that a client has sent. */
struct gossip_rpc_attempt {
        int fd;
        struct address from;
        const char *command;
        bool is_order;
        bool is_on_loopback; /* the port is */
        bool needs_key, has_key;
};

enum gossip_rpc_verdict {
        GOSSIP_RPC_ALLOWED,
        GOSSIP_RPC_REFUSED,
        GOSSIP_RPC_LATER, /* ask again in a moment */
};

typedef enum gossip_rpc_verdict gossip_rpc_guard(void *userdata,
                                                 const struct gossip_rpc_attempt *attempt);

/* Listens at @at; clients must know @key if it is not "". @guard is asked about each command. */
struct gossip_rpc *gossip_rpc_new(struct event_base *base, const struct endpoint *at,
                                  const char *key, struct gossiper *gossiper,
                                  gossip_rpc_guard *guard, void *userdata);
void gossip_rpc_free(struct gossip_rpc *r);
