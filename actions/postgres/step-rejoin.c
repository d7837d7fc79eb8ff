/* Making a streaming standby of whatever is there, and making a cluster in the first place. */
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "actions/postgres/jobs/base/base.h"
#include "actions/postgres/jobs/upgrade/upgrade.h"
#include "actions/postgres/stages.h"

enum {
        ATTEMPTS_MAX = 2, /* after the first one: a rewind, then a clone */
        RECOVERIES_MAX = 3, /* of a server that is killed before its rewind, in one step */
        CROSSED_MAX = 3, /* servers of others that are closed in one step */
};

#define REJOIN_LIMIT (600 * USEC_PER_SEC)
#define CHECK_INTERVAL USEC_PER_SEC
#define WAL_CHECK_INTERVAL (10 * USEC_PER_SEC)
#define PATIENCE (30 * USEC_PER_SEC) /* for a rejoined server to stream, before it is cloned */

/*
 * While the server still runs, and knows its tables. If the rows cannot be kept, a repair leaves it running, so that they
 * can be read there. After any other failure, the job that repairs it tries again.
 */
static enum progress count_lost(struct agent *a, struct step *s)
{
        const struct details *d = &s->notes->details;
        enum progress progress;

        if (s->fresh && (a->watch.state != WATCH_ALIVE || !a->server->view.known))
                return STEP_NEXT;
        progress = stage_work(a, s, work_lost);
        if (progress == STEP_FAILED && s->result.diverged && s->order.is_repair && !d->copy && (d->rewind || d->clone) &&
            a->watch.state == WATCH_ALIVE)
                return STEP_FAILED;
        return progress == STEP_FAILED ? STEP_NEXT : progress;
}

/* --- rejoin */

/* Fails this round, and asks for another one with @remedy. */
static enum progress retry(struct step *s, enum remedy remedy)
{
        s->notes->remedy = remedy;
        s->notes->retries = true;
        return STEP_FAILED;
}

/*
 * A server that was rewound or copied needs WAL of its primary before it answers. Started to follow nobody, because the
 * power failed meanwhile, it would wait for ever.
 */
static enum progress rejoin_known(struct agent *a, struct step *s)
{
        if (a->watch.state == WATCH_ALIVE && !a->watch.foreign && !a->server->view.known) {
                if (s->type == FAILOVER_STEP_CLONE && watch_sees_other_port(a))
                        return step_fail(s, PIDFILE_OTHER_PORT "; stop that server first", a->watch.port, a->settings.port);
                if (s->fresh)
                        view_hurry(a);
                recovery_look(a);
                return recovery_stands_still(a) ? STEP_NEXT : STEP_WAIT;
        }
        return stage_refuse_primary(a, s);
}

/* A standby that runs may only need to be told whom to follow. */
static enum progress rejoin_follow(struct agent *a, struct step *s)
{
        enum progress progress;

        s->notes->remedy = REMEDY_REPAIR;
        if (s->notes->details.is_stale) {
                s->notes->attempts = ATTEMPTS_MAX;
                return STEP_NEXT;
        }
        if (a->watch.state != WATCH_ALIVE || !a->server->view.known || s->notes->details.copy)
                return STEP_NEXT;
        progress = stage_work(a, s, work_follow);
        if (progress == STEP_NEXT) {
                watch_signal(a, SIGHUP);
                s->notes->remedy = REMEDY_FOLLOW;
        }
        return progress == STEP_FAILED && s->result.diverged ? STEP_NEXT : progress;
}

/* Before a server is closed for a copy: what is missing for that costs nothing now. */
static enum progress rejoin_check(struct agent *a, struct step *s)
{
        return s->notes->attempts < ATTEMPTS_MAX ? STEP_NEXT : stage_work(a, s, work_check_clone);
}

/* At a boot the distribution may start the server at the moment at which its files are to be replaced. */
static enum progress close_that_of_others(struct agent *a, struct step *s)
{
        if (a->watch.state != WATCH_ALIVE || s->notes->crossed++ >= CROSSED_MAX)
                return STEP_FAILED;
        agent_log(a, "info", "%s", s->error);
        return retry(s, REMEDY_UNKNOWN);
}

/* The server was killed after it had been compared. It recovers as a standby, and is compared again. */
static enum progress recover_for_rewind(struct agent *a, struct step *s)
{
        agent_log(a, "warning", "%s: starting it again", s->error);
        s->notes->n_recoveries++;
        s->notes->attempts = 0;
        s->notes->details.force = false;
        return retry(s, REMEDY_REPLACE);
}

/* Whatever a rejoin or copy has come to, once its files are in place. */
static void note_attempt(struct agent *a, const struct findings *found)
{
        struct server *s = a->server;

        server_check_copy(a);
        s->n_rewinds = found->cause == CAUSE_REWIND ? s->n_rewinds + 1 : 0;
        if (found->cloned || found->cause == CAUSE_COPY)
                attempts_note_copy(&a->attempts, clock_now());
}

static enum progress rejoin_work(struct agent *a, struct step *s)
{
        enum progress progress;

        if (s->fresh) {
                s->notes->details.clone_now = s->notes->attempts >= ATTEMPTS_MAX;
                s->notes->details.may_recover = s->notes->n_recoveries < RECOVERIES_MAX;
                s->notes->details.copy_at = a->attempts.copy_at;
                s->notes->details.n_rewinds = a->server->n_rewinds;
        }
        progress = stage_work(a, s, work_rejoin);
        if (progress == STEP_NEXT || progress == STEP_FAILED)
                note_attempt(a, s->found);
        if (progress == STEP_NEXT) {
                s->notes->cloned = s->found->cloned;
                s->notes->from_backup = s->found->from_backup;
                crash_forget(a);
        }
        return progress;
}

/* A copy of everything is the last resort, and none for a server that is kept from starting by something else. */
static bool may_copy(const struct agent *a, const struct step *s)
{
        return s->notes->details.clone && s->found->cause != CAUSE_HERE &&
               instant_reached(a->attempts.copy_at, clock_now());
}

/* What clone_command has restored does not become a standby, as when the archive lacks WAL. */
static enum progress copy_primary(struct agent *a, struct step *s)
{
        agent_log(a, "warning", "the restored backup %s%s%s; using pg_basebackup instead",
                  s->found->is_incomplete ? "is incomplete" : "does not stream", s->error[0] ? ": " : "", s->error);
        s->error[0] = '\0';
        s->notes->from_backup = s->notes->explaining = s->notes->started_again = false;
        s->notes->details.copy = s->notes->details.from_primary = true;
        return retry(s, REMEDY_REPLACE);
}

/* Passes on the @progress of a stage that waits for a new server, unless that is from a backup and gets nowhere. */
static enum progress unless_backup_fails(struct agent *a, struct step *s, enum progress progress)
{
        struct instant now = clock_now();

        if (!s->notes->from_backup || progress == STEP_NEXT)
                return progress;
        if (s->fresh || s->notes->replayed != a->server->view.replayed) {
                s->notes->replayed = a->server->view.replayed;
                s->notes->moved = now;
        }
        if (progress == STEP_FAILED || instant_reached(instant_after(instant_later(s->notes->moved, a->moved), PATIENCE), now))
                return copy_primary(a, s);
        return progress;
}

/* The next attempt, which goes further, if it is allowed. */
static enum progress try_harder(struct agent *a, struct step *s, unsigned attempts)
{
        if (s->notes->from_backup)
                return copy_primary(a, s);
        if (attempts <= s->notes->attempts || attempts > ATTEMPTS_MAX || s->notes->cloned ||
            (attempts == ATTEMPTS_MAX && !may_copy(a, s)))
                return STEP_FAILED;
        agent_log(a, "warning", "%s: %s", s->error,
                  attempts > 1 ? "cloning" : s->notes->details.rewind ? "rewinding" : "checking whether it has diverged");
        s->notes->attempts = attempts;
        s->notes->explaining = false;
        s->notes->details.force = true;
        return retry(s, REMEDY_REPAIR);
}

/*
 * Somebody may have killed the server: a copy of everything is for one that ends again. Two that are started at once can
 * keep each other from it, more than once where somebody is stubborn.
 */
static enum progress start_again(struct agent *a, struct step *s)
{
        bool crossed = s->notes->started_again && s->found->cause == CAUSE_HERE && s->notes->crossed++ < CROSSED_MAX;

        if ((s->notes->started_again && !crossed) || a->watch.state == WATCH_ALIVE)
                return try_harder(a, s, ATTEMPTS_MAX);
        if (!crossed)
                agent_log(a, "warning", "%s: starting it again", s->error);
        s->notes->started_again = true;
        s->notes->explaining = false;
        return retry(s, REMEDY_START);
}

/*
 * A server answers only when it is consistent, which may take WAL of its primary. Returns whether the primary has said
 * that this is gone; it is asked now and then while the recovery stands still.
 */
static bool lacks_wal(struct agent *a, struct step *s)
{
        struct notes *n = s->notes;
        bool was_fresh = s->fresh;
        enum progress progress;

        if (s->fresh)
                n->is_checking_wal = false;
        if (!recovery_waits_for_wal(a) ||
            (!n->is_checking_wal && !instant_reached(instant_after(n->checked, WAL_CHECK_INTERVAL), clock_now())))
                return false;
        memcpy(n->details.segment, a->server->recovery.segment, sizeof(n->details.segment));
        s->fresh = !n->is_checking_wal;
        progress = stage_work(a, s, work_check_wal);
        s->fresh = was_fresh;
        n->is_checking_wal = progress == STEP_WAIT;
        n->checked = clock_now();
        return progress == STEP_FAILED && s->found->wal_is_gone;
}

static enum progress rejoin_answers(struct agent *a, struct step *s)
{
        enum progress progress = unless_backup_fails(a, s, stage_known(a, s));

        if (progress == STEP_FAILED && !s->notes->retries)
                return start_again(a, s);
        return progress == STEP_WAIT && lacks_wal(a, s) ? try_harder(a, s, ATTEMPTS_MAX) : progress;
}

static enum progress compare_copy(struct agent *a, struct step *s)
{
        enum progress progress;

        if (s->fresh && !s->notes->cloned && !a->server->is_unchecked)
                return STEP_NEXT;
        progress = stage_work(a, s, work_compare_copy);
        if (progress == STEP_NEXT)
                a->server->is_unchecked = false;
        if (progress != STEP_FAILED || !s->found->is_incomplete)
                return progress;
        a->server->is_unchecked = true;
        return try_harder(a, s, ATTEMPTS_MAX);
}

/* A rewind or a clone leaves no slots, and this node may take over as soon as it streams. A task tries again. */
static enum progress copy_slots(struct agent *a, struct step *s)
{
        enum progress progress = s->order.primary.is_upstream ? STEP_NEXT : stage_user_slots(a, s);

        return progress == STEP_FAILED ? STEP_NEXT : progress;
}

/* Once a second the histories are compared again, since replay may have caught up meanwhile. */
static enum progress rejoin_compare(struct agent *a, struct step *s)
{
        enum progress progress = stage_work(a, s, work_follow);

        if (progress == STEP_NEXT)
                watch_signal(a, SIGHUP);
        if (progress == STEP_FAILED && s->result.diverged)
                return try_harder(a, s, s->notes->attempts + 1);
        if (progress == STEP_FAILED && s->found->wal_is_gone)
                return try_harder(a, s, ATTEMPTS_MAX);
        return progress;
}

/* Replay that goes on, or waits for its delay, is a good sign, however long it takes until the server streams. */
static bool patience_is_over(const struct agent *a, struct step *s, struct instant now)
{
        usec_t quick = a->server->view.has_archive ? PATIENCE / 2 : CHECK_INTERVAL;

        if (a->server->view.awaits_delay || a->server->pause.is_held || s->notes->replayed != a->server->view.replayed ||
            s->notes->moved.usec == INSTANT_NEVER.usec) {
                s->notes->replayed = a->server->view.replayed;
                s->notes->moved = now;
        }
        s->notes->details.stuck = instant_reached(instant_after(s->notes->moved, quick), now);
        /* One record can take long. With an archive, the work may be that of fetching the same file again and again. */
        return instant_reached(instant_after(s->notes->moved, PATIENCE), now) &&
               (a->server->view.has_archive || instant_reached(instant_after(a->moved, PATIENCE), now));
}

static enum progress rejoin_wait(struct agent *a, struct step *s)
{
        struct instant now = clock_now();
        enum progress progress = stage_streaming(a, s);

        s->notes->is_check_due = false;
        if (progress == STEP_NEXT)
                return STEP_NEXT;
        if (progress == STEP_FAILED || patience_is_over(a, s, now)) {
                s->notes->moved = now;
                (void)start_again(a, s); /* with no remedy left, a running server is waited for */
                return s->notes->retries ? STEP_FAILED : progress;
        }
        s->notes->is_check_due = !s->notes->asking &&
                                 instant_reached(instant_after(s->notes->checked, CHECK_INTERVAL),
                                                 now);
        return s->notes->is_check_due ? STEP_NEXT : STEP_WAIT;
}

static enum progress rejoin_tidy(struct agent *a, struct step *s)
{
        attempts_note_streaming(&a->attempts, s->order.is_repair);
        a->server->n_rewinds = 0;
        return stage_work(a, s, work_tidy);
}

/* One attempt to make the server stream. A stage that fails may ask for another with retry(). */
static enum progress rejoin_round(struct agent *a, struct step *s)
{
        struct notes *n = s->notes;

        STAGES(s) {
                if (n->remedy == REMEDY_UNKNOWN) {
                        RUN(s, rejoin_known(a, s));
                        RUN(s, rejoin_follow(a, s)); /* chooses REMEDY_FOLLOW or REMEDY_REPAIR */
                }
                if (n->remedy >= REMEDY_REPAIR) {
                        RUN(s, rejoin_check(a, s));
                        RUN(s, count_lost(a, s));
                }
                if (n->remedy >= REMEDY_REPLACE) {
                        RUN(s, stage_close(a, s));
                        ATTEMPT(s, rejoin_work(a, s));
                        if (s->outcome == STEP_FAILED)
                                return s->found->must_recover ? recover_for_rewind(a, s) : close_that_of_others(a, s);
                }
                if (n->remedy >= REMEDY_START) {
                        ATTEMPT(s, stage_start(a, s));
                        if (s->outcome == STEP_FAILED)
                                return start_again(a, s);
                        RUN(s, rejoin_answers(a, s));
                }
                if (n->remedy >= REMEDY_START || a->server->is_unchecked) {
                        RUN(s, compare_copy(a, s));
                        RUN(s, copy_slots(a, s));
                        RUN(s, rejoin_compare(a, s));
                }
                RUN(s, rejoin_wait(a, s));
                while (n->is_check_due) {
                        RUN(s, rejoin_compare(a, s));
                        RUN(s, rejoin_wait(a, s));
                }
        }
        return STEP_NEXT;
}

static enum progress rejoin_stages(struct agent *a, struct step *s)
{
        struct notes *n = s->notes;

        STAGES(s) {
                do {
                        n->retries = false;
                        ATTEMPT(s, rejoin_round(a, s));
                } while (n->retries);
                if (s->outcome == STEP_FAILED)
                        return STEP_FAILED;
                RUN(s, rejoin_tidy(a, s));
                if (s->type == FAILOVER_STEP_BOOTSTRAP)
                        RUN(s, stage_starters(a, s));
        }
        return STEP_NEXT;
}

const struct step_kind step_rejoin = {
        .run = rejoin_stages,
        .limit = REJOIN_LIMIT,
        .is_patient = true,
};

/* --- clone */

static int make_room_and_check(struct work *w)
{
        if (w->settings->own->former != 0 && !w->order.details->only_looks)
                TRY(work_make_room(w));
        return work_check_clone(w);
}

/* While the server that is here still runs: what is missing costs nothing then. */
static enum progress clone_check(struct agent *a, struct step *s)
{
        if (s->fresh && s->notes->crossed == 0) {
                s->notes->was_running = a->watch.state == WATCH_ALIVE;
                s->notes->details.was_streaming = s->notes->was_running && a->server->view.streaming;
        }
        return stage_work(a, s, make_room_and_check);
}

static enum progress clone_copy_and_take(struct agent *a, struct step *s)
{
        STAGES(s) {
                RUN(s, stage_work(a, s, work_clone_copy));
                s->notes->details.takes_backup = s->found->from_backup;
                step_make_final(a, s);
                RUN(s, stage_work(a, s, work_clone_take));
        }
        return STEP_NEXT;
}

static enum progress clone_work(struct agent *a, struct step *s)
{
        enum progress progress = clone_copy_and_take(a, s);

        if (progress == STEP_NEXT) {
                s->notes->cloned = true;
                s->notes->from_backup = s->found->from_backup;
                crash_forget(a);
        }
        if (progress == STEP_NEXT || progress == STEP_FAILED)
                note_attempt(a, s->found);
        return progress;
}

static enum progress clone_wait(struct agent *a, struct step *s)
{
        agent_log(a, "info", "waiting until the clone streams from %s", s->order.primary.name);
        return STEP_NEXT;
}

static enum progress clone_start(struct agent *a, struct step *s)
{
        return unless_backup_fails(a, s, stage_start(a, s));
}

static enum progress clone_answers(struct agent *a, struct step *s)
{
        enum progress progress = stage_known(a, s);

        return unless_backup_fails(a, s, progress == STEP_WAIT && lacks_wal(a, s) ? STEP_FAILED : progress);
}

/* A delayed standby may have WAL that it must not replay yet, and streams only after that. */
static enum progress clone_streams(struct agent *a, struct step *s)
{
        if (a->server->view.known && a->server->view.awaits_delay) {
                a->needs_rewind = false;
                return STEP_NEXT;
        }
        return unless_backup_fails(a, s, stage_streaming(a, s));
}

/* Repeated if somebody else starts the server meanwhile, or if a restored backup does not stream. */
static enum progress clone_round(struct agent *a, struct step *s)
{
        struct notes *n = s->notes;

        STAGES(s) {
                if (n->remedy == REMEDY_UNKNOWN) {
                        RUN(s, rejoin_known(a, s));
                        RUN(s, clone_check(a, s));
                        RUN(s, count_lost(a, s));
                }
                RUN(s, stage_close(a, s));
                ATTEMPT(s, clone_work(a, s));
                if (s->outcome == STEP_FAILED)
                        return close_that_of_others(a, s);
                RUN(s, clone_start(a, s));
                RUN(s, clone_answers(a, s));
                RUN(s, compare_copy(a, s));
                RUN(s, copy_slots(a, s));
                RUN(s, clone_wait(a, s));
                RUN(s, clone_streams(a, s));
        }
        return STEP_NEXT;
}

static enum progress clone_stages(struct agent *a, struct step *s)
{
        struct notes *n = s->notes;

        STAGES(s) {
                do {
                        n->retries = false;
                        ATTEMPT(s, clone_round(a, s));
                } while (n->retries);
                if (s->outcome == STEP_FAILED)
                        return STEP_FAILED;
                RUN(s, rejoin_tidy(a, s));
                RUN(s, stage_starters(a, s));
        }
        return STEP_NEXT;
}

/* The server comes first: the primary keeps its WAL no longer, and a large copy takes a while to remove. */
static enum progress clone_undo(struct agent *a, struct step *s)
{
        STAGES(s) {
                if (s->notes->was_running) {
                        ATTEMPT(s, stage_start(a, s));
                        if (s->outcome == STEP_FAILED)
                                agent_log(a, "warning", "%s", s->error);
                }
                RUN(s, stage_work(a, s, work_clone_abandon));
                if (s->notes->details.was_streaming)
                        RUN(s, stage_known(a, s));
        }
        return STEP_NEXT;
}

const struct step_kind step_clone = {
        .run = clone_stages,
        .undo = clone_undo,
        .limit = REJOIN_LIMIT,
        .is_patient = true,
};

/* --- bootstrap */

static enum progress bootstrap_work(struct agent *a, struct step *s)
{
        enum progress progress;

        if (s->fresh && a->watch.state == WATCH_ALIVE && !s->notes->details.adopt)
                return step_fail(s, "a server is already running here: use its database with --adopt");
        if (s->fresh && a->watch.state == WATCH_ALIVE && a->server->view.streaming)
                return step_fail(s, "the database is a standby that still streams from %s: adopt that one", a->server->view.upstream);
        s->notes->details.adopted_at = a->server->adopted_at;
        s->notes->details.has_just_run = s->notes->needs_restart;
        progress = stage_work(a, s, work_bootstrap);
        if (progress == STEP_NEXT) {
                a->server->adopted_at = s->found->keeps_unlogged ? s->found->control.checkpoint : 0;
                watch_signal(a, SIGHUP);
        }
        if (progress != STEP_FAILED || !s->found->needs_restart || !s->notes->details.may_restart)
                return progress;
        agent_log(a, "info", "shutting down the server for its restart");
        s->notes->details.may_restart = false;
        s->notes->needs_restart = true;
        s->error[0] = '\0';
        return STEP_NEXT;
}

static enum progress bootstrap_stages(struct agent *a, struct step *s)
{
        struct notes *n = s->notes;

        STAGES(s) {
                /* An interrupted adoption may have begun the restart, and the server takes no logins then. */
                n->needs_restart = n->details.may_restart && a->watch.state == WATCH_ALIVE && a->watch.is_stopping;
                if (!n->needs_restart)
                        RUN(s, bootstrap_work(a, s));
                if (n->needs_restart) {
                        RUN(s, step_close(a, s, CLOSE_FAST)); /* the promotion starts it again */
                        RUN(s, bootstrap_work(a, s));
                }
                RUN(s, stage_starters(a, s));
                RUN(s, stage_inspect(a, s));
        }
        return STEP_NEXT;
}

const struct step_kind step_bootstrap = {
        .run = bootstrap_stages,
        .limit = 600 * USEC_PER_SEC,
        .is_patient = true,
};

static enum progress recovered_stages(struct agent *a, struct step *s)
{
        STAGES(s) {
                RUN(s, stage_leave_target(a, s));
                RUN(s, stage_work(a, s, work_end_recovery));
                RUN(s, bootstrap_work(a, s));
                RUN(s, stage_starters(a, s));
                RUN(s, stage_inspect(a, s));
        }
        return STEP_NEXT;
}

const struct step_kind step_adopt_recovered = {
        .run = recovered_stages,
        .limit = REJOIN_LIMIT,
        .is_patient = true,
};
