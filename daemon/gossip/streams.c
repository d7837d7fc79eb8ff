/*
 * Connections are libevent's: what they have said is looked at each time that more has come. What ends
 * one is told to the core from the loop, never within its own call.
 */
#include "daemon/gossip/internal.h"

#include <errno.h>
#include <event2/buffer.h>
#include <event2/bufferevent.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>
#include <utlist.h>

#include "daemon/base/journal.h"
#include "daemon/base/port.h"
#include "daemon/base/tcp.h"
#include "election/base/memory.h"
#include "system/loop.h"

#define STREAM_THEIRS                                                                              \
        (UINT64_C(1)                                                                               \
         << 63) /* ids of connections that others make; the core counts its own from 1 */

struct stream {
        struct gossip_streams *streams;
        struct bufferevent *connection; /* NULL: it could not be made */
        struct loop_timer timer;
        bool is_ours;
        bool is_ending; /* it has said all, and ends when that has left */
        uint64_t id; /* the core's for one of ours, ours for one of others */
        struct endpoint peer;
        struct envelope_stream read;
        size_t n_waiting; /* bytes of a message that is not whole yet */
        struct stream *prev, *next;
};

struct gossip_streams {
        struct event_base *base;
        struct gossip_streams_config config;
        const struct gossip_streams_events *events;
        void *userdata;
        struct port *port;
        struct stream *list;
        unsigned n_theirs;
        size_t n_waiting; /* in all of them */
        uint64_t n_ids;
};

static void stream_free(struct stream *s)
{
        struct gossip_streams *all = s->streams;

        DL_DELETE(all->list, s);
        all->n_theirs -= !s->is_ours;
        all->n_waiting -= s->n_waiting;
        if (s->connection)
                bufferevent_free(s->connection);
        loop_timer_done(&s->timer);
        free(s);
}

/* It has ended, with an errno if that was a failure. The core hears how one of ours did. */
static void finish(struct stream *s, struct raw text, int error, const char *problem)
{
        struct gossip_streams *all = s->streams;
        struct endpoint peer = s->peer;
        uint64_t id = s->id;
        bool is_ours = s->is_ours;

        stream_free(s);
        if (!is_ours)
                return;
        all->events->replied(all->userdata, id, text, problem);
        if (error == ECONNREFUSED)
                all->events->refused(all->userdata, &peer);
}

static void on_timer(void *userdata)
{
        struct stream *s = userdata;

        finish(s, (struct raw){ 0 }, ETIMEDOUT,
               s->connection ? "no answer in time" : "cannot connect");
}

/* What is still to be sent goes first. */
static void end_when_sent(struct stream *s)
{
        s->is_ending = true;
        (void)bufferevent_disable(s->connection, EV_READ); /* fails only for what is not on */
        if (evbuffer_get_length(bufferevent_get_output(s->connection)) == 0)
                stream_free(s);
}

static void say(struct stream *s, struct raw text)
{
        struct buffer b = { 0 };

        if (envelope_put_stream(s->streams->config.envelope, text, s->is_ours, &b) < 0 ||
            bufferevent_write(s->connection, b.bytes, b.n) < 0)
                (void)log_warning(0, "cannot write a gossip message");
        buffer_done(&b);
}

static void refuse(struct stream *s, const char *why)
{
        struct buffer b = { 0 };

        gossip_put_error(&b, why);
        say(s, (struct raw){ b.bytes, b.n });
        buffer_done(&b);
        end_when_sent(s);
}

static void heard(struct stream *s, struct raw text)
{
        struct gossip_streams *all = s->streams;

        if (s->is_ours) {
                finish(s, text, 0, NULL);
                return;
        }
        (void)bufferevent_disable(s->connection, EV_READ); /* one question is all */
        loop_timer_start(&s->timer, all->config.timeout);
        all->events->requested(all->userdata, s->id, &s->peer, text);
}

static void on_read(struct bufferevent *connection, void *userdata)
{
        struct evbuffer *input = bufferevent_get_input(connection);
        size_t n = evbuffer_get_length(input);
        struct stream *s = userdata;
        struct buffer text = { 0 };
        const char *refusal;
        int r;

        if (s->is_ending || n == 0)
                return;
        s->streams->n_waiting += n - s->n_waiting;
        s->n_waiting = n;
        if (s->streams->n_waiting > GOSSIP_STREAMS_BYTES_MAX) {
                finish(s, (struct raw){ 0 }, ENOBUFS, "too much data at a time");
                return;
        }
        r = envelope_open_stream(s->streams->config.envelope, &s->read,
                                 (struct raw){ evbuffer_pullup(input, -1), n }, !s->is_ours, &text,
                                 &refusal);
        if (r < 0)
                s->streams->events->foreign(s->streams->userdata, &s->peer);
        if (r == 1) {
                heard(s, (struct raw){ text.bytes, text.n });
        } else if (r < 0 && refusal && !s->is_ours) {
                refuse(s, refusal);
        } else if (r < 0) {
                finish(s, (struct raw){ 0 }, EBADMSG,
                       refusal ? refusal : "malformed answer");
        }
        buffer_done(&text);
}

static void on_written(struct bufferevent *connection, void *userdata)
{
        struct stream *s = userdata;

        (void)connection;
        if (s->is_ending)
                stream_free(s);
}

static void on_end(struct bufferevent *connection, short what, void *userdata)
{
        int error = what & BEV_EVENT_EOF ? ECONNRESET : EVUTIL_SOCKET_ERROR();

        (void)connection;
        finish(userdata, (struct raw){ 0 }, error, strerror(error));
}

static struct stream *stream_new(struct gossip_streams *all, int fd, const struct endpoint *peer)
{
        struct stream *s = calloc(1, sizeof(*s));

        if (!s)
                return NULL;
        *s = (struct stream){ .streams = all, .peer = *peer };
        loop_timer_init(&s->timer, all->base, on_timer, s);
        if (fd >= 0)
                s->connection = bufferevent_socket_new(all->base, fd, BEV_OPT_CLOSE_ON_FREE);
        if (fd >= 0 && !s->connection) {
                loop_timer_done(&s->timer);
                free(s);
                return NULL;
        }
        if (s->connection) {
                bufferevent_setcb(s->connection, on_read, on_written, on_end, s);
                (void)bufferevent_enable(s->connection, EV_READ | EV_WRITE); /* a new one can be */
        }
        DL_APPEND(all->list, s);
        return s;
}

void gossip_streams_ask(struct gossip_streams *all, uint64_t id, const struct endpoint *peer,
                        struct raw text)
{
        int fd = tcp_connect(&all->config.at.address, peer, all->config.timeout);
        struct stream *s = stream_new(all, fd, peer);

        if (!s) {
                if (fd >= 0)
                        (void)close(fd); /* never used */
                return; /* without memory the core waits in vain, and asks somebody else */
        }
        s->is_ours = true;
        s->id = id;
        loop_timer_start(&s->timer, s->connection ? all->config.timeout : 0);
        if (s->connection)
                say(s, text);
}

void gossip_streams_reply(struct gossip_streams *all, uint64_t id, struct raw text)
{
        struct stream *s = NULL;

        DL_SEARCH_SCALAR(all->list, s, id, id);
        if (!s || s->is_ours || s->is_ending)
                return;
        if (text.n > 0)
                say(s, text);
        end_when_sent(s);
}

static void on_acceptable(evutil_socket_t fd, short what, void *userdata)
{
        struct gossip_streams *all = userdata;
        struct endpoint peer = { 0 };
        struct stream *s;
        int connection = tcp_accept((int)fd, all->config.timeout, &peer.address);

        (void)what;
        if (connection < 0)
                return;
        s = all->n_theirs < GOSSIP_STREAMS_MAX ? stream_new(all, connection, &peer) : NULL;
        if (!s) {
                (void)close(connection); /* whoever came tries another one */
                return;
        }
        s->id = STREAM_THEIRS | ++all->n_ids;
        all->n_theirs++;
        loop_timer_start(&s->timer, all->config.timeout);
}

struct gossip_streams *gossip_streams_new(struct event_base *base,
                                          const struct gossip_streams_config *config,
                                          const struct gossip_streams_events *events,
                                          void *userdata)
{
        struct gossip_streams *all = must_alloc(1, sizeof(*all));

        *all = (struct gossip_streams){
                .base = base, .config = *config, .events = events, .userdata = userdata
        };
        all->port = port_new(base, &(struct port_config){ .at = config->at,
                                                          .user = "gossip (gossip_port, TCP)",
                                                          .open = tcp_listen,
                                                          .readable = on_acceptable,
                                                          .userdata = all });
        return all;
}

void gossip_streams_free(struct gossip_streams *all)
{
        if (!all)
                return;
        while (all->list)
                stream_free(all->list);
        port_free(all->port);
        free(all);
}
