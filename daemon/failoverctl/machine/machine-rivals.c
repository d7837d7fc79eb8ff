/* Whether another host has a virtual IP already. */
#include <poll.h>
#include <string.h>

#include "daemon/failoverctl/machine/machine.h"
#include "netlink/netlink.h"
#include "system/io.h"

enum {
        QUESTIONS = 3, /* any one of them may be lost */
        TIMEOUT_MSEC = 80, /* after each */
};

static bool hears_rival(int fd, const struct address *address, struct rival *ret)
{
        usec_t end = ctl_now() + TIMEOUT_MSEC * USEC_PER_MSEC;
        struct pollfd p = { .fd = fd, .events = POLLIN };

        while (ctl_now() < end && poll(&p, 1, (int)(ctl_time_until(end) / USEC_PER_MSEC)) > 0)
                if (rivals_next(fd, ret) && address_equal(&ret->address, address) &&
                    !rival_is_this_host(ret))
                        return true;
        return false;
}

bool machine_finds_rival(const struct conf_vip *v, char ret_mac[static MACHINE_MAC_SIZE])
{
        _cleanup_(closep) int fd = rivals_open(v->address.family);
        _cleanup_(netlink_freep) struct netlink *nl = NULL;
        struct vip vip = { .address = v->address };
        struct rival r;

        if (fd < 0 || netlink_new(&nl) < 0 || !machine_find_interface(v, vip.interface))
                return false;
        for (unsigned i = 0; i < QUESTIONS && rivals_ask(nl, fd, &vip) == 0; i++) {
                if (!hears_rival(fd, &v->address, &r))
                        continue;
                (void)snprintf(ret_mac, MACHINE_MAC_SIZE, "%02x:%02x:%02x:%02x:%02x:%02x", r.mac[0],
                               r.mac[1], r.mac[2], r.mac[3], r.mac[4], r.mac[5]); /* fits */
                return true;
        }
        return false;
}

/* A master has the addresses by right, and its failoverd watches for rivals. */
static bool has_master(struct ctl *c, const char *service)
{
        _cleanup_(ctl_answer_done) struct ctl_answer a = { 0 };

        ctl_ask(c, &(struct ctl_question){ .path = "/v1/status", .silence_max = USEC_PER_SEC }, &a);
        return has_value(ctl_service_in(a.body, service), "holder");
}

void machine_look_for_rivals(struct machine *m, struct ctl *c, const struct conf_service *s)
{
        char address[ADDRESS_SIZE], mac[MACHINE_MAC_SIZE];

        for (size_t i = 0; i < s->n_vips && conf_service_has_member(s, m->conf->self); i++) {
                if (!machine_finds_rival(s->vips[i], mac))
                        continue;
                if (has_master(c, s->name))
                        return;
                address_print(&s->vips[i]->address, address, sizeof(address));
                machine_find(
                        m, MACHINE_WRONG,
                        "%s: another host (%s) has %s, and is not known as the service's master; choose a free address, or remove it there",
                        s->name, mac, address);
        }
}
