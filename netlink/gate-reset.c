/* Resetting the connections behind a gate, by sock_diag(7), as "ss -K" does. */
#include <errno.h>
#include <linux/inet_diag.h>
#include <linux/sock_diag.h>
#include <netinet/tcp.h>
#include <stdlib.h>
#include <string.h>

#include "election/base/memory.h"
#include "netlink/filter.h"

/* Those in which a socket can have data that the client has not acknowledged. */
#define STATES_SENDING                                                                             \
        (1U << TCP_ESTABLISHED | 1U << TCP_CLOSE_WAIT | 1U << TCP_FIN_WAIT1 | 1U << TCP_CLOSING |  \
         1U << TCP_LAST_ACK)

struct connections {
        const struct netlink_gate *gate;
        struct inet_diag_sockid *list;
        size_t n, n_max;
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

static bool is_stopped_by(const struct netlink_gate *g, const struct inet_diag_msg *found)
{
        struct address local = address_of(found->idiag_family, found->id.idiag_src);
        struct address peer = address_of(found->idiag_family, found->id.idiag_dst);

        if (gate_addresses_have(&g->vips, &local))
                return true;
        return !gate_addresses_have(&g->peers, &peer) &&
               (g->local.n == 0 || gate_addresses_have(&g->local, &local));
}

static int take_connection(const struct nlmsghdr *header, void *userdata)
{
        const struct inet_diag_msg *found = mnl_nlmsg_get_payload(header);
        struct connections *c = userdata;

        if (mnl_nlmsg_get_payload_len(header) < sizeof(*found))
                return -EBADMSG;
        if (is_stopped_by(c->gate, found)) {
                MUST_GROW(c->list, c->n, c->n_max);
                c->list[c->n++] = found->id;
        }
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

static int reset_port(struct netlink_filter *f, const struct netlink_gate *g, uint8_t family,
                      uint16_t port)
{
        struct connections c = { .gate = g };
        struct netlink_message m;
        struct inet_diag_req_v2 *request = init_request(&m, SOCK_DIAG_BY_FAMILY, family);
        int r;

        request->idiag_states = STATES_SENDING;
        request->id.idiag_sport = htons(port);
        r = netlink_request(f->sockets, &m, take_connection, &c);
        for (size_t i = 0; r == 0 && i < c.n; i++)
                r = destroy(f, family, &c.list[i]);
        free(c.list);
        return r;
}

int netlink_gate_reset_clients(struct netlink_filter *f, const struct netlink_gate *g)
{
        int r = 0;

        for (size_t i = 0; r == 0 && i < g->n_ports; i++) {
                if (g->ports[i] == 0) /* the kernel would take it for every port */
                        continue;
                r = reset_port(f, g, AF_INET, g->ports[i]);
                if (r == 0)
                        r = reset_port(f, g, AF_INET6, g->ports[i]);
        }
        return r;
}

/* It lists the sockets that are in no state, and destroys one on port 0. There are none of either. */
int netlink_filter_probe_reset(struct netlink_filter *f)
{
        struct netlink_message m;
        int r;

        (void)init_request(&m, SOCK_DIAG_BY_FAMILY, AF_INET);
        r = netlink_request(f->sockets, &m, NULL, NULL);
        return r < 0 ? r : destroy(f, AF_INET, &(struct inet_diag_sockid){ 0 });
}
