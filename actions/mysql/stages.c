/* What the steps of this agent have in common: jobs, looks, arguments. */
#include "actions/mysql/stages.h"

#include <string.h>

enum progress stage_work(struct agent *a, struct step *s, work_job *job)
{
        s->notes->details.has_server_id = a->server->directory.has_server_id;
        s->notes->details.runs_events = a->server->directory.runs_events;
        s->notes->details.waits_for_standbys = a->server->directory.waits_for_standbys;
        s->notes->details.watching_id = session_id(a->server->watching);
        s->notes->details.is_held = a->server->view.is_held;
        s->notes->details.delay = a->server->last.delayed.delay;
        s->order.details = &s->notes->details;
        return step_work(a, s, job);
}

enum progress stage_shrug(struct agent *a, struct step *s)
{
        agent_log(a, "warning", "%s", s->error);
        s->error[0] = '\0';
        return STEP_NEXT;
}

enum progress stage_try(struct agent *a, struct step *s, work_job *job)
{
        enum progress progress = stage_work(a, s, job);

        return progress == STEP_FAILED ? stage_shrug(a, s) : progress;
}

enum progress stage_look(struct agent *a, struct step *s)
{
        const struct view *v = &a->server->view;
        struct notes *n = s->notes;

        if (s->fresh)
                n->looked = clock_now();
        if (v->known && instant_reached(n->looked, v->asked)) {
                n->looked = clock_now();
                return STEP_NEXT;
        }
        if (!a->server->pulse.hurry)
                view_hurry(a);
        return STEP_WAIT;
}

static const char *take_method(const struct agent *a, struct details *d, const json_t *args)
{
        const char *method = json_string_value(json_object_get(args, "method"));

        d->may_clone = a->settings.may_clone;
        if (!method || strcmp(method, "auto") == 0)
                return NULL;
        d->may_restart = strcmp(method, "adopt-restart") == 0;
        d->adopt = d->may_restart || strcmp(method, "adopt") == 0;
        d->may_clone = d->copy = strcmp(method, "clone") == 0;
        if (d->adopt || d->copy || strcmp(method, "rewind") == 0 || strcmp(method, "initdb") == 0)
                return NULL;
        return "unknown method";
}

const char *stages_take_args(const struct agent *a, struct step *s, const json_t *args)
{
        s->notes->details.before_restart = json_is_true(json_object_get(args, "restart"));
        s->notes->details.is_hurried = s->mode == CLOSE_IMMEDIATE;
        s->notes->lsn = a->server->last.lsn;
        for (size_t i = 0; i < a->settings.n_members; i++)
                if (strcmp(a->settings.members[i].name, s->target) == 0)
                        s->notes->details.target = a->settings.members[i];
        s->notes->details.has_target = s->notes->details.target.name[0] != '\0';
        s->notes->details.is_for_promotion = s->type == FAILOVER_STEP_PROMOTE;
        return take_method(a, &s->notes->details, args);
}

void stage_watch_applier(struct agent *a)
{
        const struct view *v = &a->server->view;

        if (v->applies && v->applied < v->lsn && a->health.healthy && a->disk.state == DISK_WELL)
                a->moved = clock_now();
}
