/* What the files of the HTTP server share: connections, and the server that they belong to. */
#pragma once

#include <event2/event.h>

#include "daemon/http/http.h"
#include "daemon/tls/tls.h"
#include "election/base/time.h"
#include "system/loop.h"

enum {
        KEEP_MAX = 4096, /* bytes of an empty buffer that are worth keeping */
        DATE_SIZE = 64,
};

/* What a connection does. Who must make room is found by it. */
enum connection_state {
        CONNECTION_SILENT, /* between requests, or before the first one */
        CONNECTION_MOVING, /* a request comes in, or an answer goes out */
        CONNECTION_KEPT, /* a request waits for its answer */
        CONNECTION_STATES,
};

/* A connection. What it waits for with a time limit is said by waits_since(). */
struct connection {
        struct http_request request; /* valid while is_busy */
        struct http *http;
        enum connection_state state; /* in whose list it is */
        struct connection *prev, *next;
        struct connection *prev_due, *next_due;
        struct connection *prev_in_turn, *next_in_turn;
        struct connection *prev_shaking, *next_shaking;
        struct event *readable;
        struct event *writable;
        int fd;
        struct tls_session *session; /* NULL: in the clear */
        struct http_parser parser;
        struct buffer in; /* read, and not yet used */
        struct buffer out; /* to be sent */
        size_t n_out; /* bytes of it that were sent */
        struct instant since; /* of what it does now: silence, a request, an answer */
        struct address from;
        bool is_local;
        bool has_spoken; /* its first byte has come */
        bool is_shaking; /* its handshake is under way */
        bool is_busy; /* a request waits for its answer */
        bool is_processing; /* in the loop over what was read */
        bool is_due; /* it is looked at before the loop goes on */
        bool is_in_turn; /* its request waits for its turn */
        bool is_throttled; /* not read before the answer */
        bool has_ended; /* the client has closed its side */
        bool is_closing; /* once everything is sent */
        bool is_lingering; /* all is sent, what still comes is thrown away */
        bool is_dead;
        bool was_continued; /* 100 was sent for the request that comes in */
};

struct http {
        struct event_base *base;
        struct port *ports[2 * HTTP_LISTENERS_MAX];
        size_t n_ports;
        size_t n_ports_first; /* those of the start */
        struct loop_timer sweep;
        struct loop_timer share_over; /* behind all that one look at the descriptors has found */
        bool is_sharing;
        struct instant share_until;
        struct loop_timer due_event;
        struct connection *connections[CONNECTION_STATES]; /* each in order of @since */
        size_t n_kept;
        struct connection *due; /* see connections_look() */
        struct connection *in_turn; /* see turn.c */
        struct loop_timer turns;
        size_t n_connections;
        size_t connections_max;
        size_t n_input;
        size_t n_output;
        bool is_deaf; /* nobody is let in */
        struct buffer answer; /* in which each one is made */
        uint64_t date_second;
        char date[DATE_SIZE];
        char *scratch; /* HTTP_READ_MAX bytes and one */
        struct tls *tls; /* or NULL */
        struct tls_output records; /* in which all sessions work */
        struct connection *shaking; /* the oldest first */
        size_t n_shaking;
        http_handler *handler;
        void *userdata;
};

/* http.c */

/* The connection begins something that may take only so long. */
void connection_wait(struct connection *c);
/* After it has done something: puts it behind all others that do the same now. */
void connection_settle(struct connection *c);
/* Closes it now: @c is gone afterwards. */
void connection_close(struct connection *c);
/* Connections with a limit are looked at from now on. */
void http_sweep(struct http *h);

/* connection.c */

/* Takes what has come, and serves it. May close it. */
void connection_read(struct connection *c);

/* Something that was sent has not gone out yet. */
bool connection_is_sending(const struct connection *c);
/* A request has come in part. */
bool connection_is_receiving(const struct connection *c);
/* Sends now, or keeps what the client does not take. */
void connection_send(struct connection *c, const uint8_t *bytes, size_t n);
/* The same, below TLS. */
void connection_write(struct connection *c, const uint8_t *bytes, size_t n);
/* It is looked at again before the loop waits: what is on the stack may still use it. */
void connection_look_later(struct connection *c);
/* It is closed then. */
void connection_die(struct connection *c);
/* Does what connection_look_later() has put off. */
void connections_look(void *userdata);
void connection_readable(evutil_socket_t fd, short what, void *userdata);
void connection_writable(evutil_socket_t fd, short what, void *userdata);
/* Forgets what was to be sent. */
void connection_drop_output(struct connection *c);
/* Gives memory back that is not used and more than @keep bytes. */
void release_if_empty(struct buffer *b, size_t keep);

/* encryption.c */

/* Gives it a session if @first is the first byte that it has sent, and that of TLS. */
void encryption_detect(struct connection *c, uint8_t first);
/* Returns what @n received bytes mean, which may be nothing, with a byte of room behind; @n follows. */
char *encryption_receive(struct connection *c, const char *bytes, size_t *n);
void encryption_send(struct connection *c, const uint8_t *bytes, size_t n);
/* Tells a client with TLS that it has got all. */
void encryption_end(struct connection *c);
void encryption_done(struct connection *c);
/* Closes it for a limit: @c is gone afterwards. */
void handshake_refuse(struct connection *c, const char *why);

/* turn.c */

/* The request takes its place, if it asked for one and the client has taken enough. */
void turn_wait(struct connection *c);
void turn_forget(struct connection *c);
void turns_give(void *userdata);
/*
 * Whether clients have had their share of this turn of the loop. Who is left out stays ready, and the
 * kernel names him again, in his turn.
 */
bool share_is_over(struct http *h);
/* The next turn of the loop has a share for them, too. */
void shares_begin(void *userdata);

/* answer.c */

/* What HTTP calls a status. */
const char *http_phrase(int status);
