/* The state of a unit, asked of systemd over the system bus. See org.freedesktop.systemd1(5). */
#include <stdlib.h>
#include <string.h>
#include <systemd/sd-bus.h>

#include "daemon/checks/internal.h"
#include "system/units.h"

struct result probe_unit(const struct probe *p)
{
        _cleanup_(sd_bus_close_unrefp) sd_bus *bus = NULL;
        char *state = NULL, *load = NULL;
        struct result result;
        int r = units_open(p->timeout, &bus);

        if (r >= 0)
                r = units_get_state(bus, p->subject, "ActiveState", &state);
        if (r >= 0 && !units_state_is_active(state))
                r = units_get_state(bus, p->subject, "LoadState", &load);
        if (r < 0)
                result = result_of(RESULT_UNKNOWN, "cannot ask systemd over D-Bus: %s",
                                   strerror(-r));
        else if (load && strcmp(load, "not-found") == 0)
                result = result_of(RESULT_UNKNOWN, "there is no unit %s", p->subject);
        else
                result = result_of(units_state_is_active(state) ? RESULT_OK : RESULT_CRITICAL,
                                   "%s is %s", p->subject, state);
        free(state);
        free(load);
        return result;
}
