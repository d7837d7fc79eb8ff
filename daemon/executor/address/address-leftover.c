/* Addresses of ours that an earlier life of this program has left on the host: removed, but for those that are held. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "daemon/base/journal.h"
#include "daemon/executor/address/address-slot.h"
#include "daemon/executor/address/address.h"
#include "daemon/executor/internal.h"

static bool is_adopted(const struct executor *x, const struct vip *vip)
{
        for (size_t i = 0; i < x->n_services; i++) {
                const struct service *s = &x->services[i];

                for (size_t j = 0; j < s->addresses.n && s->addresses.wanted; j++)
                        if (address_equal(&s->addresses.list[j]->vip.address, &vip->address) &&
                            strcmp(s->addresses.list[j]->vip.interface, vip->interface) == 0)
                                return true;
        }
        return false;
}

static void remove_stale(struct executor *x, const struct vip *vip)
{
        char text[ADDRESS_SIZE];
        int r = netlink_vip_remove(x->netlink, vip);

        address_print(&vip->address, text, sizeof(text));
        if (r < 0)
                (void)log_error(r, "cannot remove %s from %s, left over from a previous run", text,
                                vip->interface);
        else
                log_info("removed %s from %s, left over from a previous run", text, vip->interface);
}

/* Addresses that carry our mark, wherever they came from. */
static void remove_marked(struct executor *x)
{
        _cleanup_(freep) struct vip *vips = NULL;
        size_t n = 0;
        int r = netlink_vip_list_ours(x->netlink, &vips, &n);

        if (r < 0)
                (void)log_error(r, "cannot list addresses left over from a previous run");
        for (size_t i = 0; i < n; i++)
                if (!is_adopted(x, &vips[i]))
                        remove_stale(x, &vips[i]);
}

/* The configured ones, too: old kernels keep no mark. */
static void remove_configured(struct service *s)
{
        struct vip_state state;

        for (size_t i = 0; i < s->addresses.n && !s->addresses.wanted; i++) {
                struct address_slot *a = s->addresses.list[i];
                char text[ADDRESS_SIZE];

                if (netlink_vip_get(slot_netlink(a), &a->vip, &state) < 0)
                        continue;
                if (state.foreign && !addresses_are_inherited(s))
                        (void)log_warning(
                                0,
                                "%s of %s was added to this machine outside failoverd: this node "
                                "cannot serve it until it is removed",
                                slot_print(a, text), s->conf->name);
                if (state.present || state.stray)
                        remove_stale(s->executor, &a->vip);
        }
}

static void keep_adopted(struct service *s)
{
        addresses_look(s);
        for (size_t i = 0; i < s->addresses.n && s->addresses.wanted; i++)
                if (s->addresses.list[i]->is_here)
                        slot_announce_anew(s->addresses.list[i]);
}

void addresses_clean(struct executor *x)
{
        for (size_t i = 0; i < x->n_services; i++)
                for (size_t j = 0; j < x->services[i].addresses.n; j++)
                        (void)slot_choose_interface(
                                x->services[i].addresses.list[j]); /* may come later */
        remove_marked(x);
        for (size_t i = 0; i < x->n_services; i++) {
                remove_configured(&x->services[i]);
                keep_adopted(&x->services[i]);
        }
        routings_clean(x);
}
