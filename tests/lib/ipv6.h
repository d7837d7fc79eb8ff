/* Many machines have IPv6 switched off. */
#pragma once

#include <netinet/in.h>
#include <stdbool.h>
#include <sys/socket.h>
#include <unistd.h>

static inline bool has_ipv6(void)
{
        struct sockaddr_in6 address = { .sin6_family = AF_INET6, .sin6_addr = in6addr_loopback };
        int fd = socket(AF_INET6, SOCK_STREAM | SOCK_CLOEXEC, 0);
        bool yes = fd >= 0 && bind(fd, (struct sockaddr *)&address, sizeof(address)) == 0;

        if (fd >= 0)
                (void)close(fd);
        return yes;
}
