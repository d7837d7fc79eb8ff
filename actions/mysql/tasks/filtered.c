/*
 * Remembers that a standby has replicated through a filter. Its GTID set then includes transactions whose
 * rows it lacks, even after the filter is gone, so it must not be promoted until it has been cloned.
 */
#include "actions/mysql/tasks/tasks.h"

#include "actions/mysql/server.h"
#include "system/files.h"

static int mark(struct work *w)
{
        char path[PATH_SIZE];

        work_state_path(w, FILTERED_MARK, path);
        return work_touch(w, path);
}

static bool is_due(const struct agent *a)
{
        const struct server *s = a->server;

        return s->filtered.has_gaps && !s->filtered.is_marked;
}

static void on_done(struct agent *a, struct task *t, const struct work_result *result)
{
        (void)t;
        a->server->filtered.is_marked = result->ok;
        if (!result->ok)
                agent_log(a, "warning", "%s", result->error);
}

static void forget(struct agent *a)
{
        a->server->filtered.is_marked = false;
}

const struct task_kind filtered_task = {
        .job = mark,
        .interval = PROOF_INTERVAL,
        .limit = PROOF_LIMIT,
        .is_due = is_due,
        .on_done = on_done,
        .forget = forget,
};

void filtered_begin(struct agent *a)
{
        const struct work w = { .settings = &a->settings };
        char path[PATH_SIZE];

        work_state_path(&w, FILTERED_MARK, path);
        a->server->filtered.has_gaps = file_exists(path);
}

/* Before the bootstrap, a server replicates data that are not the service's yet. */
void filtered_look(struct agent *a)
{
        const struct view *v = &a->server->view;

        if (!v->filter || !v->applies || !v->is_read_only || v->system_id[0] == '\0')
                return;
        a->server->filtered.has_gaps = true;
        task_look(a, &filtered_task);
}
