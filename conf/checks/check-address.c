/* Addresses that no machine can have, or that others cannot reach. */
#include "conf/checks/check.h"

int check_member_address(const struct loading *l, const struct conf_member *m)
{
        const char *flaw = address_flaw(&m->address);
        char address[ADDRESS_SIZE];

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
