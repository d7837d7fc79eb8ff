/*
 * A second connection to a member, for large messages that nothing waits for. On the first one, a
 * lost packet of such a message would hold up the renewals behind it. The second connection relies
 * on the first: it is accepted only from the machine that the first one comes from, and ends with it.
 */
#include <errno.h>
#include <event2/bufferevent.h>

#include "daemon/base/tcp.h"
#include "daemon/peers/internal.h"
#include "daemon/peers/wire.h"
#include "system/clock.h"

#define RETRY_PAUSE (500 * USEC_PER_MSEC)
#define SILENCE_MAX (10 * USEC_PER_SEC)

/* A message that has to wait behind more than this is outdated before it arrives. */
enum { BACKLOG_MAX = 64 << 10 };

void bulk_close(struct conn **conn)
{
        if (*conn)
                conn_free(TAKE_PTR(*conn));
}

void bulk_lose(struct conn *conn)
{
        bulk_close(conn->is_ours ? &conn->peer->bulk_out : &conn->peer->bulk_in);
}

static void open_patiently(struct conn *conn)
{
        conn_open(conn);
        (void)tcp_set_silence_max(bufferevent_getfd(conn->bev),
                                  SILENCE_MAX); /* or it is impatient */
}

/* Whether @greeting comes from the same machine as the open connection @first. */
static bool is_same_machine(const struct peer *peer, const struct conn *first,
                            const struct peers_greeting *greeting)
{
        return first && greeting->is_bulk && greeting->from == peer->member.node &&
               greeting->to == peer->p->config.self &&
               greeting->cluster_id == peer->p->config.cluster_id &&
               greeting->incarnation == peer->incarnation && greeting->boot == first->boot;
}

void bulk_greeted(struct conn *conn, const struct peers_greeting *greeting)
{
        struct peer *peer = peers_find(conn->p, greeting->from);

        if (!peer || !conn->p->callbacks.receive_bulk ||
            !is_same_machine(peer, peer->in, greeting) ||
            !address_equal(&conn->from, &peer->in->from)) {
                conn_free(conn); /* whatever is wrong, the first connection reports it */
                return;
        }
        conn_forget(conn);
        bulk_close(&peer->bulk_in);
        conn->is_bulk = true;
        conn->peer = peer;
        peer->bulk_in = conn;
        conn_greet(conn, peer->member.node, NULL);
        open_patiently(conn);
}

void bulk_answered(struct conn *conn, const struct peers_greeting *greeting)
{
        struct peer *peer = conn->peer;

        if (!is_same_machine(peer, peer->out, greeting)) {
                bulk_lose(conn);
                return;
        }
        peer->bulk_number = ++conn->p->n_bulk_opened;
        open_patiently(conn);
}

static void begin(struct peer *peer)
{
        char reason[PEERS_REASON_SIZE];

        if (!instant_reached(peer->bulk_retry_at, clock_now()))
                return;
        peer->bulk_retry_at = instant_after(clock_now(), RETRY_PAUSE);
        peer->tries_clear = !peer->out->session;
        peer->bulk_out = peer_connect(peer, &peer->out->to, true, reason);
}

static bool is_open(const struct peer *peer)
{
        return peer && peer->bulk_out && peer->bulk_out->state == CONN_OPEN;
}

uint64_t peers_open_bulk(struct peers *p, node_id to)
{
        struct peer *peer = peers_find(p, to);

        if (peer && !peer->bulk_out && peer->status.is_up)
                begin(peer);
        return is_open(peer) ? peer->bulk_number : 0;
}

int peers_send_bulk(struct peers *p, node_id to, const void *bytes, size_t n)
{
        struct peer *peer = peers_find(p, to);

        if (n > PEERS_FRAME_MAX)
                return -EMSGSIZE;
        if (!is_open(peer))
                return -ENOTCONN;
        if (conn_bytes_queued(peer->bulk_out) > BACKLOG_MAX)
                return -ENOBUFS;
        conn_send(peer->bulk_out, bytes, n);
        return 0;
}
