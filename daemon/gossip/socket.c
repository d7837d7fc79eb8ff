/* One UDP socket for all: errors are told from one another by IP_RECVERR (ip(7)). */
#include "daemon/gossip/internal.h"

#include <errno.h>
#include <linux/errqueue.h>
#include <netinet/in.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "daemon/base/port.h"
#include "daemon/base/sockaddr.h"
#include "election/base/memory.h"

enum {
        DATAGRAMS_AT_ONCE = 64, /* that are read in one turn of the loop */
        RECEIVE_BUFFER = 2 << 20, /* bytes that wait for us while we are busy */
};

struct gossip_socket {
        const struct gossip_socket_events *events;
        void *userdata;
        struct port *port;
        uint8_t bytes[GOSSIP_PACKET_RECEIVED_MAX];
};

/* The first error says which datagram it is about. False if there is none. */
static bool read_error(struct gossip_socket *s)
{
        struct sockaddr_storage to = { 0 };
        char control[256];
        struct iovec unread = { s->bytes, 1 }; /* without one, qemu-user does not make the call */
        struct msghdr message = { .msg_name = &to,
                                  .msg_namelen = sizeof(to),
                                  .msg_iov = &unread,
                                  .msg_iovlen = 1,
                                  .msg_control = control,
                                  .msg_controllen = sizeof(control) };
        bool is_refused = false;

        if (recvmsg(port_fd(s->port), &message, MSG_ERRQUEUE | MSG_DONTWAIT) < 0)
                return false;
        for (struct cmsghdr *c = CMSG_FIRSTHDR(&message); c; c = CMSG_NXTHDR(&message, c)) {
                struct sock_extended_err error;

                if (c->cmsg_type != IP_RECVERR && c->cmsg_type != IPV6_RECVERR)
                        continue;
                memcpy(&error, CMSG_DATA(c), sizeof(error));
                is_refused |= error.ee_errno == ECONNREFUSED;
        }
        if (is_refused && to.ss_family != AF_UNSPEC) {
                struct endpoint peer = sockaddr_get(&to);

                s->events->refused(s->userdata, &peer);
        }
        return true;
}

/* False if nothing was there. */
static bool read_datagram(struct gossip_socket *s)
{
        struct sockaddr_storage from = { 0 };
        socklen_t n_from = sizeof(from);
        struct endpoint peer;
        ssize_t n = recvfrom(port_fd(s->port), s->bytes, sizeof(s->bytes), MSG_DONTWAIT,
                             (struct sockaddr *)&from, &n_from);

        if (n < 0)
                return errno != EAGAIN; /* an error of a datagram that was sent: see above */
        peer = sockaddr_get(&from);
        s->events->received(s->userdata, &peer, (struct raw){ s->bytes, (size_t)n });
        return true;
}

static void on_readable(evutil_socket_t fd, short what, void *userdata)
{
        struct gossip_socket *s = userdata;

        (void)fd;
        (void)what;
        for (unsigned i = 0; i < DATAGRAMS_AT_ONCE && read_datagram(s); i++)
                ;
        for (unsigned i = 0; i < DATAGRAMS_AT_ONCE && read_error(s); i++)
                ;
}

void gossip_socket_send(struct gossip_socket *s, const struct endpoint *to, struct raw bytes)
{
        struct sockaddr_storage address;
        socklen_t n = sockaddr_put(to, &address);

        /* An earlier datagram's error may be reported here, and nothing is sent then: once more. */
        for (unsigned i = 0; i < 2; i++) {
                if (sendto(port_fd(s->port), bytes.bytes, bytes.n, MSG_DONTWAIT,
                           (const struct sockaddr *)&address, n) >= 0)
                        return;
        }
}

static int open_socket(const struct endpoint *at)
{
        bool is_v4 = at->address.family == AF_INET;
        const int yes = 1, size = RECEIVE_BUFFER;
        int r, fd = socket(at->address.family, SOCK_DGRAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);

        if (fd < 0)
                return -errno;
        (void)setsockopt(fd, SOL_SOCKET, SO_RCVBUF, &size, sizeof(size)); /* less will do, too */
        r = setsockopt(fd, is_v4 ? IPPROTO_IP : IPPROTO_IPV6, is_v4 ? IP_RECVERR : IPV6_RECVERR,
                       &yes, sizeof(yes)) < 0
                    ? -errno
                    : port_bind(fd, at);
        if (r == 0)
                return fd;
        (void)close(fd); /* never used */
        return r;
}

struct gossip_socket *gossip_socket_new(struct event_base *base,
                                        const struct endpoint *at,
                                        const struct gossip_socket_events *events,
                                        void *userdata)
{
        struct gossip_socket *s = must_alloc(1, sizeof(*s));

        *s = (struct gossip_socket){ .events = events, .userdata = userdata };
        s->port = port_new(base, &(struct port_config){ .at = *at,
                                                        .user = "gossip (gossip_port, UDP)",
                                                        .open = open_socket,
                                                        .readable = on_readable,
                                                        .userdata = s });
        return s;
}

void gossip_socket_free(struct gossip_socket *s)
{
        if (!s)
                return;
        port_free(s->port);
        free(s);
}
