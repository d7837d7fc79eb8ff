/* Checkpoints: the step, and the one after a promotion that nobody waits for. */
#include "actions/postgres/stages.h"
#include "system/clock.h"

#define CHECKPOINT_LIMIT (3600 * USEC_PER_SEC)
#define STANDBY_WAIT (3 * USEC_PER_SEC)

static void on_background(const PGresult *result, int error, const char *why, void *userdata)
{
        struct agent *a = userdata;

        (void)result;
        if (error < 0)
                agent_log(a, "warning", "the checkpoint after the promotion failed: %s", why);
        session_reset(a->server->background);
}

/*
 * During this checkpoint, commits cannot begin to wait for a standby (see jobs/stand-in.c). So a
 * master that commits alone first gives one a moment to connect, as after a switchover.
 */
static bool is_due(const struct agent *a)
{
        const struct server *s = a->server;

        return s->checkpoint_wanted &&
               (a->sync.wanted.id == 0 || (a->sync.wanted.number > 0 && a->sync.found.number > 0) ||
                instant_reached(s->checkpoint_by, clock_now()));
}

void step_background_look(struct agent *a)
{
        if (!is_due(a))
                return;
        session_ensure(a->server->background);
        if (session_query(a->server->background, "CHECKPOINT", CHECKPOINT_LIMIT, on_background,
                          a) == 0)
                a->server->checkpoint_wanted = false;
}

void step_checkpoint_in_background(struct agent *a)
{
        a->server->checkpoint_wanted = true;
        a->server->checkpoint_by = instant_after(clock_now(), STANDBY_WAIT);
        step_background_look(a);
}

static enum progress checkpoint_work(struct agent *a, struct step *s)
{
        if (s->fresh && a->watch.state != WATCH_ALIVE)
                return step_fail(s, "the server is not running");
        return stage_work(a, s, work_prepare);
}

static enum progress checkpoint_find_unlogged(struct agent *a, struct step *s)
{
        enum progress progress;

        if (s->fresh)
                task_reset(a, &unlogged_task); /* its older result must not replace this one */
        progress = stage_work(a, s, work_find_unlogged);
        if (progress == STEP_NEXT)
                unlogged_take(a, &s->found->unlogged);
        return progress;
}

static enum progress checkpoint_stages(struct agent *a, struct step *s)
{
        struct notes *n = s->notes;

        /* The last look behind a hook. Clients may be paused, and no statement leaves a backlog only at its end. */
        if (s->mode == CLOSE_IMMEDIATE)
                return STEP_DONE;
        STAGES(s) {
                /* Report a broken configuration while the server still runs: it would not start again. */
                if (n->before_restart)
                        RUN(s, stage_work(a, s, work_check_restart));
                RUN(s, checkpoint_work(a, s));
                /* The engine decides by the unlogged tables and logical slots of this moment. */
                if (!n->before_restart) {
                        RUN(s, checkpoint_find_unlogged(a, s));
                        RUN(s, stage_look(a, s));
                }
                /* A slot that was created a moment ago has no copy on the target of the switchover yet. */
                if (s->target[0] != '\0')
                        RUN(s, stage_user_slots(a, s));
        }
        return STEP_NEXT;
}

const struct step_kind step_checkpoint = {
        .run = checkpoint_stages,
        .limit = 60 * USEC_PER_SEC,
        .is_patient = true,
};
