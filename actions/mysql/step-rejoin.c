/* Making a replicating standby of whatever is there: as it is, by a flashback, or by a copy of the primary. */
#include <stdio.h>
#include <string.h>
#include <sys/param.h>

#include "actions/mysql/stages.h"

enum {
        RECOVERIES_MAX = 3, /* of a server that is killed as its flashback begins, in one step */
        CROSSED_MAX = 20, /* collisions with somebody else's start, in one step */
};

#define REJOIN_LIMIT (600 * USEC_PER_SEC)
/* for a source to refuse a connected receiver, because it has purged the log that is needed */
#define REFUSAL_LIMIT (500 * USEC_PER_MSEC)
#define REFUSAL_LIMIT_FAR (5 * USEC_PER_SEC)
#define RECEIVER_PAUSE (5 * USEC_PER_SEC)
#define TIMEOUT (10 * USEC_PER_SEC) /* for a running server to report its role */

static enum progress refuse_primary(struct agent *a, struct step *s)
{
        if (a->watch.state == WATCH_ALIVE &&
            (a->watch.foreign || (a->server->view.known && !a->server->view.is_read_only)))
                return step_fail(s, "the server running here may be the primary; demote it first");
        return STEP_NEXT;
}

/* --- A copy */

/* The local server keeps running while the clone is made. */
static enum progress copy_make(struct agent *a, struct step *s)
{
        enum progress progress = stage_work(a, s, work_copy);

        if ((progress == STEP_NEXT || progress == STEP_FAILED) && s->found->has_copied)
                attempts_note_copy(&a->attempts, clock_now());
        return progress;
}

static enum progress copy_take(struct agent *a, struct step *s)
{
        enum progress progress = stage_work(a, s, work_take);

        if (progress == STEP_NEXT)
                a->server->filtered = (struct filtered){ 0 };
        return progress;
}

static enum progress tidy(struct agent *a, struct step *s)
{
        attempts_note_streaming(&a->attempts, s->order.is_repair);
        return stage_work(a, s, work_tidy);
}

static enum progress copy_stages(struct agent *a, struct step *s)
{
        STAGES(s) {
                RUN(s, copy_make(a, s));
                step_make_final(a, s);
                RUN(s, stage_close(a, s));
                RUN(s, copy_take(a, s));
                RUN(s, stage_start_and_wait(a, s));
                RUN(s, stage_follow(a, s));
                agent_log(a, "info", "waiting until the clone replicates from %s",
                          s->order.primary.name);
                RUN(s, stage_streaming(a, s));
        }
        return STEP_NEXT;
}

/* --- clone */

/* A server that hangs is closed like any other standby. */
static enum progress clone_check(struct agent *a, struct step *s)
{
        if (s->fresh)
                view_hurry(a);
        if (a->watch.state == WATCH_ALIVE && !a->watch.foreign && !a->server->view.known &&
            !instant_reached(instant_after(s->begun, TIMEOUT), clock_now()))
                return STEP_WAIT;
        return refuse_primary(a, s);
}

static enum progress clone_stages(struct agent *a, struct step *s)
{
        STAGES(s) {
                RUN(s, clone_check(a, s));
                s->notes->was_receiving = a->watch.state == WATCH_ALIVE && a->server->view.receives;
                /* The operator wants the clone even if the transactions that it loses cannot be saved. */
                RUN(s, stage_try(a, s, work_evidence));
                RUN(s, copy_stages(a, s));
                RUN(s, tidy(a, s));
        }
        return STEP_NEXT;
}

/* The server has kept running, but was told to receive nothing if commits can wait for it. */
static enum progress clone_undo(struct agent *a, struct step *s)
{
        STAGES(s) {
                if (s->notes->was_receiving)
                        RUN(s, stage_try(a, s, work_follow));
                RUN(s, stage_work(a, s, work_abandon));
        }
        return STEP_NEXT;
}

const struct step_kind step_clone = {
        .run = clone_stages, .undo = clone_undo, .limit = REJOIN_LIMIT, .is_patient = true
};

/* --- rejoin */

/* Fails this round, and asks for another one with @remedy. */
static enum progress retry(struct step *s, enum remedy remedy)
{
        s->notes->remedy = remedy;
        s->notes->retries = true;
        return STEP_FAILED;
}

/*
 * At boot, the distribution's unit may start the server just as we do. One of the two exits, and we use the
 * other.
 */
static enum progress take_that_of_others(struct step *s)
{
        if (s->notes->crossed++ >= CROSSED_MAX)
                return STEP_FAILED;
        s->notes->explaining = false;
        return retry(s, REMEDY_START);
}

/* The server may just have been killed, so it is cloned only if it exits a second time. */
static enum progress start_again(struct agent *a, struct step *s)
{
        if (a->watch.state == WATCH_ALIVE || s->found->is_not_the_data)
                return take_that_of_others(s);
        if (a->watch.state == WATCH_NONE && a->watch.inspected && a->server->directory.absent)
                return retry(s, REMEDY_REPAIR);
        if (s->notes->is_second_start)
                return a->disk.state == DISK_WELL ? retry(s, REMEDY_REPAIR) : STEP_FAILED;
        agent_log(a, "warning", "%s: starting it again", s->error);
        s->notes->is_second_start = true;
        s->notes->explaining = false;
        return retry(s, REMEDY_START);
}

static enum progress rejoin_start(struct agent *a, struct step *s)
{
        enum progress progress = stage_start(a, s);

        /* Neither another start nor a clone helps against a wrong option or a port that is in use. */
        if (progress != STEP_FAILED || (s->found->is_not_the_data && a->watch.state != WATCH_ALIVE))
                return progress;
        return start_again(a, s);
}

/* A transaction that cannot be applied is tried once more: the reason may have been a full disk, or a lock. */
static enum progress apply_again(struct agent *a, struct step *s)
{
        const char *error = a->server->view.applier_error;

        (void)step_fail(s, "%s", error);
        if (s->notes->is_second_try)
                return a->disk.state == DISK_WELL ? retry(s, REMEDY_REPAIR) : STEP_FAILED;
        s->notes->is_second_try = true;
        return retry(s, REMEDY_FOLLOW);
}

/*
 * A receiver counts as connected before its source has looked at the request. That takes more round
 * trips, and the time of the login tells how long they are.
 */
static bool may_be_refused(struct notes *n, struct instant now)
{
        usec_t login;

        n->connected = instant_earlier(n->connected, now);
        login = instant_until(n->connected, n->followed);
        return instant_until(now, n->followed) < REFUSAL_LIMIT ||
               instant_until(now, n->connected) < MIN(3 * login, REFUSAL_LIMIT_FAR);
}

static enum progress rejoin_wait(struct agent *a, struct step *s)
{
        const struct view *v = &a->server->view;
        enum progress progress;

        if (s->fresh) {
                s->notes->followed = clock_now();
                s->notes->connected = INSTANT_FOREVER;
        }
        progress = stage_streaming(a, s);
        if (progress == STEP_FAILED)
                return start_again(a, s);
        if (progress == STEP_NEXT && (v->is_greeting || may_be_refused(s->notes, v->asked)))
                return STEP_WAIT;
        if (progress == STEP_NEXT || !instant_reached(s->notes->followed, v->asked))
                return progress;
        if (v->is_purged) {
                (void)step_fail(s, "%s no longer has the binary log that this server needs",
                                s->order.primary.name);
                return retry(s, REMEDY_REPAIR);
        }
        /* The server never restarts a receiver after a fatal error, even if the cause has gone. */
        if (!v->is_receiver_on && v->receiver_error[0] &&
            instant_until(v->asked, s->notes->followed) >= RECEIVER_PAUSE)
                return retry(s, REMEDY_FOLLOW);
        return !v->applies && v->applier_error[0] ? apply_again(a, s) : STEP_WAIT;
}

/* Saves the transactions that a repair would lose. The step's error says why the repair is needed. */
static enum progress rejoin_save(struct agent *a, struct step *s)
{
        if (s->fresh) {
                memcpy(s->notes->why, s->error, sizeof(s->notes->why));
                s->notes->has_diverged = s->result.diverged;
        }
        /* Whoever asks for a clone wants it even if they cannot be saved. */
        return s->notes->details.copy ? stage_try(a, s, work_evidence)
                                      : stage_work(a, s, work_evidence);
}

static enum progress rejoin_flashback(struct agent *a, struct step *s)
{
        struct notes *n = s->notes;
        enum progress progress;

        if (s->fresh && (!a->settings.may_flash_back || !n->has_diverged || n->has_tried_flashback))
                return STEP_NEXT;
        n->has_tried_flashback = true;
        progress = stage_work(a, s, work_flashback);
        if (progress == STEP_NEXT)
                n->remedy = REMEDY_FOLLOW;
        if (progress != STEP_FAILED)
                return progress;
        if (s->found->is_interrupted && n->n_recoveries++ < RECOVERIES_MAX) {
                agent_log(a, "warning", "the flashback was interrupted: %s; trying again",
                          s->error);
                n->has_tried_flashback = false;
                return retry(s, REMEDY_START);
        }
        snprintf(n->why, sizeof(n->why), "it has diverged, and a flashback is not possible: %.200s",
                 s->error);
        return STEP_NEXT;
}

static enum progress rejoin_judge(struct agent *a, struct step *s)
{
        const char *why = s->notes->why[0] ? s->notes->why : "a clone was requested";
        struct instant now = clock_now(), copy_at = a->attempts.copy_at;

        /* report the divergence even if the step fails here */
        s->result.diverged = s->notes->has_diverged;
        /* What to do comes first: status shows only the beginning. */
        if (!s->notes->details.may_clone)
                return step_fail(s, "it is waiting for \"failoverctl clone %s\": %.150s",
                                 a->settings.service, why);
        if (!s->notes->details.copy && !instant_reached(copy_at, now))
                return step_fail(s,
                                 "%.150s; the last clone did not help, and the next starts in %u s",
                                 why, (unsigned)(instant_until(copy_at, now) / USEC_PER_SEC));
        agent_log(a, "info", "%s: making a new copy", why);
        s->error[0] = '\0';
        return STEP_NEXT;
}

/* One attempt to make the server replicate. A stage that fails may ask for another with retry(). */
static enum progress rejoin_round(struct agent *a, struct step *s)
{
        struct notes *n = s->notes;

        STAGES(s) {
                if (n->remedy == REMEDY_START) {
                        do {
                                RUN(s, rejoin_start(a, s));
                                ATTEMPT(s, stage_known(a, s));
                        } while (stage_start_is_mended(s, s->outcome));
                        if (s->outcome == STEP_FAILED)
                                return start_again(a, s);
                        RUN(s, refuse_primary(a, s));
                } else if (n->remedy == REMEDY_REPAIR) {
                        RUN(s, rejoin_save(a, s));
                        RUN(s, rejoin_flashback(a, s)); /* after a success, REMEDY_FOLLOW will do */
                }
                if (n->remedy == REMEDY_REPAIR) {
                        RUN(s, rejoin_judge(a, s));
                        RUN(s, copy_stages(a, s));
                        return STEP_NEXT;
                }
                ATTEMPT(s, stage_follow(a, s));
                if (s->outcome == STEP_FAILED)
                        return s->result.diverged ? retry(s, REMEDY_REPAIR) : STEP_FAILED;
                RUN(s, rejoin_wait(a, s));
        }
        return STEP_NEXT;
}

static enum progress rejoin_stages(struct agent *a, struct step *s)
{
        struct notes *n = s->notes;

        STAGES(s) {
                if (n->details.copy) {
                        RUN(s, clone_check(a, s));
                        n->remedy = REMEDY_REPAIR;
                }
                do {
                        n->retries = false;
                        ATTEMPT(s, rejoin_round(a, s));
                } while (n->retries);
                if (s->outcome == STEP_FAILED)
                        return STEP_FAILED;
                RUN(s, tidy(a, s));
        }
        return STEP_NEXT;
}

const struct step_kind step_rejoin = { .run = rejoin_stages,
                                       .limit = REJOIN_LIMIT,
                                       .is_patient = true };
