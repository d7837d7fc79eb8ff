/* Judges the server by the results of its database's health checks. */
#include <stdio.h>

#include "actions/agent/agent.h"
#include "actions/agent/report/report.h"

#define TICK_MAX USEC_PER_SEC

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

void health_note(struct agent *a, enum look look, const char *reason)
{
        struct health *h = &a->health;
        bool good = look == LOOK_GOOD;

        if (!good && suspension_excuses(a))
                return;
        /* A server that has just started need not wait for its first verdict. */
        if (h->is_between_checks && (h->healthy || h->ill))
                return;
        h->has_result = true;
        h->good = good ? h->good + 1 : 0;
        /* Steps look in between as well, and must not turn one bad moment into `fall` of them. */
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
        h->healthy = h->ill = false;
        snprintf(h->reason, sizeof(h->reason), "%s", reason);
}

void health_forget(struct agent *a)
{
        a->health = (struct health){ .tick = a->health.tick };
}
