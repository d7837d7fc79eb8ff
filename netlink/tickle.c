/* Sending tickles through a raw socket, so that the kernel finds the route and the next hop. */
#include <errno.h>
#include <string.h>
#include <sys/socket.h>

#include "netlink/internal.h"

union pktinfo_control {
        struct cmsghdr header;
        uint8_t bytes[CMSG_SPACE(sizeof(struct in6_pktinfo))];
};

int tickle_open(int family)
{
        int fd = socket(family, SOCK_RAW | SOCK_CLOEXEC | SOCK_NONBLOCK, IPPROTO_RAW);

        return fd < 0 ? -errno : fd;
}

/* The kernel does not route by the header that we wrote, and a rule may select by the source. */
static void set_source(struct msghdr *m, const struct address *source)
{
        const struct in_pktinfo v4 = { .ipi_spec_dst = source->v4 };
        const struct in6_pktinfo v6 = { .ipi6_addr = source->v6 };
        bool is_v4 = source->family == AF_INET;
        size_t size = is_v4 ? sizeof(v4) : sizeof(v6);
        struct cmsghdr *control = m->msg_control;

        m->msg_controllen = CMSG_SPACE(size);
        control->cmsg_level = is_v4 ? IPPROTO_IP : IPPROTO_IPV6;
        control->cmsg_type = is_v4 ? IP_PKTINFO : IPV6_PKTINFO;
        control->cmsg_len = CMSG_LEN(size);
        memcpy(CMSG_DATA(control), is_v4 ? (const void *)&v4 : &v6, size);
}

int tickle_send(int fd, const struct tickle *t)
{
        struct sockaddr_in v4 = { .sin_family = AF_INET, .sin_addr = t->to.address.v4 };
        struct sockaddr_in6 v6 = { .sin6_family = AF_INET6,
                                   .sin6_addr = t->to.address.v6,
                                   .sin6_scope_id = t->ifindex };
        bool is_v4 = t->to.address.family == AF_INET;
        uint8_t packet[TICKLE_SIZE_MAX];
        struct iovec part = { packet, tickle_packet(t, packet) };
        union pktinfo_control control = { .bytes = { 0 } };
        struct msghdr message = {
                .msg_name = is_v4 ? (void *)&v4 : &v6,
                .msg_namelen = is_v4 ? sizeof(v4) : sizeof(v6),
                .msg_iov = &part,
                .msg_iovlen = 1,
                .msg_control = &control,
        };

        set_source(&message, &t->from.address);
        return sendmsg(fd, &message, 0) < 0 ? -errno : 0;
}
