/* Copies of the routes that have an address as their source, which the kernel drops with it. */
#include <errno.h>
#include <linux/rtnetlink.h>
#include <string.h>

#include "election/base/memory.h"
#include "election/base/try.h"
#include "netlink/internal.h"

enum { SOURCE_ROUTES_MAX = 256 };

struct search {
        const struct address *source;
        struct source_routes *found;
};

/* The kernel's description of a route, with all its attributes, is also the request that adds it. */
static int take_route(const struct nlmsghdr *message, void *userdata)
{
        const struct search *s = userdata;
        const size_t size = address_size(s->source);
        const struct attribute_rule rule = { .type = RTA_PREFSRC };
        struct source_routes *found = s->found;
        struct netlink_attributes a;
        struct netlink_message *m;
        struct rtmsg *route;

        TRY(netlink_attributes_read(message, sizeof(*route), &rule, 1, &a));
        if (!a.of[RTA_PREFSRC] || mnl_attr_get_payload_len(a.of[RTA_PREFSRC]) != size ||
            memcmp(mnl_attr_get_payload(a.of[RTA_PREFSRC]), &s->source->v6, size) != 0)
                return 0;
        if (found->n == SOURCE_ROUTES_MAX || message->nlmsg_len > MESSAGE_SIZE)
                return -E2BIG;
        MUST_GROW(found->requests, found->n, found->n_max);
        m = &found->requests[found->n++];
        /* IPv6 keeps the route, and only clears its source. */
        netlink_message_init(m, RTM_NEWROUTE,
                             s->source->family == AF_INET6 ? NLM_F_CREATE | NLM_F_REPLACE
                                                           : NLM_F_CREATE);
        route = netlink_message_put_body(m, mnl_nlmsg_get_payload_len(message));
        memcpy(route, mnl_nlmsg_get_payload(message), mnl_nlmsg_get_payload_len(message));
        route->rtm_flags &= RTNH_F_ONLINK; /* the others are the kernel's to set */
        return 0;
}

/* The kernel filters by protocol, because a routing daemon may have a million routes. */
int source_routes_save(struct source_routes *routes, const struct address *source)
{
        static const uint8_t protocols[] = { RTPROT_BOOT, RTPROT_STATIC };
        _cleanup_(netlink_freep) struct netlink *nl = NULL;
        int on = 1;

        routes->n = 0;
        TRY(netlink_open(NETLINK_ROUTE, &nl));
        if (mnl_socket_setsockopt(nl->socket, NETLINK_GET_STRICT_CHK, &on, sizeof(on)) < 0)
                return -errno;
        for (size_t i = 0; i < sizeof(protocols); i++) {
                struct search search = { source, routes };
                struct netlink_message m;
                struct rtmsg *filter;

                netlink_message_init(&m, RTM_GETROUTE, NLM_F_DUMP);
                filter = netlink_message_put_body(&m, sizeof(*filter));
                filter->rtm_family = (uint8_t)source->family;
                filter->rtm_protocol = protocols[i];
                TRY(netlink_request(nl, &m, take_route, &search));
        }
        return 0;
}

static int add_all(struct netlink *nl, const struct source_routes *routes)
{
        int result = 0;

        for (size_t i = 0; i < routes->n; i++) {
                int r = netlink_request(nl, &routes->requests[i], NULL, NULL);

                if (r < 0 && r != -EEXIST)
                        result = r;
        }
        return result;
}

/* A second pass serves the routes whose gateway is behind a later one. */
int source_routes_restore(struct netlink *nl, const struct source_routes *routes)
{
        return add_all(nl, routes) == 0 ? 0 : add_all(nl, routes);
}

void source_routes_done(struct source_routes *routes)
{
        free(routes->requests);
        *routes = (struct source_routes){ 0 };
}
