/* Routes and rules that an operator has configured: added, removed, and found again by their tag. */
#include <errno.h>
#include <linux/fib_rules.h>
#include <linux/rtnetlink.h>
#include <string.h>

#include "election/base/memory.h"
#include "election/base/try.h"
#include "netlink/internal.h"

static void put_address(struct netlink_message *m, uint16_t type, const struct address *a)
{
        if (a->family != 0)
                netlink_message_put(m, type, &a->v6, address_size(a));
}

static void put_rule(struct netlink_message *m, const struct routing *rule)
{
        struct fib_rule_hdr *header = netlink_message_put_body(m, sizeof(*header));

        header->family = (uint8_t)rule->family;
        header->dst_len = (uint8_t)rule->to_length;
        header->src_len = (uint8_t)rule->from_length;
        header->action = FR_ACT_TO_TBL;
        put_address(m, FRA_DST, &rule->to);
        put_address(m, FRA_SRC, &rule->from);
        if (rule->interface[0])
                netlink_message_put_string(m, FRA_IIFNAME, rule->interface);
        if (rule->mark != 0)
                netlink_message_put_u32(m, FRA_FWMARK, rule->mark);
        netlink_message_put_u32(m, FRA_TABLE, rule->table);
        netlink_message_put_u32(m, FRA_PRIORITY, rule->priority);
        netlink_message_put_u8(m, FRA_PROTOCOL, ROUTING_TAG);
}

static int put_route(struct netlink *nl, struct netlink_message *m, const struct routing *route)
{
        struct rtmsg *header = netlink_message_put_body(m, sizeof(*header));
        bool is_direct = route->kind == ROUTING_ROUTE && route->via.family == 0;
        unsigned ifindex;

        header->rtm_family = (uint8_t)route->family;
        header->rtm_dst_len = (uint8_t)route->to_length;
        header->rtm_protocol = ROUTING_TAG;
        header->rtm_scope = is_direct && route->family == AF_INET ? RT_SCOPE_LINK
                                                                  : RT_SCOPE_UNIVERSE;
        header->rtm_type = route->kind == ROUTING_BLACKHOLE ? RTN_BLACKHOLE : RTN_UNICAST;
        header->rtm_flags = route->is_onlink ? RTNH_F_ONLINK : 0;
        put_address(m, RTA_DST, &route->to);
        put_address(m, RTA_PREFSRC, &route->from);
        put_address(m, RTA_GATEWAY, &route->via);
        netlink_message_put_u32(m, RTA_TABLE, route->table);
        netlink_message_put_u32(m, RTA_PRIORITY, route->priority);
        if (route->interface[0]) {
                TRY(netlink_link_index(nl, route->interface, &ifindex));
                netlink_message_put_u32(m, RTA_OIF, ifindex);
        }
        return 0;
}

static int request(struct netlink *nl, struct netlink_message *m, const struct routing *routing)
{
        int r = 0;

        if (routing->kind == ROUTING_RULE)
                put_rule(m, routing);
        else
                r = put_route(nl, m, routing);
        return r < 0 ? r : netlink_request(nl, m, NULL, NULL);
}

/* A route goes before one of others to the same place, which is back in use when ours has gone. */
int netlink_routing_add(struct netlink *nl, const struct routing *routing)
{
        struct netlink_message m;
        int r;

        if (routing->kind == ROUTING_RULE)
                netlink_message_init(&m, RTM_NEWRULE, NLM_F_CREATE | NLM_F_EXCL);
        else
                netlink_message_init(&m, RTM_NEWROUTE, NLM_F_CREATE);
        r = request(nl, &m, routing);
        return r == -EEXIST ? 0 : r;
}

int netlink_routing_remove(struct netlink *nl, const struct routing *routing)
{
        struct netlink_message m;
        int r;

        netlink_message_init(&m, routing->kind == ROUTING_RULE ? RTM_DELRULE : RTM_DELROUTE, 0);
        r = request(nl, &m, routing);
        return r == -ESRCH || r == -ENOENT || r == -ENODEV ? 0 : r;
}

int netlink_vip_bridge(struct netlink *nl, const struct vip *vip, bool is_on)
{
        struct netlink_message m;
        struct rtmsg *header;
        unsigned ifindex;
        int r;

        TRY(netlink_link_index(nl, vip->interface, &ifindex));
        netlink_message_init(&m, is_on ? RTM_NEWROUTE : RTM_DELROUTE, is_on ? NLM_F_CREATE : 0);
        header = netlink_message_put_body(&m, sizeof(*header));
        header->rtm_family = (uint8_t)vip->address.family;
        header->rtm_dst_len = (uint8_t)(8 * address_size(&vip->address));
        header->rtm_table = RT_TABLE_LOCAL;
        header->rtm_protocol = RTPROT_STATIC;
        header->rtm_scope = RT_SCOPE_HOST;
        header->rtm_type = RTN_LOCAL;
        put_address(&m, RTA_DST, &vip->address);
        netlink_message_put_u32(&m, RTA_OIF, ifindex);
        netlink_message_put_u32(&m, RTA_PRIORITY, 1); /* the kernel's own has 0 */
        r = netlink_request(nl, &m, NULL, NULL);
        return r == (is_on ? -EEXIST : -ESRCH) ? 0 : r;
}

/* Listing. */

struct listing {
        struct routing *list;
        size_t n, n_max;
};

static struct address get_address(const struct nlattr *a, int family)
{
        struct address address = { .family = family };

        if (!a || mnl_attr_get_payload_len(a) != address_size(&address))
                return (struct address){ .family = 0 };
        memcpy(&address.v6, mnl_attr_get_payload(a), address_size(&address));
        return address;
}

static uint32_t get_u32(const struct nlattr *a)
{
        return a ? mnl_attr_get_u32(a) : 0;
}

/* These two return 1 if it is ours, 0 if not, or -EBADMSG. */
static int read_rule(const struct nlmsghdr *message, struct routing *ret)
{
        static const struct attribute_rule rules[] = {
                { .type = FRA_DST },
                { .type = FRA_SRC },
                { .type = FRA_IIFNAME, .is_string = true, .size_min = 1 },
                { .type = FRA_FWMARK, .size_min = sizeof(uint32_t) },
                { .type = FRA_TABLE, .size_min = sizeof(uint32_t) },
                { .type = FRA_PRIORITY, .size_min = sizeof(uint32_t) },
                { .type = FRA_PROTOCOL, .size_min = sizeof(uint8_t) },
        };
        const struct fib_rule_hdr *header = mnl_nlmsg_get_payload(message);
        struct netlink_attributes a;
        int r = netlink_attributes_read(message, sizeof(*header), rules,
                                        sizeof(rules) / sizeof(rules[0]), &a);

        if (r < 0 || !a.of[FRA_PROTOCOL] || mnl_attr_get_u8(a.of[FRA_PROTOCOL]) != ROUTING_TAG)
                return r;
        *ret = (struct routing){ .kind = ROUTING_RULE,
                                 .family = header->family,
                                 .to = get_address(a.of[FRA_DST], header->family),
                                 .to_length = header->dst_len,
                                 .from = get_address(a.of[FRA_SRC], header->family),
                                 .from_length = header->src_len,
                                 .mark = get_u32(a.of[FRA_FWMARK]),
                                 .table = get_u32(a.of[FRA_TABLE]),
                                 .priority = get_u32(a.of[FRA_PRIORITY]) };
        if (a.of[FRA_IIFNAME])
                (void)strncat(ret->interface, mnl_attr_get_str(a.of[FRA_IIFNAME]), IFNAMSIZ - 1);
        return 1;
}

static int read_route(const struct nlmsghdr *message, struct routing *ret)
{
        static const struct attribute_rule rules[] = {
                { .type = RTA_DST },
                { .type = RTA_PREFSRC },
                { .type = RTA_GATEWAY },
                { .type = RTA_OIF, .size_min = sizeof(uint32_t) },
                { .type = RTA_TABLE, .size_min = sizeof(uint32_t) },
                { .type = RTA_PRIORITY, .size_min = sizeof(uint32_t) },
        };
        const struct rtmsg *header = mnl_nlmsg_get_payload(message);
        struct netlink_attributes a;
        int r = netlink_attributes_read(message, sizeof(*header), rules,
                                        sizeof(rules) / sizeof(rules[0]), &a);

        if (r < 0 || header->rtm_protocol != ROUTING_TAG)
                return r;
        *ret = (struct routing){
                .kind = header->rtm_type == RTN_BLACKHOLE ? ROUTING_BLACKHOLE : ROUTING_ROUTE,
                .family = header->rtm_family,
                .to = get_address(a.of[RTA_DST], header->rtm_family),
                .to_length = header->rtm_dst_len,
                .from = get_address(a.of[RTA_PREFSRC], header->rtm_family),
                .via = get_address(a.of[RTA_GATEWAY], header->rtm_family),
                .is_onlink = header->rtm_flags & RTNH_F_ONLINK,
                .table = get_u32(a.of[RTA_TABLE]),
                .priority = get_u32(a.of[RTA_PRIORITY]),
        };
        if (ret->kind == ROUTING_ROUTE && !if_indextoname(get_u32(a.of[RTA_OIF]), ret->interface))
                ret->interface[0] = '\0';
        return 1;
}

static int on_answer(const struct nlmsghdr *message, void *userdata)
{
        struct listing *l = userdata;
        struct routing found = { .family = 0 };
        int r = message->nlmsg_type == RTM_NEWRULE ? read_rule(message, &found)
                                                   : read_route(message, &found);

        if (r <= 0 || (found.family != AF_INET && found.family != AF_INET6))
                return r < 0 ? r : 0;
        if (l->n == ROUTINGS_OURS_MAX)
                return -E2BIG;
        MUST_GROW(l->list, l->n, l->n_max);
        l->list[l->n++] = found;
        return 0;
}

/* Of all families. The headers of routes and rules have the same size. */
static int dump(struct netlink *nl, uint16_t type, struct listing *l)
{
        size_t n_before = l->n;
        int r = -EAGAIN;

        for (unsigned i = 0; r == -EAGAIN && i < DUMP_TRIES_MAX; i++) {
                struct netlink_message m;
                struct rtmsg *header;

                l->n = n_before;
                netlink_message_init(&m, type, NLM_F_DUMP);
                header = netlink_message_put_body(&m, sizeof(*header));
                header->rtm_protocol = type == RTM_GETROUTE ? ROUTING_TAG : 0;
                r = netlink_request(nl, &m, on_answer, l);
        }
        return r == -EOPNOTSUPP ? 0 : r; /* a kernel without rules has none of ours */
}

/* With a socket of its own, on which the kernel filters: a router may have a million routes. */
int netlink_routing_list_ours(struct routing **ret, size_t *ret_n)
{
        _cleanup_(netlink_freep) struct netlink *nl = NULL;
        struct listing l = { .n = 0 };
        int on = 1, r;

        TRY(netlink_open(NETLINK_ROUTE, &nl));
        /* Kernels before 4.20 send all of them. */
        (void)mnl_socket_setsockopt(nl->socket, NETLINK_GET_STRICT_CHK, &on, sizeof(on));
        r = dump(nl, RTM_GETRULE, &l);
        if (r == 0)
                r = dump(nl, RTM_GETROUTE, &l);
        if (r < 0) {
                free(l.list);
                return r;
        }
        *ret = l.list;
        *ret_n = l.n;
        return 0;
}
