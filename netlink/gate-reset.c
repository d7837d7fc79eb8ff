/* Resetting the connections behind a gate, by sock_diag(7), as "ss -K" does. */
#include <errno.h>
#include <linux/inet_diag.h>
#include <linux/sock_diag.h>
#include <netinet/tcp.h>
#include <stdlib.h>
#include <string.h>

#include "election/base/memory.h"
#include "election/base/try.h"
#include "netlink/filter.h"

/* Those in which a socket can have data that the client has not acknowledged. */
#define STATES_SENDING                                                                             \
        (1U << TCP_ESTABLISHED | 1U << TCP_CLOSE_WAIT | 1U << TCP_FIN_WAIT1 | 1U << TCP_CLOSING |  \
         1U << TCP_LAST_ACK)

struct gate_client {
        struct inet_diag_sockid id;
        uint8_t family;
};

struct search {
        const struct netlink_gate *gate;
        unsigned scope;
        struct gate_clients *found;
};

static struct inet_diag_req_v2 *init_request(struct netlink_message *m, uint16_t type,
                                             uint8_t family)
{
        struct inet_diag_req_v2 *request;

        netlink_message_init(m, type, type == SOCK_DIAG_BY_FAMILY ? NLM_F_DUMP : 0);
        request = netlink_message_put_body(m, sizeof(*request));
        request->sdiag_family = family;
        request->sdiag_protocol = IPPROTO_TCP;
        return request;
}

/* A listener for both families has IPv6 sockets for its IPv4 clients too. */
static struct address address_of(uint8_t family, const uint32_t words[static 4])
{
        struct address a = { .family = family };

        memcpy(&a.v6, words, sizeof(a.v6));
        if (family == AF_INET6 && IN6_IS_ADDR_V4MAPPED(&a.v6))
                return (struct address){ .family = AF_INET, .v4 = { words[3] } };
        return a;
}

static bool has_port(const struct netlink_gate *g, uint16_t port)
{
        for (size_t i = 0; i < g->n_ports; i++)
                if (g->ports[i] == port)
                        return true;
        return false;
}

static bool is_in_scope(const struct search *s, const struct inet_diag_msg *found)
{
        const struct netlink_gate *g = s->gate;
        struct address local = address_of(found->idiag_family, found->id.idiag_src);
        struct address peer = address_of(found->idiag_family, found->id.idiag_dst);
        bool is_guarded = has_port(g, ntohs(found->id.idiag_sport));

        if (gate_addresses_have(&g->vips, &local))
                return is_guarded || (s->scope & GATE_SCOPE_VIPS);
        return is_guarded && (s->scope & GATE_SCOPE_PORTS) &&
               !gate_addresses_have(&g->peers, &peer) &&
               (g->local.n == 0 || gate_addresses_have(&g->local, &local));
}

static int take_connection(const struct nlmsghdr *header, void *userdata)
{
        const struct inet_diag_msg *found = mnl_nlmsg_get_payload(header);
        const struct search *s = userdata;
        struct gate_clients *c = s->found;
        struct address local;

        if (mnl_nlmsg_get_payload_len(header) < sizeof(*found))
                return -EBADMSG;
        if (!is_in_scope(s, found))
                return 0;
        MUST_GROW(c->list, c->n, c->n_max);
        c->list[c->n++] = (struct gate_client){ found->id, found->idiag_family };
        local = address_of(found->idiag_family, found->id.idiag_src);
        if (gate_addresses_have(&s->gate->vips, &local))
                (void)gate_addresses_add(&c->vips, &local); /* as long as the gate's list */
        return 0;
}

/* A socket that has gone meanwhile is no error. */
static int destroy(struct netlink_filter *f, uint8_t family, const struct inet_diag_sockid *id)
{
        struct netlink_message m;
        int r;

        init_request(&m, SOCK_DESTROY, family)->id = *id;
        r = netlink_request(f->sockets, &m, NULL, NULL);
        return r == -ENOENT || r == -ESTALE ? 0 : r;
}

/* For a connection that it does not have, the kernel names a listener, which must not be destroyed. */
static int take_established(const struct nlmsghdr *header, void *userdata)
{
        const struct inet_diag_msg *found = mnl_nlmsg_get_payload(header);

        if (mnl_nlmsg_get_payload_len(header) < sizeof(*found))
                return -EBADMSG;
        if (!(STATES_SENDING & 1U << found->idiag_state))
                return -ENOENT;
        *(struct inet_diag_sockid *)userdata = found->id;
        return 0;
}

int netlink_reset_connection(struct netlink_filter *f, const struct endpoint *local,
                             const struct endpoint *remote)
{
        uint8_t family = (uint8_t)local->address.family;
        struct inet_diag_sockid id = { .idiag_sport = htons(local->port),
                                       .idiag_dport = htons(remote->port),
                                       .idiag_cookie = { INET_DIAG_NOCOOKIE, INET_DIAG_NOCOOKIE } };
        struct netlink_message m;
        int r;

        memcpy(id.idiag_src, &local->address.v6, address_size(&local->address));
        memcpy(id.idiag_dst, &remote->address.v6, address_size(&remote->address));
        init_request(&m, SOCK_DIAG_BY_FAMILY, family)->id = id;
        netlink_message_header(&m)->nlmsg_flags = NLM_F_REQUEST; /* no dump */
        r = netlink_request(f->sockets, &m, take_established, &id);
        if (r < 0)
                return r == -ENOENT ? 0 : r;
        return destroy(f, family, &id);
}

/* Port 0 stands for every port. */
static int find_at_port(struct netlink_filter *f, struct search *s, uint16_t port)
{
        static const uint8_t families[] = { AF_INET, AF_INET6 };
        int r = 0;

        for (size_t i = 0; r == 0 && i < sizeof(families); i++) {
                struct netlink_message m;
                struct inet_diag_req_v2 *request = init_request(&m, SOCK_DIAG_BY_FAMILY,
                                                                families[i]);

                request->idiag_states = STATES_SENDING;
                request->id.idiag_sport = htons(port);
                r = netlink_request(f->sockets, &m, take_connection, s);
        }
        return r;
}

int netlink_gate_find_clients(struct netlink_filter *f, const struct netlink_gate *g,
                              unsigned scope, struct gate_clients *c)
{
        struct search s = { .gate = g, .scope = scope, .found = c };
        int r = 0;

        if (g->vips.n == 0)
                s.scope &= GATE_SCOPE_PORTS;
        if (s.scope & GATE_SCOPE_VIPS)
                return find_at_port(f, &s, 0);
        for (size_t i = 0; r == 0 && s.scope != 0 && i < g->n_ports; i++)
                r = find_at_port(f, &s, g->ports[i]);
        return r;
}

int netlink_reset_clients(struct netlink_filter *f, struct gate_clients *c, size_t n_max)
{
        for (size_t i = 0; i < n_max && c->n > 0; i++, c->n--)
                TRY(destroy(f, c->list[c->n - 1].family, &c->list[c->n - 1].id));
        return 0;
}

void gate_clients_done(struct gate_clients *c)
{
        free(c->list);
        *c = (struct gate_clients){ 0 };
}

int netlink_gate_reset_clients(struct netlink_filter *f, const struct netlink_gate *g)
{
        struct gate_clients c = { 0 };
        int r = netlink_gate_find_clients(f, g, GATE_SCOPE_PORTS, &c);

        if (r == 0)
                r = netlink_reset_clients(f, &c, SIZE_MAX);
        gate_clients_done(&c);
        return r;
}

/* It lists the sockets that are in no state, and destroys one on port 0. There are none of either. */
int netlink_filter_probe_reset(struct netlink_filter *f)
{
        struct netlink_message m;

        (void)init_request(&m, SOCK_DIAG_BY_FAMILY, AF_INET);
        TRY(netlink_request(f->sockets, &m, NULL, NULL));
        return destroy(f, AF_INET, &(struct inet_diag_sockid){ 0 });
}
