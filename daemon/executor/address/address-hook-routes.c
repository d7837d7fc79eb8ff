/*
 * A hook may add routes whose source is a virtual IP. If another program removes that address for a
 * moment, the kernel drops them, and no hook runs again. So they are put back with the address.
 */
#include <string.h>

#include "daemon/base/journal.h"
#include "daemon/executor/address/address-slot.h"

void addresses_save_hook_routes(struct service *s)
{
        s->addresses.has_saved_hook_routes = true;
        for (size_t i = 0; s->conf->n_hooks > 0 && i < s->addresses.n; i++) {
                struct address_slot *a = s->addresses.list[i];
                char text[ADDRESS_SIZE];
                int r;

                if (!a->is_here || a->lacks_hook_routes)
                        continue;
                r = source_routes_save(&a->hook_routes, &a->vip.address);
                if (r < 0)
                        (void)log_warning(r, "cannot save the routes from %s", slot_print(a, text));
        }
}

void slot_restore_hook_routes(struct address_slot *a)
{
        int r = a->lacks_hook_routes ? source_routes_restore(slot_netlink(a), &a->hook_routes) : 0;

        a->lacks_hook_routes = r < 0;
        if (r < 0 && !a->problem[0])
                slot_object(a, a->problem, "cannot restore a route that a hook has added: %s",
                            strerror(-r));
}
