/*
 * Moves the health check to the admin port when all connections are in use, so that a full server is not
 * taken for a dead one. A job finds the port and the password, because the event loop must not read files.
 */
#include "actions/mysql/server.h"

static void on_found(struct agent *a, struct task *t, const struct work_result *result)
{
        struct server *s = a->server;

        (void)t;
        if (!result->ok) {
                agent_log(a, "warning", "%s", result->error);
        } else if (result->found->admin.where.port != 0 && !session_is_connected(s->watching)) {
                agent_log(
                        a, "info",
                        "all connections of the server are in use: checking it on the admin port %u",
                        result->found->admin.where.port);
                session_try_admin(s->watching, &result->found->admin);
                view_hurry(a);
        }
}

static bool is_due(const struct agent *a)
{
        return session_is_crowded_out(a->server->watching);
}

const struct task_kind admin_port_task = {
        .job = work_find_admin_port,
        .interval = 10 * USEC_PER_SEC,
        .limit = 30 * USEC_PER_SEC,
        .is_due = is_due,
        .on_done = on_found,
};
