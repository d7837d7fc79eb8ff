/* The watchdog, and the time that it needs in each release: rule W3 of docs/design/fencing.md. */
#include <string.h>

#include "conf/checks/check.h"
#include "conf/options.h"

/* The executor kills a database half of demote_hard before the end, and needs so long to verify it. */
#define KILL_TIME (100 * USEC_PER_MSEC)

static usec_t hard_min(const struct conf_watchdog *w)
{
        return 2 * (w->lateness + KILL_TIME);
}

static usec_t soft_min(const struct conf_watchdog *w, const struct conf_service *s)
{
        usec_t release = w->timeout + w->lateness;

        return release > s->demote_hard ? release - s->demote_hard : 0;
}

void complete_watched_release(const struct loading *l, struct conf_service *s)
{
        const struct conf_watchdog *w = &l->conf->watchdog;

        if (!places_find(l->places, s, "demote_hard") && s->demote_hard < hard_min(w))
                s->demote_hard = hard_min(w);
        if (!places_find(l->places, s, "demote_soft") && s->demote_soft < soft_min(w, s))
                s->demote_soft = soft_min(w, s);
}

int check_watched_release(const struct loading *l, const struct conf_service *s)
{
        const struct conf_watchdog *w = &l->conf->watchdog;

        if (s->demote_hard < hard_min(w))
                return REFUSE(l, s, "demote_hard",
                              "demote_hard: %s is too short for a watchdog with lateness = %s, "
                              "which could reset the machine before the database is killed; "
                              "remove demote_hard, or set it to at least %s",
                              duration(s->demote_hard).s, duration(w->lateness).s,
                              duration(hard_min(w)).s);
        if (s->demote_soft < soft_min(w, s))
                return REFUSE(l, s, "demote_soft",
                              "demote_soft: %s is too short for the watchdog: together with "
                              "demote_hard = %s it must cover timeout = %s and lateness = %s; "
                              "remove demote_soft, or set it to at least %s",
                              duration(s->demote_soft).s, duration(s->demote_hard).s,
                              duration(w->timeout).s, duration(w->lateness).s,
                              duration(soft_min(w, s)).s);
        return 0;
}

int check_watchdog(const struct loading *l, const void *block)
{
        const struct conf_watchdog *w = block;

        if (w->timeout % USEC_PER_SEC != 0)
                return REFUSE(l, w, "timeout",
                              "timeout: %s is not a whole number of seconds, which devices need",
                              duration(w->timeout).s);
        if (strcmp(w->device, "/dev/watchdog") == 0)
                return REFUSE(l, w, "device",
                              "device: write /dev/watchdog0, which is the same device as %s",
                              w->device);
        return 0;
}

bool conf_watchdog_is_used(const struct conf *conf)
{
        for (size_t i = 0; i < conf->n_services; i++)
                if (conf_service_has_member(conf->services[i], conf->self) &&
                    conf_watchdog_guards(conf, conf->services[i]))
                        return true;
        return false;
}
