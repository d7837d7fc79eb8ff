/* Asks the neighbours who else has an address. Neither question nor answer changes a client's cache. */
#include <errno.h>
#include <ifaddrs.h>
#include <linux/filter.h>
#include <linux/if_packet.h>
#include <string.h>
#include <unistd.h>

#include "election/base/try.h"
#include "netlink/internal.h"

/* It gets only ARP replies, or only neighbour advertisements. */
int rivals_open(int family)
{
        bool is_six = family == AF_INET6;
        struct sock_filter code[] = {
                BPF_STMT(BPF_LD | BPF_B | BPF_ABS,
                         6), /* the next header, or half of ARP's operation */
                BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, is_six ? IPPROTO_ICMPV6 : 0, 0, 3),
                BPF_STMT(BPF_LD | BPF_B | BPF_ABS, is_six ? sizeof(struct ip6_hdr) : 7),
                BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, is_six ? ND_NEIGHBOR_ADVERT : ARPOP_REPLY, 0,
                         1),
                BPF_STMT(BPF_RET | BPF_K, sizeof(struct neighbour_advert)),
                BPF_STMT(BPF_RET | BPF_K, 0),
        };
        const struct sock_fprog filter = { sizeof(code) / sizeof(code[0]), code };
        const struct sockaddr_ll at = { .sll_family = AF_PACKET,
                                        .sll_protocol = htons(is_six ? ETHERTYPE_IPV6
                                                                     : ETHERTYPE_ARP) };
        int fd = packet_socket_open(), r;

        if (fd < 0 || (setsockopt(fd, SOL_SOCKET, SO_ATTACH_FILTER, &filter, sizeof(filter)) == 0 &&
                       bind(fd, (const struct sockaddr *)&at, sizeof(at)) == 0))
                return fd;
        r = -errno;
        (void)close(fd); /* never used */
        return r;
}

int rivals_ask(struct netlink *nl, int fd, const struct vip *vip)
{
        struct link_state link;
        struct ether_arp probe;

        TRY(netlink_link_get(nl, vip->interface, &link));
        if (netlink_link_has_neighbours(&link) <= 0)
                return -EOPNOTSUPP;
        if (vip->address.family == AF_INET6) {
                const struct neighbour_advert s = neighbour_solicitation(&vip->address.v6,
                                                                         link.mac);
                uint8_t group[ETH_ALEN] = { 0x33, 0x33 };

                memcpy(group + 2, &s.ip.ip6_dst.s6_addr32[3], ETH_ALEN - 2);
                return packet_socket_send(fd, link.ifindex, ETHERTYPE_IPV6, group, &s, sizeof(s));
        }
        probe = arp_claim(ARPOP_REQUEST, vip->address.v4, link.mac);
        memset(probe.arp_spa, 0, sizeof(probe.arp_spa)); /* RFC 5227, 2.1.1 */
        return packet_socket_send(fd, link.ifindex, ETHERTYPE_ARP, link.broadcast, &probe,
                                  sizeof(probe));
}

bool rivals_next(int fd, struct rival *ret)
{
        union {
                struct neighbour_advert six;
                struct ether_arp arp;
        } packet = { 0 };
        struct sockaddr_ll from = { 0 };
        socklen_t size = sizeof(from);

        if (recvfrom(fd, &packet, sizeof(packet), 0, (struct sockaddr *)&from, &size) < 0)
                return false;
        *ret = (struct rival){ .address.family = AF_INET, .ifindex = (unsigned)from.sll_ifindex };
        memcpy(ret->mac, from.sll_addr, sizeof(ret->mac));
        if (from.sll_protocol == htons(ETHERTYPE_ARP))
                memcpy(&ret->address.v4, packet.arp.arp_spa, sizeof(ret->address.v4));
        else
                ret->address = (struct address){ .family = AF_INET6,
                                                 .v6 = packet.six.advert.nd_na_target };
        return true;
}

bool rival_is_this_host(const struct rival *r)
{
        struct ifaddrs *list;
        bool is = false;

        if (getifaddrs(&list) < 0)
                return false;
        for (const struct ifaddrs *i = list; i && !is; i = i->ifa_next) {
                const struct sockaddr_ll *link = (const void *)i->ifa_addr;

                is = link && link->sll_family == AF_PACKET &&
                     memcmp(link->sll_addr, r->mac, sizeof(r->mac)) == 0;
        }
        freeifaddrs(list);
        return is;
}
