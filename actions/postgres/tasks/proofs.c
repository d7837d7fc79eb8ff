/* When the probes run, and the proofs that need no job. */
#include <string.h>

#include "actions/postgres/server.h"
#include "actions/postgres/tasks/tasks.h"

/*
 * While WAL advances, a disk that does not answer counts only as slow (report/disk.c). If pg_wal is on
 * another disk, our test commits would keep it advancing, and hide that every client hangs.
 */
static bool would_hide_hung_disk(const struct agent *a)
{
        return a->disk.writer && a->proofs.list[PROOF_COMMIT].state == PROOF_PASSED &&
               instant_reached(a->disk.begun, a->proofs.at[PROOF_COMMIT]);
}

static bool may_commit(const struct agent *a)
{
        return !would_hide_hung_disk(a);
}

static void watch_changes(struct agent *a, struct task *t)
{
        if (task_of(a, &changes_probe)->stamp != a->server->stamp_told &&
            !instant_reached(t->again, clock_now()))
                t->again = clock_now();
}

static void prepare_commit(struct agent *a, struct work_order *order, struct details *details)
{
        uint32_t stamp = task_of(a, &changes_probe)->stamp;

        (void)order;
        details->tells_of_change = stamp != a->server->stamp_told;
        a->server->stamp_told = stamp;
        details->idle = a->server->idle;
}

static void on_commit(struct agent *a, struct task *t, const struct work_result *result)
{
        a->server->idle = result->found->idle;
        proofs_take(a, t, result);
}

static void forget_commit(struct agent *a)
{
        a->server->idle = (struct idle_mark){ 0 };
}

const struct task_kind commit_probe = {
        .job = work_probe_commit,
        .interval = PROOF_COMMIT_INTERVAL,
        .limit = PROOF_LIMIT,
        .borrows = true,
        .watch = watch_changes,
        .is_due = may_commit,
        .prepare = prepare_commit,
        .on_done = on_commit,
        .forget = forget_commit,
};

bool commit_probe_try(struct agent *a)
{
        enum proof_state state = a->proofs.list[PROOF_COMMIT].state;

        if ((state == PROOF_PASSED || state == PROOF_UNPROVED) &&
            instant_reached(a->commits.opened, a->proofs.at[PROOF_COMMIT]))
                return true;
        if (may_commit(a))
                task_start(a, &commit_probe);
        return false;
}

static void on_server(struct agent *a, struct task *t, const struct work_result *result)
{
        if (result->ok) {
                a->server->access.is_wanted |= result->found->has_stale_overrides;
                agent_warn(a, a->server->programs_warning, result->found->doubt);
                memcpy(a->server->pending_restart, result->found->pending_restart,
                       sizeof(a->server->pending_restart));
        }
        proofs_take(a, t, result);
}

static void prepare_server(struct agent *a, struct work_order *order, struct details *details)
{
        (void)details;
        order->has_primary = server_find_upstream(a, &order->primary);
        /* The options of the kept connection would hide settings from the comparison with the primary. */
        if (order->has_primary && !order->is_routine)
                order->loan = (struct loan){ 0 };
}

static void forget_server(struct agent *a)
{
        a->server->pending_restart[0] = '\0';
}

const struct task_kind server_probe = {
        .job = work_probe_server,
        .interval = PROOF_INTERVAL,
        .calm_interval = PROOF_CALM_INTERVAL,
        .limit = PROOF_LIMIT,
        .borrows = true,
        .prepare = prepare_server,
        .on_done = on_server,
        .forget = forget_server,
};

static void judge_receiver(struct agent *a, const struct view *v)
{
        if (v->leads && a->settings.own->upstream[0] == '\0')
                proof_skip(
                        a, PROOF_RECEIVER,
                        "it follows only an archive, and cannot tell whether that is up to date");
        else if (!v->streaming)
                proof_forget(a, PROOF_RECEIVER);
        else if (!v->pings_sender)
                proof_skip(a, PROOF_RECEIVER, "wal_receiver_timeout is 0");
        else if (v->sender_is_silent)
                proof_fail(a, PROOF_RECEIVER, "its WAL receiver gets neither WAL nor keepalives");
        else
                proof_pass(a, PROOF_RECEIVER,
                           "this standby receives data or keepalives from the master");
}

static void judge_replay(struct agent *a, const struct view *v)
{
        const struct replay_sample sample = { v->lsn, v->replayed, v->asked };
        enum replay_pace pace = replay_judge(&a->server->replay, &sample);

        replay_measure(&a->server->speed, &sample);
        if (v->paused)
                proof_fail(a, PROOF_REPLAY, WORK_REPLAY_PAUSED);
        else if (v->delay > 0)
                proof_replay_is_delayed(a, "recovery_min_apply_delay is set");
        else if (pace == REPLAY_STANDS_STILL)
                proof_fail(
                        a, PROOF_REPLAY,
                        "WAL arrives, but is not replayed; a query on the standby can delay replay for up to max_standby_streaming_delay");
        else if (pace == REPLAY_IS_BEHIND)
                proof_replay_is_delayed(a, "WAL is replayed more than 10 s after it arrives");
        else
                proof_pass(a, PROOF_REPLAY, "this standby replays the WAL that it receives");
}

void standby_look(struct agent *a)
{
        judge_receiver(a, &a->server->view);
        judge_replay(a, &a->server->view);
}
