/* Non-blocking TCP sockets with the options that a connection between members needs. */
#include "daemon/base/tcp.h"

#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "daemon/base/port.h"
#include "daemon/base/sockaddr.h"

enum {
        BACKLOG = 64,
        KEEPALIVE_SEC = 1, /* idle before a probe, and between probes */
        KEEPALIVE_PROBES = 3,
        HEADERS_BYTES = 60, /* of IPv6 and TCP */
};

static int set(int fd, int level, int option, int value)
{
        return setsockopt(fd, level, option, &value, sizeof(value)) < 0 ? -errno : 0;
}

int tcp_set_silence_max(int fd, usec_t silence_max)
{
        return set(fd, IPPROTO_TCP, TCP_USER_TIMEOUT,
                   (int)usec_shorter(silence_max / USEC_PER_MSEC, INT32_MAX));
}

usec_t tcp_round_trip(int fd)
{
        struct tcp_info info = { 0 };
        socklen_t n = sizeof(info);

        if (getsockopt(fd, IPPROTO_TCP, TCP_INFO, &info, &n) < 0)
                return 0;
        return info.tcpi_state == TCP_ESTABLISHED ? info.tcpi_rtt : 0;
}

static int set_options(int fd, usec_t silence_max)
{
        int r;

        r = set(fd, IPPROTO_TCP, TCP_NODELAY, 1);
        if (r == 0) /* a few losses in a row must not double the wait each time */
                r = set(fd, IPPROTO_TCP, TCP_THIN_LINEAR_TIMEOUTS, 1);
        if (r == 0)
                r = tcp_set_silence_max(fd, silence_max);
        if (r == 0)
                r = set(fd, SOL_SOCKET, SO_KEEPALIVE, 1);
        if (r == 0)
                r = set(fd, IPPROTO_TCP, TCP_KEEPIDLE, KEEPALIVE_SEC);
        if (r == 0)
                r = set(fd, IPPROTO_TCP, TCP_KEEPINTVL, KEEPALIVE_SEC);
        if (r == 0)
                r = set(fd, IPPROTO_TCP, TCP_KEEPCNT, KEEPALIVE_PROBES);
        return r;
}

static int tcp_socket(const struct address *a)
{
        int fd = socket(a->family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, IPPROTO_TCP);
        int r;

        if (fd < 0)
                return -errno;
        /* Tunnels drop larger packets, and firewalls the message that would say so. */
        r = set(fd, IPPROTO_TCP, TCP_MAXSEG, PACKET_BYTES_MAX - HEADERS_BYTES);
        if (r < 0)
                (void)close(fd); /* never used */
        return r < 0 ? r : fd;
}

int tcp_listen(const struct endpoint *at)
{
        int fd, r;

        fd = tcp_socket(&at->address);
        if (fd < 0)
                return fd;
        r = set(fd, SOL_SOCKET, SO_REUSEADDR, 1);
        if (r == 0 && at->address.family == AF_INET6)
                r = set(fd, IPPROTO_IPV6, IPV6_V6ONLY, 1);
        if (r == 0)
                r = port_bind(fd, at);
        if (r == 0 && listen(fd, BACKLOG) < 0)
                r = -errno;
        if (r < 0) {
                (void)close(fd); /* never used */
                return r;
        }
        return fd;
}

static int bind_address(int fd, const struct address *from)
{
        struct endpoint own = { .address = *from };
        struct sockaddr_storage address;
        socklen_t n = sockaddr_put(&own, &address);

        return bind(fd, (const struct sockaddr *)&address, n) < 0 ? -errno : 0;
}

static int start_connect(int fd, const struct address *from, const struct endpoint *to)
{
        struct sockaddr_storage address;
        socklen_t n;
        int r;

        /* From our own member address: the others know us by it. The port is chosen late. */
        (void)set(fd, IPPROTO_IP, IP_BIND_ADDRESS_NO_PORT, 1); /* or early, as under qemu-user */
        r = bind_address(fd, from);
        if (r < 0)
                return r;
        n = sockaddr_put(to, &address);
        if (connect(fd, (const struct sockaddr *)&address, n) < 0 && errno != EINPROGRESS)
                return -errno;
        return 0;
}

int tcp_connect(const struct address *from, const struct endpoint *to, usec_t silence_max)
{
        int fd, r;

        fd = tcp_socket(&to->address);
        if (fd < 0)
                return fd;
        r = set_options(fd, silence_max);
        if (r == 0)
                r = start_connect(fd, from, to);
        if (r < 0) {
                (void)close(fd); /* never used */
                return r;
        }
        return fd;
}

int tcp_accept(int listen_fd, usec_t silence_max, struct address *ret_from)
{
        struct sockaddr_storage from = { 0 };
        socklen_t n = sizeof(from);
        int fd, r;

        fd = accept4(listen_fd, (struct sockaddr *)&from, &n, SOCK_NONBLOCK | SOCK_CLOEXEC);
        if (fd < 0)
                return -errno;
        r = set_options(fd, silence_max);
        if (r < 0) {
                (void)close(fd); /* never used */
                return r;
        }
        *ret_from = sockaddr_get(&from).address;
        return fd;
}
