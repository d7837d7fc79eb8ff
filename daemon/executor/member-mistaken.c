/* A file that was copied from another member still has that member's name. */
#include <ifaddrs.h>
#include <string.h>

#include "daemon/executor/member-list.h"
#include "election/base/words.h"

bool member_address_is_here(const struct address *a)
{
        struct ifaddrs *list;
        bool is_here = false;

        if (getifaddrs(&list) < 0)
                return false;
        for (const struct ifaddrs *i = list; i && !is_here; i = i->ifa_next) {
                const struct sockaddr_in6 *six = (const void *)i->ifa_addr;
                const struct sockaddr_in *four = (const void *)i->ifa_addr;

                if (i->ifa_addr && i->ifa_addr->sa_family == a->family)
                        is_here = a->family == AF_INET
                                          ? four->sin_addr.s_addr == a->v4.s_addr
                                          : memcmp(&six->sin6_addr, &a->v6, sizeof(a->v6)) == 0;
        }
        freeifaddrs(list);
        return is_here;
}

bool member_is_mistaken(const struct conf *conf, struct conf_complaint *ret)
{
        const struct address *own = &conf->node.address;
        char text[ADDRESS_SIZE];

        if (own->family == AF_UNSPEC || address_flaw(own) || member_address_is_here(own))
                return false;
        for (size_t i = 0; i < conf->cluster.n_members; i++) {
                const struct conf_member *m = conf->cluster.members[i];

                if (m->id == conf->self || address_is_loopback(&m->address) ||
                    !member_address_is_here(&m->address))
                        continue;
                address_print(&m->address, text, sizeof(text));
                ret->line = 0;
                words_print(
                        ret->text, sizeof(ret->text),
                        "this machine has the address of %s, %s, and not that of %s; write node \"%s\" in its file",
                        m->name, text, conf->node.name, m->name);
                return true;
        }
        return false;
}
