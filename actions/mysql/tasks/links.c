/* Samples the master's replication connections and its count of acknowledged commits, for base/acks.c. */
#include "actions/mysql/tasks/tasks.h"

#include <stdlib.h>

#include "actions/mysql/jobs/base/base.h"
#include "actions/mysql/server.h"
#include "election/base/cleanup.h"

/* Connection IDs only grow, so the newest one and the count change with each new or lost link. */
static int identify(struct work *w, MYSQL *m, uint64_t *ret)
{
        char text[NAME_SIZE];

        TRY(sql_get(w, m,
                    "SELECT max(id) * 1000 + count(*) FROM information_schema.processlist"
                    " WHERE command LIKE 'Binlog Dump%'",
                    text, sizeof(text)));
        *ret = strtoull(text, NULL, 10);
        return 0;
}

static int sample(struct work *w)
{
        _cleanup_(sql_closep) MYSQL *m = NULL;
        unsigned long is_on = 0, n = 0;
        uint64_t before = 0, after = 0;
        int r = sql_connect_here(w, &m);

        if (r == 0)
                r = identify(w, m, &before);
        if (r == 0)
                r = semi_sync_get_status(w, m, SEMI_SYNC_SOURCE, "status", &is_on);
        if (r == 0)
                r = semi_sync_get_status(w, m, SEMI_SYNC_SOURCE, "yes_tx", &n);
        if (r == 0)
                r = identify(w, m, &after);
        w->found->acks = (struct acks_sample){ is_on && before == after ? after : 0, n };
        return r;
}

/* The health check asks about semi-synchronous replication only while no client commits. */
static bool is_due(const struct agent *a)
{
        return a->server->view.is_semi_sync || a->sync.found.number > 0;
}

static void on_done(struct agent *a, struct task *t, const struct work_result *result)
{
        bool was_proved = a->server->links.acks.is_proved;

        if (!result->ok)
                return;
        acks_note(&a->server->links.acks, &result->found->acks);
        a->server->links.sampled = t->begun;
        a->server->probe.is_calm &= was_proved && a->server->links.acks.is_proved;
}

static void forget(struct agent *a)
{
        a->server->links = (struct links){ 0 };
        a->server->probe.is_calm = false;
}

const struct task_kind links_task = {
        .job = sample,
        .interval = PROOF_COMMIT_INTERVAL,
        .limit = PROOF_LIMIT,
        .calm_interval = PROOF_CALM_INTERVAL,
        .borrows = true,
        .watch = server_watch_writes,
        .is_due = is_due,
        .on_done = on_done,
        .forget = forget,
};

void links_count(struct agent *a, unsigned long n)
{
        struct links *l = &a->server->links;

        if (n < l->n_standbys)
                task_reset(a, &links_task);
        /* A commit counts only after the first sample of a new link, so that cannot wait. */
        if (n > l->n_standbys) {
                task_of(a, &links_task)->again = INSTANT_NEVER;
                task_look(a, &links_task);
        }
        l->n_standbys = n;
}
