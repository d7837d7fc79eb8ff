/* The connection to systemd, and the properties of its units. */
#include "system/units.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "election/base/cleanup.h"
#include "election/base/try.h"

/* systemd answers root on its own socket even without a D-Bus daemon, as during a shutdown. */
static int open_private(sd_bus **ret)
{
        _cleanup_(sd_bus_close_unrefp) sd_bus *bus = NULL;

        TRY(sd_bus_new(&bus));
        TRY(sd_bus_set_address(bus, "unix:path=/run/systemd/private"));
        TRY(sd_bus_start(bus));
        *ret = TAKE_PTR(bus);
        return 0;
}

int units_open(usec_t timeout, sd_bus **ret)
{
        _cleanup_(sd_bus_close_unrefp) sd_bus *bus = NULL;

        if (geteuid() != 0 || getenv("DBUS_SYSTEM_BUS_ADDRESS") || open_private(&bus) < 0)
                TRY(sd_bus_open_system(&bus));
        TRY(sd_bus_set_method_call_timeout(bus, timeout));
        *ret = TAKE_PTR(bus);
        return 0;
}

int units_get_state(sd_bus *bus, const char *unit, const char *property, char **ret)
{
        _cleanup_(freep) char *path = NULL;

        TRY(sd_bus_path_encode(UNITS_PATH "/unit", unit, &path));
        TRY(sd_bus_get_property_string(bus, UNITS_SERVICE, path, UNITS_SERVICE ".Unit", property,
                                       NULL, ret));
        return 0;
}

bool units_state_is_active(const char *state)
{
        return strcmp(state, "active") == 0 || strcmp(state, "reloading") == 0 ||
               strcmp(state, "refreshing") == 0;
}

static int append(json_t *list, json_t *word)
{
        return json_array_append_new(list, word) < 0 ? -ENOMEM : 0;
}

/* @index is the value's place in its container. */
static int read_basic(sd_bus_message *m, char type, unsigned index, json_t *list)
{
        union {
                uint64_t t;
                const char *s;
                int32_t i;
                uint8_t y;
        } v = { 0 };

        TRY(sd_bus_message_read_basic(m, type, &v));
        if (type == SD_BUS_TYPE_STRING)
                return append(list, json_string(v.s));
        if (type == SD_BUS_TYPE_INT32)
                return append(list, json_sprintf("%" PRId32, v.i));
        if (type == SD_BUS_TYPE_UINT64)
                return append(list, v.t == UINT64_MAX ? json_string("infinity")
                                                      : json_sprintf("%" PRIu64, v.t));
        for (unsigned bit = 0; type == SD_BUS_TYPE_BYTE && bit < 8; bit++)
                if (v.y & 1U << bit)
                        TRY(append(list, json_sprintf("%u", 8 * index + bit)));
        return 0;
}

static int flatten(sd_bus_message *m, json_t *list)
{
        const char *contents;
        char type;
        int r;

        for (unsigned i = 0; (r = sd_bus_message_peek_type(m, &type, &contents)) > 0; i++) {
                if (!contents) {
                        TRY(read_basic(m, type, i, list));
                        continue;
                }
                TRY(sd_bus_message_enter_container(m, type, contents));
                TRY(flatten(m, list));
                TRY(sd_bus_message_exit_container(m));
        }
        return r;
}

int units_get_setting(sd_bus *bus, const char *unit, const char *property, json_t **ret)
{
        _cleanup_(sd_bus_message_unrefp) sd_bus_message *answer = NULL;
        _cleanup_(freep) char *path = NULL;
        json_auto_t *list = json_array();

        TRY(sd_bus_path_encode(UNITS_PATH "/unit", unit, &path));
        TRY(sd_bus_call_method(bus, UNITS_SERVICE, path, "org.freedesktop.DBus.Properties", "Get",
                               NULL, &answer, "ss", UNITS_SERVICE ".Service", property));
        TRY(flatten(answer, list));
        *ret = json_incref(list);
        return 0;
}
