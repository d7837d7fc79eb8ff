/* When the probes run, and the one proof that needs no job. */
#include "actions/mysql/tasks/proofs.h"

#include "actions/mysql/server.h"

static void prepare(struct agent *a, struct work_order *order, struct details *details)
{
        (void)order;
        details->good_files = a->server->good_files;
        details->is_for_promotion = server_role(a) == ROLE_STANDBY;
}

static void on_done(struct agent *a, struct task *t, const struct work_result *result)
{
        a->server->good_files = result->found->good_files;
        proofs_take(a, t, result);
}

const struct task_kind server_probe = {
        .job = work_probe_server,
        .interval = PROOF_INTERVAL,
        .limit = PROOF_LIMIT,
        .is_due = proofs_may_probe,
        .prepare = prepare,
        .on_done = on_done,
};

void replay_look(struct agent *a)
{
        const struct view *v = &a->server->view;
        const char *trouble = v->applier_error[0] ? v->applier_error : server_applier_trouble(a);

        if (v->upstream[0] == '\0')
                proof_forget(a, PROOF_REPLAY);
        else if (trouble[0] != '\0')
                proof_fail(a, PROOF_REPLAY, trouble);
        else if (!v->applies)
                proof_fail(a, PROOF_REPLAY, "its SQL thread is stopped");
        else
                proof_pass(a, PROOF_REPLAY,
                           "this standby applies the transactions that it receives");
}
