/* Asks systemd about the unit that the distribution has for the server. */
#include "actions/agent/database.h"
#include "actions/agent/work.h"
#include "system/files.h"

/* Without the bus, only root can ask. */
bool work_can_show_units(void)
{
        return file_exists("/run/systemd/system") && file_exists("/run/dbus/system_bus_socket");
}

int work_show_unit(struct work *w, const char *unit, const char *properties, char **ret)
{
        const char *const args[] = { "show", "--value", "-p", properties, unit, NULL };

        return work_run_path(w, "/bin/systemctl", args, NULL, ret);
}

const char *work_unit_of_server(const struct work *w)
{
        struct work own = *w;

        if (!w->database->find_unit || w->settings->start_command.n > 0 || !work_can_show_units())
                return NULL;
        return w->database->find_unit(&own);
}
