/*
 * Hooks are steps of the plans where something waits for them, and that is always under a lease that is being renewed:
 * no demotion that has to be waits for one. Behind such a demotion the executor runs after_demote by itself.
 */
#include <stdio.h>

#include "election/failover/failover-internal.h"

#define BAR_FIRST (10 * USEC_PER_SEC)
#define ANSWER_GRACE USEC_PER_SEC /* the executor answers at the deadline of the step */

/* A stop of failoverd keeps half of its time for what comes behind. */
struct instant hooks_begin(struct failover *f, const struct failover_view *v,
                           enum failover_step step)
{
        struct failover_hooks *h = &f->hooks;
        usec_t limit = f->config.options.hook_limits[step],
               half = instant_until(v->drain_until, v->now) / 2;

        h->owes_before_promote |= step == FAILOVER_STEP_AFTER_DEMOTE;
        h->owes_after_promote = step != FAILOVER_STEP_AFTER_PROMOTE;
        h->deadline = instant_after(v->now,
                                    v->drain == FAILOVER_DRAIN_STOP && half < limit ? half : limit);
        return h->deadline;
}

/* A process that takes up the lease of the one before it may find the service running. */
void hooks_promotion(struct failover *f, const struct failover_view *v)
{
        f->hooks.owes_before_promote = f->change.cause[0] != '\0' ||
                                       (!f->config.has_database && !v->has_addresses);
        f->hooks.owes_after_promote = true;
}

bool hooks_are_due(const struct failover *f, enum failover_step step)
{
        return f->config.options.hook_limits[step] > 0 && !f->change.leads &&
               (step != FAILOVER_STEP_BEFORE_PROMOTE || f->hooks.owes_before_promote);
}

usec_t failover_hooks_limit(const struct failover_config *c)
{
        return c->options.hook_limits[FAILOVER_STEP_BEFORE_DEMOTE] +
               c->options.hook_limits[FAILOVER_STEP_AFTER_DEMOTE] +
               2 * c->options.hook_limits[FAILOVER_STEP_BEFORE_PROMOTE] + arrival_limit(c) +
               c->options.fencing.timeout;
}

/* Otherwise the best candidate would take the lease again at once, and fail again. */
void hooks_bar(struct failover *f, const struct failover_view *v, const char *why)
{
        struct failover_hooks *h = &f->hooks;

        h->bar_length = h->bar_length ? backoff_next(h->bar_length, FAILOVER_BACKOFF_MAX)
                                      : BAR_FIRST;
        h->barred_until = instant_after(v->now, h->bar_length);
        (void)snprintf(h->bar, sizeof(h->bar), REASON_BARRED_PREFIX "%s", why);
}

const char *failover_bar(const struct failover *f)
{
        return f->hooks.bar;
}

/* Nothing waits for after_promote: standbys follow, and the database is watched, while it runs. */
static void settle(struct failover *f, const struct failover_view *v)
{
        const enum failover_step step = FAILOVER_STEP_AFTER_PROMOTE;

        if (f->hooks.owes_after_promote && hooks_are_due(f, step))
                (void)failover_run(f, step, hooks_begin(f, v, step), NODE_NOBODY);
        f->hooks = (struct failover_hooks){ 0 };
}

void hooks_look(struct failover *f, const struct failover_view *v)
{
        struct failover_hooks *h = &f->hooks;

        /* after_promote undoes before_restart, so it waits until the restart is over or called off. */
        if (f->state == FAILOVER_MASTER && f->restart.stage != RESTART_PREPARING)
                settle(f, v);
        if (f->plan.step != 0 && failover_step_is_hook(f->plan.steps[f->plan.current]))
                f->deadline = instant_later(f->deadline, instant_after(h->deadline, ANSWER_GRACE));
        if (h->bar[0] == '\0')
                return;
        if (instant_reached(h->barred_until, v->now)) {
                h->bar[0] = '\0';
                failover_add(f, FAILOVER_REPORT);
        } else {
                f->wake = instant_earlier(f->wake, h->barred_until);
        }
}
