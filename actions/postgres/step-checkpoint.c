/* Checkpoints: the step, and the one after a promotion that nobody waits for. */
#include "actions/postgres/jobs/wal/wal.h"
#include "actions/postgres/stages.h"
#include "system/clock.h"

#define CHECKPOINT_LIMIT (3600 * USEC_PER_SEC)
#define REFUSED_LIMIT (3 * USEC_PER_SEC)
#define SLOTS_LIMIT (3 * USEC_PER_SEC)

static void on_background(const PGresult *result, int error, const char *why, void *userdata)
{
        struct agent *a = userdata;

        (void)result;
        if (error < 0)
                agent_log(a, "warning", "the checkpoint after the promotion failed: %s", why);
        session_reset(a->server->background);
}

static void on_background_wanted(struct agent *a)
{
        if (session_query(a->server->background, "CHECKPOINT", CHECKPOINT_LIMIT, on_background,
                          a) == 0)
                a->server->checkpoint_wanted = false;
}

void step_checkpoint_in_background(struct agent *a)
{
        a->server->checkpoint_wanted = true;
        session_ensure(a->server->background);
        if (session_is_free(a->server->background))
                on_background_wanted(a);
}

void step_background_ready(struct agent *a)
{
        if (a->server->checkpoint_wanted)
                on_background_wanted(a);
        step_poll(a);
}

/* The server refuses our connections, or cannot be reached, as without the directory of its socket. */
static bool lets_nobody_in(const struct session *s)
{
        return session_refusal(s) != REFUSAL_NONE ||
               (!session_is_connected(s) && *session_trouble(s));
}

static enum progress checkpoint_ask(struct agent *a, struct step *s)
{
        if (a->watch.state != WATCH_ALIVE)
                return step_fail(s, "the server is not running");
        /* Whoever wants to close the database does without. */
        if (lets_nobody_in(a->server->background) &&
            instant_reached(instant_after(s->begun, REFUSED_LIMIT), clock_now()))
                return step_fail(s, "%s", session_trouble(a->server->background));
        return stage_ask(a, s, a->server->background, "CHECKPOINT");
}

/* An error in the files is told while the server runs, which will not start with it. */
static enum progress checkpoint_look(struct agent *a, struct step *s)
{
        return s->notes->before_restart ? stage_work(a, s, work_check_restart) : STEP_NEXT;
}

/* A slot that was created a moment ago has no copy on the target of the switchover yet. */
static enum progress checkpoint_copy_slots(struct agent *a, struct step *s)
{
        if (s->target[0] == '\0')
                return STEP_NEXT;
        if (s->fresh) {
                s->notes->details.successor = s->target;
                s->work_limit = SLOTS_LIMIT;
        }
        return stage_work(a, s, work_user_slots);
}

static step_stage *const checkpoint_stages[] = { checkpoint_look, checkpoint_ask,
                                                 checkpoint_copy_slots, NULL };

const struct step_kind step_checkpoint = {
        .stages = checkpoint_stages,
        .limit = 60 * USEC_PER_SEC,
        .is_patient = true,
};
