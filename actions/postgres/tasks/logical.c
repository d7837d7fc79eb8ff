/* When work_logical() runs, and how long its findings hold: they must outlast the primary to count in a failover. */
#include <signal.h>

#include "actions/postgres/jobs/wal/wal.h"
#include "actions/postgres/server.h"
#include "actions/postgres/tasks/tasks.h"

#define LOOK_INTERVAL (5 * USEC_PER_SEC)
#define LOOK_RARELY (600 * USEC_PER_SEC) /* another wal_level needs a restart, which is noticed */

static void on_done(struct agent *a, struct task *t, const struct work_result *result)
{
        const struct logical_findings *found = &result->found->logical;
        struct logical *l = &a->server->logical;
        struct instant now = clock_now();

        if (found->needs_reload)
                watch_signal(a, SIGHUP);
        if (!result->ok) {
                if (found->is_in_use)
                        agent_warn(a, l->warning, result->error);
                return;
        }
        if (!found->is_possible)
                t->again = instant_after(now, LOOK_RARELY);
        l->known_until = instant_after(now, LOGICAL_TIMEOUT_SEC * USEC_PER_SEC);
        l->n_ready = found->n_ready;
        l->n_own = found->n_own;
        agent_warn(a, l->warning, result->found->doubt);
        status_send(a, false);
}

/* Before the service has had a master, the server is not ours. */
static bool applies(const struct agent *a)
{
        return a->settings.own->facts->conninfo_dbname && a->server->view.known &&
               a->epoch.highest > 0;
}

static bool lacks_upstream(const struct agent *a)
{
        struct member upstream;

        return a->server->view.in_recovery && !server_find_upstream(a, &upstream);
}

static void watch(struct agent *a, struct task *t)
{
        const struct view *v = &a->server->view;
        struct logical *l = &a->server->logical;
        struct instant now = clock_now();

        if (!applies(a))
                return;
        if (l->was_standby != v->in_recovery)
                task_reset(a, &logical_task);
        l->was_standby = v->in_recovery;
        if (l->streamer != v->streamer) /* the primary may have been restarted between two looks */
                t->again = instant_earlier(t->again, instant_after(now, LOOK_INTERVAL));
        l->streamer = v->streamer;
        if (l->demote_at.usec != a->hold.demote_at.usec)
                l->renewed = now;
        l->demote_at = a->hold.demote_at;
        if (l->n_ready > 0 && instant_reached(l->known_until, now)) {
                l->n_ready = 0;
                agent_warn(a, l->warning,
                           "failover slots are not ready: no contact with the primary");
        }
        if (lacks_upstream(a))
                t->again = now;
}

static bool is_due(const struct agent *a)
{
        return applies(a) && !lacks_upstream(a);
}

static void prepare(struct agent *a, struct work_order *order, struct details *details)
{
        details->since_renewal = instant_until(clock_now(), a->server->logical.renewed);
        order->has_primary = server_find_upstream(a, &order->primary);
}

static void forget(struct agent *a)
{
        a->server->logical = (struct logical){ 0 };
}

const struct task_kind logical_task = {
        .job = work_logical,
        .interval = LOOK_INTERVAL,
        .limit = 10 * USEC_PER_SEC,
        .borrows = true,
        .watch = watch,
        .is_due = is_due,
        .prepare = prepare,
        .on_done = on_done,
        .forget = forget,
};
