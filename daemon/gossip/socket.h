/*
 * The datagrams of gossip. What a machine refuses comes back as an error with the address that it was
 * for: the first sign of a process that died.
 */
#pragma once

#include <event2/event.h>

#include "election/base/endpoint.h"
#include "election/gossip/gossip.h"

struct gossip_socket;

struct gossip_socket_events {
        /* @bytes are valid during the call. */
        void (*received)(void *userdata, const struct endpoint *from, struct raw bytes);
        /* Nobody listens at @peer, as its machine says. */
        void (*refused)(void *userdata, const struct endpoint *peer);
};

/* Listens at @at. @events must live as long as it. */
struct gossip_socket *gossip_socket_new(struct event_base *base, const struct endpoint *at,
                                        const struct gossip_socket_events *events, void *userdata);
void gossip_socket_free(struct gossip_socket *s);

/* Sends now, or not at all: gossip is said again. */
void gossip_socket_send(struct gossip_socket *s, const struct endpoint *to, struct raw bytes);
