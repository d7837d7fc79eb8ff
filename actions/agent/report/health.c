/* Judging the server by what its database's room sees, and asking for that. */
#include "actions/agent/report/health.h"

#include <stdio.h>

#include "actions/agent/agent.h"

void health_note(struct agent *a, enum look look, const char *reason)
{
        struct health *h = &a->health;
        bool good = look == LOOK_GOOD;

        if (!good && suspension_excuses(a))
                return;
        h->good = good ? h->good + 1 : 0;
        /* Steps look in between as well, and must not turn one bad moment into `fall` of them. */
        h->bad = good ? 0 : h->bad + (h->bad == 0 || !h->has_counted);
        h->has_counted = !good;
        if (h->good >= a->settings.rise || h->bad >= a->settings.fall) {
                h->healthy = good;
                h->ill = !good;
        }
        h->hung = look == LOOK_SILENT && h->bad >= a->settings.fall;
        snprintf(h->reason, sizeof(h->reason), "%s", good ? "" : reason);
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

static void on_tick(void *userdata)
{
        struct agent *a = userdata;

        if (!a->locked)
                return;
        a->health.has_counted = false;
        watch_look(a);
        suspension_look(a);
        if (a->suspension.is_active) {
                status_send(a, true);
                return;
        }
        upgrade_look(a);
        a->database->look(a);
        disk_look(a);
        status_repeat(a);
        step_poll(a);
        sync_look(a);
        if (a->database->tend)
                a->database->tend(a);
        tasks_look(a);
}

int health_follow(struct agent *a)
{
        /* Otherwise reloads in quick succession would postpone the check for ever. */
        if (a->health.tick.interval == a->settings.health_interval)
                return 0;
        cadence_start(&a->health.tick, a->settings.health_interval);
        return 0;
}

int health_init(struct agent *a)
{
        cadence_init(&a->health.tick, a->base, on_tick, a);
        return health_follow(a);
}
