/*
 * Whether clients would find a service address at its interface. A machine where they would not is promoted in vain: the
 * engine is told before, and the others choose somebody else.
 */
#include "daemon/executor/address/address-slot.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>

#include "daemon/executor/internal.h"
#include "election/base/status/conditions.h"

void slot_object(const struct address_slot *a, char ret[static REASON_SIZE], const char *format,
                 ...)
{
        char text[ADDRESS_SIZE];
        va_list ap;
        int n;

        n = snprintf(ret, REASON_SIZE, REASON_ADDRESS_PREFIX "%s: ", slot_print(a, text));
        va_start(ap, format);
        (void)vsnprintf(ret + n, REASON_SIZE - (size_t)n, format, ap); /* may be cut */
        va_end(ap);
}

bool slot_fits(struct address_slot *a, char ret_problem[static REASON_SIZE])
{
        const char *interface = a->vip.interface;
        struct link_state link;
        int r;

        if (slot_choose_interface(a) == -ENETUNREACH) {
                slot_object(a, ret_problem,
                            "no interface of this machine is on its network; set \"interface\" in "
                            "the vip block");
                return false;
        }
        r = netlink_link_get(slot_netlink(a), interface, &link);
        if (r == 0) {
                a->ifindex = link.ifindex;
                a->has_neighbours = !link.no_arp;
        }
        if (r == -ENODEV)
                slot_object(a, ret_problem, "this machine has no interface %s", interface);
        else if (r == 0 && !link.up)
                slot_object(a, ret_problem, "%s is down", interface);
        else if (r == 0 && !link.running)
                slot_object(a, ret_problem, "%s has no carrier", interface);
        else if (r == 0 && link.no_ipv6 && a->vip.address.family == AF_INET6)
                slot_object(a, ret_problem, "IPv6 is disabled on %s", interface);
        else
                return true;
        return false;
}
