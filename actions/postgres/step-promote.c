/* Making the server writable, under the hold. */
#include <stdio.h>

#include "actions/postgres/jobs/base/base.h"
#include "actions/postgres/listening.h"
#include "actions/postgres/stages.h"
#include "system/files.h"

static bool is_writable(const struct agent *a)
{
        return a->server->view.known && !a->server->view.in_recovery;
}

static void on_command(const struct process_result *result, void *userdata)
{
        struct agent *a = userdata;

        a->step->notes->command = NULL;
        if (result->exit_code != 0)
                (void)step_fail(a->step, "pg_ctl promote: %s", result->output);
        step_poll(a);
}

/* The server's own function was refused, or its connection lost: the program does it by signal. */
static enum progress promote_by_program(struct agent *a, struct step *s)
{
        char program[PATH_SIZE + 16];
        const char *const argv[] = { program, "promote", "-W", "-D", a->settings.data_dir, NULL };
        const struct process_options options = {
                .argv = argv,
                .timeout = instant_until(s->deadline, clock_now()),
                .on_done = on_command,
                .userdata = a,
        };

        snprintf(program, sizeof(program), "%s/pg_ctl", a->settings.bin_dir);
        agent_log(a, "warning", "pg_promote() failed (%s), trying pg_ctl", s->error);
        if (process_start(a->base, &options, &s->notes->command) < 0)
                return step_fail(s, "cannot start %s", program);
        return STEP_NEXT;
}

enum progress stage_open(struct agent *a, struct step *s)
{
        enum progress progress;

        if (s->fresh && is_writable(a))
                return STEP_NEXT;
        if (s->fresh && a->server->view.has_target)
                return step_fail(s, "a restored backup is recovering here; only \"failoverctl restore --open\" opens it");
        if (s->fresh) {
                if (!session_is_free(a->server->acting)) {
                        session_ensure(a->server->acting);
                        return STEP_AGAIN;
                }
                if (promotion_begin(a, s) == STEP_FAILED)
                        return STEP_FAILED;
                task_reset(a, &archive_keep_task);
                recovery_begin_promotion(a);
                readers_begin_promotion(a);
        }
        progress = stage_ask(a, s, a->server->acting,
                            "SELECT CASE WHEN pg_is_wal_replay_paused() THEN pg_wal_replay_resume() END,"
                            " pg_promote(false) WHERE pg_is_in_recovery()");
        /* Behind the question, so that the server does not wait for the start of a child. */
        if (s->fresh)
                guard_begin(a);
        return progress == STEP_FAILED ? promote_by_program(a, s) : progress;
}

/* Looks again and again; a stage of its own for each look would say the same with more words. */
enum progress stage_opened(struct agent *a, struct step *s)
{
        if (is_writable(a))
                return STEP_NEXT;
        if (a->watch.state != WATCH_ALIVE)
                return step_fail(s, "the server exited during the promotion");
        (void)stage_look(a, s); /* is_writable() looks at the answer */
        recovery_look(a);
        recovery_wake(a);
        readers_end(a);
        return STEP_WAIT;
}

/*
 * What has arrived here is all that there will be, but the server would wait: it is started without its archive. A
 * command that hangs then, too, is another one.
 */
static bool is_held_by_archive(const struct agent *a, const struct step *s)
{
        return !is_writable(a) && !s->notes->details.without_archive && recovery_hangs_in_command(a);
}

static enum progress stop_at(struct step *s, enum obstacle obstacle)
{
        s->notes->obstacle = obstacle;
        return STEP_NEXT;
}

/* A start as a standby would empty the unlogged tables of an adopted database, or of the last master. */
static enum progress promote_start(struct agent *a, struct step *s)
{
        struct details *d = &s->notes->details;

        if (s->fresh)
                d->adopted_at = a->watch.state == WATCH_NONE ? a->server->adopted_at : 0;
        if (s->fresh && a->watch.state == WATCH_NONE && s->notes->before_restart)
                d->adopted_at = unlogged_resume(a);
        if (d->adopted_at == 0)
                return stage_start(a, s);
        if (s->fresh && promotion_check(a, s) == STEP_FAILED)
                return STEP_FAILED;
        /* The guard is missing from before the start on, so the server is to be found early. */
        if (!s->fresh)
                watch_look(a);
        return stage_work(a, s, work_start_adopted);
}

/* No commit is acknowledged but as the store has it. Without an order, an earlier one must not keep commits waiting. */
static enum progress promote_synchronize(struct agent *a, struct step *s)
{
        char path[PATH_SIZE + sizeof(WORK_SYNC_CONF)];

        snprintf(path, sizeof(path), "%s/" WORK_SYNC_CONF, a->settings.state_dir);
        if (s->fresh && (is_writable(a) || (a->sync.wanted.id == 0 && !file_exists(path))))
                return STEP_NEXT;
        return stage_work(a, s, work_synchronize);
}

/* The leader of a standby cluster may still receive WAL. A failure only makes the promotion slower. */
static enum progress promote_set_aside(struct agent *a, struct step *s)
{
        if (s->fresh && (is_writable(a) || a->server->view.leads || a->server->view.has_target))
                return STEP_NEXT;
        spare_wal_delete_soon(a);
        if (stage_work(a, s, work_set_spare_wal_aside) == STEP_WAIT)
                return STEP_WAIT;
        s->error[0] = '\0';
        return STEP_NEXT;
}

static enum progress promote_open(struct agent *a, struct step *s)
{
        if (a->server->view.leads && a->settings.own->upstream[0] != '\0')
                s->notes->leaves_upstream = true;
        if (a->watch.state != WATCH_ALIVE && !s->notes->started_again)
                return stop_at(s, OBSTACLE_EXITED);
        if (s->fresh && is_held_by_archive(a, s))
                return stop_at(s, OBSTACLE_ARCHIVE);
        return stage_open(a, s);
}

/*
 * Replay that has stopped because a setting is lower than the old primary's ends in no promotion: the server waits,
 * or ends. Its next start raises the setting.
 */
static enum progress promote_compare(struct agent *a, struct step *s)
{
        enum progress progress;

        if (s->fresh && listening_lacks_address(a)) {
                agent_log(a, "warning", "the server does not listen on all its addresses: restarting it for its promotion");
                s->notes->needs_restart = true;
                return STEP_NEXT;
        }
        if (s->fresh && (a->watch.state != WATCH_ALIVE || !a->server->view.paused))
                return STEP_NEXT;
        progress = stage_work(a, s, work_limits);
        if (progress == STEP_FAILED) {
                s->error[0] = '\0'; /* it may be ending, as it does when such a pause is ended */
                return a->watch.state == WATCH_ALIVE ? STEP_AGAIN : STEP_NEXT;
        }
        if (progress != STEP_NEXT || !s->found->limits_low)
                return progress;
        agent_log(a, "warning", "%s: restarting the server for its promotion", s->found->doubt);
        s->notes->needs_restart = true;
        return STEP_NEXT;
}

/* The request has ended any pause that was seen before it. */
static bool is_paused_again(const struct agent *a, const struct step *s)
{
        const struct view *v = &a->server->view;

        return !s->fresh && a->promoting && v->paused && v->asked.usec >= s->notes->looked.usec;
}

static enum progress promote_opened(struct agent *a, struct step *s)
{
        if (is_paused_again(a, s))
                return stop_at(s, OBSTACLE_PAUSED);
        if (a->watch.state != WATCH_ALIVE && !s->notes->started_again)
                return stop_at(s, OBSTACLE_EXITED);
        if (is_held_by_archive(a, s))
                return stop_at(s, OBSTACLE_ARCHIVE);
        return stage_opened(a, s);
}

/* A new master that cannot stop the old one is still better than none. */
static enum progress promote_count(struct agent *a, struct step *s)
{
        if (stage_work(a, s, work_count_promotion) == STEP_WAIT)
                return STEP_WAIT;
        if (s->error[0] != '\0')
                agent_log(a, "warning", "the former upstream will not be told to stop: %s", s->error);
        s->error[0] = '\0';
        return STEP_NEXT;
}

static enum progress promote_verify(struct agent *a, struct step *s)
{
        enum progress progress = promotion_end(a, s);

        if (progress == STEP_DONE)
                step_checkpoint_in_background(a);
        return progress;
}

static enum progress promote_stages(struct agent *a, struct step *s)
{
        struct notes *n = s->notes;

        STAGES(s) {
                RUN(s, promotion_check(a, s));
                do {
                        n->obstacle = OBSTACLE_NONE;
                        n->needs_restart = false;
                        RUN(s, promote_compare(a, s));
                        if (n->needs_restart)
                                RUN(s, step_close(a, s, CLOSE_FAST));
                        RUN(s, promote_start(a, s));
                        RUN(s, stage_known(a, s));
                        RUN(s, promote_set_aside(a, s));
                        RUN(s, promote_synchronize(a, s));
                        RUN(s, promote_open(a, s));
                        if (n->obstacle == OBSTACLE_NONE)
                                RUN(s, promote_opened(a, s));

                        if (n->obstacle == OBSTACLE_EXITED) {
                                agent_log(
                                        a, "warning",
                                        "the server exited during the promotion: starting it again");
                                n->started_again = true;
                        } else if (n->obstacle == OBSTACLE_ARCHIVE) {
                                agent_log(
                                        a, "warning",
                                        "restore_command hangs: restarting the server without it");
                                n->details.without_archive = true;
                                RUN(s, step_close(a, s, CLOSE_IMMEDIATE));
                        }
                } while (n->obstacle != OBSTACLE_NONE);
                sync_admit(a, s);
                RUN(s, stage_guarded(a, s));
                if (n->leaves_upstream)
                        RUN(s, promote_count(a, s));
                RUN(s, promote_verify(a, s));
        }
        return STEP_NEXT;
}

const struct step_kind step_promote = {
        .run = promote_stages,
        .limit = 60 * USEC_PER_SEC,
        .is_patient = true,
};
