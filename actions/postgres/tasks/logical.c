/* When work_logical() runs, and how long its findings hold: they must outlast the primary to count in a failover. */
#include "actions/postgres/tasks/logical.h"

#include <signal.h>

#include "actions/postgres/jobs/work-logical.h"
#include "actions/postgres/server.h"

#define LOOK_INTERVAL (5 * USEC_PER_SEC)
#define LOOK_RARELY (600 * USEC_PER_SEC) /* another wal_level needs a restart, which is noticed */
#define LOOK_LIMIT (10 * USEC_PER_SEC)

static void on_done(struct agent *a, const struct work_result *result)
{
        const struct logical_findings *found = &result->found->logical;
        struct logical *l = &a->server->logical;
        struct instant now = clock_now();

        l->worker = NULL;
        if (found->needs_reload)
                watch_signal(a, SIGHUP);
        if (!result->ok) {
                if (found->is_in_use)
                        agent_warn(a, l->warning, result->error);
                return;
        }
        if (!found->is_possible)
                l->again = instant_after(now, LOOK_RARELY);
        l->known_until = instant_after(now, LOGICAL_PATIENCE_SEC * USEC_PER_SEC);
        l->n_ready = found->n_ready;
        agent_warn(a, l->warning, result->found->doubt);
        status_send(a, false);
}

void logical_look(struct agent *a)
{
        const struct view *v = &a->server->view;
        struct logical *l = &a->server->logical;
        struct instant now = clock_now();
        struct work_order order = { .epoch = a->epoch.highest,
                                    .deadline = instant_after(now, LOOK_LIMIT) };

        if (!a->settings.own->facts->conninfo_dbname || a->watch.state != WATCH_ALIVE ||
            a->watch.foreign || !v->known)
                return;
        if (a->epoch.highest == 0)
                return; /* the service has had no master: the server is not ours yet */
        if (l->was_standby != v->in_recovery)
                logical_forget(a);
        l->was_standby = v->in_recovery;
        if (l->streamer != v->streamer) /* the primary may have been restarted between two looks */
                l->again = instant_earlier(l->again, instant_after(now, LOOK_INTERVAL));
        l->streamer = v->streamer;
        if (l->n_ready > 0 && instant_reached(l->known_until, now)) {
                l->n_ready = 0;
                agent_warn(a, l->warning,
                           "failover slots are not ready: no contact with the primary");
        }
        if (v->in_recovery && !fitness_find_upstream(a, &order.primary)) {
                l->again = now;
                return;
        }
        if (a->promoting || a->closing.active || a->step || l->worker ||
            !instant_reached(l->again, now))
                return;
        order.has_primary = v->in_recovery;
        l->again = instant_after(now, LOOK_INTERVAL);
        (void)agent_work(a, work_logical, &order, LOOK_LIMIT, on_done,
                         &l->worker); /* else next time */
}

void logical_forget(struct agent *a)
{
        process_cancel(a->server->logical.worker);
        a->server->logical = (struct logical){ 0 };
}
