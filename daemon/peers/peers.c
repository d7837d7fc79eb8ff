/* Connections between members: making them again and again, frames, queues with a limit. */
#include "daemon/peers/peers.h"

#include <assert.h>
#include <errno.h>
#include <event2/buffer.h>
#include <event2/bufferevent.h>
#include <event2/event.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "daemon/base/port.h"
#include "daemon/base/tcp.h"
#include "daemon/peers/internal.h"
#include "daemon/peers/wire.h"
#include "election/base/backoff.h"
#include "election/base/memory.h"
#include "election/base/random.h"
#include "system/binding.h"
#include "system/clock.h"

enum {
        CONNECT_TIMEOUT_USEC = 500000, /* the defaults of struct peers_config */
        SILENCE_MAX_USEC = 1000000,

        ROUND_TRIP_MAX_USEC = 1000000, /* that a connection waits for */
        GREETING_TRIPS = 10, /* TLS and the greetings take three, and a lost packet costs two */
        SILENCE_TRIPS = 5, /* one for each retransmission */
        SILENCE_STEP_USEC = 100000, /* smaller changes are not worth a system call */
        BACKOFF_MAX_USEC = 1000000,
        STRANGER_USEC = 10000000, /* between two complaints about strangers */
        ACCEPT_PAUSE_USEC = 100000, /* when there is no descriptor left for a connection */
        CORKED_KEPT = 256 << 10, /* bytes of memory kept for what is corked next */
        ACCEPTS_MAX = 16, /* in one turn of the loop */
        STRANGERS_MAX = 8, /* from unknown addresses that have not introduced themselves */
        SETTLE_USEC = 1000000, /* for the others to hear where we live now */
};

static void start_connecting(struct peer *peer);

struct peer *peers_find(const struct peers *p, node_id node)
{
        for (unsigned i = 0; node != NODE_NOBODY && i < MEMBERS_MAX; i++)
                if (p->peers[i].member.node == node)
                        return (struct peer *)&p->peers[i];
        return NULL;
}

bool peers_is_known_address(const struct peers *p, const struct address *from)
{
        for (unsigned i = 0; i < MEMBERS_MAX; i++)
                if (p->peers[i].member.node != NODE_NOBODY &&
                    address_equal(&p->peers[i].member.endpoint.address, from))
                        return true;
        return false;
}

void peers_tell(struct peers *p, enum peers_event_type type, node_id node, const char *reason)
{
        struct peers_event event = { .type = type, .node = node, .reason = reason };

        p->callbacks.event(p->callbacks.userdata, &event);
}

void peers_tell_refusal(struct peer *peer, enum peers_event_type type, const char *reason)
{
        if (strcmp(peer->refusal, reason) == 0)
                return;
        (void)snprintf(peer->refusal, sizeof(peer->refusal), "%s", reason);
        peers_tell(peer->p, type, peer->member.node, peer->refusal);
}

void peers_tell_stranger(struct peers *p, const struct address *from, const char *what)
{
        char address[ADDRESS_SIZE], reason[ADDRESS_SIZE + PEERS_REASON_SIZE];
        struct instant now = clock_now();

        if (!instant_reached(p->stranger_next, now))
                return;
        p->stranger_next = instant_after(now, STRANGER_USEC);
        address_print(from, address, sizeof(address));
        (void)snprintf(reason, sizeof(reason), "%s: %s", address, what);
        peers_tell(p, PEERS_STRANGER, NODE_NOBODY, reason);
}

void conn_forget(struct conn *conn)
{
        for (struct conn **link = &conn->p->pending; *link; link = &(*link)->next)
                if (*link == conn) {
                        *link = conn->next;
                        conn->p->n_pending--;
                        return;
                }
}

void conn_free(struct conn *conn)
{
        if (!conn->peer)
                conn_forget(conn);
        bufferevent_free(conn->bev);
        conn_tls_done(conn);
        buffer_done(&conn->corked);
        loop_timer_done(&conn->deadline);
        free(conn);
}

void peer_lose_out(struct peer *peer, const char *reason)
{
        usec_t half, pause;

        if (peer->out)
                conn_free(TAKE_PTR(peer->out));
        if (peer->successor)
                conn_free(TAKE_PTR(peer->successor));
        bulk_close(&peer->bulk_out);
        half = peer->backoff / 2;
        pause = half + random_below(&peer->p->random, half + 1);
        /* An attempt that has waited in vain was a pause too. */
        loop_timer_start(&peer->retry, usec_longer(instant_until(instant_after(peer->tried_at, pause), clock_now()),
                                                   BACKOFF_MIN_USEC / 2));
        peer->backoff = backoff_next(peer->backoff, BACKOFF_MAX_USEC);
        (void)snprintf(peer->status.reason, sizeof(peer->status.reason), "%s", reason);
        peer->status.lacks_us = false;
        if (!peer->status.is_up)
                return;
        peer->status.is_up = false;
        peer->status.since = clock_now();
        peers_tell(peer->p, PEERS_DOWN, peer->member.node, peer->status.reason);
}

static void lose_in(struct peer *peer, const char *reason)
{
        const struct peers_event event = { .type = PEERS_LOST,
                                           .node = peer->member.node,
                                           .reason = reason,
                                           .has_hung_up = peer->in->has_hung_up };

        conn_free(TAKE_PTR(peer->in));
        bulk_close(&peer->bulk_in);
        peer->status.is_heard = false;
        peer->p->callbacks.event(peer->p->callbacks.userdata, &event);
}

void conn_lose(struct conn *conn, const char *reason)
{
        struct peers *p = conn->p;
        struct address from = conn->from;

        if (conn->is_bulk) {
                bulk_lose(conn);
        } else if (conn->is_ours && conn == conn->peer->successor) {
                succession_fail(conn->peer, reason);
        } else if (conn->is_ours && succession_is_near(conn->peer)) {
                succession_complete(conn->peer); /* the other side has done so already */
        } else if (conn->is_ours) {
                peer_lose_out(conn->peer, reason);
        } else if (conn->peer && conn == conn->peer->aside) {
                conn_free(TAKE_PTR(conn->peer->aside));
        } else if (conn->peer) {
                lose_in(conn->peer, reason);
        } else {
                bool was_refused = conn->state == CONN_CLOSING;

                conn_free(conn);
                if (!was_refused)
                        peers_tell_stranger(p, &from, peers_is_known_address(p, &from)
                                                              ? reason
                                                              : "no member has this address");
        }
}

void conn_rebuffed(struct conn *conn, const char *reason)
{
        struct peer *peer = conn->peer;
        bool falls_back = conn->is_ours && conn == peer->out && conn->session &&
                          conn->state != CONN_OPEN;

        conn_lose(conn, reason);
        if (!falls_back || tls_is_required_of_peers(peer->p->config.tls))
                return;
        peer->tries_clear = true;
        loop_timer_start(&peer->retry, 0);
}

static void put_frame(struct buffer *b, const void *bytes, size_t n)
{
        struct peers_frame frame = peers_frame_of(bytes, n);
        uint8_t header[PEERS_FRAME_HEADER];

        peers_frame_put(header, &frame);
        buffer_put(b, header, sizeof(header));
        buffer_put(b, bytes, n);
}

void conn_queue(struct conn *conn, const void *bytes, size_t n)
{
        int r = n > 0 ? bufferevent_write(conn->bev, bytes, n) : 0;

        assert(r == 0); /* fails only without memory */
}

void conn_write(struct conn *conn, const void *bytes, size_t n)
{
        struct buffer frame = { 0 };
        const struct buffer *wire;

        put_frame(&frame, bytes, n);
        wire = conn_tls_send(conn, &frame);
        conn_queue(conn, wire->bytes, wire->n);
        buffer_done(&frame);
}

size_t conn_bytes_queued(const struct conn *conn)
{
        return conn->corked.n + evbuffer_get_length(bufferevent_get_output(conn->bev));
}

/* The rest, and errors, are left to the loop. */
void conn_transmit(struct conn *conn, const struct buffer *b)
{
        ssize_t done = 0;
        size_t sent;

        if (evbuffer_get_length(bufferevent_get_output(conn->bev)) == 0)
                done = send(bufferevent_getfd(conn->bev), b->bytes, b->n,
                            MSG_DONTWAIT | MSG_NOSIGNAL);
        sent = done > 0 ? (size_t)done : 0;
        if (sent < b->n)
                conn_queue(conn, b->bytes + sent, b->n - sent);
}

/* The messages of one turn of the loop cost one system call, and no further turn. */
static void conn_flush(struct conn *conn)
{
        conn_transmit(conn, conn_tls_send(conn, &conn->corked));
        if (conn->corked.n_max > CORKED_KEPT) {
                buffer_done(&conn->corked);
                buffer_done(&conn->p->records.wire);
        }
        buffer_clear(&conn->corked);
}

void conn_send(struct conn *conn, const void *bytes, size_t n)
{
        put_frame(&conn->corked, bytes, n);
        conn_flush(conn);
}

void conn_ended(struct bufferevent *bev, short what, void *userdata)
{
        struct conn *conn = userdata;
        int error = EVUTIL_SOCKET_ERROR();

        (void)bev;
        conn->has_hung_up = what & BEV_EVENT_EOF; /* a reset can come from any machine with the address */
        if (what & BEV_EVENT_EOF)
                conn_rebuffed(conn, PEERS_CLOSED);
        else if (error == ECONNRESET)
                conn_rebuffed(conn, strerror(error));
        else
                conn_lose(conn, strerror(error));
}

void conn_open(struct conn *conn)
{
        conn->state = CONN_OPEN;
        bufferevent_setwatermark(conn->bev, EV_READ, 0, PEERS_FRAME_HEADER + PEERS_FRAME_MAX);
        loop_timer_stop(&conn->deadline);
}

/* Takes the next whole frame. Returns 1, 0 if there is none yet, or -1 if the connection is gone. */
static int next_frame(struct conn *conn, struct evbuffer *input, struct peers_frame *ret)
{
        size_t n_max = conn->state == CONN_OPEN ? PEERS_FRAME_MAX : PEERS_GREETING_MAX;
        uint8_t header[PEERS_FRAME_HEADER];

        if (evbuffer_get_length(input) < sizeof(header))
                return 0;
        if (evbuffer_copyout(input, header, sizeof(header)) != (ssize_t)sizeof(header))
                return 0;
        *ret = peers_frame_parse(header);
        if (ret->n > n_max) {
                conn_lose(conn, "a frame is too large");
                return -1;
        }
        return evbuffer_get_length(input) >= sizeof(header) + ret->n;
}

static void receive(const struct conn *conn, const uint8_t *bytes, size_t n)
{
        const struct peers_callbacks *c = &conn->p->callbacks;
        struct peer *peer = conn->peer;

        if (conn->is_bulk) {
                c->receive_bulk(c->userdata, peer->member.node, bytes, n);
                return;
        }
        if (conn == peer->aside && !(c->is_for_all && c->is_for_all(bytes, n)))
                return;
        peer->status.n_received++;
        c->receive(c->userdata, peer->member.node, bytes, n);
}

/* Hands one frame on. Returns false if there can be no more of them now. */
static bool take_frame(struct conn *conn, struct evbuffer *input, const struct peers_frame *frame)
{
        const uint8_t *bytes = evbuffer_pullup(input, (ssize_t)(PEERS_FRAME_HEADER + frame->n));
        uint8_t greeting[PEERS_GREETING_MAX];

        assert(bytes); /* it is all there, and without memory the engine ends: see system/loop.h */
        bytes += PEERS_FRAME_HEADER;
        if (peers_frame_of(bytes, frame->n).crc != frame->crc) {
                conn_lose(conn, "the checksum of a frame is wrong");
                return false;
        }
        if (conn->state == CONN_OPEN) {
                receive(conn, bytes, frame->n);
                return evbuffer_drain(input, PEERS_FRAME_HEADER + frame->n) == 0;
        }
        /* The connection may end over it; and nobody sends more before he is answered. */
        memcpy(greeting, bytes, frame->n);
        if (evbuffer_drain(input, PEERS_FRAME_HEADER + frame->n) == 0)
                conn_greeted(conn, greeting, frame->n);
        return false;
}

static void on_readable(struct bufferevent *bev, void *userdata)
{
        struct conn *conn = userdata;
        struct evbuffer *input = conn_tls_receive(conn);
        struct peers_frame frame;

        (void)bev;
        if (!input)
                return;
        if (conn->is_ours && conn->state == CONN_OPEN) {
                conn_lose(conn, "received a message on the wrong connection");
                return;
        }
        while (next_frame(conn, input, &frame) > 0)
                if (!take_frame(conn, input, &frame))
                        return;
}

/* The kernel's figure leaves out the packets that it had to repeat. */
static usec_t round_trip_of(const struct conn *conn)
{
        usec_t trip = tcp_round_trip(bufferevent_getfd(conn->bev));

        if (trip > 0)
                trip = usec_longer(trip,
                                   conn->peer ? conn->peer->slow_trip : conn->p->slow_trip_max);
        return usec_shorter(trip, ROUND_TRIP_MAX_USEC);
}

static void follow_round_trip(struct conn *conn, usec_t round_trip)
{
        usec_t more = SILENCE_TRIPS * round_trip / SILENCE_STEP_USEC * SILENCE_STEP_USEC;
        usec_t silence_max = conn->p->config.silence_max + more;

        if (silence_max != conn->silence_max &&
            tcp_set_silence_max(bufferevent_getfd(conn->bev), silence_max) == 0)
                conn->silence_max = silence_max;
}

void peer_follow_round_trip(struct peer *peer)
{
        if (!peer->status.is_up)
                return;
        peer->round_trip = round_trip_of(peer->out);
        follow_round_trip(peer->out, peer->round_trip);
        if (peer->in)
                follow_round_trip(peer->in, peer->round_trip);
}

void peers_follow_trips(struct peers *p, const usec_t slow_trips[static MEMBERS_MAX + 1])
{
        p->slow_trip_max = 0;
        for (node_id id = 1; id <= MEMBERS_MAX; id++) {
                struct peer *peer = peers_find(p, id);

                if (!peer)
                        continue;
                if (peer->status.is_up)
                        packet_loss_sample(&peer->packet_loss, bufferevent_getfd(peer->out->bev));
                peer->slow_trip = slow_trips[id];
                p->slow_trip_max = usec_longer(p->slow_trip_max, peer->slow_trip);
                peer_follow_round_trip(peer);
        }
}

/* A connection that TCP has made is under way, and the rest takes as many round trips as it takes. */
static void on_conn_deadline(void *userdata)
{
        struct conn *conn = userdata;
        usec_t round_trip = round_trip_of(conn);

        if (round_trip == 0 || conn->is_overdue) {
                conn_lose(conn, conn->is_ours ? "it does not answer" : "it sent no greeting");
                return;
        }
        conn->is_overdue = true;
        follow_round_trip(conn, round_trip);
        loop_timer_start(&conn->deadline, GREETING_TRIPS * round_trip);
}

/* A connection over @fd, which it takes. */
static struct conn *conn_new(struct peers *p, int fd, usec_t timeout)
{
        struct conn *conn = must_alloc(1, sizeof(*conn));

        *conn = (struct conn){ .p = p, .silence_max = p->config.silence_max };
        conn->bev = bufferevent_socket_new(p->base, fd, BEV_OPT_CLOSE_ON_FREE);
        loop_timer_init(&conn->deadline, p->base, on_conn_deadline, conn);
        assert(conn->bev); /* fails only without memory */
        bufferevent_setcb(conn->bev, on_readable, NULL, conn_ended, conn);
        bufferevent_setwatermark(conn->bev, EV_READ, 0, PEERS_FRAME_HEADER + PEERS_GREETING_MAX);
        (void)bufferevent_enable(conn->bev, EV_READ | EV_WRITE); /* fails for no socket */
        loop_timer_start(&conn->deadline, timeout);
        return conn;
}

/* Before a network is up, or when it has lost its address, connections cannot begin. */
static void look_at_address(struct peers *p, bool is_missing)
{
        char address[ADDRESS_SIZE];

        if (is_missing == p->is_address_missing)
                return;
        p->is_address_missing = is_missing;
        address_print(&p->own, address, sizeof(address));
        peers_tell(p, is_missing ? PEERS_ADDRESS_MISSING : PEERS_ADDRESS_BACK, NODE_NOBODY,
                   address);
}

/*
 * From where the others expect us; before they have heard that we moved, from where we live. Returns the
 * socket, or an error.
 */
static int connect_from_home(struct peers *p, const struct endpoint *to, struct address *ret_own)
{
        int fd = tcp_connect(&p->own, to, p->config.silence_max);

        *ret_own = p->own;
        if (fd != -EADDRNOTAVAIL || !p->config.home.port || address_equal(&p->own, &p->config.home.address))
                return fd;
        *ret_own = p->config.home.address;
        if (!loop_timer_is_pending(&p->settle))
                loop_timer_start(&p->settle, SETTLE_USEC);
        return tcp_connect(ret_own, to, p->config.silence_max);
}

/* Where the list has it, and in turn where it was, or has come from. */
static const struct endpoint *place_of(struct peer *peer)
{
        const struct endpoint *other = &peer->elsewhere;

        if (other->port && (!peer->in || address_equal(&peer->in->from, &other->address)) &&
            peer->n_tries++ % 2)
                return other;
        return &peer->member.endpoint;
}

/* Returns the socket, or an error and why. */
static int open_socket(struct peers *p, const struct endpoint *to, struct address *ret_own,
                       char reason[static PEERS_REASON_SIZE])
{
        int fd = connect_from_home(p, to, ret_own);
        char address[ADDRESS_SIZE];

        look_at_address(p, fd == -EADDRNOTAVAIL);
        address_print(&p->own, address, sizeof(address));
        if (fd == -EADDRNOTAVAIL)
                (void)snprintf(reason, PEERS_REASON_SIZE, "this machine does not have the address %s", address);
        else if (fd < 0)
                (void)snprintf(reason, PEERS_REASON_SIZE, "%s", strerror(-fd));
        return fd;
}

/* A quick retry is best for a near member. One that stays silent may have moved far away. */
static usec_t connect_timeout(const struct peer *peer, bool has_tls)
{
        usec_t timeout = peer->p->config.connect_timeout * (has_tls ? 2 : 1);

        if (peer->round_trip == 0 || peer->backoff == BACKOFF_MAX_USEC)
                return usec_longer(timeout, ROUND_TRIP_MAX_USEC);
        return timeout + 2 * peer->round_trip;
}

struct conn *peer_connect(struct peer *peer, const struct endpoint *to, bool is_bulk,
                          char reason[static PEERS_REASON_SIZE])
{
        struct peers *p = peer->p;
        bool has_tls = tls_is_ready(p->config.tls) && !peer->tries_clear;
        struct address own;
        struct conn *conn;
        int fd;

        peer->tries_clear = false;
        if (!has_tls && tls_is_required_of_peers(p->config.tls)) {
                (void)snprintf(reason, PEERS_REASON_SIZE, "this member has no certificate");
                return NULL;
        }
        fd = open_socket(p, to, &own, reason);
        if (fd < 0)
                return NULL;
        conn = conn_new(p, fd, connect_timeout(peer, has_tls));
        conn->state = CONN_GREETING;
        conn->is_ours = true;
        conn->is_bulk = is_bulk;
        conn->peer = peer;
        conn->own = own;
        conn->to = *to;
        conn->generation = tls_generation(p->config.tls);
        if (has_tls)
                conn_tls_connect(conn);
        else
                conn_greet(conn, peer->member.node, NULL);
        return conn;
}

static void start_connecting(struct peer *peer)
{
        const struct endpoint to = peer->tries_clear ? peer->tried : *place_of(peer);
        char reason[PEERS_REASON_SIZE];

        peer->tried = to;
        peer->tried_at = clock_now();
        peer->out = peer_connect(peer, &to, false, reason);
        if (!peer->out)
                peer_lose_out(peer, reason);
}

static void on_retry(void *userdata)
{
        struct peer *peer = userdata;

        if (!peer->out)
                start_connecting(peer);
}

/* Room for one more that has not introduced itself: the oldest has had its chance. */
static void drop_oldest_pending(struct peers *p, bool is_stranger)
{
        struct conn *oldest = NULL;

        for (struct conn *conn = p->pending; conn; conn = conn->next)
                if (!is_stranger || !peers_is_known_address(p, &conn->from))
                        oldest = conn;
        if (oldest)
                conn_lose(oldest, "too many connections without a greeting");
}

static unsigned count_strangers(const struct peers *p)
{
        unsigned n = 0;

        for (const struct conn *conn = p->pending; conn; conn = conn->next)
                n += !peers_is_known_address(p, &conn->from);
        return n;
}

/* Members come from other addresses, too, when they have moved: their greeting tells. */
static void welcome(struct peers *p, int fd, const struct address *from)
{
        bool is_stranger = !peers_is_known_address(p, from);
        struct conn *conn;

        if (is_stranger && count_strangers(p) == STRANGERS_MAX)
                drop_oldest_pending(p, true);
        if (p->n_pending == PEERS_PENDING_MAX)
                drop_oldest_pending(p, false);
        conn = conn_new(p, fd, GREETING_USEC);
        conn->from = *from;
        conn->next = p->pending;
        p->pending = conn;
        p->n_pending++;
}

static void set_deaf(struct peers *p, bool is_deaf)
{
        for (unsigned i = 0; i < PLACES; i++)
                if (p->places[i].port)
                        port_set_deaf(p->places[i].port, is_deaf);
}

static void on_acceptable(evutil_socket_t fd, short what, void *userdata)
{
        struct peers *p = userdata;
        struct address from;

        (void)what;
        for (unsigned i = 0; i < ACCEPTS_MAX; i++) {
                int conn_fd = tcp_accept(fd, p->config.silence_max, &from);

                if (conn_fd == -EAGAIN)
                        return;
                if (conn_fd >= 0) {
                        welcome(p, conn_fd, &from);
                } else if (conn_fd == -EMFILE || conn_fd == -ENFILE || conn_fd == -ENOMEM ||
                           conn_fd == -ENOBUFS) {
                        /* The connection would wake us again and again: rest a little. */
                        set_deaf(p, true);
                        loop_timer_start(&p->accept_again, ACCEPT_PAUSE_USEC);
                        return;
                }
        }
}

static void on_accept_again(void *userdata)
{
        struct peers *p = userdata;

        set_deaf(p, false);
}

static int check_members(const struct peers_config *c, const struct peers_member **ret_self)
{
        *ret_self = NULL;
        if (c->n_members > MEMBERS_MAX || c->cluster_id == 0)
                return -EINVAL;
        for (unsigned i = 0; i < c->n_members; i++) {
                if (c->members[i].node == NODE_NOBODY)
                        return -EINVAL;
                for (unsigned k = 0; k < i; k++)
                        if (c->members[k].node == c->members[i].node)
                                return -EINVAL;
                if (c->members[i].node == c->self)
                        *ret_self = &c->members[i];
        }
        return *ret_self ? 0 : -EINVAL;
}

static void add_peer(struct peers *p, const struct peers_member *member)
{
        struct peer *peer = p->peers;

        while (peer->member.node != NODE_NOBODY)
                peer++; /* there are no more members than places */
        *peer = (struct peer){ .p = p,
                               .member = *member,
                               .incarnation = member->incarnation,
                               .backoff = BACKOFF_MIN_USEC };
        peer->status.since = clock_now();
        loop_timer_init(&peer->retry, p->base, on_retry, peer);
        loop_timer_start(&peer->retry, 0);
}

static void drop_peer(struct peer *peer)
{
        if (peer->out)
                conn_free(peer->out);
        if (peer->successor)
                conn_free(peer->successor);
        if (peer->in)
                conn_free(peer->in);
        if (peer->aside)
                conn_free(peer->aside);
        bulk_close(&peer->bulk_out);
        bulk_close(&peer->bulk_in);
        loop_timer_done(&peer->retry);
        *peer = (struct peer){ 0 };
}

/* Whether a member can go on with the connections that it has. */
static bool is_still(const struct peer *peer, const struct peers_member *member)
{
        return peer->member.node == member->node && strcmp(peer->member.name, member->name) == 0 &&
               (member->incarnation == 0 || peer->incarnation == 0 ||
                member->incarnation == peer->incarnation);
}

/* What it has said from its new place is said anew: only now it counts. */
static void follow_place(struct peer *peer, const struct endpoint *at)
{
        if (endpoint_equal(&peer->member.endpoint, at))
                return;
        peer->elsewhere = peer->member.endpoint;
        peer->member.endpoint = *at;
        if (peer->aside && address_equal(&peer->aside->from, &at->address))
                conn_free(TAKE_PTR(peer->aside));
        if (!peer->out) {
                peer->backoff = BACKOFF_MIN_USEC;
                peer->n_tries = 0;
                loop_timer_start(&peer->retry, 0);
        }
}

static const struct peers_member *find_member(const struct peers_member *members, unsigned n,
                                              node_id node)
{
        for (unsigned i = 0; i < n; i++)
                if (members[i].node == node)
                        return &members[i];
        return NULL;
}

static struct port *accept_at(struct peers *p, const struct endpoint *at)
{
        const struct port_config config = { .at = *at,
                                            .user = "the other members (raft_port)",
                                            .open = tcp_listen,
                                            .readable = on_acceptable,
                                            .userdata = p };

        return port_new(p->base, &config);
}

static void listen_at(struct peers *p, unsigned place, const struct endpoint *at)
{
        struct place *own = &p->places[place];

        if (at->port == 0 || endpoint_equal(&own->at, at))
                return;
        port_free(TAKE_PTR(own->port));
        own->at = *at;
        for (unsigned i = 0; i < place; i++)
                if (endpoint_equal(&p->places[i].at, at))
                        return;
        own->port = accept_at(p, at);
}

/* As soon as we have the address at which the others expect us. */
static void on_settle(void *userdata)
{
        struct peers *p = userdata;

        if (!binding_is_local(&p->own)) {
                loop_timer_start(&p->settle, SETTLE_USEC);
                return;
        }
        for (unsigned i = 0; i < MEMBERS_MAX; i++) {
                struct peer *peer = &p->peers[i];

                if (peer->out && !address_equal(&peer->out->own, &p->own))
                        peer_lose_out(peer, "the address of this member has changed");
        }
}

static void follow_own_place(struct peers *p, const struct endpoint *at)
{
        listen_at(p, PLACE_LIST, at);
        if (address_equal(&p->own, &at->address))
                return;
        p->own = at->address;
        loop_timer_start(&p->settle, SETTLE_USEC);
}

void peers_set_members(struct peers *p, const struct peers_member *members, unsigned n)
{
        const struct peers_member *self = find_member(members, n, p->config.self);

        if (self)
                follow_own_place(p, &self->endpoint);
        for (unsigned i = 0; i < MEMBERS_MAX; i++) {
                struct peer *peer = &p->peers[i];
                const struct peers_member *member = find_member(members, n, peer->member.node);

                if (peer->member.node != NODE_NOBODY && (!member || !is_still(peer, member)))
                        drop_peer(peer);
        }
        for (unsigned i = 0; i < n; i++) {
                struct peer *peer = peers_find(p, members[i].node);

                if (peer && members[i].incarnation != 0)
                        peer->incarnation = members[i].incarnation;
                if (peer)
                        follow_place(peer, &members[i].endpoint);
                else if (members[i].node != p->config.self)
                        add_peer(p, &members[i]);
        }
}

int peers_new(struct event_base *base, const struct peers_config *config,
              const struct peers_callbacks *callbacks, struct peers **ret)
{
        const struct peers_member *self;
        struct peers *p;
        int r;

        r = check_members(config, &self);
        if (r < 0)
                return r;
        p = must_alloc(1, sizeof(*p));
        *p = (struct peers){ .base = base,
                             .config = *config,
                             .callbacks = *callbacks,
                             .random = { config->seed },
                             .own = self->endpoint.address };
        if (!p->config.connect_timeout)
                p->config.connect_timeout = CONNECT_TIMEOUT_USEC;
        if (!p->config.silence_max)
                p->config.silence_max = SILENCE_MAX_USEC;
        loop_timer_init(&p->accept_again, p->base, on_accept_again, p);
        loop_timer_init(&p->settle, p->base, on_settle, p);
        listen_at(p, PLACE_START, &self->endpoint);
        listen_at(p, PLACE_HOME, &config->home);
        listen_at(p, PLACE_LIST, &self->endpoint);
        for (unsigned i = 0; i < config->n_members; i++)
                if (config->members[i].node != config->self)
                        add_peer(p, &config->members[i]);
        *ret = p;
        return 0;
}

void peers_free(struct peers *p)
{
        if (!p)
                return;
        for (unsigned i = 0; i < MEMBERS_MAX; i++)
                if (p->peers[i].member.node != NODE_NOBODY)
                        drop_peer(&p->peers[i]);
        while (p->pending)
                conn_free(p->pending);
        for (unsigned i = 0; i < PLACES; i++)
                port_free(p->places[i].port);
        loop_timer_done(&p->settle);
        loop_timer_done(&p->accept_again);
        buffer_done(&p->scratch);
        tls_output_done(&p->records);
        free(p);
}

int peers_send(struct peers *p, node_id to, const void *bytes, size_t n)
{
        struct peer *peer = peers_find(p, to);
        int r = 0;

        if (!peer)
                return -ENOENT;
        if (n > PEERS_FRAME_MAX)
                return -EMSGSIZE;
        if (!peer->status.is_up)
                r = -ENOTCONN;
        else if (conn_bytes_queued(peer->out) + n > PEERS_QUEUE_MAX)
                r = -ENOBUFS;
        if (r < 0) {
                peer->status.n_dropped++;
                return r;
        }
        put_frame(&peer->out->corked, bytes, n);
        peer->status.n_sent++;
        return 0;
}

void peers_flush(struct peers *p)
{
        for (unsigned i = 0; i < MEMBERS_MAX; i++) {
                struct conn *out = p->peers[i].out;

                if (out && out->corked.n > 0 && out->state == CONN_OPEN &&
                    !succession_is_near(&p->peers[i]))
                        conn_flush(out);
        }
}

bool peers_status(const struct peers *p, node_id node, struct peers_status *ret)
{
        const struct peer *peer = peers_find(p, node);

        if (!peer)
                return false;
        *ret = peer->status;
        ret->incarnation = peer->incarnation;
        ret->loss_percent = packet_loss_percent(&peer->packet_loss);
        if (peer->out)
                ret->bytes_queued = conn_bytes_queued(peer->out);
        return true;
}
