/* When work_revoke_privileged() runs: on a MariaDB with the service's data, and at once after a GRANT. */
#include "actions/mysql/tasks/tasks.h"

#include "actions/mysql/jobs/data/data.h"
#include "actions/mysql/server.h"

/* Before the bootstrap, a server is not the service's yet. */
static bool is_due(const struct agent *a)
{
        const struct dialect *d = session_dialect(a->server->watching);

        return d && d->family == FAMILY_MARIADB && a->server->view.system_id[0] != '\0';
}

static void on_done(struct agent *a, struct task *t, const struct work_result *result)
{
        t->is_calm = t->is_calm && result->ok;
        agent_warn(a, a->server->privileged_warning, result->ok ? "" : result->error);
}

static void forget(struct agent *a)
{
        a->server->privileged_warning[0] = '\0';
}

const struct task_kind privileged_task = {
        .job = work_revoke_privileged,
        .interval = PROOF_INTERVAL,
        .calm_interval = PROOF_CALM_INTERVAL,
        .limit = PROOF_LIMIT,
        .is_due = is_due,
        .on_done = on_done,
        .forget = forget,
};
