/* Addresses that no machine can have, or that others cannot reach. */
#include <string.h>

#include "conf/checks/check.h"

static int check_host_name(const struct loading *l, const struct conf_member *m)
{
        const struct place *name = places_find(l->places, m, "host_name");

        if (!name || !name->value[0] ||
            strcmp(name->value, places_nearest(l->places, m, "address")->value) == 0)
                return 0;
        return REFUSE(l, m, "host_name",
                      "host_name: member \"%s\" has another name in address; remove host_name, or "
                      "write an IP address there",
                      m->name);
}

int check_member_address(const struct loading *l, const struct conf_member *m)
{
        const char *flaw = address_flaw(&m->address);
        char address[ADDRESS_SIZE];

        if (m->address.family == AF_UNSPEC)
                return check_host_name(l, m);
        address_print(&m->address, address, sizeof(address));
        if (flaw && l->conf->cluster.n_members == 1) {
                WARN(l, m, "address",
                     "address: %s is %s; this works only while \"%s\" is the only member", address,
                     flaw, m->name);
                return 0;
        }
        if (flaw)
                return REFUSE(l, m, "address",
                              "address: %s is %s; write the address at which the others reach "
                              "\"%s\"",
                              address, flaw, m->name);
        if (m->address.family == AF_INET6 && IN6_IS_ADDR_LINKLOCAL(&m->address.v6))
                return REFUSE(l, m, "address",
                              "address: %s is a link-local address; write an address "
                              "that does not begin with fe80",
                              address);
        return 0;
}

int check_vip_address(const struct loading *l, const struct conf_vip *vip)
{
        const char *flaw = address_flaw(&vip->address);
        char address[ADDRESS_SIZE];

        if (!flaw)
                flaw = address_flaw_in_network(&vip->address, vip->prefix);
        if (!flaw)
                return 0;
        address_print(&vip->address, address, sizeof(address));
        return REFUSE(l, vip, "address", "address: %s/%u is %s; write an unused host address",
                      address, vip->prefix, flaw);
}

int check_advertised_address(const struct loading *l)
{
        const struct conf_gossip *gossip = &l->conf->gossip;
        const char *flaw = address_flaw(&gossip->advertise);
        char address[ADDRESS_SIZE];

        /* Else it is the member's own, which was looked at. */
        if (!flaw || !places_find(l->places, gossip, "advertise"))
                return 0;
        address_print(&gossip->advertise, address, sizeof(address));
        return REFUSE(l, gossip, "advertise",
                      "advertise: %s is %s; write the address at which the pool reaches this "
                      "machine",
                      address, flaw);
}
