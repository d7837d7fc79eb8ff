/*
 * Makes the server writable, under the hold. Opening it discards the relay log, so a promotion first applies
 * all that was received, here or by another standby, and the tail of the old master's log. Otherwise
 * acknowledged commits would be lost.
 */
#include <string.h>

#include "actions/mysql/stages.h"

#define PROMOTE_LIMIT (60 * USEC_PER_SEC)

static enum progress promote_apply(struct agent *a, struct step *s)
{
        enum progress progress;

        if (s->fresh && !a->server->view.is_read_only)
                return STEP_NEXT;
        stage_watch_applier(a);
        progress = stage_work(a, s, work_apply_with_tail);
        /*
         * This makes the standby unhealthy, so that another node takes over and this one does not fail the
         * same way again.
         */
        if (progress == STEP_FAILED)
                memcpy(a->server->apply_error, s->error, sizeof(s->error));
        return progress;
}

/* Fails if the relay log was discarded meanwhile, as when an operator restarts a slow applier. */
static enum progress promote_compare(struct agent *a, struct step *s)
{
        if (a->sync.wanted.id == 0 || !a->server->view.is_read_only)
                return STEP_NEXT;
        if (a->watch.state != WATCH_ALIVE)
                return step_fail(s, "the server exited during the promotion");
        if (stage_look(a, s) != STEP_NEXT)
                return STEP_WAIT;
        return a->server->view.has_discarded ? step_fail(s, VIEW_DISCARDED) : STEP_NEXT;
}

/* Fetches transactions that another standby has received and this one has not. */
static enum progress promote_fetch(struct agent *a, struct step *s)
{
        a->moved = clock_now(); /* the job has its own limit */
        if (s->fresh)
                s->work_limit = PROMOTE_LIMIT;
        return stage_try(a, s, work_fetch);
}

/* With relaxed sync settings, a crash can lose commits that a standby still has. Then that one should take over. */
static enum progress restart_compare(struct agent *a, struct step *s)
{
        if (a->server->view.lsn < s->notes->lsn)
                return step_fail(
                        s, "the server restarted with %llu fewer transactions than it had before",
                        (unsigned long long)(s->notes->lsn - a->server->view.lsn));
        return STEP_NEXT;
}

static enum progress promote_open(struct agent *a, struct step *s)
{
        struct instant now = clock_now();
        enum progress progress;

        if (s->fresh && !a->server->view.is_read_only)
                return STEP_NEXT;
        if (s->fresh && promotion_begin(a, s) == STEP_FAILED)
                return STEP_FAILED;
        progress = stage_work(a, s, work_open);
        if (progress != STEP_FAILED)
                return progress;
        /* The server may yet execute our last statement and become writable, so it is shut down. */
        a->promoting = false;
        closing_begin(a, CLOSE_FAST, instant_after(now, USEC_PER_SEC),
                      instant_after(now, USEC_PER_SEC), s->error);
        return STEP_FAILED;
}

static enum progress promote_opened(struct agent *a, struct step *s)
{
        if (a->watch.state != WATCH_ALIVE)
                return step_fail(s, "the server exited during the promotion");
        if (stage_look(a, s) != STEP_NEXT)
                return STEP_WAIT;
        return a->server->view.is_read_only && a->promoting ? STEP_WAIT : STEP_NEXT;
}

/* The stages skip a server that is writable already. If it then turns out to be read-only, they are repeated. */
static enum progress promote_stages(struct agent *a, struct step *s)
{
        struct notes *n = s->notes;

        STAGES(s) {
                RUN(s, promotion_check(a, s));
                RUN(s, stage_start_and_wait(a, s));
                do {
                        RUN(s, promote_apply(a, s));
                        RUN(s, promote_compare(a, s));
                        /* With two members there is no other standby to ask. */
                        if (a->server->view.is_read_only && a->settings.n_members > 2 &&
                            !n->has_asked_others) {
                                n->has_asked_others = true;
                                RUN(s, promote_fetch(a, s));
                                if (s->found->has_fetched || !s->result.ok) {
                                        RUN(s, promote_apply(a, s));
                                        RUN(s, promote_compare(a, s));
                                }
                        }
                        RUN(s, promote_open(a, s));
                        RUN(s, promote_opened(a, s));
                } while (a->server->view.is_read_only);
        }
        return promotion_end(a, s);
}

const struct step_kind step_promote = { .run = promote_stages,
                                        .limit = PROMOTE_LIMIT,
                                        .is_patient = true };

static enum progress restart_stages(struct agent *a, struct step *s)
{
        STAGES(s) {
                RUN(s, promotion_check(a, s));
                RUN(s, stage_start_and_wait(a, s));
                do {
                        RUN(s, restart_compare(a, s));
                        RUN(s, promote_open(a, s));
                        RUN(s, promote_opened(a, s));
                } while (a->server->view.is_read_only);
        }
        return promotion_end(a, s);
}

const struct step_kind step_restart = { .run = restart_stages,
                                        .limit = PROMOTE_LIMIT,
                                        .is_patient = true };
