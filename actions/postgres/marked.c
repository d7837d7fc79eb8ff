/* What the agent itself knows of a major upgrade: whether one has the files, and where they are afterwards. */
#include <errno.h>

#include "actions/postgres/jobs/upgrade/upgrade.h"
#include "actions/postgres/server.h"

void server_read_marker(struct agent *a)
{
        struct marked *marked = &a->server->marked;
        struct marker m = { 0 };
        int r = marker_load(&a->settings, &m);

        /* One that cannot be read must keep the server down too. No upgrade is older than number 1. */
        marked->id = r == -ENOENT ? 0 : r < 0 ? 1 : m.id;
        marked->phase = m.phase;
        if (marked->id == 0)
                marked->trouble[0] = '\0';
}

void server_follow_paths(struct agent *a)
{
        const struct own_settings *own = a->settings.own;
        unsigned major = own->major, former = own->former;
        char why[TEXT_SIZE];

        if (own_settings_resolve(&a->settings, why) < 0)
                agent_log(a, "error", "%s", why);
        aftermath_read(a);
        if (a->watch.state == WATCH_NONE) {
                process_cancel(TAKE_PTR(a->watch.inspector));
                a->watch.inspected = a->watch.crashed = false;
                a->server->directory = (struct findings){ 0 };
        }
        if (own->major == major && own->former == former)
                return;
        a->needs_rewind = false;
        a->attempts = (struct attempts){ 0 };
        a->unflushed = (struct unflushed){ 0 };
        a->server->unit = (struct unit){ 0 };
        service_try_again(a);
        a->server->access.is_wanted = true;
        crash_forget(a);
        server_check_copy(a);
        task_reset(a, &unit_task);
        task_reset(a, &remains_task);
}
