/* Addresses and interfaces: our own address, and a place for those of the services. */
#include <ifaddrs.h>
#include <net/if.h>
#include <string.h>

#include "daemon/failoverctl/machine/machine.h"

static const void *bytes_of(const struct sockaddr *sa)
{
        return sa->sa_family == AF_INET
                       ? (const void *)&((const struct sockaddr_in *)(const void *)sa)->sin_addr
                       : (const void *)&((const struct sockaddr_in6 *)(const void *)sa)->sin6_addr;
}

/* Whether @sa is in the network of @netmask around @a; without one, whether it is @a. */
static bool is_near(const struct sockaddr *sa, const struct sockaddr *netmask,
                    const struct address *a)
{
        const uint8_t *one, *other = (const uint8_t *)&a->v4, *mask;

        if (!sa || sa->sa_family != a->family)
                return false;
        one = bytes_of(sa);
        mask = netmask ? bytes_of(netmask) : NULL;
        for (size_t i = 0; i < address_size(a); i++)
                if ((one[i] ^ other[i]) & (mask ? mask[i] : 0xFF))
                        return false;
        return true;
}

/* The interface that has @a, or (@near) another address of its network; NULL if there is none. */
static const char *interface_of(const struct ifaddrs *list, const struct address *a, bool near)
{
        for (const struct ifaddrs *i = list; i; i = i->ifa_next) {
                bool is_same = is_near(i->ifa_addr, NULL, a);

                if (near ? !is_same && i->ifa_netmask && is_near(i->ifa_addr, i->ifa_netmask, a)
                         : is_same)
                        return i->ifa_name;
        }
        return NULL;
}

/* The bits of the prefix of the network in which @interface has its own address near @a; 0 if there is none. */
static unsigned prefix_near(const struct ifaddrs *list, const char *interface,
                            const struct address *a)
{
        for (const struct ifaddrs *i = list; i; i = i->ifa_next) {
                const uint8_t *mask;
                unsigned n = 0;

                if (strcmp(i->ifa_name, interface) != 0 || !i->ifa_netmask ||
                    !is_near(i->ifa_addr, i->ifa_netmask, a))
                        continue;
                mask = bytes_of(i->ifa_netmask);
                while (n < address_size(a) * 8 && (mask[n / 8] & (0x80 >> n % 8)))
                        n++;
                return n;
        }
        return 0;
}

static void look_at_vip(struct machine *m, const struct ifaddrs *list, const char *service,
                        const struct conf_vip *v)
{
        const char *interface =
                v->interface[0] ? v->interface : interface_of(list, &v->address, true);
        unsigned prefix = interface ? prefix_near(list, interface, &v->address) : 0;
        const char *flaw = prefix > 0 ? address_flaw_in_network(&v->address, prefix) : NULL;
        char text[ADDRESS_SIZE];

        address_print(&v->address, text, sizeof(text));
        if (flaw)
                machine_find(m, MACHINE_WRONG,
                             "%s: %s is %s, according to interface %s; choose another address",
                             service, text, flaw, interface);
        else if (!interface)
                machine_find(
                        m, MACHINE_WRONG,
                        "%s: no interface of this machine is on the network of %s; set \"interface\" in the vip block",
                        service, text);
        else if (if_nametoindex(interface) == 0)
                machine_find(
                        m, MACHINE_WRONG,
                        "%s: interface %s for %s does not exist; omit \"interface\" to have it found automatically",
                        service, interface, text);
        else
                machine_find(m, MACHINE_GOOD, "%s: %s will use interface %s", service, text,
                             interface);
}

bool machine_find_interface(const struct conf_vip *v, char ret[static IFNAMSIZ])
{
        const char *interface = v->interface;
        struct ifaddrs *list;

        if (getifaddrs(&list) < 0)
                return false;
        if (!interface[0])
                interface = interface_of(list, &v->address, true);
        (void)snprintf(ret, IFNAMSIZ, "%s", interface ? interface : ""); /* fits */
        freeifaddrs(list);
        return ret[0] != '\0';
}

void machine_look_at_addresses(struct machine *m)
{
        const struct address *own = &m->conf->node.address;
        struct ifaddrs *list = NULL;
        const char *interface;
        char text[ADDRESS_SIZE];

        if (getifaddrs(&list) < 0) {
                machine_find(m, MACHINE_UNKNOWN, "cannot read the addresses of this machine");
                return;
        }
        address_print(own, text, sizeof(text));
        interface = address_flaw(own) ? "all interfaces" : interface_of(list, own, false);
        if (interface)
                machine_find(m, MACHINE_GOOD, "address %s is on %s", text, interface);
        else
                machine_find(m, MACHINE_WRONG,
                             "this machine does not have the address %s of node %s", text,
                             m->conf->node.name);
        for (size_t i = 0; i < m->conf->n_services; i++) {
                const struct conf_service *s = m->conf->services[i];

                for (size_t j = 0; j < s->n_vips && conf_service_has_member(s, m->conf->self); j++)
                        look_at_vip(m, list, s->name, s->vips[j]);
        }
        freeifaddrs(list);
}
