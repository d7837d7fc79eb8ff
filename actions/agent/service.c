/* Tries each version that failoverd tells, keeps the current one applied, and reports the verdicts. */
#include "actions/agent/service.h"

#include <stdio.h>
#include <string.h>

#include "actions/agent/agent.h"

#define TRIAL_AGAIN (60 * USEC_PER_SEC) /* what the node lacks may be installed meanwhile */
#define APPLY_AGAIN (5 * USEC_PER_SEC) /* after a failure */

static void put_verdict(json_t *report, const char *key, const struct service_version *v)
{
        if (v->is_judged)
                (void)json_object_set_new(report, key,
                                          json_pack("{s:I, s:s}", "revision",
                                                    (json_int_t)v->revision, "error",
                                                    v->error)); /* or it stays pending */
}

static void report(struct agent *a)
{
        json_t *message = json_pack("{s:s, s:s}", "type", "settings", "pending_restart",
                                    a->database->service->pending_restart(a));

        put_verdict(message, "current", &a->service.current);
        put_verdict(message, "proposed", &a->service.proposed);
        (void)link_send(a->link, message); /* the next run repeats it */
}

static void judge(struct agent *a, struct service_version *v, const struct work_result *result)
{
        const char *error = result->ok ? "" : result->error;

        if (!result->ok && v == &a->service.current && strcmp(v->error, error) != 0)
                agent_log(a, "warning", "the settings of the service are not applied: %s", error);
        snprintf(v->error, sizeof(v->error), "%s", error);
        v->is_judged = true;
        report(a);
}

/* Versions. */

static void version_done(struct service_version *v)
{
        json_decref(v->texts);
        *v = (struct service_version){ 0 };
}

const char *service_text(const json_t *version, const char *file)
{
        const char *text = message_get_string(version, file);

        return text ? text : "";
}

/* Returns whether it is a new one. */
static bool take_version(const json_t *object, struct service_version *v)
{
        uint64_t revision = 0;

        (void)message_get_u64(object, "revision", &revision); /* or there is none */
        if (revision == v->revision)
                return false;
        version_done(v);
        v->revision = revision;
        v->texts = json_deep_copy(object);
        (void)json_object_del(v->texts, "revision"); /* if it is there */
        return true;
}

static void approve_current(struct agent *a, bool has_passed)
{
        a->service.current.has_passed = has_passed;
        task_reset(a, &service_apply_task);
}

void service_take(struct agent *a, const json_t *message)
{
        struct service *s = &a->service;

        if (!a->database->service)
                return;
        if (take_version(json_object_get(message, "current"), &s->current))
                approve_current(a, s->proposed.has_passed &&
                                           json_equal(s->current.texts, s->proposed.texts));
        (void)take_version(json_object_get(message, "proposed"), &s->proposed);
        report(a);
}

void service_done(struct agent *a)
{
        version_done(&a->service.current);
        version_done(&a->service.proposed);
}

/* The trial. */

void service_try_again(struct agent *a)
{
        a->service.current.again = INSTANT_NEVER;
}

int service_refuse_unsafe(struct work *w, const char *what)
{
        return work_fail(
                w, "%.80s needs service_settings = true in the %s block of each node, and a reload",
                what, w->database->name);
}

static int try(struct work *w)
{
        if (w->settings->service_settings == SERVICE_SETTINGS_NONE)
                return work_fail(w, "it has service_settings = false in its %s block",
                                 w->database->name);
        return w->database->service->try(w);
}

static bool current_needs_trial(const struct service *s)
{
        return s->current.revision != 0 && !s->current.has_passed &&
               instant_reached(s->current.again, clock_now());
}

static bool is_trial_due(const struct agent *a)
{
        const struct service *s = &a->service;

        return a->database->service->can_try(a) && a->inherited_job == 0 &&
               (current_needs_trial(s) || (s->proposed.revision != 0 && !s->proposed.is_judged));
}

static void prepare_trial(struct agent *a, struct work_order *order, struct details *details)
{
        struct service *s = &a->service;
        const struct service_version *v = current_needs_trial(s) ? &s->current : &s->proposed;

        (void)details;
        s->on_trial = v->revision;
        order->on_trial = v->texts;
}

static void on_trial_done(struct agent *a, struct task *t, const struct work_result *result)
{
        struct service *s = &a->service;

        (void)t;
        if (s->on_trial == s->proposed.revision) {
                s->proposed.has_passed = result->ok;
                judge(a, &s->proposed, result);
        } else if (s->on_trial == s->current.revision && result->ok) {
                approve_current(a, true);
        } else if (s->on_trial == s->current.revision) {
                s->current.again = instant_after(clock_now(), TRIAL_AGAIN);
                judge(a, &s->current, result);
        }
}

const struct task_kind service_trial_task = {
        .job = try,
        .limit = 120 * USEC_PER_SEC,
        .outlives_server = true,
        .is_due = is_trial_due,
        .prepare = prepare_trial,
        .on_done = on_trial_done,
};

/* Applying. */

static int apply(struct work *w)
{
        return w->database->service->apply(w);
}

static void prepare_apply(struct agent *a, struct work_order *order, struct details *details)
{
        (void)details;
        order->server = a->watch.pid;
}

static bool is_apply_due(const struct agent *a)
{
        return a->service.current.has_passed && a->database->service->can_apply(a);
}

static void on_applied(struct agent *a, struct task *t, const struct work_result *result)
{
        if (!result->ok)
                t->again = instant_after(clock_now(), APPLY_AGAIN);
        /* A server that is going down, or is too busy for us, keeps the verdict that it has. */
        if (a->database->service->on_applied(a, result) || !a->service.current.is_judged)
                judge(a, &a->service.current, result);
}

const struct task_kind service_apply_task = {
        .job = apply,
        .interval = 30 * USEC_PER_SEC,
        .limit = 10 * USEC_PER_SEC,
        .borrows = true,
        .is_due = is_apply_due,
        .prepare = prepare_apply,
        .on_done = on_applied,
        .forget = service_try_again, /* a new server may be a clone with other files */
};
