/* Where this host sends packets for an address that has just come or gone. */
#include <linux/neighbour.h>
#include <linux/rtnetlink.h>

#include "election/base/try.h"
#include "netlink/internal.h"
#include "netlink/relay.h"

static struct rtmsg *put_host_route(struct netlink_message *m, const struct address *address)
{
        struct rtmsg *route = netlink_message_put_body(m, sizeof(*route));

        route->rtm_family = (uint8_t)address->family;
        route->rtm_dst_len = (uint8_t)(8 * address_size(address));
        netlink_message_put(m, RTA_DST, &address->v6, address_size(address));
        return route;
}

static int note_local(const struct nlmsghdr *header, void *userdata)
{
        const struct rtmsg *route = mnl_nlmsg_get_payload(header);

        *(bool *)userdata = mnl_nlmsg_get_payload_len(header) >= sizeof(*route) &&
                            route->rtm_type == RTN_LOCAL;
        return 0;
}

bool netlink_address_is_local(struct netlink *nl, const struct address *address)
{
        struct netlink_message m;
        bool is_local = false;

        netlink_message_init(&m, RTM_GETROUTE, 0);
        (void)put_host_route(&m, address);
        return netlink_request(nl, &m, note_local, &is_local) == 0 && is_local;
}

int netlink_neighbour_forget(struct netlink *nl, const struct address *address, unsigned ifindex)
{
        struct netlink_message m;

        netlink_message_init(&m, RTM_DELNEIGH, 0);
        *(struct ndmsg *)netlink_message_put_body(&m, sizeof(struct ndmsg)) = (struct ndmsg){
                .ndm_family = (uint8_t)address->family,
                .ndm_ifindex = (int)ifindex,
        };
        netlink_message_put(&m, NDA_DST, &address->v6, address_size(address));
        return netlink_request(nl, &m, NULL, NULL);
}

/*
 * An IPv6 socket keeps its route until that part of its table changes, but a new address only changes
 * the local table. So we add a route to the main table, and delete it again.
 */
int netlink_routes_renew(struct netlink *nl, const struct address *address, unsigned ifindex)
{
        struct netlink_message m;
        struct nlmsghdr *header = netlink_message_header(&m);
        struct rtmsg *route;

        if (address->family != AF_INET6)
                return 0;
        netlink_message_init(&m, RTM_NEWROUTE, NLM_F_CREATE | NLM_F_EXCL);
        route = put_host_route(&m, address);
        route->rtm_table = RT_TABLE_MAIN;
        route->rtm_protocol = VIP_TAG;
        route->rtm_type = RTN_UNICAST;
        netlink_message_put_u32(&m, RTA_OIF, ifindex);
        netlink_message_put_u32(&m, RTA_EXPIRES, 1); /* in case we die in between */
        TRY(netlink_request(nl, &m, NULL, NULL));
        header->nlmsg_type = RTM_DELROUTE;
        header->nlmsg_flags = NLM_F_REQUEST;
        return netlink_request(nl, &m, NULL, NULL);
}
