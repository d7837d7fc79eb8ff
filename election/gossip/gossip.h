/*
 * Who is in the pool, who failed, and what its members tell and ask one another. It speaks the
 * protocol of memberlist 0.2 and serf 0.9, so that a serf agent is a member like ours.
 *
 * Pure: events in, effects out. It may include election/base only. What it says about failures is a
 * hint for others: it never decides who is master.
 *
 * Below is memberlist, which keeps the list (SWIM with Lifeguard: Das et al. 2002, Dadgar et al.
 * 2018); above it serf, which tells leaving from failing, and spreads events and queries. Between
 * them stands a watch of our own: a few members that need to know look at each other much more often,
 * and believe in a death only by positive evidence.
 */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "election/base/buffer.h"
#include "election/base/endpoint.h"
#include "election/base/time.h"

enum {
        GOSSIP_PORT = 7946, /* where members listen if nothing else is said */
        GOSSIP_NAME_SIZE = 129, /* bytes for the name of a member, with the final NUL */
        GOSSIP_MEMBERS_MAX = 4096, /* members that are known at a time; others are not let in */
        GOSSIP_PACKET_MAX = 1400, /* bytes of a datagram that we send, seal included */
        GOSSIP_PACKET_RECEIVED_MAX = 65535,
        GOSSIP_STREAM_MAX = 6 << 20, /* bytes on a connection, also decompressed */
        GOSSIP_TAGS_BYTES_MAX = 512, /* of all tags together, encoded */
        GOSSIP_USER_EVENT_MAX = 512, /* bytes of name and payload */
        GOSSIP_QUERY_MAX = 1024, /* bytes of a query, encoded; the same for its answer */
        GOSSIP_ANSWER_FRAME =
                51, /* of these, at most, around the payload of an answer and our name */
        GOSSIP_QUERIES_MAX = 64, /* queries of ours that wait for answers */
        GOSSIP_CLOSE_MAX = 9, /* members that are watched closely */
        GOSSIP_SEEDS_MAX = 64, /* addresses at which we look for members by ourselves */
        GOSSIP_TEXT_SIZE = 160, /* bytes of a text for people, with the final NUL */
        GOSSIP_KEY_MAX = 32, /* bytes of a key */
        GOSSIP_KEYS_MAX = 32, /* keys of one keyring */
        GOSSIP_DIMENSIONS = 8, /* of the space in which members have their places */
};

/* Bytes or text of others: of any content, without a NUL behind them. */
struct raw {
        const uint8_t *bytes;
        size_t n;
};

/* Times and numbers of the protocol; each member has its own, and all live together. */
struct gossip_times {
        usec_t probe_interval;
        usec_t probe_timeout;
        unsigned indirect_checks;
        unsigned suspicion_mult;
        unsigned retransmit_mult;
        usec_t gossip_interval;
        unsigned gossip_nodes;
        usec_t gossip_to_the_dead;
        usec_t push_pull_interval;
        usec_t stream_timeout;
        usec_t watch_interval; /* between two looks at a member that we watch; 0: no watch */
        usec_t watch_patience; /* for its answer; what follows from a late one is counted in it */
};

enum gossip_profile {
        GOSSIP_LAN,
        GOSSIP_WAN,
        GOSSIP_LOCAL,
        GOSSIP_PROFILES,
};
const struct gossip_times *gossip_times(enum gossip_profile profile);

enum gossip_status {
        GOSSIP_NONE,
        GOSSIP_ALIVE,
        GOSSIP_LEAVING,
        GOSSIP_LEFT,
        GOSSIP_FAILED,
        GOSSIP_STATUSES,
};

struct gossip_tag {
        const char *key;
        const char *value;
};

/* What outlives the process: events that were seen before it are not seen again. */
struct gossip_clocks {
        uint64_t members;
        uint64_t events;
        uint64_t queries;
};

struct gossip_config {
        const char *name; /* 1 to GOSSIP_NAME_SIZE - 1 bytes */
        struct endpoint advertise; /* where the others reach us */
        struct gossip_times times;
        const struct gossip_tag *tags; /* together at most GOSSIP_TAGS_BYTES_MAX */
        size_t n_tags;
        size_t seal_bytes; /* that are added to each packet after it left us */
        struct gossip_clocks clocks; /* zeros without an earlier process */
        uint64_t seed;
};

enum gossip_event_type {
        GOSSIP_TIMEOUT, /* gossip_deadline() has come */
        GOSSIP_PACKET, /* @bytes of a datagram from @peer, opened */
        /* A datagram to @peer was refused by its machine: nobody listens there. */
        GOSSIP_REFUSED,
        GOSSIP_REQUESTED, /* @bytes on connection @stream of somebody else; GOSSIP_REPLY follows */
        GOSSIP_REPLIED, /* the answer on our connection @stream: @bytes; or @text says why none */
        GOSSIP_DOUBT, /* somebody has a reason to think that the member @name is gone: look */
        GOSSIP_VOUCHED, /* the member @name was heard by other means, and will be again @within */

        /* Orders; GOSSIP_ANSWERED with @request follows, 0 for none. */
        /* by @endpoints; answered with how many were contacted. @replay: and hears old events */
        GOSSIP_JOIN,
        GOSSIP_SEEDS, /* from now on @endpoints are where we look for members that we miss */
        /* from now on the members @names are watched closely; @endpoints, if any, is where each belongs */
        GOSSIP_CLOSE,
        GOSSIP_LEAVE, /* for good; answered when everybody was told */
        GOSSIP_FORCE_LEAVE, /* the failed member @name has left; with @prune it is forgotten */
        GOSSIP_TAGS, /* from now on ours are @tags */
        GOSSIP_SEND_EVENT, /* @name, @payload, @coalesce */
        GOSSIP_ASK, /* @query; GOSSIP_ACKED and GOSSIP_RESPONDED come in between */
        GOSSIP_FORGET, /* whoever waits for @request has gone */

        GOSSIP_RESPOND, /* @payload is our answer to the query @query_time, @query_id */
        GOSSIP_KEYS_DONE, /* the same for a GOSSIP_KEYRING: @keyring says how it ended */
};

/* Whom a query is meant for, and what is wanted. */
struct gossip_query {
        struct raw name;
        struct raw payload;
        const char *const *nodes; /* only these; none: all */
        size_t n_nodes;
        const struct gossip_tag *tags; /* only who has these: a regular expression for each value */
        size_t n_tags;
        usec_t timeout; /* 0: what fits the size of the pool */
        bool wants_acks;
        uint8_t relays; /* members through which each answer comes once more */
};

enum gossip_key_order {
        GOSSIP_KEY_INSTALL,
        GOSSIP_KEY_USE,
        GOSSIP_KEY_REMOVE,
        GOSSIP_KEY_LIST,
        GOSSIP_KEY_ORDERS,
};

/* How an order for the keyring ended. */
struct gossip_keyring {
        bool ok;
        const char *text; /* what went wrong, or "" */
        struct raw keys[GOSSIP_KEYS_MAX]; /* of a list, the first one seals */
        size_t n_keys;
};

struct gossip_event {
        enum gossip_event_type type;
        struct instant now;
        uint64_t request;
        struct endpoint peer;
        uint64_t stream;
        const uint8_t *bytes;
        size_t n;
        const char *text;
        const char *name;
        const char *const *names;
        size_t n_names;
        const struct endpoint *endpoints;
        size_t n_endpoints;
        const struct gossip_tag *tags;
        size_t n_tags;
        bool prune;
        bool replay;
        bool coalesce;
        struct raw payload;
        const struct gossip_query *query;
        uint64_t query_time;
        uint32_t query_id;
        const struct gossip_keyring *keyring;
        usec_t within;
};

enum gossip_change {
        GOSSIP_MEMBER_JOINED,
        GOSSIP_MEMBER_LEFT,
        GOSSIP_MEMBER_FAILED,
        GOSSIP_MEMBER_UPDATED, /* its tags */
        GOSSIP_MEMBER_REAPED, /* it is forgotten */
        GOSSIP_CHANGES,
};

/* How sure we are that a member is gone, before and after it counts as failed. */
enum gossip_evidence {
        GOSSIP_IS_WELL, /* it was in doubt, and answered */
        GOSSIP_IS_LATE, /* it does not answer us */
        GOSSIP_IS_SUSPECTED, /* the pool has been told */
        GOSSIP_IS_CONFIRMED, /* it answers nobody who was asked */
        GOSSIP_IS_REFUSED, /* its machine says that nobody listens */
        GOSSIP_IS_DEAD, /* the pool takes it for dead */
        GOSSIP_SAID_GOODBYE, /* it leaves */
        GOSSIP_EVIDENCES,
};

enum gossip_effect_type {
        GOSSIP_SEND, /* @bytes as a datagram to @peer */
        /* send @bytes to @peer on a new connection @stream; GOSSIP_REPLIED follows */
        GOSSIP_CONNECT,
        GOSSIP_REPLY, /* send @bytes on the connection @stream and close it; none: only close */
        GOSSIP_ANSWERED, /* @request: @ok, @count; or @text says why not */
        GOSSIP_ACKED, /* @request: the member @name has heard the query */
        GOSSIP_RESPONDED, /* @request: the member @name answers @payload */
        GOSSIP_CHANGED, /* @change of the member @name, who is or was at @peer */
        GOSSIP_EVIDENCE, /* @evidence about the member @name */
        GOSSIP_HEARD_EVENT, /* @name, @payload, @time, @coalesce */
        /* Somebody asks @name, @payload: GOSSIP_RESPOND with @time and @id before @deadline. */
        GOSSIP_HEARD_QUERY,
        GOSSIP_KEYRING, /* do @key_order with @payload; GOSSIP_KEYS_DONE with @time, @id follows */
        GOSSIP_EXPELLED, /* most of the pool know another member of our name: we stop */
        GOSSIP_NOTE, /* @note about @name and @peer, for the journal */
};

enum gossip_note {
        GOSSIP_NOTE_REFUTED, /* somebody took us for dead or suspected us */
        GOSSIP_NOTE_CONFLICT, /* two members have the name @name; the newer one is at @peer */
        GOSSIP_NOTE_OUR_NAME, /* somebody at @peer has our name */
        GOSSIP_NOTE_JOIN_FAILED, /* @peer could not be reached, or refused: @text */
        GOSSIP_NOTE_FULL, /* no room for the member @name */
        GOSSIP_NOTE_STARVED, /* this process came too late to judge others */
        GOSSIP_NOTES,
};

struct gossip_effect {
        enum gossip_effect_type type;
        struct endpoint peer;
        uint64_t stream;
        const uint8_t *bytes; /* these and all other pointers are valid until the next step */
        size_t n;
        uint64_t request;
        bool ok;
        size_t count;
        const char *text;
        const char *name;
        struct raw payload;
        enum gossip_change change;
        enum gossip_evidence evidence;
        uint64_t time;
        uint32_t id;
        bool coalesce;
        struct instant deadline;
        enum gossip_key_order key_order;
        enum gossip_note note;
};

struct gossip_effects {
        const struct gossip_effect *list;
        size_t n;
};

struct gossip;

struct gossip *gossip_new(const struct gossip_config *config, struct instant now);
void gossip_free(struct gossip *g);

/* Lets one event happen. @ret lists what must now be done, in order; valid until the next call. */
void gossip_step(struct gossip *g, const struct gossip_event *event, struct gossip_effects *ret);

/* When to call gossip_step() with GOSSIP_TIMEOUT if nothing else happens first. */
struct instant gossip_deadline(const struct gossip *g);

/*
 * Where a member is in the network, in seconds: the distance between two places is the time that a ping
 * takes there and back.
 */
struct gossip_coordinate {
        double vector[GOSSIP_DIMENSIONS];
        double height; /* of the way from the member into the network */
        double adjustment; /* of all distances from it */
        double error; /* as a part of a distance; 1.5 when nothing is known */
};
usec_t gossip_distance(const struct gossip_coordinate *a, const struct gossip_coordinate *b);

/* A member as the pool knows it; valid until the next step. */
struct gossip_member {
        const char *name;
        struct endpoint endpoint;
        enum gossip_status status;
        const struct gossip_tag *tags; /* by key */
        size_t n_tags;
        uint8_t versions[6]; /* memberlist's lowest, highest, in use; then serf's */
        struct instant since; /* when its status changed */
        bool has_rtt;
        usec_t rtt; /* of the last ping that it answered */
        const struct gossip_coordinate *coordinate; /* NULL: not known */
};

size_t gossip_n_members(const struct gossip *g); /* ourselves and the dead included */
/* The members one after the other, by name, from @i = 0; false behind the last. */
bool gossip_member_at(const struct gossip *g, size_t i, struct gossip_member *ret);
bool gossip_member_by_name(const struct gossip *g, const char *name, struct gossip_member *ret);

/* The value of the tag @key, or "". */
const char *gossip_tag_value(const struct gossip_tag *tags, size_t n, const char *key);
/* Whether the regular expression fits all of @text. Bounded in time; false for a bad one. */
bool gossip_expression_matches(const char *expression, const char *text);
bool gossip_expression_is_good(const char *expression);

/* To be kept for the next process of this node. */
struct gossip_clocks gossip_clocks(const struct gossip *g);

/* What was dropped, and why. */
enum gossip_drop {
        GOSSIP_DROP_MALFORMED, /* no message, or one that would harm others */
        GOSSIP_DROP_CHECKSUM,
        GOSSIP_DROP_TOO_LARGE, /* also what would be after its decompression */
        GOSSIP_DROP_UNKNOWN, /* of a type that we do not know */
        GOSSIP_DROP_NO_ROOM, /* a table of ours is full */
        GOSSIP_DROP_OLD, /* an event or query that is too old, or from a far future */
        GOSSIP_DROPS,
};

struct gossip_stats {
        unsigned health_score; /* 0: well; up to 7: we were too slow to judge others */
        size_t n_failed;
        size_t n_left;
        size_t n_queued_members; /* messages that are still being spread */
        size_t n_queued_intents;
        size_t n_queued_events;
        size_t n_queued_queries;
        uint64_t n_coordinate_resets; /* ours had become impossible */
        uint64_t n_packets_sent;
        uint64_t n_packets_received;
        uint64_t n_dropped[GOSSIP_DROPS];
};
void gossip_stats(const struct gossip *g, struct gossip_stats *ret);

const char *gossip_status_name(enum gossip_status s); /* as serf says it */
const char *gossip_change_name(enum gossip_change c); /* "member-join", … */
const char *gossip_evidence_name(enum gossip_evidence e);
const char *gossip_drop_name(enum gossip_drop d);

/* For whoever carries the bytes. */

/*
 * A stream has no length in front: whether @bytes hold a whole message. Returns 1 if so, 0 if more
 * must come, or -EBADMSG if it will never be one. @state is zeroed before the first call, and @bytes
 * only grow.
 */
struct gossip_frame {
        size_t n_read; /* whole parts of the message */
        uint64_t n_nodes; /* that must still come */
        uint64_t n_user; /* bytes behind them */
        unsigned stage;
};
int gossip_frame_check(struct gossip_frame *state, const uint8_t *bytes, size_t n);

/* What is sent on a stream that we refuse: @text. */
void gossip_put_error(struct buffer *b, const char *text);

/* A coordinate as serf's messages have it. */
void gossip_put_coordinate(struct buffer *b, const struct gossip_coordinate *c);

/* The answer of one member to a question about keys; its keys are base64. False: it is none. */
struct gossip_key_answer {
        bool ok;
        struct raw text;
        struct raw primary;
        struct raw keys[GOSSIP_KEYS_MAX];
        size_t n_keys;
};
bool gossip_key_answer_decode(struct raw payload, struct gossip_key_answer *ret);
/* The payload of such a question, and its name among queries. */
void gossip_key_question_encode(struct buffer *b, struct raw key);
const char *gossip_key_question_name(enum gossip_key_order order);
