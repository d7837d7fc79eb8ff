/* Packet sockets whose filters select connection requests and announcements for one address. */
#include "netlink/relay.h"

#include <errno.h>
#include <linux/filter.h>
#include <linux/if_packet.h>
#include <netinet/ip.h>
#include <netinet/tcp.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "netlink/internal.h"

enum {
        REQUEST_SIZE_MAX = 127, /* a mask; IPv6 with all options of TCP has 100 bytes */
        REQUESTS_PER_CALL = 64,
        TCP_FLAGS_OFFSET = 13,
        INSTRUCTIONS_MAX = 80, /* four for each test, of which there are at most 13 */
};

/* The filters. Offsets count from the IP or ARP header, and a packet that is too short is dropped. */

struct program {
        struct sock_filter code[INSTRUCTIONS_MAX];
        unsigned short n;
};

struct test {
        uint16_t load; /* BPF_ABS with a size, or BPF_LEN */
        uint32_t offset;
        uint32_t ignored; /* bits */
        uint32_t value;
};

static void put(struct program *p, uint16_t code, uint32_t k)
{
        p->code[p->n++] = (struct sock_filter)BPF_STMT(code, k);
}

static void require(struct program *p, struct test t)
{
        put(p, BPF_LD | t.load, t.offset);
        put(p, BPF_ALU | BPF_AND | BPF_K, ~t.ignored);
        p->code[p->n++] = (struct sock_filter)BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, t.value, 1, 0);
        put(p, BPF_RET | BPF_K, 0);
}

static void require_byte(struct program *p, size_t offset, uint8_t value)
{
        require(p, (struct test){ BPF_ABS | BPF_B, (uint32_t)offset, .value = value });
}

static void require_address(struct program *p, size_t offset, const struct address *a)
{
        for (size_t i = 0; i < address_size(a) / 4; i++)
                require(p, (struct test){ BPF_ABS | BPF_W, (uint32_t)(offset + 4 * i),
                                          .value = ntohl(a->v6.s6_addr32[i]) });
}

/* A socket also gets the packets of the VLANs on its interface. */
static void require_arrival(struct program *p, const struct request_filter *f, uint32_t type)
{
        require(p, (struct test){ BPF_ABS | BPF_W, (uint32_t)(SKF_AD_OFF + SKF_AD_IFINDEX),
                                  .value = f->ifindex });
        require(p, (struct test){ BPF_ABS | BPF_W, (uint32_t)(SKF_AD_OFF + SKF_AD_PKTTYPE),
                                  .value = type });
}

static bool is_v4(const struct request_filter *f)
{
        return f->to.family == AF_INET;
}

static size_t header_size(const struct request_filter *f)
{
        return is_v4(f) ? sizeof(struct ip) : sizeof(struct ip6_hdr);
}

static uint16_t protocol_of(const struct request_filter *f)
{
        return is_v4(f) ? ETHERTYPE_IP : ETHERTYPE_IPV6;
}

/* No fragments, IP options or extension headers, so TCP is always in the same place. */
static struct program requests_program(const struct request_filter *f)
{
        size_t source = is_v4(f) ? offsetof(struct ip, ip_src) : offsetof(struct ip6_hdr, ip6_src);
        struct program p = { 0 };

        require(&p, (struct test){ BPF_LEN, .ignored = REQUEST_SIZE_MAX });
        require_address(&p, source + address_size(&f->to), &f->to);
        if (f->from.family != 0)
                require_address(&p, source, &f->from);
        require_arrival(&p, f, PACKET_HOST);
        require(&p, (struct test){ BPF_ABS | BPF_B, (uint32_t)header_size(f) + TCP_FLAGS_OFFSET,
                                   ~(uint32_t)(TH_SYN | TH_ACK | TH_FIN | TH_RST), TH_SYN });
        if (is_v4(f)) {
                require_byte(&p, 0, IPVERSION << 4 | sizeof(struct ip) / 4);
                require_byte(&p, offsetof(struct ip, ip_p), IPPROTO_TCP);
                require(&p,
                        (struct test){ BPF_ABS | BPF_H, offsetof(struct ip, ip_off), IP_DF, 0 });
                put(&p, BPF_LD | BPF_ABS | BPF_H, offsetof(struct ip, ip_len));
        } else {
                require_byte(&p, offsetof(struct ip6_hdr, ip6_nxt), IPPROTO_TCP);
                put(&p, BPF_LD | BPF_ABS | BPF_H, offsetof(struct ip6_hdr, ip6_plen));
                put(&p, BPF_ALU | BPF_ADD | BPF_K, sizeof(struct ip6_hdr));
        }
        put(&p, BPF_RET | BPF_A, 0); /* cuts off Ethernet's padding */
        return p;
}

/* What goes to all neighbors, as in announce.c. A proxy's answer to a question does not. */
static struct program announcements_program(const struct request_filter *f)
{
        struct program p = { 0 };

        if (is_v4(f)) {
                require_arrival(&p, f, PACKET_BROADCAST);
                require_address(&p, offsetof(struct ether_arp, arp_spa), &f->to);
        } else {
                require_byte(&p, offsetof(struct ip6_hdr, ip6_nxt), IPPROTO_ICMPV6);
                require_byte(&p, offsetof(struct neighbour_advert, advert), ND_NEIGHBOR_ADVERT);
                require_arrival(&p, f, PACKET_MULTICAST);
                require_address(&p, offsetof(struct neighbour_advert, advert.nd_na_target), &f->to);
        }
        put(&p, BPF_RET | BPF_K, 1); /* only the sender matters */
        return p;
}

/* The sockets. */

static int attach(int fd, struct program p)
{
        const struct sock_fprog filter = { p.n, p.code };

        return setsockopt(fd, SOL_SOCKET, SO_ATTACH_FILTER, &filter, sizeof(filter)) < 0 ? -errno
                                                                                         : 0;
}

static int open_with(struct program p, const struct request_filter *f, uint16_t protocol)
{
        const struct sockaddr_ll at = { .sll_family = AF_PACKET,
                                        .sll_protocol = htons(protocol),
                                        .sll_ifindex = (int)f->ifindex };
        int fd = packet_socket_open(), r;

        if (fd < 0)
                return fd;
        r = attach(fd, p);
        if (r == 0 && bind(fd, (const struct sockaddr *)&at, sizeof(at)) < 0)
                r = -errno;
        if (r == 0)
                return fd;
        (void)close(fd); /* never used */
        return r;
}

int requests_open(const struct request_filter *filter, size_t memory)
{
        int fd = open_with(requests_program(filter), filter, protocol_of(filter));
        const int half = (int)(memory / 2), on = 1; /* the kernel doubles it */

        if (fd < 0)
                return fd;
        /* Without these, more clients have to repeat their request. */
        (void)setsockopt(fd, SOL_SOCKET, SO_RCVBUFFORCE, &half, sizeof(half));
        (void)setsockopt(fd, SOL_PACKET, PACKET_AUXDATA, &on, sizeof(on));
        return fd;
}

int requests_select(int fd, const struct request_filter *filter)
{
        return attach(fd, requests_program(filter));
}

int announcements_open(const struct request_filter *filter)
{
        return open_with(announcements_program(filter), filter,
                         is_v4(filter) ? ETHERTYPE_ARP : ETHERTYPE_IPV6);
}

bool announcements_next(int fd, uint8_t ret_mac[ETH_ALEN])
{
        struct sockaddr_ll from = { 0 };
        uint8_t byte;

        if (recvfrom(fd, &byte, 1, 0, (struct sockaddr *)&from, &(socklen_t){ sizeof(from) }) < 0)
                return false;
        memcpy(ret_mac, from.sll_addr, ETH_ALEN);
        return true;
}

/* Passing requests on. */

struct request {
        uint8_t bytes[REQUEST_SIZE_MAX + 1]; /* zeros follow, for a checksum of an odd length */
        size_t n;
};

/*
 * A sender on the same physical machine leaves the checksum to a network card that the packet never
 * passes. Any other checksum stays as it is, so a damaged packet is still recognized.
 */
static bool lacks_checksum(const struct msghdr *m)
{
        const struct cmsghdr *control = CMSG_FIRSTHDR(m);
        struct tpacket_auxdata about;

        if (!control || control->cmsg_level != SOL_PACKET || control->cmsg_type != PACKET_AUXDATA)
                return false;
        memcpy(&about, CMSG_DATA(control), sizeof(about));
        return about.tp_status & TP_STATUS_CSUMNOTREADY;
}

/* Returns whether there was a whole request. */
static bool receive(int fd, const struct request_filter *f, struct request *ret)
{
        _Alignas(struct cmsghdr) uint8_t control[CMSG_SPACE(sizeof(struct tpacket_auxdata))];
        struct request r = { 0 };
        struct iovec part = { r.bytes, REQUEST_SIZE_MAX };
        struct msghdr m = { .msg_iov = &part,
                            .msg_iovlen = 1,
                            .msg_control = control,
                            .msg_controllen = sizeof(control) };
        ssize_t n = recvmsg(fd, &m, 0);

        if (n < (ssize_t)(header_size(f) + sizeof(struct tcphdr)))
                return false;
        r.n = (size_t)n;
        if (lacks_checksum(&m))
                tcp_complete_checksum(r.bytes + header_size(f), (r.n + 1) / 2 * 2 - header_size(f));
        *ret = r;
        return true;
}

/* A request that cannot be sent is lost like any packet, and its client repeats it. */
void requests_forward(int fd, const struct request_filter *filter, const uint8_t mac[ETH_ALEN])
{
        struct request r;

        for (unsigned i = 0; i < REQUESTS_PER_CALL && receive(fd, filter, &r); i++)
                (void)packet_socket_send(fd, filter->ifindex, protocol_of(filter), mac, r.bytes,
                                         r.n);
}

void requests_loop_back(int fd, const struct request_filter *filter)
{
        const struct sockaddr_in v4 = { .sin_family = AF_INET, .sin_addr = filter->to.v4 };
        const struct sockaddr_in6 v6 = { .sin6_family = AF_INET6,
                                         .sin6_addr = filter->to.v6,
                                         .sin6_scope_id = filter->ifindex };
        const void *to = is_v4(filter) ? (const void *)&v4 : &v6;
        int raw = tickle_open(filter->to.family);
        struct request r;

        for (unsigned i = 0; i < REQUESTS_PER_CALL && receive(fd, filter, &r); i++)
                (void)sendto(raw, r.bytes, r.n, 0, (const struct sockaddr *)to,
                             is_v4(filter) ? sizeof(v4) : sizeof(v6));
        if (raw >= 0)
                (void)close(raw); /* it keeps nothing back */
}
