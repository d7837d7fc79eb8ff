/* Asks systemd about the unit that the distribution has for the server. */
#include <fnmatch.h>

#include "actions/agent/database.h"
#include "actions/agent/work.h"
#include "election/base/buffer.h"
#include "system/files.h"
#include "system/units.h"

/* Without the bus, only root can ask. */
bool work_can_show_units(void)
{
        return file_exists("/run/systemd/system") && file_exists("/run/dbus/system_bus_socket");
}

int work_ask_unit(struct work *w, const char *unit, const char *property, json_t **ret)
{
        const char *name = fnmatch("*.service", unit, 0) == 0 ? unit
                                                              : work_text("%s.service", unit);
        _cleanup_(sd_bus_close_unrefp) sd_bus *bus = NULL;
        int r = units_open(UNITS_TIMEOUT, &bus);

        if (r == 0)
                r = units_get_setting(bus, name, property, ret);
        return r < 0 ? work_fail_errno(w, r, "cannot ask systemd for %s of %s", property, name) : 0;
}

int work_show_unit(struct work *w, const char *unit, const char *property, char **ret)
{
        json_auto_t *values = NULL;
        struct buffer text = { 0 };
        const json_t *value;
        size_t i;

        TRY(work_ask_unit(w, unit, property, &values));
        json_array_foreach(values, i, value) {
                if (i > 0)
                        buffer_put_u8(&text, ' ');
                buffer_put_text(&text, json_string_value(value));
        }
        buffer_put_u8(&text, '\0');
        *ret = (char *)text.bytes;
        return 0;
}

const char *work_unit_of_server(const struct work *w)
{
        struct work own = *w;

        if (!w->database->find_unit || w->settings->start_command.n > 0 || !work_can_show_units())
                return NULL;
        return w->database->find_unit(&own);
}
