/*
 * What members of a pool say to one another: the messages of memberlist and, inside its user
 * messages, those of serf. What is decoded here is whole and harmless to pass on: several malformed
 * messages end a serf agent that hears them.
 */
#pragma once

#include "election/gossip/gossip.h"
#include "election/gossip/wire/msgpack.h"

enum message_type {
        MESSAGE_PING = 0,
        MESSAGE_INDIRECT_PING = 1,
        MESSAGE_ACK = 2,
        MESSAGE_SUSPECT = 3,
        MESSAGE_ALIVE = 4,
        MESSAGE_DEAD = 5,
        MESSAGE_PUSH_PULL = 6,
        MESSAGE_COMPOUND = 7,
        MESSAGE_USER = 8,
        MESSAGE_COMPRESS = 9,
        MESSAGE_NACK = 11,
        MESSAGE_HAS_CRC = 12,
        MESSAGE_ERROR = 13,

        /* Of serf, behind MESSAGE_USER; here numbered on from 256. */
        MESSAGE_SERF = 256,
        MESSAGE_LEAVE = MESSAGE_SERF + 0,
        MESSAGE_JOIN = MESSAGE_SERF + 1,
        MESSAGE_SERF_STATE = MESSAGE_SERF + 2,
        MESSAGE_EVENT = MESSAGE_SERF + 3,
        MESSAGE_QUERY = MESSAGE_SERF + 4,
        MESSAGE_RESPONSE = MESSAGE_SERF + 5,
        MESSAGE_CONFLICT = MESSAGE_SERF + 6,
        MESSAGE_KEY_QUESTION = MESSAGE_SERF + 7,
        MESSAGE_KEY_ANSWER = MESSAGE_SERF + 8,
        MESSAGE_RELAY = MESSAGE_SERF + 9,
};

enum {
        VERSIONS_SIZE = 6,
        NODE_ALIVE = 0, /* of a node state */
        NODE_SUSPECT = 1,
        NODE_DEAD = 2,
        NODE_LEFT = 3,

        QUERY_WANTS_ACKS = 1,
        QUERY_STAYS_HERE = 2, /* is not passed on */
        RESPONSE_IS_ACK = 1,
};

/* Addresses are 4 or 16 bytes, and stay as they came: members compare them as bytes. */

struct message_ping {
        uint32_t sequence;
        struct raw node;
        struct raw source_address, source_node;
        uint16_t source_port;
        /* Of an indirect ping. */
        struct raw target;
        uint16_t port;
        bool wants_nack;
};

struct message_ack {
        uint32_t sequence;
        struct raw payload;
};

/* Suspect and dead. */
struct message_accusation {
        struct raw from;
        struct raw node;
        uint32_t incarnation;
};

/* Alive, and the state of a node in a push/pull. */
struct message_node {
        struct raw node;
        uint32_t incarnation;
        struct raw address;
        uint16_t port;
        struct raw meta;
        struct raw versions;
        uint8_t state; /* of a push/pull only */
};

struct message_push_pull {
        bool is_join;
        uint64_t n_nodes;
        uint64_t n_user_bytes;
};

/* Leave and join. */
struct message_intent {
        uint64_t time;
        struct raw node;
        bool prune;
};

struct message_event {
        uint64_t time;
        struct raw name;
        struct raw payload;
        bool coalesce;
};

struct message_query {
        uint64_t time;
        uint32_t id;
        struct raw address;
        uint16_t port;
        struct raw source_node;
        struct raw filters; /* an array as it is encoded, or nil */
        uint32_t flags;
        uint8_t relays;
        int64_t timeout; /* nanoseconds */
        struct raw name;
        struct raw payload;
};

struct message_response {
        uint64_t time;
        uint32_t id;
        struct raw from;
        uint32_t flags;
        struct raw payload;
};

struct message_relay {
        struct raw destination; /* as it is encoded */
        struct raw address;
        uint16_t port;
        struct raw zone;
        struct raw name;
        struct raw message; /* to be passed on: serf's type and map */
};

/* The tail of a push/pull; lists as they are encoded. */
struct message_serf_state {
        uint64_t time, event_time, query_time;
        struct raw status_times;
        struct raw left_members;
        struct raw events;
};

/* What an answer to a question of conflict says of a member. */
struct message_conflict {
        struct raw address;
        uint16_t port;
        struct raw name;
        uint8_t status;
        uint8_t versions[VERSIONS_SIZE];
        struct raw tags; /* as they are encoded */
};

struct message {
        enum message_type type;
        struct raw bytes; /* it alone, to be passed on unchanged */
        union {
                struct message_ping ping;
                struct message_ack ack; /* and nack */
                struct message_accusation accusation;
                struct message_node node;
                struct message_push_pull push_pull;
                struct message_intent intent;
                struct message_event event;
                struct message_query query;
                struct message_response response;
                struct message_relay relay;
                struct message_serf_state serf_state;
                struct raw error;
        };
};

/*
 * The message with which @bytes begin, without layers around it. Returns 0; -EBADMSG if it is none, or
 * one that would harm others; -ENOTSUP for a type that is not known.
 */
int message_decode(struct raw bytes, struct message *ret);

/* Writes the type and the content of @m; the parts that follow a push/pull are written apart. */
void message_encode(const struct message *m, struct buffer *b);

/* Reads the next node of a push/pull. False: it is one that we cannot work with, or @r has failed. */
bool message_get_node_state(struct reader *r, struct message_node *ret);
void message_put_node_state(struct buffer *b, const struct message_node *node);

/* The content of answers and questions inside payloads. */
bool message_decode_conflict(struct raw payload, struct message_conflict *ret);
void message_encode_conflict(struct buffer *b,
                             const struct message_conflict *c); /* NULL: unknown */

/* An address of 4 bytes, or of 16 which may hold one of 4. False: it is none. */
bool message_address(struct raw bytes, struct address *ret);
