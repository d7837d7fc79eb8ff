/* PostgreSQL's part in the settings that all nodes of the service share; see actions/agent/service.h. */
#include <string.h>

#include "actions/postgres/server.h"
#include "actions/postgres/tasks/tasks.h"

static bool can_try(const struct agent *a)
{
        return a->watch.state == WATCH_ALIVE || a->server->directory.has_control;
}

static bool can_apply(const struct agent *a)
{
        return a->server->view.known;
}

static bool on_applied(struct agent *a, const struct work_result *result)
{
        if (result->found->is_reloaded &&
            strcmp(a->server->pending_restart, result->found->pending_restart) != 0) {
                task_reset(a, &server_probe); /* a run that is under way may have the old list */
                memcpy(a->server->pending_restart, result->found->pending_restart, TEXT_SIZE);
                status_send(a, false);
        }
        return !result->found->is_unreachable;
}

static const char *pending_restart(const struct agent *a)
{
        return a->server->pending_restart;
}

const struct service_ways postgres_service = {
        .try = work_service_trial,
        .apply = work_service_apply,
        .can_try = can_try,
        .can_apply = can_apply,
        .on_applied = on_applied,
        .pending_restart = pending_restart,
};
