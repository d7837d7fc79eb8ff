/* Addresses of services: each is there once, and is no machine's own. */
#include "conf/checks/check.h"

static int check_alone(const struct loading *l, const struct conf_vip *vip)
{
        const struct conf_cluster *cluster = &l->conf->cluster;
        char address[ADDRESS_SIZE];
        int r;

        r = check_vip_address(l, vip);
        if (r == 0)
                r = check_vip_routing(l, vip);
        if (r < 0)
                return r;
        address_print(&vip->address, address, sizeof(address));
        if (vip->address.family == AF_INET6 && vip->label[0] != '\0')
                return REFUSE(l, vip, "label",
                              "label: the IPv6 address %s cannot have a label; leave it out",
                              address);
        if (vip->interface[0] == '\0' && vip->address.family == AF_INET6 &&
            IN6_IS_ADDR_LINKLOCAL(&vip->address.v6))
                return REFUSE(l, vip, "interface",
                              "interface: %s is link-local, so it needs an interface; write its "
                              "name, for example \"eth0\"",
                              address);
        for (size_t i = 0; i < cluster->n_members; i++) {
                if (address_equal(&vip->address, &cluster->members[i]->address))
                        return REFUSE(
                                l, vip, "address",
                                "address: %s is the address of member \"%s\"; write an unused "
                                "address",
                                address, cluster->members[i]->name);
        }
        return 0;
}

static int check_vips_differ(const struct loading *l, const struct conf_vip *a,
                             const struct conf_service *b_service, const struct conf_vip *b)
{
        char address[ADDRESS_SIZE];

        if (a == b || !address_equal(&a->address, &b->address))
                return 0;
        address_print(&a->address, address, sizeof(address));
        return REFUSE_CLASH(l, a, b, "address",
                            "address: %s is already an address of service \"%s\"; write it once",
                            address, b_service->name);
}

int check_vip(const struct loading *l, const void *block)
{
        const struct conf *conf = l->conf;
        int r = check_alone(l, block);

        for (size_t i = 0; r == 0 && i < conf->n_services; i++) {
                const struct conf_service *s = conf->services[i];

                for (size_t k = 0; r == 0 && k < s->n_vips; k++)
                        r = check_vips_differ(l, block, s, s->vips[k]);
        }
        return r;
}
