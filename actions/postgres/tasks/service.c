/*
 * Applies the settings that all nodes of the service share. A bad line could keep every server from starting,
 * so each version must first pass a trial on this node, whatever other members have found.
 */
#include <stdlib.h>
#include <string.h>

#include "actions/postgres/server.h"
#include "actions/postgres/tasks/tasks.h"
#include "election/base/memory.h"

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
                                    a->server->pending_restart);

        put_verdict(message, "current", &a->server->service.current);
        put_verdict(message, "proposed", &a->server->service.proposed);
        (void)link_send(a->link, message); /* the next run repeats it */
}

static void judge(struct agent *a, struct service_version *v, const struct work_result *result)
{
        const char *error = result->ok ? "" : result->error;

        if (!result->ok && v == &a->server->service.current && strcmp(v->error, error) != 0)
                agent_log(a, "warning", "the settings of the service are not applied: %s", error);
        snprintf(v->error, sizeof(v->error), "%s", error);
        v->is_judged = true;
        report(a);
}

/* Versions. */

static void version_done(struct service_version *v)
{
        free(v->files.conf);
        free(v->files.hba);
        *v = (struct service_version){ 0 };
}

static char *copy_text(const json_t *object, const char *key)
{
        const char *text = message_get_string(object, key);

        return must_copy(text ? text : "", text ? strlen(text) : 0);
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
        v->files.conf = copy_text(object, "postgresql.conf");
        v->files.hba = copy_text(object, "pg_hba.conf");
        return true;
}

/* Jobs write only what own_settings points to. */
static void approve_current(struct agent *a, bool has_passed)
{
        struct service_version *current = &a->server->service.current;

        current->has_passed = has_passed;
        a->settings.own->service_files = has_passed ? &current->files : NULL;
        task_reset(a, &service_apply_task);
}

void service_take(struct agent *a, const json_t *message)
{
        struct service *s = &a->server->service;

        if (take_version(json_object_get(message, "current"), &s->current))
                approve_current(
                        a, s->current.revision != 0 && s->proposed.has_passed &&
                                   strcmp(s->current.files.conf, s->proposed.files.conf) == 0 &&
                                   strcmp(s->current.files.hba, s->proposed.files.hba) == 0);
        (void)take_version(json_object_get(message, "proposed"), &s->proposed);
        report(a);
}

void service_done(struct agent *a)
{
        version_done(&a->server->service.current);
        version_done(&a->server->service.proposed);
}

/* The trial. */

static bool current_needs_trial(const struct service *s)
{
        return s->current.revision != 0 && !s->current.has_passed &&
               instant_reached(s->current.again, clock_now());
}

static bool is_trial_due(const struct agent *a)
{
        const struct service *s = &a->server->service;
        bool has_database = a->watch.state == WATCH_ALIVE || a->server->directory.has_control;

        return has_database && a->inherited_job == 0 &&
               (current_needs_trial(s) || (s->proposed.revision != 0 && !s->proposed.is_judged));
}

static void prepare_trial(struct agent *a, struct work_order *order, struct details *details)
{
        struct service *s = &a->server->service;
        const struct service_version *v = current_needs_trial(s) ? &s->current : &s->proposed;

        (void)order;
        s->on_trial = v->revision;
        details->on_trial = &v->files;
}

static void on_trial_done(struct agent *a, struct task *t, const struct work_result *result)
{
        struct service *s = &a->server->service;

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
        .job = work_service_trial,
        .limit = 120 * USEC_PER_SEC,
        .outlives_server = true,
        .is_due = is_trial_due,
        .prepare = prepare_trial,
        .on_done = on_trial_done,
};

/* Applying. */

static bool is_apply_due(const struct agent *a)
{
        return a->server->service.current.has_passed && a->server->view.known;
}

static void on_applied(struct agent *a, struct task *t, const struct work_result *result)
{
        if (!result->ok)
                t->again = instant_after(clock_now(), APPLY_AGAIN);
        /* A server that is going down, or is too busy for us, keeps the verdict that it has. */
        if (result->found->is_unreachable && a->server->service.current.is_judged)
                return;
        if (result->found->is_reloaded &&
            strcmp(a->server->pending_restart, result->found->pending_restart) != 0) {
                task_reset(a, &server_probe); /* a run that is under way may have the old list */
                memcpy(a->server->pending_restart, result->found->pending_restart, TEXT_SIZE);
                status_send(a, false);
        }
        judge(a, &a->server->service.current, result);
}

/* A new server may be a clone with other files, so a failed trial is repeated at once. */
static void forget_failure(struct agent *a)
{
        a->server->service.current.again = INSTANT_NEVER;
}

const struct task_kind service_apply_task = {
        .job = work_service_apply,
        .interval = 30 * USEC_PER_SEC,
        .limit = 10 * USEC_PER_SEC,
        .borrows = true,
        .is_due = is_apply_due,
        .on_done = on_applied,
        .forget = forget_failure,
};
