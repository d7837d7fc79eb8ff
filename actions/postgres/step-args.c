/* The arguments that only the steps of PostgreSQL have. Some choose another kind of step. */
#include <string.h>

#include "actions/postgres/stages.h"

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

        if (s->type == FAILOVER_STEP_UPGRADE)
                return step_upgrade_take_args(s, args);
        /* The old version must not start if the upgrade was committed, nor the new one if it was not. */
        if (a->server->marked.id != 0 && s->type != FAILOVER_STEP_DEMOTE &&
            s->type != FAILOVER_STEP_POSITION)
                return "a major upgrade is not concluded on this node yet";
        s->notes->before_restart = json_is_true(json_object_get(args, "restart"));
        memcpy(d->target, s->target, sizeof(d->target));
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
