/*
 * The connections of gossip: each carries one question and at most one answer. There is a limit to
 * how many there are, how long they take and how much they say.
 */
#pragma once

#include <event2/event.h>

#include "daemon/gossip/envelope.h"
#include "election/base/endpoint.h"
#include "election/base/time.h"

enum {
        GOSSIP_STREAMS_MAX = 128, /* that others have to us at a time */
        GOSSIP_STREAMS_BYTES_MAX = 4 * GOSSIP_STREAM_MAX, /* of messages that are not whole yet */
};

struct gossip_streams;

struct gossip_streams_events {
        /* Somebody else asks; gossip_streams_reply() with @stream follows. */
        void (*requested)(void *userdata, uint64_t stream, const struct endpoint *from,
                          struct raw text);
        /* The answer on a connection of ours, or why there is none. */
        void (*replied)(void *userdata, uint64_t stream, struct raw text, const char *problem);
        /* Nobody listens at @peer. */
        void (*refused)(void *userdata, const struct endpoint *peer);
        /* @peer says what we cannot understand: it has another key or label, or none. */
        void (*foreign)(void *userdata, const struct endpoint *peer);
};

struct gossip_streams_config {
        struct endpoint at; /* where we listen, and from whose address we connect */
        const struct envelope *envelope; /* may change */
        usec_t timeout; /* of one connection */
};

/* @events must live as long as it. */
struct gossip_streams *gossip_streams_new(struct event_base *base,
                                          const struct gossip_streams_config *config,
                                          const struct gossip_streams_events *events,
                                          void *userdata);
void gossip_streams_free(struct gossip_streams *s);

/* Asks @peer on a connection that our core calls @stream. */
void gossip_streams_ask(struct gossip_streams *s, uint64_t stream, const struct endpoint *peer,
                        struct raw text);
/* Answers with @text and ends the connection; without a text it only ends it. */
void gossip_streams_reply(struct gossip_streams *s, uint64_t stream, struct raw text);
