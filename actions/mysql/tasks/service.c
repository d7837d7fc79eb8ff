/* The part of MariaDB and MySQL in the settings that all nodes of the service share; see actions/agent/service.h. */
#include "actions/mysql/tasks/tasks.h"

#include <string.h>

#include "actions/mysql/server.h"

/* A trial needs no database, so a clone has the settings from its first start. */
static bool can_try(const struct agent *a)
{
        return a->settings.own->server[0] != '\0';
}

/* While blocked_commits_task has raised max_connections, it would later restore the old value. */
static bool can_apply(const struct agent *a)
{
        return a->server->view.known && a->server->blocked_commits.max_connections == 0;
}

static bool on_applied(struct agent *a, const struct work_result *result)
{
        const struct findings *found = result->found;

        if (found->knows_pending_restart) {
                memcpy(a->server->pending_restart, found->pending_restart, TEXT_SIZE);
                status_send(a, false);
        }
        if (found->has_new_settings && a->server->drift_warning[0] != '\0')
                tasks_hurry(a);
        return !found->is_unreachable;
}

static const char *pending_restart(const struct agent *a)
{
        return a->server->pending_restart;
}

const struct service_ways mysql_service = {
        .try = work_service_trial,
        .apply = work_service_apply,
        .can_try = can_try,
        .can_apply = can_apply,
        .on_applied = on_applied,
        .pending_restart = pending_restart,
};
