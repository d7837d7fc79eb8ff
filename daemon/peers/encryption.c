/*
 * TLS between members, on the port that also serves the clear: the first bytes tell. Greetings and
 * frames inside of it are the same as without.
 */
#include <assert.h>
#include <event2/buffer.h>
#include <event2/bufferevent.h>
#include <stdio.h>

#include "daemon/peers/internal.h"
#include "system/clock.h"

/* For the address of each member, and for all other addresses together. */
#define HANDSHAKE_INTERVAL (50 * USEC_PER_MSEC)
enum { HANDSHAKE_BURST = 2 * MEMBERS_MAX };

static void begin(struct conn *conn, enum tls_side side, const struct address *other)
{
        conn->state = CONN_HANDSHAKE;
        conn->session = tls_session_new(conn->p->config.tls, side, other);
        conn->plain = evbuffer_new();
        assert(conn->plain); /* fails only without memory */
}

void conn_tls_connect(struct conn *conn)
{
        struct tls_output *output = &conn->p->records;

        begin(conn, TLS_TO_MEMBER, &conn->to.address);
        (void)tls_session_receive(conn->session, NULL, 0, output); /* or the deadline ends it */
        conn_queue(conn, output->wire.bytes, output->wire.n);
}

/* Ends a connection for a reason that TLS has told the journal. */
static void drop(struct conn *conn, const char *reason)
{
        char copy[PEERS_REASON_SIZE]; /* the session's own words end with it */

        (void)snprintf(copy, sizeof(copy), "%s", reason); /* may cut */
        if (!conn->peer)
                conn->state = CONN_CLOSING;
        conn_rebuffed(conn, copy);
}

static void refuse(struct conn *conn, enum tls_refusal refusal, const char *why)
{
        const struct tls_party who = { .side = conn->is_ours ? TLS_TO_MEMBER : TLS_FROM_MEMBER,
                                       .address = conn->is_ours ? conn->to.address : conn->from };

        tls_refuse_connection(conn->p->config.tls, refusal, &who, why);
        drop(conn, why);
}

bool conn_tls_check(struct conn *conn, const struct peer *peer)
{
        struct tls_session *s = conn->session;

        if (!s && tls_is_required_of_peers(conn->p->config.tls)) {
                refuse(conn, TLS_REFUSED_CLEAR,
                       "it does not use TLS, which is required of members");
                return false;
        }
        if (!s ||
            (tls_session_check(s) && (!peer || tls_session_check_member(s, peer->member.name))))
                return true;
        drop(conn, tls_session_problem(s));
        return false;
}

static struct pace *pace_of(struct peers *p, const struct address *from)
{
        for (struct peer *peer = p->peers; peer < p->peers + MEMBERS_MAX; peer++)
                if (peer->member.node != NODE_NOBODY &&
                    address_equal(&peer->member.endpoint.address, from))
                        return &peer->handshakes;
        return &p->handshakes;
}

/* Returns false if nothing can be said yet, or the connection is gone. */
static bool detect(struct conn *conn, struct evbuffer *input)
{
        struct peers *p = conn->p;
        uint8_t first[3];

        if (evbuffer_copyout(input, first, sizeof(first)) < (ssize_t)sizeof(first))
                return false;
        /* In the clear these are the length of a greeting, whose third byte is 0. */
        if (first[0] != TLS_FIRST_BYTE || first[2] == 0) {
                conn->state = CONN_GREETING;
                return conn_tls_check(conn, NULL);
        }
        if (!tls_is_ready(p->config.tls)) {
                conn_lose(conn, "it uses TLS, which is off here or has no certificate");
                return false;
        }
        if (!pace_allows(pace_of(p, &conn->from), clock_now(), HANDSHAKE_INTERVAL,
                         HANDSHAKE_BURST)) {
                refuse(conn, TLS_REFUSED_LIMIT, "too many handshakes");
                return false;
        }
        begin(conn, TLS_FROM_MEMBER, &conn->from);
        return true;
}

/* Returns false if the connection is gone. */
static bool decrypt(struct conn *conn, struct evbuffer *input)
{
        struct tls_output *output = &conn->p->records;
        size_t n = evbuffer_get_length(input);
        int r = tls_session_receive(conn->session, evbuffer_pullup(input, -1), n, output);

        (void)evbuffer_drain(input, n); /* they are there */
        if (output->wire.n > 0)
                conn_transmit(conn, &output->wire);
        if (r < 0) {
                drop(conn, r == -ESHUTDOWN ? PEERS_CLOSED : tls_session_problem(conn->session));
                return false;
        }
        if (output->plain.n > 0)
                r = evbuffer_add(conn->plain, output->plain.bytes, output->plain.n);
        assert(r == 0); /* fails only without memory */
        return true;
}

struct evbuffer *conn_tls_receive(struct conn *conn)
{
        struct evbuffer *input = bufferevent_get_input(conn->bev);

        if (conn->state == CONN_ACCEPTED && !detect(conn, input))
                return NULL;
        if (!conn->session)
                return input;
        if (!decrypt(conn, input) || !tls_session_is_open(conn->session))
                return NULL;
        if (conn->state != CONN_HANDSHAKE)
                return conn->plain;
        conn->state = CONN_GREETING;
        if (!conn->is_ours)
                return conn->plain;
        /* The greeting names our disk: only the member that it is meant for gets it. */
        if (conn_tls_check(conn, conn->peer))
                conn_greet(conn, conn->peer->member.node, NULL);
        return NULL;
}

const struct buffer *conn_tls_send(struct conn *conn, const struct buffer *frames)
{
        struct buffer *wire = &conn->p->records.wire;

        if (!conn->session)
                return frames;
        /* A session that has failed sends nothing, and peers_review() ends its connection. */
        (void)tls_session_send(conn->session, frames->bytes, frames->n, wire);
        return wire;
}

const struct tls_session *peers_session(const struct peers *p, node_id node)
{
        const struct peer *peer = peers_find(p, node);

        return peer && peer->status.is_up && peer->out->session && peer->in ? peer->in->session
                                                                            : NULL;
}

void conn_tls_done(struct conn *conn)
{
        tls_session_free(conn->session);
        if (conn->plain)
                evbuffer_free(conn->plain);
}
