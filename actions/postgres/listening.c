/* Finds out where the server listens by trial sockets, without asking it. */
#include "actions/postgres/listening.h"

#include <string.h>

#include "actions/postgres/server.h"
#include "system/binding.h"

bool listening_lacks_address(const struct agent *a)
{
        const struct settings *s = &a->settings;
        const struct member *self = settings_self(s);
        const struct view *v = &a->server->view;
        struct endpoint at = { .port = s->port };
        char list[sizeof(s->service_addresses)], *rest = list;

        if (s->own->listen[0] != '\0' || a->watch.state != WATCH_ALIVE || !v->known ||
            !v->in_recovery || v->has_target)
                return false;
        if (self && address_parse(self->address, &at.address) == 0 &&
            binding_is_possible(&at.address) && binding_is_free(&at))
                return true;
        memcpy(list, s->service_addresses, sizeof(list));
        for (const char *one; (one = strsep(&rest, ","));)
                if (address_parse(one, &at.address) == 0 && binding_is_free(&at))
                        return true;
        return false;
}
