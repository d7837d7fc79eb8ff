/* Steps of the leader of a standby cluster: it stays a standby, of the upstream or of the archive. */
#include <signal.h>

#include "actions/postgres/stages.h"

#define LEAD_LIMIT (60 * USEC_PER_SEC)

static enum progress lead_point(struct agent *a, struct step *s)
{
        enum progress progress;

        if (s->fresh && !a->server->view.in_recovery)
                return step_fail(
                        s, "the server runs as a primary, but the service is a standby cluster");
        progress = stage_work(a, s, work_lead);
        if (progress == STEP_NEXT)
                watch_signal(a, SIGHUP);
        return progress;
}

static enum progress lead_wait(struct agent *a, struct step *s)
{
        if (a->watch.state != WATCH_ALIVE)
                return step_fail(s, "the server exited");
        return stage_look(a, s) == STEP_NEXT && a->server->view.leads ? STEP_NEXT : STEP_WAIT;
}

/* pg_rewind before 16 reads its source's timeline from the last restartpoint. */
static enum progress lead_checkpoint(struct agent *a, struct step *s)
{
        (void)s;
        step_checkpoint_in_background(a);
        return STEP_NEXT;
}

static enum progress lead_stages(struct agent *a, struct step *s)
{
        STAGES(s) {
                RUN(s, stage_start(a, s));
                RUN(s, stage_known(a, s));
                RUN(s, lead_point(a, s));
                RUN(s, lead_wait(a, s));
                RUN(s, lead_checkpoint(a, s));
        }
        return STEP_NEXT;
}

const struct step_kind step_lead = {
        .name = "change of the upstream",
        .run = lead_stages,
        .limit = LEAD_LIMIT,
        .is_patient = true,
};

static enum progress adopt_backup(struct agent *a, struct step *s)
{
        /* The primary that ran here last has nothing to do with this directory. */
        if (s->fresh)
                crash_forget(a);
        return stage_work(a, s, work_adopt_backup);
}

static enum progress adopt_stages(struct agent *a, struct step *s)
{
        STAGES(s) {
                RUN(s, adopt_backup(a, s));
                RUN(s, stage_start(a, s));
                RUN(s, stage_known(a, s));
                RUN(s, stage_starters(a, s));
        }
        return STEP_NEXT;
}

const struct step_kind step_adopt_backup = {
        .run = adopt_stages,
        .limit = LEAD_LIMIT,
        .is_patient = true,
};
