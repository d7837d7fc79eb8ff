/* What the steps of PostgreSQL's agent have in common: jobs, queries, arguments. */
#include "actions/postgres/stages.h"

#include <string.h>

enum progress stage_work(struct agent *a, struct step *s, work_job *job)
{
        struct details *d = &s->notes->details;

        if (s->fresh) {
                d->running = a->watch.state == WATCH_ALIVE;
                d->timeline = a->server->view.timeline;
                /* What is received and not replayed may be half a record, which is no history. */
                d->lsn = a->server->view.replayed;
                s->order.details = d;
        }
        return step_work(a, s, job);
}

static void on_answer(const PGresult *result, int error, const char *why, void *userdata)
{
        struct agent *a = userdata;
        struct step *s = a->step;

        (void)result;
        if (!s || !s->notes->asking)
                return;
        s->notes->asking = false;
        s->notes->answered = true;
        s->notes->query_error = error;
        if (error < 0)
                (void)step_fail(s, "the server reports: %s", why);
        step_poll(a);
}

enum progress stage_ask(struct agent *a, struct step *s, struct session *session, const char *sql)
{
        struct notes *n = s->notes;

        if (s->fresh) {
                n->answered = n->asking = false;
                n->query_error = 0;
        }
        if (!n->answered && !n->asking) {
                usec_t left = instant_until(step_deadline(a, s), clock_now());

                session_ensure(session);
                n->asking = session_query(session, sql, left, on_answer, a) == 0;
        }
        if (!n->answered)
                return STEP_WAIT;
        return n->query_error < 0 ? STEP_FAILED : STEP_NEXT;
}

static void on_view(const PGresult *result, int error, const char *why, void *userdata)
{
        struct agent *a = userdata;

        (void)error;
        (void)why;
        if (view_take(a, result, session_asked(a->server->acting)))
                status_send(a, false);
        if (a->step)
                a->step->notes->asking = false;
        step_poll(a);
}

enum progress stage_look(struct agent *a, struct step *s)
{
        const struct view *v = &a->server->view;
        struct session *session = a->server->acting;
        struct notes *n = s->notes;

        if (s->fresh) {
                n->looked = clock_now();
                n->asking = false;
        }
        if (v->known && v->asked.usec >= n->looked.usec && !n->asking) {
                n->looked = clock_now();
                return STEP_NEXT;
        }
        if (!n->asking && a->watch.state == WATCH_ALIVE) {
                session_ensure(session);
                n->asking = session_query_prepared(session, view_sql, a->settings.health_timeout,
                                                   on_view, a) == 0;
        }
        return STEP_WAIT;
}

static void follow_upstream(struct step *s)
{
        s->order.has_primary = true;
        s->order.primary = upstream_member;
}

/* The first leader of a standby cluster gets its database as any standby does. */
static const char *take_first_leader(const struct agent *a, struct step *s, bool adopts)
{
        bool has_upstream = a->settings.own->upstream[0] != '\0';

        if (!adopts && !has_upstream)
                return "upstream is not set; to follow only an archive, restore a backup and add --adopt";
        if (a->watch.state == WATCH_ALIVE && server_role(a) == ROLE_PRIMARY)
                return "a primary is running here: stop it first";
        follow_upstream(s);
        s->kind = !adopts ? &step_clone : has_upstream ? &step_rejoin : &step_adopt_backup;
        return NULL;
}

static const char *take_bootstrap_method(const struct agent *a, struct step *s, const char *method)
{
        struct details *d = &s->notes->details;

        if (strcmp(method, "follow-clone") == 0 || strcmp(method, "follow-adopt") == 0)
                return take_first_leader(a, s, strcmp(method, "follow-adopt") == 0);
        d->may_restart = strcmp(method, "adopt-restart") == 0;
        d->may_be_standby = strcmp(method, "adopt-standby") == 0;
        if (strcmp(method, "recover") == 0)
                s->kind = &step_recover;
        else if (strcmp(method, "adopt-recovered") == 0)
                s->kind = &step_adopt_recovered;
        d->adopt = d->may_restart || d->may_be_standby || s->kind != &step_bootstrap ||
                   strcmp(method, "adopt") == 0;
        return d->adopt || strcmp(method, "initdb") == 0 ? NULL : "unknown method";
}

const char *stages_take_args(const struct agent *a, struct step *s, const json_t *args)
{
        const char *method = json_string_value(json_object_get(args, "method"));
        struct details *d = &s->notes->details;

        s->notes->before_restart = json_is_true(json_object_get(args, "restart"));
        d->in_standby_cluster = json_is_true(json_object_get(args, "standby_cluster"));
        d->is_stale = json_is_true(json_object_get(args, "stale"));
        d->from_primary = d->is_stale; /* this site's backups are as stale as its data */
        if (s->type == FAILOVER_STEP_LEAD)
                follow_upstream(s);
        d->rewind = a->settings.may_rewind;
        d->clone = a->settings.may_clone;
        if (!method || strcmp(method, "auto") == 0)
                return NULL;
        if (s->type == FAILOVER_STEP_BOOTSTRAP)
                return take_bootstrap_method(a, s, method);
        d->rewind = strcmp(method, "rewind") == 0;
        d->clone = d->copy = strcmp(method, "clone") == 0;
        return d->rewind || d->clone ? NULL : "unknown method";
}

void stages_end_step(struct agent *a, struct step *s)
{
        process_cancel(s->notes->command);
        /* An idle session that outlived its step would hide that new ones are refused. */
        if (session_is_free(a->server->background))
                session_reset(a->server->background);
        if (!s->notes->asking)
                return;
        /* A query under way would answer to the next step. */
        session_reset(a->server->background);
        session_reset(a->server->acting);
        session_keep(a->server->acting);
}
