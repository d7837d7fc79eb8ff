/* Packets that tell who owns an address, and tickles: their bytes, as pure functions. */
#include "netlink/internal.h"

#include <arpa/inet.h>
#include <netinet/ip.h>
#include <netinet/tcp.h>
#include <stddef.h>
#include <string.h>

enum {
        HOPS_OF_NEIGHBOURS = 255, /* proves that no router has forwarded it (RFC 4861, 7.1.2) */
};

static struct ether_arp arp_packet(uint16_t operation, const uint8_t mac[ETH_ALEN])
{
        struct ether_arp arp = {
                .ea_hdr = {
                        .ar_hrd = htons(ARPHRD_ETHER),
                        .ar_pro = htons(ETHERTYPE_IP),
                        .ar_hln = ETH_ALEN,
                        .ar_pln = sizeof(struct in_addr),
                        .ar_op = htons(operation),
                },
        };

        memcpy(arp.arp_sha, mac, ETH_ALEN);
        return arp;
}

struct ether_arp arp_claim(uint16_t operation, struct in_addr address, const uint8_t mac[ETH_ALEN])
{
        struct ether_arp arp = arp_packet(operation, mac);

        memcpy(arp.arp_spa, &address, sizeof(address));
        memcpy(arp.arp_tpa, &address, sizeof(address));
        if (operation == ARPOP_REPLY)
                memcpy(arp.arp_tha, mac, ETH_ALEN);
        return arp;
}

/* The sum of @n bytes as 16-bit numbers, continued from @sum (RFC 1071); @n is even. */
static uint32_t checksum_add(uint32_t sum, const void *bytes, size_t n)
{
        const uint8_t *b = bytes;

        for (size_t i = 0; i < n; i += 2)
                sum += (uint32_t)(b[i] << 8 | b[i + 1]);
        return sum;
}

static uint16_t checksum_end(uint32_t sum)
{
        while (sum >> 16)
                sum = (sum & 0xffff) + (sum >> 16);
        return (uint16_t)~sum;
}

/* Of the @n bytes of ICMPv6 behind @ip, with the pseudo header (RFC 8200, 8.1). */
static uint16_t icmpv6_checksum(const struct ip6_hdr *ip, const void *bytes, size_t n)
{
        uint32_t sum;

        sum = checksum_add(0, &ip->ip6_src, sizeof(ip->ip6_src));
        sum = checksum_add(sum, &ip->ip6_dst, sizeof(ip->ip6_dst));
        sum += (uint32_t)n + IPPROTO_ICMPV6;
        return checksum_end(checksum_add(sum, bytes, n));
}

/* The header before @n bytes of ICMPv6 that go to a multicast address ff02::@high:@low. */
static struct ip6_hdr neighbour_header(size_t n, uint32_t high, uint32_t low)
{
        struct ip6_hdr ip = {
                .ip6_flow = htonl(6u << 28),
                .ip6_plen = htons((uint16_t)n),
                .ip6_nxt = IPPROTO_ICMPV6,
                .ip6_hlim = HOPS_OF_NEIGHBOURS,
        };

        ip.ip6_dst.s6_addr32[0] = htonl(0xff020000);
        ip.ip6_dst.s6_addr32[2] = htonl(high);
        ip.ip6_dst.s6_addr32[3] = htonl(low);
        return ip;
}

struct neighbour_advert neighbour_advert(const struct in6_addr *address,
                                         const uint8_t mac[ETH_ALEN], bool is_router)
{
        const size_t n = sizeof(struct neighbour_advert) - sizeof(struct ip6_hdr);
        struct neighbour_advert a = {
                .ip = neighbour_header(n, 0, 1), /* all nodes */
                .advert = {
                        .nd_na_type = ND_NEIGHBOR_ADVERT,
                        .nd_na_flags_reserved =
                                ND_NA_FLAG_OVERRIDE | (is_router ? ND_NA_FLAG_ROUTER : 0),
                        .nd_na_target = *address,
                },
                .option = {
                        .nd_opt_type = ND_OPT_TARGET_LINKADDR,
                        .nd_opt_len = 1, /* in units of 8 bytes */
                },
        };

        a.ip.ip6_src = *address;
        memcpy(a.mac, mac, ETH_ALEN);
        a.advert.nd_na_cksum = htons(icmpv6_checksum(&a.ip, &a.advert, n));
        return a;
}

struct neighbour_advert neighbour_solicitation(const struct in6_addr *address, const uint8_t mac[ETH_ALEN])
{
        const size_t n = sizeof(struct neighbour_advert) - sizeof(struct ip6_hdr);
        const uint8_t source[] = { 0xfe, 0x80, [8] = mac[0] ^ 2, mac[1], mac[2], 0xff, 0xfe, mac[3], mac[4], mac[5] };
        struct neighbour_advert s = {
                .ip = neighbour_header(n, 1, 0xff000000 | ntohl(address->s6_addr32[3])), /* RFC 4291, 2.7.1 */
                .advert = { .nd_na_type = ND_NEIGHBOR_SOLICIT, .nd_na_target = *address },
                .option = { .nd_opt_type = ND_OPT_SOURCE_LINKADDR, .nd_opt_len = 1 },
        };

        memcpy(&s.ip.ip6_src, source, sizeof(source));
        memcpy(s.mac, mac, ETH_ALEN);
        s.advert.nd_na_cksum = htons(icmpv6_checksum(&s.ip, &s.advert, n));
        return s;
}

/* Any sequence number will do: a client whose window happens to have it answers as well. */
static struct tcphdr tickle_segment(const struct tickle *t)
{
        const size_t size = address_size(&t->from.address);
        struct tcphdr tcp = {
                .th_sport = htons(t->from.port),
                .th_dport = htons(t->to.port),
                .th_seq = htonl(t->has_syn ? 1U << 31 : 0),
                .th_off = sizeof(tcp) / 4,
                .th_flags = TH_ACK | (t->has_syn ? TH_SYN : TH_FIN),
                .th_win = htons(UINT16_MAX),
        };
        uint32_t sum = sizeof(tcp) + IPPROTO_TCP; /* the pseudo header has the same sum in both families */

        sum = checksum_add(sum, &t->from.address.v6, size);
        sum = checksum_add(sum, &t->to.address.v6, size);
        tcp.th_sum = htons(checksum_end(checksum_add(sum, &tcp, sizeof(tcp))));
        return tcp;
}

/* The kernel fills in the length, the id and the checksum of IPv4: raw(7). */
size_t tickle_packet(const struct tickle *t, uint8_t ret[static TICKLE_SIZE_MAX])
{
        const struct tcphdr tcp = tickle_segment(t);
        const struct ip v4 = {
                .ip_v = IPVERSION,
                .ip_hl = sizeof(v4) / 4,
                .ip_ttl = IPDEFTTL,
                .ip_p = IPPROTO_TCP,
                .ip_src = t->from.address.v4,
                .ip_dst = t->to.address.v4,
        };
        const struct ip6_hdr v6 = {
                .ip6_flow = htonl(6u << 28),
                .ip6_plen = htons(sizeof(tcp)),
                .ip6_nxt = IPPROTO_TCP,
                .ip6_hlim = IPDEFTTL,
                .ip6_src = t->from.address.v6,
                .ip6_dst = t->to.address.v6,
        };
        bool is_v4 = t->from.address.family == AF_INET;
        size_t size = is_v4 ? sizeof(v4) : sizeof(v6);

        memcpy(ret, is_v4 ? (const void *)&v4 : &v6, size);
        memcpy(ret + size, &tcp, sizeof(tcp));
        return size + sizeof(tcp);
}

void tcp_complete_checksum(uint8_t *segment, size_t n)
{
        uint16_t sum = htons(checksum_end(checksum_add(0, segment, n)));

        memcpy(segment + offsetof(struct tcphdr, th_sum), &sum, sizeof(sum));
}
