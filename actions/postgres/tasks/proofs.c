/* When the probes run, and the one proof that needs no job. */
#include "actions/postgres/tasks/proofs.h"

#include "actions/postgres/server.h"

#define STANDS_STILL (5 * USEC_PER_SEC)

/*
 * While WAL is written, a disk that does not answer counts only as slow. If pg_wal is on another
 * disk, test commits would keep it so for ever, though every client hangs.
 */
static bool would_hide_hung_disk(const struct agent *a)
{
        return a->disk.writer && a->proofs.list[PROOF_COMMIT].state == PROOF_PASSED &&
               instant_reached(a->disk.begun, a->proofs.at[PROOF_COMMIT]);
}

/* Nothing is written to a primary that is not the master. */
static bool may_commit(const struct agent *a)
{
        return proofs_may_probe(a) && server_role(a) == ROLE_PRIMARY &&
               hold_covers(a, a->epoch.highest, 0) && !would_hide_hung_disk(a);
}

static void prepare_commit(struct agent *a, struct work_order *order, struct details *details)
{
        (void)order;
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
        .is_due = may_commit,
        .prepare = prepare_commit,
        .on_done = on_commit,
        .forget = forget_commit,
};

const struct task_kind server_probe = {
        .job = work_probe_server,
        .interval = PROOF_INTERVAL,
        .limit = PROOF_LIMIT,
        .is_due = proofs_may_probe,
        .on_done = proofs_take,
};

const struct task_kind credentials_probe = {
        .job = work_probe_credentials,
        .interval = PROOF_INTERVAL,
        .limit = PROOF_LIMIT,
        .watch = proofs_watch_upstream,
        .is_due = proofs_may_log_in,
        .prepare = proofs_prepare_login,
        .on_done = proofs_take,
};

/*
 * What was received may end in the middle of a record, which cannot be replayed yet. So replay is
 * stuck only if still more has arrived since it fell behind.
 */
void replay_look(struct agent *a)
{
        const struct view *v = &a->server->view;
        struct replay *r = &a->server->replay;

        if (r->replayed != v->replayed || r->received == 0)
                *r = (struct replay){ .replayed = v->replayed,
                                      .received = v->lsn > v->replayed ? v->lsn : 0,
                                      .since = v->asked };
        if (v->paused)
                proof_fail(a, PROOF_REPLAY, WORK_REPLAY_PAUSED);
        else if (v->is_delayed)
                proof_pass(a, PROOF_REPLAY,
                           "replay is not paused; recovery_min_apply_delay delays it");
        else if (r->received == 0 || v->lsn == r->received ||
                 !instant_reached(instant_after(r->since, STANDS_STILL), v->asked))
                proof_pass(a, PROOF_REPLAY, "this standby replays the WAL that it receives");
        else
                proof_fail(
                        a, PROOF_REPLAY,
                        "WAL arrives, but is not replayed; a query on the standby can delay replay for up to max_standby_streaming_delay");
}
