/* Steps of a running standby: whom it follows, and where it is. */
#include <string.h>

#include "actions/mysql/stages.h"

#define STANDBY_LIMIT (60 * USEC_PER_SEC)

enum progress stage_standby(struct agent *a, struct step *s)
{
        if (a->watch.state == WATCH_ALIVE && !a->server->view.known)
                return stage_known(a, s) == STEP_FAILED ? STEP_FAILED : STEP_WAIT;
        if (a->watch.state != WATCH_ALIVE || !a->server->view.is_read_only)
                return step_fail(s, "no standby is running here");
        return STEP_NEXT;
}

/* --- follow */

enum progress stage_follow(struct agent *a, struct step *s)
{
        enum progress progress;

        if (s->fresh && a->server->view.is_held)
                return step_fail(s, VIEW_HELD);
        if (!s->order.has_primary)
                return stage_work(a, s, work_unfreeze);
        progress = stage_work(a, s, work_follow);
        if (progress == STEP_NEXT)
                a->needs_rewind = false;
        return progress;
}

static bool receives_from(const struct view *v, const struct step *s)
{
        return v->receives && v->applies &&
               (!s->order.has_primary || (strcmp(v->upstream, s->order.primary.address) == 0 &&
                                          v->upstream_port == s->order.primary.port));
}

enum progress stage_streaming(struct agent *a, struct step *s)
{
        const struct view *v = &a->server->view;

        if (a->watch.state != WATCH_ALIVE)
                return step_fail(s, "the server exited");
        if (stage_look(a, s) != STEP_NEXT)
                return STEP_WAIT;
        if (receives_from(v, s))
                return STEP_NEXT;
        (void)step_fail(s, "it is not replicating from its primary yet%s%s",
                        v->receiver_error[0] ? ": " : "", v->receiver_error); /* if time runs out */
        return STEP_WAIT;
}

static enum progress follow_stages(struct agent *a, struct step *s)
{
        STAGES(s) {
                RUN(s, stage_standby(a, s));
                RUN(s, stage_follow(a, s));
                RUN(s, stage_streaming(a, s));
        }
        return STEP_NEXT;
}

const struct step_kind step_follow = { .run = follow_stages, .limit = STANDBY_LIMIT };
const struct step_kind step_unfreeze = { .run = follow_stages, .limit = STANDBY_LIMIT };

/* --- freeze */

static enum progress freeze_wait(struct agent *a, struct step *s)
{
        if (a->watch.state != WATCH_ALIVE)
                return step_fail(s, "the server exited");
        if (stage_look(a, s) != STEP_NEXT)
                return STEP_WAIT;
        return a->server->view.is_receiver_on ? STEP_WAIT : STEP_NEXT;
}

static enum progress freeze_stages(struct agent *a, struct step *s)
{
        STAGES(s) {
                RUN(s, stage_standby(a, s));
                RUN(s, stage_work(a, s, work_freeze));
                RUN(s, freeze_wait(a, s));
        }
        return STEP_NEXT;
}

const struct step_kind step_freeze = { .run = freeze_stages, .limit = STANDBY_LIMIT };

/* --- position */

static enum progress position_look(struct agent *a, struct step *s)
{
        if (a->watch.state != WATCH_ALIVE)
                return step_fail(s, "the server is not running");
        return stage_look(a, s);
}

const struct step_kind step_position = { .run = position_look, .limit = 10 * USEC_PER_SEC };

/* --- slots */

/* A standby gets the accounts from its primary. */
static enum progress slots_work(struct agent *a, struct step *s)
{
        if (a->watch.state != WATCH_ALIVE || !a->server->view.known)
                return step_fail(s, "the server is not running");
        return a->server->view.is_read_only ? STEP_DONE : stage_work(a, s, work_settle);
}

const struct step_kind step_slots = { .run = slots_work, .limit = 10 * USEC_PER_SEC };
