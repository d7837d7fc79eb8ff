/* The task that puts the terms into effect on the server here, and finds what that server offers. */
#include <string.h>

#include "actions/agent/agent.h"
#include "actions/agent/passwords.h"
#include "actions/agent/protection.h"

#define STANDBY_PATIENCE                                                                           \
        (20 * USEC_PER_SEC) /* one that is away gets the password when it is back */
#define FOLLOW_PAUSE (10 * USEC_PER_SEC)
#define RETRY (5 * USEC_PER_SEC)

static int set_password(struct work *w)
{
        bool has_it = false;

        TRY(w->database->protection->has_password(w, &has_it));
        if (!has_it && !w->order.may_set_password)
                return 0;
        if (!has_it) {
                struct work change = *w;

                change.passfile = w->settings->passfile;
                if (w->database->passwords->change(&change) < 0)
                        return work_fail(w, "%s", change.error);
                work_log("info", "gave %s the cluster's automatic password",
                         w->settings->replication_user);
        }
        w->protection.terms.demands_password = true;
        return protection_accept_password(w);
}

/* A password that cannot be set must not hold up TLS. */
static int apply(struct work *w)
{
        const struct protection_ways *ways = w->database->protection;
        struct protection_found *found = &w->protection;
        char error[TEXT_SIZE] = "";

        found->terms = w->order.protection->own;
        if (w->order.is_master && w->settings->has_automatic_password && set_password(w) < 0)
                memcpy(error, w->error, sizeof(error));
        TRY(ways->secure_server(w));
        found->terms.is_ready = true;
        found->is_known = true;
        /* The probe of the credentials reports a source that refuses us. */
        if (w->order.has_primary && ways->is_receiver_current(w, &found->terms.is_ready) < 0)
                found->is_unsure = true;
        return error[0] ? work_fail(w, "%s", error) : 0;
}

/* The first member that has another password, or does not use it yet; or NULL. One with a passfile comes first. */
static const char *find_obstacle(const struct agent *a, bool *ret_lasts)
{
        const struct settings *s = &a->settings;
        const char *obstacle = NULL;

        *ret_lasts = false;
        for (const struct member *m = s->members; m < s->members + s->n_members; m++) {
                const struct terms *t = protection_terms_of(a, m->name);

                if (m == settings_self(s))
                        continue;
                *ret_lasts = t && t->password[0] == '\0';
                if (*ret_lasts)
                        return m->name;
                if (!t || !t->is_ready || strcmp(t->password, a->protection.own.password) != 0)
                        obstacle = m->name;
        }
        return obstacle;
}

static bool may_set_password(struct agent *a)
{
        struct protection *p = &a->protection;
        bool lasts;

        if (p->waits_since.usec == INSTANT_NEVER.usec)
                p->waits_since = clock_now();
        if (!find_obstacle(a, &lasts))
                return true;
        return !lasts &&
               instant_reached(instant_after(p->waits_since, STANDBY_PATIENCE), clock_now());
}

static bool is_primary_master(const struct agent *a)
{
        return protection_is_master(a) && a->database->role(a) == ROLE_PRIMARY;
}

static void hurry(struct task *t)
{
        t->is_calm = false;
        t->again = t->hurried = clock_now();
}

static void watch_apply(struct agent *a, struct task *t)
{
        struct protection *p = &a->protection;
        struct member source;

        if (p->n_applying != p->n_stored && !t->worker)
                hurry(t);
        if (!is_primary_master(a))
                p->waits_since = INSTANT_NEVER;
        if (!p->is_receiver_stale || a->step || a->closing.active ||
            a->database->role(a) != ROLE_STANDBY || !task_may_start(a, &protection_apply_task) ||
            !instant_reached(p->may_follow_at, clock_now()) ||
            !a->database->find_upstream(a, &source))
                return;
        p->is_receiver_stale = false;
        p->may_follow_at = instant_after(clock_now(), FOLLOW_PAUSE);
        p->follow = *a->database->steps[FAILOVER_STEP_FOLLOW];
        p->follow.name = "change of the replication's login";
        agent_log(a, "info", "connecting to %s anew, with its present password and TLS",
                  source.name);
        hurry(t);
        step_begin_own(a, &p->follow, &source);
}

static bool is_apply_due(const struct agent *a)
{
        return a->protection.is_active && a->protection.n_stored == a->protection.n_changes &&
               a->epoch.highest > 0;
}

static void prepare_apply(struct agent *a, struct work_order *order, struct details *details)
{
        (void)details;
        order->protection = &a->protection;
        order->is_master = is_primary_master(a);
        order->may_set_password = order->is_master && may_set_password(a);
        order->has_primary = a->database->find_upstream(a, &order->primary);
        a->protection.n_applying = a->protection.n_changes;
}

static void on_applied(struct agent *a, struct task *t, const struct work_result *result)
{
        const struct protection_found *found = &result->protection;
        struct protection *p = &a->protection;
        struct terms now = found->terms;

        agent_warn(a, p->apply_error, result->ok ? "" : result->error);
        if (!result->ok || found->is_unsure) {
                t->is_calm = false;
                t->again = instant_after(clock_now(), RETRY);
        }
        if (!found->is_known)
                return;
        /* The job has not seen the latest terms. */
        if (p->n_applying != p->n_changes) {
                memcpy(now.password, p->own.password, sizeof(now.password));
                now.demands_password = p->own.demands_password;
                now.is_ready = p->own.is_ready;
        } else {
                p->is_receiver_stale = !now.is_ready;
        }
        if (!terms_equal(&now, &p->own) || !now.is_ready ||
            (protection_is_master(a) && settings_leave_password_open(&a->settings) &&
             !now.demands_password))
                t->is_calm = false;
        p->own = now;
        p->needs_restart = found->needs_restart;
        agent_warn(a, p->flaw, a->settings.has_automatic_tls ? found->flaw : "");
        protection_tell(a);
        status_send(a, false);
}

static void forget_apply(struct agent *a)
{
        a->protection.is_receiver_stale = false;
}

const struct task_kind protection_apply_task = {
        .job = apply,
        .interval = USEC_PER_SEC,
        .calm_interval = 60 * USEC_PER_SEC,
        .limit = 60 * USEC_PER_SEC,
        .watch = watch_apply,
        .is_due = is_apply_due,
        .prepare = prepare_apply,
        .on_done = on_applied,
        .forget = forget_apply,
};
