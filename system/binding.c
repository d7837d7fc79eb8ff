/* Trial sockets, and the kernel's switch ip_nonlocal_bind. */
#include "system/binding.h"

#include <errno.h>
#include <fcntl.h>
#include <ifaddrs.h>
#include <sys/socket.h>
#include <unistd.h>

#include "election/base/cleanup.h"
#include "system/io.h"

static int open_switch(int family, int flags)
{
        return open(family == AF_INET ? "/proc/sys/net/ipv4/ip_nonlocal_bind"
                                      : "/proc/sys/net/ipv6/ip_nonlocal_bind",
                    flags | O_CLOEXEC);
}

int binding_allow_nonlocal(int family)
{
        _cleanup_(closep) int fd = open_switch(family, O_WRONLY);

        return fd < 0 ? -errno : write_all(fd, "1\n", 2);
}

bool binding_allows_nonlocal(int family)
{
        _cleanup_(closep) int fd = open_switch(family, O_RDONLY);
        char value = '0';

        return fd >= 0 && read(fd, &value, 1) == 1 && value != '0';
}

bool binding_is_possible(const struct address *a)
{
        const struct sockaddr_in v4 = { .sin_family = AF_INET, .sin_addr = a->v4 };
        const struct sockaddr_in6 v6 = { .sin6_family = AF_INET6, .sin6_addr = a->v6 };
        _cleanup_(closep) int fd = socket(a->family, SOCK_STREAM | SOCK_CLOEXEC, 0);

        if (fd < 0)
                return false;
        return a->family == AF_INET ? bind(fd, (const struct sockaddr *)&v4, sizeof(v4)) == 0
                                    : bind(fd, (const struct sockaddr *)&v6, sizeof(v6)) == 0;
}

/* With SO_REUSEADDR, only a listener stands in the way, and this socket stands in nobody's. */
bool binding_is_free(const struct endpoint *at)
{
        const struct address *a = &at->address;
        const struct sockaddr_in v4 = { .sin_family = AF_INET,
                                        .sin_port = htons(at->port),
                                        .sin_addr = a->v4 };
        const struct sockaddr_in6 v6 = { .sin6_family = AF_INET6,
                                         .sin6_port = htons(at->port),
                                         .sin6_addr = a->v6 };
        _cleanup_(closep) int fd = socket(a->family, SOCK_STREAM | SOCK_CLOEXEC, 0);
        const int on = 1;

        if (fd < 0 || setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof(on)) < 0 ||
            setsockopt(fd, IPPROTO_IP, IP_FREEBIND, &on, sizeof(on)) < 0)
                return false;
        return a->family == AF_INET ? bind(fd, (const struct sockaddr *)&v4, sizeof(v4)) == 0
                                    : bind(fd, (const struct sockaddr *)&v6, sizeof(v6)) == 0;
}

static bool is_of_interface(const struct address *a)
{
        struct ifaddrs *list;
        bool is = false;

        if (getifaddrs(&list) < 0)
                return true; /* bind() has the last word */
        for (const struct ifaddrs *i = list; i; i = i->ifa_next) {
                const void *raw = i->ifa_addr;
                struct address found = { .family = a->family };

                if (!raw || i->ifa_addr->sa_family != a->family)
                        continue;
                if (a->family == AF_INET)
                        found.v4 = ((const struct sockaddr_in *)raw)->sin_addr;
                else
                        found.v6 = ((const struct sockaddr_in6 *)raw)->sin6_addr;
                is |= address_equal(&found, a);
        }
        freeifaddrs(list);
        return is;
}

bool binding_is_local(const struct address *a)
{
        return binding_is_possible(a) &&
               (address_is_loopback(a) || !binding_allows_nonlocal(a->family) ||
                is_of_interface(a));
}
