/* The step that gets the end of a stopped primary's WAL into a frozen standby. */
#include <signal.h>
#include <string.h>

#include "actions/postgres/stages.h"

#define FETCH_LIMIT (10 * USEC_PER_SEC)
#define REPLAY_WAIT USEC_PER_SEC

/* N1. Nothing else may write in pg_wal meanwhile, and we must know where its WAL ends. */
static enum progress fetch(struct agent *a, struct step *s)
{
        const struct view *v = &a->server->view;
        struct details *d = &s->notes->details;

        if (s->fresh && (a->watch.state != WATCH_ALIVE || !v->known || !v->frozen))
                return step_fail(s, "no frozen standby is running here");
        if (s->fresh && v->has_more)
                return step_fail(s, "the standby has not read all of its own WAL yet");
        if (s->fresh) {
                d->received = v->lsn;
                memcpy(d->system_id, v->system_id, sizeof(d->system_id));
        }
        return stage_work(a, s, work_fetch_tail);
}

static enum progress find_end(struct agent *a, struct step *s)
{
        if (s->fresh) {
                watch_signal(a, SIGHUP); /* or it looks for new WAL only every five seconds */
                s->notes->awaited_until = instant_after(clock_now(), REPLAY_WAIT);
                s->work_limit = REPLAY_WAIT;
        }
        return stage_work(a, s, work_find_end);
}

/*
 * The position that the nodes compare moves only with the replay. A replay that takes longer has a
 * backlog or is held up by readers; the promotion deals with both, and reads pg_wal to its end.
 */
static enum progress await_replay(struct agent *a, struct step *s)
{
        uint64_t end = s->result.ok ? s->found->control.recovery_end : UINT64_MAX;

        s->error[0] = '\0';
        if (a->watch.state != WATCH_ALIVE)
                return step_fail(s, "the server exited");
        (void)stage_look(a, s); /* the view has the answer */
        return a->server->view.replayed >= end ||
                               instant_reached(s->notes->awaited_until, clock_now())
                       ? STEP_NEXT
                       : STEP_WAIT;
}

static enum progress fetch_stages(struct agent *a, struct step *s)
{
        STAGES(s) {
                RUN(s, fetch(a, s));
                ATTEMPT(s, find_end(a, s));
                RUN(s, await_replay(a, s));
        }
        return STEP_NEXT;
}

const struct step_kind step_fetch_tail = {
        .run = fetch_stages,
        .limit = FETCH_LIMIT,
};
