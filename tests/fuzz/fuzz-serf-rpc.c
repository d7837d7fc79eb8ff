/*
 * Any bytes as what a client of serf's RPC sends, to the real commands and a real gossip core. This
 * file stands in for the port and the gossiper, so that no "join" reaches a network. For libFuzzer.
 */
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#include "daemon/base/port.h"
#include "daemon/base/tcp.h"
#include "daemon/gossip/rpc-internal.h"
#include "election/base/memory.h"
#include "tests/fuzz/fuzz.h"

enum { PIECE = 61 }; /* bytes that arrive at a time, so that requests are split */

/* The port. Its only connection is one end of a socket pair. */

struct port {
        struct port_config config;
};

struct port *port_new(struct event_base *base, const struct port_config *config)
{
        (void)base;
        return must_copy(&(struct port){ *config }, sizeof(struct port));
}

void port_free(struct port *p)
{
        free(p);
}

int tcp_listen(const struct endpoint *at)
{
        (void)at;
        abort();
}

int tcp_accept(int listen_fd, usec_t silence_max, struct address *ret_from)
{
        (void)silence_max;
        *ret_from = (struct address){ .family = AF_INET };
        return listen_fd;
}

/* The gossiper. What its core would send is dropped. */

struct gossiper {
        struct gossip *core;
        struct instant now;
        uint64_t n_requests;
        struct listener {
                uint64_t request; /* 0: it hears all that is no answer */
                gossip_listener *hear; /* NULL: the place is free */
                void *userdata;
        } listeners[TASKS_MAX];
};

static void add_listener(struct gossiper *g, struct listener l)
{
        size_t i = 0;

        while (g->listeners[i].hear)
                require(++i < TASKS_MAX);
        g->listeners[i] = l;
}

static void tell_listeners(struct gossiper *g, const struct gossip_effect *e)
{
        bool is_answer = e->type == GOSSIP_ANSWERED || e->type == GOSSIP_ACKED ||
                         e->type == GOSSIP_RESPONDED;
        bool is_news = e->type == GOSSIP_CHANGED || e->type == GOSSIP_HEARD_EVENT ||
                       e->type == GOSSIP_HEARD_QUERY;

        for (struct listener *l = g->listeners; l < g->listeners + TASKS_MAX; l++) {
                if (!l->hear ||
                    !(l->request == 0 ? is_news : is_answer && l->request == e->request))
                        continue;
                l->hear(l->userdata, e);
                if (e->type == GOSSIP_ANSWERED)
                        l->hear = NULL;
        }
}

void gossiper_tell(struct gossiper *g, struct gossip_event *event)
{
        struct gossip_effects effects;

        event->now = g->now;
        gossip_step(g->core, event, &effects);
        for (size_t i = 0; i < effects.n; i++)
                tell_listeners(g, &effects.list[i]);
}

uint64_t gossiper_order(struct gossiper *g, struct gossip_event *order, gossip_listener *answered,
                        void *userdata)
{
        order->request = ++g->n_requests;
        add_listener(g, (struct listener){ order->request, answered, userdata });
        gossiper_tell(g, order);
        return order->request;
}

uint64_t gossiper_join(struct gossiper *g, const struct gossip_contacts *by,
                       gossip_listener *answered, void *userdata)
{
        (void)by;
        return gossiper_order(g, &(struct gossip_event){ .type = GOSSIP_JOIN }, answered, userdata);
}

uint64_t gossiper_order_keys(struct gossiper *g, enum gossip_key_order order, const char *key,
                             gossip_listener *answered, void *userdata, const char **ret_problem)
{
        (void)g, (void)order, (void)key, (void)answered, (void)userdata;
        *ret_problem = "there are no keys";
        return 0;
}

void gossiper_forget(struct gossiper *g, uint64_t number)
{
        for (size_t i = 0; i < TASKS_MAX; i++)
                if (g->listeners[i].request == number)
                        g->listeners[i].hear = NULL;
        gossiper_tell(g, &(struct gossip_event){ .type = GOSSIP_FORGET, .request = number });
}

void gossiper_listen(struct gossiper *g, gossip_listener *listener, void *userdata)
{
        add_listener(g, (struct listener){ 0, listener, userdata });
}

void gossiper_unlisten(struct gossiper *g, void *userdata)
{
        for (size_t i = 0; i < TASKS_MAX; i++)
                if (g->listeners[i].userdata == userdata)
                        g->listeners[i].hear = NULL;
}

const struct gossip *gossiper_core(const struct gossiper *g)
{
        return g->core;
}

const char *gossiper_name(const struct gossiper *g)
{
        (void)g;
        return "n1";
}

bool gossiper_is_sealed(const struct gossiper *g)
{
        (void)g;
        return false;
}

struct gossip_member gossiper_changed(const struct gossiper *g, const struct gossip_effect *e)
{
        struct gossip_member m = { .name = e->name, .endpoint = e->peer };

        (void)gossip_member_by_name(g->core, e->name, &m); /* or it is forgotten */
        return m;
}

/* The client. */

static enum gossip_rpc_verdict allow(void *userdata, const struct gossip_rpc_attempt *attempt)
{
        (void)userdata, (void)attempt;
        return GOSSIP_RPC_ALLOWED;
}

static void talk(struct gossip_rpc *rpc, const uint8_t *bytes, size_t n)
{
        int fds[2];

        require(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, fds) == 0);
        rpc->port->config.readable(fds[0], EV_READ, rpc);
        for (size_t at = 0; at < n && rpc->clients; at += PIECE) {
                require(send(fds[1], bytes + at, n - at < PIECE ? n - at : PIECE, MSG_NOSIGNAL) >
                        0);
                require(event_base_loop(rpc->base, EVLOOP_NONBLOCK) >= 0);
                rpc->gossiper->now = instant_after(rpc->gossiper->now, 100 * USEC_PER_MSEC);
                gossiper_tell(rpc->gossiper, &(struct gossip_event){ .type = GOSSIP_TIMEOUT });
        }
        require(close(fds[1]) == 0);
}

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t n)
{
        const struct gossip_config config = {
                .name = "n1",
                .advertise = { { .family = AF_INET, .v4 = { htonl(INADDR_LOOPBACK) } },
                               GOSSIP_PORT },
                .times = *gossip_times(GOSSIP_LAN),
                .seed = 1,
        };
        struct gossiper g = { .now = { USEC_PER_SEC } };
        struct event_base *base = event_base_new();
        struct gossip_rpc *rpc;

        g.core = gossip_new(&config, g.now);
        rpc = gossip_rpc_new(base, &config.advertise, "", &g, allow, NULL);
        talk(rpc, bytes, n);
        gossip_rpc_free(rpc);
        for (size_t i = 0; i < TASKS_MAX; i++)
                require(!g.listeners[i].hear); /* it would point to a task that is gone */
        gossip_free(g.core);
        event_base_free(base);
        return 0;
}
