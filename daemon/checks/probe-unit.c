/* The state of a unit, asked of systemd over the system bus. See org.freedesktop.systemd1(5). */
#include <stdlib.h>
#include <string.h>
#include <systemd/sd-bus.h>

#include "daemon/checks/internal.h"

#define SYSTEMD "org.freedesktop.systemd1"

static int get(sd_bus *bus, const char *unit, const char *property, char **ret)
{
        _cleanup_(freep) char *path = NULL;
        int r = sd_bus_path_encode("/org/freedesktop/systemd1/unit", unit, &path);

        if (r < 0)
                return r;
        return sd_bus_get_property_string(bus, SYSTEMD, path, SYSTEMD ".Unit", property, NULL, ret);
}

static bool is_active(const char *state)
{
        return strcmp(state, "active") == 0 || strcmp(state, "reloading") == 0 ||
               strcmp(state, "refreshing") == 0;
}

struct result probe_unit(const struct probe *p)
{
        _cleanup_(sd_bus_close_unrefp) sd_bus *bus = NULL;
        char *state = NULL, *load = NULL;
        struct result result;
        int r = sd_bus_open_system(&bus);

        if (r >= 0)
                r = sd_bus_set_method_call_timeout(bus, p->timeout);
        if (r >= 0)
                r = get(bus, p->subject, "ActiveState", &state);
        if (r >= 0 && !is_active(state))
                r = get(bus, p->subject, "LoadState", &load);
        if (r < 0)
                result = result_of(RESULT_UNKNOWN, "cannot ask systemd over D-Bus: %s",
                                   strerror(-r));
        else if (load && strcmp(load, "not-found") == 0)
                result = result_of(RESULT_UNKNOWN, "there is no unit %s", p->subject);
        else
                result = result_of(is_active(state) ? RESULT_OK : RESULT_CRITICAL, "%s is %s",
                                   p->subject, state);
        free(state);
        free(load);
        return result;
}
