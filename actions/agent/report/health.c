/* Judges the server by the results of its database's health checks. */
#include <stdio.h>

#include "actions/agent/agent.h"
#include "actions/agent/report/report.h"
#include "system/proc.h"

#define TICK_MAX USEC_PER_SEC
#define WORK_WINDOW (400 * USEC_PER_MSEC)
#define WORK_COUNTS (2 * USEC_PER_SEC) /* for so long after it was seen */

enum { WORK_PER_SECOND = 20 }; /* by proc_work(): a fifth of a processor, or 200 KiB written */

uint64_t health_ticks_per_check(const struct agent *a)
{
        return (a->settings.health_interval + TICK_MAX - 1) / TICK_MAX;
}

void health_tick(struct agent *a)
{
        struct health *h = &a->health;

        if (++h->n_ticks % health_ticks_per_check(a) == 0)
                h->has_counted = h->has_result = false;
        h->is_between_checks = h->has_result;
}

/* An overloaded server misses its health checks too, and its load would follow a failover. */
static void measure_work(struct agent *a)
{
        struct health *h = &a->health;
        struct instant now = clock_now();
        usec_t window = instant_until(now, h->measured);
        pid_t pids[CLUSTER_PROCESSES_MAX];
        uint64_t work = 1; /* never 0 */

        if (h->work > 0 && window < WORK_WINDOW)
                return;
        for (int n = cluster_processes(a->database->signs, a->watch.data_dir, pids); n > 0; n--)
                work += proc_work(pids[n - 1]);
        if (h->work > 0 && work >= h->work + WORK_PER_SECOND * window / USEC_PER_SEC)
                h->busy_until = instant_after(now, WORK_COUNTS);
        h->work = work;
        h->measured = now;
}

void health_note(struct agent *a, enum look look, const char *reason)
{
        struct health *h = &a->health;
        bool good = look == LOOK_GOOD;

        if (!good && suspension_excuses(a))
                return;
        if (look == LOOK_SILENT)
                measure_work(a);
        else
                h->work = 0;
        if (good)
                commits_look(a);
        /* A server that has just started need not wait for its first verdict. */
        if (h->is_between_checks && (h->healthy || h->ill))
                return;
        h->has_result = true;
        h->good = good ? h->good + 1 : 0;
        /* Steps cause extra looks, so at most one bad look counts for each check interval. */
        h->bad = good ? 0 : h->bad + (h->bad == 0 || !h->has_counted);
        h->has_counted = !good;
        if (h->good >= a->settings.rise || h->bad >= a->settings.fall) {
                h->healthy = good;
                h->ill = !good;
        }
        h->hung = look == LOOK_SILENT && h->bad >= a->settings.fall;
        snprintf(h->reason, sizeof(h->reason), "%s", reason);
}

void health_wait(struct agent *a, const char *reason)
{
        struct health *h = &a->health;

        h->good = h->bad = 0;
        h->healthy = h->ill = h->hung = false;
        snprintf(h->reason, sizeof(h->reason), "%s", reason);
}

void health_forget(struct agent *a)
{
        a->health = (struct health){ .tick = a->health.tick };
}
