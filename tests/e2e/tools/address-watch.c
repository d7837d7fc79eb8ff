/*
 * Looks whether an address is on an interface of this network namespace, whenever the kernel announces a
 * change of addresses. Prints each change with its time on CLOCK_MONOTONIC: "present USEC", "absent USEC".
 * The time is that of the look, so it is never too early.
 *
 *     address-watch ADDRESS
 */
#include <arpa/inet.h>
#include <ifaddrs.h>
#include <linux/rtnetlink.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <sys/socket.h>
#include <time.h>

static uint64_t now_usec(void)
{
        struct timespec t;

        (void)clock_gettime(CLOCK_MONOTONIC, &t); /* cannot fail with this clock */
        return (uint64_t)t.tv_sec * 1000000 + (uint64_t)t.tv_nsec / 1000;
}

static bool is_present(in_addr_t address)
{
        struct ifaddrs *list, *i;
        bool found = false;

        if (getifaddrs(&list) < 0)
                return false;
        for (i = list; i; i = i->ifa_next) {
                if (i->ifa_addr && i->ifa_addr->sa_family == AF_INET)
                        found |= ((struct sockaddr_in *)(void *)i->ifa_addr)->sin_addr.s_addr ==
                                 address;
        }
        freeifaddrs(list);
        return found;
}

int main(int argc, char **argv)
{
        const struct sockaddr_nl group = { .nl_family = AF_NETLINK, .nl_groups = RTMGRP_IPV4_IFADDR };
        int changes = socket(AF_NETLINK, SOCK_RAW, NETLINK_ROUTE);
        bool known = false, was = false;
        in_addr_t address;

        if (argc != 2 || (address = inet_addr(argv[1])) == INADDR_NONE)
                return 2;
        if (bind(changes, (const struct sockaddr *)&group, sizeof(group)) < 0) {
                perror("cannot follow the changes of addresses");
                return 1;
        }
        (void)setvbuf(stdout, NULL, _IOLBF, 0); /* at worst the lines come later */
        for (;;) {
                bool is = is_present(address);

                if (!known || is != was)
                        printf("%s %llu\n", is ? "present" : "absent",
                               (unsigned long long)now_usec());
                known = true;
                was = is;
                (void)recv(changes, NULL, 0, 0); /* an overflow is a reason to look, too */
        }
}
