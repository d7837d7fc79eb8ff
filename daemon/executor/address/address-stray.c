/* getifaddrs() can wait for the kernel. That is harmless here: a witness has no deadlines. */
#include <ifaddrs.h>
#include <net/if.h>
#include <netdb.h>

#include "daemon/executor/address/address.h"
#include "daemon/executor/internal.h"

/* A server behind a direct-routing load balancer has the address on its loopback, on purpose. */
static bool is_address(const struct ifaddrs *i, const struct address *wanted)
{
        char text[ADDRESS_SIZE];
        struct address found;

        return i->ifa_addr && i->ifa_addr->sa_family == wanted->family &&
               !(i->ifa_flags & IFF_LOOPBACK) &&
               getnameinfo(i->ifa_addr,
                           wanted->family == AF_INET ? sizeof(struct sockaddr_in)
                                                     : sizeof(struct sockaddr_in6),
                           text, sizeof(text), NULL, 0, NI_NUMERICHOST) == 0 &&
               address_parse(text, &found) == 0 && address_equal(&found, wanted);
}

static bool has_vip(const struct ifaddrs *list, const struct conf_service *s)
{
        for (const struct ifaddrs *i = list; i; i = i->ifa_next)
                for (size_t k = 0; k < s->n_vips; k++)
                        if (is_address(i, &s->vips[k]->address))
                                return true;
        return false;
}

void addresses_tell_strays(struct executor *x)
{
        struct ifaddrs *list;
        json_t *services;

        if (x->n_services > 0 || getifaddrs(&list) < 0)
                return;
        services = json_object();
        for (size_t i = 0; i < x->conf->n_services; i++)
                if (has_vip(list, x->conf->services[i]))
                        (void)json_object_set_new(services, x->conf->services[i]->name,
                                                  json_true());
        freeifaddrs(list);
        executor_tell_engine(x, json_pack("{s:s, s:o}", "type", "strays", "services", services));
}
