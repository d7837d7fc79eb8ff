/*
 * The network of a service address as a route, where no other address of the interface brings one: without it this host
 * has no way back to clients of that network.
 */
#include <errno.h>
#include <linux/rtnetlink.h>
#include <string.h>

#include "election/base/try.h"
#include "netlink/internal.h"

/* Behind the routes that others make for the same network, whenever they come. */
#define METRIC 0xfa0000

/* Each address has a route of its own, or the end of one would be the end of all: made of its last two bytes. */
static uint32_t metric_of(const struct vip *vip)
{
        const uint8_t *end = (const uint8_t *)&vip->address.v4 + address_size(&vip->address);

        return METRIC | (uint32_t)(end[-2] << 8 | end[-1]);
}

/* The first @prefix_len bits of the address of @vip; the kernel refuses more. */
static void put_network(struct netlink_message *m, const struct vip *vip, unsigned prefix_len)
{
        size_t n = address_size(&vip->address), whole = prefix_len / 8;
        uint8_t network[sizeof(struct in6_addr)] = { 0 };

        memcpy(network, &vip->address.v4, n);
        if (whole < n)
                network[whole] &= (uint8_t)(0xff00 >> prefix_len % 8);
        for (size_t i = whole + 1; i < n; i++)
                network[i] = 0;
        netlink_message_put(m, RTA_DST, network, n);
}

static int begin(struct netlink *nl, struct netlink_message *m, const struct vip *vip,
                 unsigned prefix_len)
{
        struct rtmsg *route = netlink_message_put_body(m, sizeof(*route));
        unsigned ifindex;

        if (prefix_len == 0 || prefix_len >= vip_prefix_len_host(vip))
                return -EINVAL;
        TRY(netlink_link_index(nl, vip->interface, &ifindex));
        route->rtm_family = (uint8_t)vip->address.family;
        route->rtm_dst_len = (uint8_t)prefix_len;
        route->rtm_table = RT_TABLE_MAIN;
        route->rtm_protocol = VIP_TAG;
        route->rtm_scope = vip->address.family == AF_INET ? RT_SCOPE_LINK : RT_SCOPE_UNIVERSE;
        route->rtm_type = RTN_UNICAST;
        put_network(m, vip, prefix_len);
        netlink_message_put_u32(m, RTA_OIF, ifindex);
        netlink_message_put_u32(m, RTA_PRIORITY, metric_of(vip));
        return 0;
}

int netlink_route_set(struct netlink *nl, const struct vip *vip, unsigned prefix_len,
                      uint32_t valid_sec)
{
        struct netlink_message m;

        netlink_message_init(&m, RTM_NEWROUTE, NLM_F_CREATE | NLM_F_REPLACE);
        TRY(begin(nl, &m, vip, prefix_len));
        netlink_message_put(&m, RTA_PREFSRC, &vip->address.v4, address_size(&vip->address));
        /* An IPv4 route ends with the address that is its source. */
        if (vip->address.family == AF_INET6 && valid_sec != VIP_FOREVER)
                netlink_message_put_u32(&m, RTA_EXPIRES, valid_sec);
        return netlink_request(nl, &m, NULL, NULL);
}

int netlink_route_remove(struct netlink *nl, const struct vip *vip, unsigned prefix_len)
{
        struct netlink_message m;
        int r;

        netlink_message_init(&m, RTM_DELROUTE, 0);
        r = begin(nl, &m, vip, prefix_len);
        if (r == 0)
                r = netlink_request(nl, &m, NULL, NULL);
        return r == -ESRCH || r == -ENODEV ? 0 : r;
}
