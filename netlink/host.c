/* The addresses of this host. */
#include "netlink/internal.h"

#include <errno.h>
#include <linux/rtnetlink.h>
#include <stdlib.h>
#include <sys/socket.h>

enum {
        NEWS_BUFFER = 1024 * 1024, /* bytes that may wait for us; beyond it all is read again */
};

int host_addresses_init(struct host_addresses *h)
{
        int size = NEWS_BUFFER;

        h->news = mnl_socket_open2(NETLINK_ROUTE, SOCK_CLOEXEC | SOCK_NONBLOCK);
        if (!h->news)
                return -errno;
        /* Not granted to everybody. */
        (void)setsockopt(mnl_socket_get_fd(h->news), SOL_SOCKET, SO_RCVBUFFORCE, &size,
                         sizeof(size));
        if (mnl_socket_bind(h->news, RTMGRP_IPV4_IFADDR | RTMGRP_IPV6_IFADDR, MNL_SOCKET_AUTOPID) <
            0)
                return -errno;
        return 0;
}

void host_addresses_done(struct host_addresses *h)
{
        if (h->news)
                (void)mnl_socket_close(h->news); /* nothing is buffered that could be lost */
        free(h->list);
        *h = (struct host_addresses){ 0 };
}

/* The place of the same address in the list, or its end. */
static size_t find(const struct host_addresses *h, const struct host_address *a)
{
        size_t i = 0;

        while (i < h->n &&
               (h->list[i].ifindex != a->ifindex || h->list[i].prefix_len != a->prefix_len ||
                !address_equal(&h->list[i].address, &a->address) ||
                !address_equal(&h->list[i].peer, &a->peer)))
                i++;
        return i;
}

static int put(struct host_addresses *h, const struct host_address *a)
{
        size_t i = find(h, a);

        if (i == h->n_max) {
                size_t n_max = h->n_max ? 2 * h->n_max : 16;
                struct host_address *list = reallocarray(h->list, n_max, sizeof(*list));

                if (!list)
                        return -ENOMEM;
                h->list = list;
                h->n_max = n_max;
        }
        h->list[i] = *a;
        h->n += i == h->n;
        return 0;
}

/* What the kernel says of one address, in an answer or by itself. */
static int on_address(const struct nlmsghdr *header, void *userdata)
{
        struct host_addresses *h = userdata;
        struct host_address a;
        size_t i;
        int r;

        if (header->nlmsg_type != RTM_NEWADDR && header->nlmsg_type != RTM_DELADDR)
                return 0;
        r = netlink_address_parse(header, &a);
        if (r < 0)
                return r == -EAFNOSUPPORT ? 0 : r;
        if (header->nlmsg_type == RTM_NEWADDR)
                return put(h, &a);
        i = find(h, &a);
        if (i < h->n)
                h->list[i] = h->list[--h->n];
        return 0;
}

/* Takes in what has come. What was lost, or cannot be understood, makes all unknown. */
static void read_news(struct netlink *nl)
{
        struct host_addresses *h = &nl->host;

        for (unsigned i = 0; i < DATAGRAMS_MAX; i++) {
                const struct nlmsghdr *header = (const struct nlmsghdr *)nl->reply;
                int n = netlink_receive(h->news, nl->reply, sizeof(nl->reply));

                if (n == -EAGAIN)
                        return;
                if (n < 0)
                        h->is_known = false;
                for (; h->is_known && mnl_nlmsg_ok(header, n); header = mnl_nlmsg_next(header, &n))
                        h->is_known = on_address(header, h) == 0;
        }
        h->is_known = false;
}

static int read_all(struct netlink *nl)
{
        struct netlink_message m;
        struct ifaddrmsg *info;

        nl->host.n = 0;
        netlink_message_init(&m, RTM_GETADDR, NLM_F_DUMP);
        info = netlink_message_put_body(&m, sizeof(*info));
        info->ifa_family = AF_UNSPEC;
        return netlink_request(nl, &m, on_address, &nl->host);
}

int netlink_host_addresses(struct netlink *nl, const struct host_address **ret, size_t *ret_n)
{
        struct host_addresses *h = &nl->host;
        int r = 0;

        read_news(nl);
        for (unsigned i = 0; i < DUMP_TRIES_MAX && !h->is_known; i++) {
                r = read_all(nl);
                if (r < 0 && r != -EAGAIN)
                        return r;
                h->is_known = r == 0;
                read_news(nl);
        }
        if (!h->is_known)
                return -EAGAIN;
        *ret = h->list;
        *ret_n = h->n;
        return 0;
}

int netlink_host_ask(struct netlink *nl, const struct address *address)
{
        struct netlink_message m;
        struct ifaddrmsg *info;
        int r;

        read_news(nl); /* what is older than the answer */
        if (!nl->host.is_known)
                return 0;
        netlink_message_init(&m, RTM_GETADDR, 0);
        info = netlink_message_put_body(&m, sizeof(*info));
        info->ifa_family = (uint8_t)address->family;
        netlink_message_put(&m, IFA_ADDRESS, &address->v4, address_size(address));
        r = netlink_request(nl, &m, on_address, &nl->host);
        return r == -EADDRNOTAVAIL ? 0 : r;
}
