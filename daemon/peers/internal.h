/* What the files of members' connections share. */
#pragma once

#include "daemon/peers/packet-loss.h"
#include "daemon/peers/peers.h"
#include "daemon/tls/tls.h"
#include "election/base/buffer.h"
#include "election/base/pace.h"
#include "election/base/random.h"
#include "system/loop.h"

#define PEERS_CLOSED "the other side closed the connection"

struct bufferevent;
struct evbuffer;
struct event;
struct peers_greeting;

enum {
        BACKOFF_MIN_USEC = 50000,
        GREETING_USEC = 1000000, /* for a stranger to introduce himself, or to read our refusal */
};

enum conn_state {
        CONN_ACCEPTED, /* waits for the bytes that tell whether it has TLS */
        CONN_HANDSHAKE,
        CONN_GREETING, /* waits for the other side's greeting */
        CONN_OPEN,
        CONN_CLOSING, /* has been refused; ends when the refusal is written */
};

/* One TCP connection. */
struct conn {
        struct peers *p;
        struct peer *peer; /* NULL: it has not introduced itself */
        bool is_ours; /* we connected */
        bool is_bulk; /* see bulk.c */
        enum conn_state state;
        /* what the other side has on its disk is an older copy, so it is refused */
        bool is_outdated;
        bool is_unlisted;
        bool is_verdict; /* it is refused only to be told @twin */
        enum twin twin;
        uint32_t boot; /* of the other side */
        bool has_hung_up;
        struct peers_standing standing; /* for its refusal, as in struct peers_greeting */
        uint64_t seal;
        uint64_t named; /* the last milestone of our log in our greeting */
        struct address from; /* of one that was accepted */
        struct address own; /* our end of one that we made */
        struct endpoint to; /* the other end of it */
        struct bufferevent *bev;
        struct tls_session *session; /* NULL: in the clear */
        struct evbuffer *plain; /* what has come in the session, and is not used yet */
        uint64_t generation; /* of TLS, when we made it */
        struct buffer corked; /* frames that go out with the next peers_flush() */
        struct loop_timer deadline;
        bool is_overdue; /* that has been postponed for the round trips of the greeting */
        usec_t silence_max; /* as the kernel was told last */
        struct conn *next; /* of those without a peer, newest first */
};

/* Another member. */
struct peer {
        struct peers *p;
        struct peers_member member;
        struct conn *out; /* what we send goes here */
        struct conn *successor; /* of that, until it is open; see succession.c */
        uint64_t succession_generation; /* of TLS, when the last one was tried */
        struct instant succession_due; /* when the next one is, if that stays the same */
        char succession_problem[PEERS_REASON_SIZE];
        bool tries_clear; /* the next time: it has turned down TLS, which is optional */
        struct pace handshakes; /* from its address */
        struct conn *in; /* what it sends comes here */
        struct conn *aside; /* it has come from where the list does not have it */
        struct conn *bulk_out, *bulk_in;
        uint64_t bulk_number; /* of bulk_out, once it is open */
        struct instant bulk_retry_at;
        /* where it lived or comes from, in place of the list's; or port 0 */
        struct endpoint elsewhere;
        unsigned n_tries; /* to connect */
        struct endpoint tried; /* the last time */
        struct instant tried_at;
        usec_t round_trip; /* when we were last connected; 0: never */
        usec_t slow_trip; /* see peers_follow_trips() */
        struct packet_loss packet_loss;
        struct loop_timer retry;
        usec_t backoff;
        uint64_t incarnation; /* as it named it first; 0: never heard */
        char refusal[PEERS_REASON_SIZE]; /* told already */
        struct peers_status status;
};

/* Where we listen: who has missed a change comes to the old place, and who has heard of it to the new one. */
enum {
        PLACE_START, /* as the list had it when we started */
        PLACE_HOME, /* by our own files */
        PLACE_LIST,
        PLACES,
};

struct place {
        struct endpoint at;
        struct port *port; /* NULL: another place is the same */
};

struct peers {
        struct event_base *base;
        struct peers_config config;
        struct peers_callbacks callbacks;
        usec_t slow_trip_max; /* for a connection that has not said whose it is */
        struct random random;
        struct address own; /* as the list has it: we connect from here */
        struct place places[PLACES];
        struct loop_timer settle; /* connections from an earlier address are made anew */
        struct loop_timer accept_again;
        bool is_address_missing; /* told already */
        struct peer peers[MEMBERS_MAX]; /* without a node: free */
        struct conn *pending;
        unsigned n_pending;
        uint64_t n_bulk_opened;
        struct instant stranger_next; /* not before then is the next one told */
        struct buffer scratch;
        struct tls_output records; /* in which all sessions work */
        struct pace handshakes; /* from addresses that no member has */
};

/* peers.c */

/* NULL for a stranger, for ourselves and for NODE_NOBODY. */
struct peer *peers_find(const struct peers *p, node_id node);
/* Whether a member lives at @from, by the list. */
bool peers_is_known_address(const struct peers *p, const struct address *from);
void peers_tell(struct peers *p, enum peers_event_type type, node_id node, const char *reason);
/* The same refusal at every attempt to connect is told once. */
void peers_tell_refusal(struct peer *peer, enum peers_event_type type, const char *reason);
void peers_tell_stranger(struct peers *p, const struct address *from, const char *what);
/* Begins a connection for what we send. NULL, and why, if it cannot. */
struct conn *peer_connect(struct peer *peer, const struct endpoint *to, bool is_bulk,
                          char reason[static PEERS_REASON_SIZE]);
/* Lets the timeouts of both connections follow the round trip of ours. */
void peer_follow_round_trip(struct peer *peer);
/* Ends the connection that we send on, and plans the next. */
void peer_lose_out(struct peer *peer, const char *reason);
/* Ends @conn, whatever it is. It is gone afterwards. */
void conn_lose(struct conn *conn, const char *reason);
/* The same where the other side is there, and may only be unable to speak TLS with us. */
void conn_rebuffed(struct conn *conn, const char *reason);
void conn_free(struct conn *conn);
/* It is none of those without a peer any more. */
void conn_forget(struct conn *conn);
/* Bytes for the socket: left to the loop, or written at once as far as it takes them. */
void conn_queue(struct conn *conn, const void *bytes, size_t n);
void conn_transmit(struct conn *conn, const struct buffer *b);
/* Sends a frame, before messages may be sent. */
void conn_write(struct conn *conn, const void *bytes, size_t n);
/* Sends one message at once, as far as the socket takes it. */
void conn_send(struct conn *conn, const void *bytes, size_t n);
size_t conn_bytes_queued(const struct conn *conn);
/* From now on messages come, not greetings. */
void conn_open(struct conn *conn);
void conn_ended(struct bufferevent *bev, short what, void *userdata);

/* encryption.c */

/* Begins the handshake; the greeting follows by itself. */
void conn_tls_connect(struct conn *conn);
/* Takes what has come. Returns where frames are; NULL if there are none, and @conn may be gone. */
struct evbuffer *conn_tls_receive(struct conn *conn);
/* What the socket is to get for @frames; valid until the next call. */
const struct buffer *conn_tls_send(struct conn *conn, const struct buffer *frames);
/* Whether TLS lets @conn go on, as that of @peer unless this is NULL. If not, it is gone. */
bool conn_tls_check(struct conn *conn, const struct peer *peer);
void conn_tls_done(struct conn *conn);

/* succession.c */

/* Begins a successor of the connection that we send on, if that is outdated. */
void succession_try(struct peer *peer);
/* Whether the other side may take the successor any moment. Messages wait, or they would be lost. */
bool succession_is_near(const struct peer *peer);
void succession_complete(struct peer *peer);
void succession_fail(struct peer *peer, const char *reason);

/* bulk.c */

/* Ends the bulk connection that @conn points to, if there is one. */
void bulk_close(struct conn **conn);
void bulk_lose(struct conn *conn);
/* The greeting of a bulk connection to us, and the answer on one of ours. @conn may be gone afterwards. */
void bulk_greeted(struct conn *conn, const struct peers_greeting *greeting);
void bulk_answered(struct conn *conn, const struct peers_greeting *greeting);

/* greeting.c */

/* Introduces ourselves to @to; with a @refusal this is our last word. */
void conn_greet(struct conn *conn, node_id to, const char *refusal);
/* The first frame of the other side has come. @conn may be gone afterwards. */
void conn_greeted(struct conn *conn, const uint8_t *bytes, size_t n);
