/* Small answers do not wait, and connections of the dead are noticed: all inherit it from their listener. */
#include "daemon/http/socket.h"

#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>
#include <unistd.h>

#include "daemon/base/port.h"
#include "daemon/base/sockaddr.h"
#include "daemon/http/http.h"

enum {
        KEEPALIVE_IDLE_SEC = 30, /* silence after which the kernel asks whether a client lives */
        KEEPALIVE_INTERVAL_SEC = 10,
        KEEPALIVE_COUNT = 3,
};

/* What all connections inherit. */
static int set_options(int fd, bool is_v4)
{
        /* clang-format off */
        static const struct { int level, name, value; } options[] = {
                { SOL_SOCKET,  SO_REUSEADDR,     1 },
                { SOL_SOCKET,  SO_KEEPALIVE,     1 },
                { IPPROTO_TCP, TCP_NODELAY,      1 },
                { IPPROTO_TCP, TCP_KEEPIDLE,     KEEPALIVE_IDLE_SEC },
                { IPPROTO_TCP, TCP_KEEPINTVL,    KEEPALIVE_INTERVAL_SEC },
                { IPPROTO_TCP, TCP_KEEPCNT,      KEEPALIVE_COUNT },
                { IPPROTO_TCP, TCP_USER_TIMEOUT, HTTP_SEND_MAX_SEC * 1000 },
        };
        /* clang-format on */
        const int on = 1;

        for (size_t i = 0; i < sizeof(options) / sizeof(options[0]); i++) {
                if (setsockopt(fd, options[i].level, options[i].name, &options[i].value,
                               sizeof(options[i].value)) < 0)
                        return -errno;
        }
        if (!is_v4 && setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, &on, sizeof(on)) < 0)
                return -errno;
        return 0;
}

int http_socket_listen(const struct endpoint *at)
{
        int fd = socket(at->address.family, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
        int r;

        if (fd < 0)
                return -errno;
        r = set_options(fd, at->address.family == AF_INET);
        if (r == 0)
                r = port_bind(fd, at);
        if (r == 0 && listen(fd, SOMAXCONN) < 0)
                r = -errno;
        if (r < 0) {
                (void)close(fd); /* nothing was written to it */
                return r;
        }
        return fd;
}

bool http_socket_is_local(int fd, struct address *ret_peer)
{
        struct sockaddr_storage from, to;
        socklen_t n_from = sizeof(from), n_to = sizeof(to);
        struct address peer, own;

        if (getpeername(fd, (struct sockaddr *)&from, &n_from) < 0 ||
            getsockname(fd, (struct sockaddr *)&to, &n_to) < 0)
                return false;
        *ret_peer = peer = sockaddr_get(&from).address;
        own = sockaddr_get(&to).address;
        return address_is_loopback(&peer) || address_equal(&peer, &own);
}
