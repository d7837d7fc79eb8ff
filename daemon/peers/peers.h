/*
 * Framed TCP between the members of the group. Each member keeps one connection to each other one
 * for what it sends; what it receives comes on the connections that the others keep. Messages
 * arrive whole, unchanged and in order, or not at all: what waits for a member that cannot be
 * reached is dropped, because Raft sends anew and stale messages are of no use.
 */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "election/base/boot.h"
#include "election/base/cleanup.h"
#include "election/base/endpoint.h"
#include "election/base/milestone.h"
#include "election/base/names.h"
#include "election/base/time.h"

enum {
        PEERS_FRAME_MAX = 2 << 20, /* bytes of one message */
        PEERS_QUEUE_MAX =
                8 << 20, /* bytes that wait for one member; beyond it the newest is dropped */
        PEERS_PENDING_MAX = 32, /* connections that have not introduced themselves yet */
        PEERS_REASON_SIZE = 256, /* bytes of a reason, with the final NUL */
};

struct event_base;
struct peers;
struct tls;
struct tls_session;

struct peers_member {
        node_id node;
        struct endpoint endpoint; /* where it listens, and the address that it votes from */
        uint64_t incarnation; /* of its disk; 0: that of the first one that introduces itself */
        char name[NAME_SIZE]; /* that its certificate must have */
};

struct peers_config {
        uint64_t cluster_id;
        node_id self;
        uint64_t incarnation; /* of our disk, from the log */
        uint32_t boot; /* of this machine */
        struct endpoint home; /* where our own files say that we live; port 0: they say nothing */
        const struct milestones *milestones; /* of our log, as it is now; the caller's. Or NULL */
        struct peers_member members[MEMBERS_MAX]; /* all, with ourselves */
        unsigned n_members;
        /* Both grow with the round trip to a member. */
        usec_t connect_timeout; /* until a connection stands, greetings included; 0: 500 ms */
        usec_t silence_max; /* until a connection with unanswered bytes is given up; 0: 1 s */
        uint64_t seed; /* of the back-off's jitter */
        struct tls *tls; /* the caller's, or NULL */
};

/* How far the log of a member is committed. */
struct peers_standing {
        uint64_t term;
        uint64_t index;
};

enum peers_event_type {
        PEERS_UP, /* we can send to @node */
        PEERS_DOWN, /* we no longer can: @reason */
        PEERS_HEARD, /* @node has a connection to us */
        PEERS_LOST, /* it has none any more: @reason */
        PEERS_REFUSED, /* @node and we do not fit together: @reason; told once until it changes */
        PEERS_OUTDATED, /* as PEERS_REFUSED: the log of @node is an older copy of what it was */
        PEERS_WE_ARE_OUTDATED, /* @node says that of ours: from now on we must promise nothing */
        PEERS_STRANGER, /* somebody else came to our port: @reason; told at most every 10 s */
        PEERS_ADDRESS_MISSING, /* this machine does not have our own address, @reason; told once */
        PEERS_ADDRESS_BACK, /* now it has it */
};

struct peers_event {
        enum peers_event_type type;
        node_id node; /* NODE_NOBODY with PEERS_STRANGER and PEERS_ADDRESS_… */
        const char *reason; /* words for the journal; never NULL */
        bool has_hung_up; /* PEERS_LOST: the other side has closed the connection itself */
};

/* The loop calls these; they may call peers_send() and peers_status(), not peers_free(). */
struct peers_callbacks {
        void (*receive)(void *userdata, node_id from, const uint8_t *bytes, size_t n);
        void (*event)(void *userdata, const struct peers_event *event);
        void *userdata;
        /*
         * Whether the log that @node has on the disk @incarnation is what was heard of it earlier, and
         * no older copy. What it names now is remembered. NULL: always.
         */
        bool (*recognise)(void *userdata, node_id node, uint64_t incarnation,
                          const struct milestones *milestones, uint32_t boot);
        /* Whether @node lives on another machine than @boot. NULL, as the next two: never. */
        enum twin (*judge)(void *userdata, node_id node, uint32_t boot);
        /* What @node says of this machine. */
        void (*judged)(void *userdata, node_id node, enum twin twin);
        /* While this is so, we only ask the members for their verdict, and no connection opens. */
        bool (*is_kept_out)(void *userdata);
        /*
         * Whether a message is taken from a member that is not where the list has it. It may be a copy of
         * the machine, so that nothing may count as its promise. NULL: none is.
         */
        bool (*is_for_all)(const uint8_t *bytes, size_t n);
        /* Whether @node, which calls from @from, is missing from our committed list. NULL: never. */
        bool (*dismisses)(void *userdata, node_id node, const struct address *from,
                          struct peers_standing *ret);
        /* The member @by, on the disk that we know it by, has said that of us. May be NULL. */
        void (*dismissed)(void *userdata, node_id by, struct peers_standing standing);
        /* Gets what peers_send_bulk() has sent. NULL: no bulk connection is accepted. */
        void (*receive_bulk)(void *userdata, node_id from, const uint8_t *bytes, size_t n);
};

/*
 * Listens at our own member's endpoint and begins to connect to all others, for as long as @base
 * runs, and as soon as the machine has that address and nobody else that port. Returns 0; or -EINVAL if
 * the configuration does not name ourselves, or names a member twice.
 */
int peers_new(struct event_base *base, const struct peers_config *config,
              const struct peers_callbacks *callbacks, struct peers **ret);
void peers_free(struct peers *p);

/*
 * From now on these @n are the members, ourselves among them or not. Connections with those that
 * stay the same stay, too, also of one that moves: it may hear of that by them. Not to be called from a callback, which may stand on a connection that
 * ends by this.
 */
void peers_set_members(struct peers *p, const struct peers_member *members, unsigned n);
DEFINE_CLEANUP(struct peers *, peers_free)

/*
 * Sends one message with the next peers_flush(). Returns 0 when it will, which does not say that it
 * arrives; -ENOTCONN or -ENOBUFS if it was dropped and counted; -EMSGSIZE above PEERS_FRAME_MAX;
 * -ENOENT if @to is no member or ourselves.
 */
int peers_send(struct peers *p, node_id to, const void *bytes, size_t n);

/* Lets what was sent since the last flush go, without waiting: once a turn of the loop. */
void peers_flush(struct peers *p);

/*
 * Bulk messages have a connection of their own, so that they delay no others. This begins to make it,
 * if @to accepts one. Returns 0 unless it is open, and otherwise a number that no other connection
 * has had. When the number changes, messages may have been lost.
 */
uint64_t peers_open_bulk(struct peers *p, node_id to);
/* Sends at once. -ENOTCONN, -EMSGSIZE; -ENOBUFS while earlier messages are still waiting. */
int peers_send_bulk(struct peers *p, node_id to, const void *bytes, size_t n);

/*
 * Ends connections that TLS does not allow any more, and replaces those that are not as it would make
 * them now. After each tls_refresh(); not from a callback.
 */
void peers_review(struct peers *p);
/* Lets the timeouts allow for what messages have lately taken, by member. */
void peers_follow_trips(struct peers *p, const usec_t slow_trips[static MEMBERS_MAX + 1]);
/* The session in which @node sends to us, if both directions have TLS; or NULL. */
const struct tls_session *peers_session(const struct peers *p, node_id node);
/* Why our connection to @node could not be replaced, or "". */
const char *peers_succession_problem(const struct peers *p, node_id node);

struct peers_status {
        bool is_up; /* we can send */
        bool is_heard; /* it can send to us */
        bool lacks_us; /* it refused our last attempt, because we are not in its member list */
        uint64_t incarnation; /* of its disk, as it said; 0: it has not introduced itself yet */
        struct instant since; /* when is_up changed last */
        uint64_t n_sent; /* messages */
        uint64_t n_received;
        uint64_t n_dropped;
        size_t bytes_queued;
        unsigned loss_percent; /* of our packets, lately */
        char reason[PEERS_REASON_SIZE]; /* why it is not up, or empty */
};

/* What is known about the connections with @node; false if it is no member or ourselves. */
bool peers_status(const struct peers *p, node_id node, struct peers_status *ret);
