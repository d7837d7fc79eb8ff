/* When the probes run, and the proofs that need no job. */
#include "actions/mysql/tasks/tasks.h"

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
        agent_warn(a, a->server->package_warning, result->found->package_warning);
        if (result->found->knows_difference) {
                a->server->differs = result->found->differs;
                a->server->knows_difference = true;
        }
        t->is_calm = t->is_calm && result->found->knows_difference &&
                     a->server->package_warning[0] == '\0';
        proofs_take(a, t, result);
        status_send(a, false);
}

static void forget(struct agent *a)
{
        a->server->knows_difference = a->server->had_drift = false;
        a->server->drift_warning[0] = '\0';
}

const struct task_kind server_probe = {
        .job = work_probe_server,
        .interval = PROOF_INTERVAL,
        .limit = PROOF_LIMIT,
        .calm_interval = PROOF_CALM_INTERVAL,
        .borrows = true,
        .watch = server_watch_writes, /* verify writes down the differences that it finds */
        .prepare = prepare,
        .on_done = on_done,
        .forget = forget,
};

/* A difference must be seen twice: operators change one server after the other, and we raise max_connections briefly. */
void drift_take(struct agent *a, struct task *t, const struct work_result *result)
{
        struct server *s = a->server;
        bool has_drift;

        if (!result->ok || !result->found->knows_drift)
                return;
        has_drift = result->found->drift[0] != '\0';
        if (has_drift && !s->had_drift)
                t->is_calm = false;
        else
                agent_warn(a, s->drift_warning, result->found->drift);
        s->had_drift = has_drift;
        status_send(a, false);
}

void replay_look(struct agent *a)
{
        const struct view *v = &a->server->view;
        const char *trouble = v->applier_error[0] ? v->applier_error : server_applier_trouble(a);
        const struct replay_sample sample = { v->lsn, v->applied, v->asked };
        enum replay_pace pace = replay_judge(&a->server->pulse.replay, &sample);

        replay_measure(&a->server->pulse.speed, &sample);
        if (v->upstream[0] == '\0')
                proof_forget(a, PROOF_REPLAY);
        else if (trouble[0] != '\0')
                proof_fail(a, PROOF_REPLAY, trouble);
        else if (!v->applies)
                proof_fail(a, PROOF_REPLAY, "its SQL thread is stopped");
        else if (v->delay > 0)
                proof_replay_is_delayed(a, "MASTER_DELAY or SOURCE_DELAY is set");
        else if (pace == REPLAY_IS_BEHIND)
                proof_replay_is_delayed(
                        a, "transactions are applied more than 10 s after they arrive");
        else
                proof_pass(a, PROOF_REPLAY,
                           "this standby applies the transactions that it receives");
}

static void judge_heartbeat(struct agent *a)
{
        const struct view *v = &a->server->view;

        switch (heartbeat_judge(&a->server->pulse.heartbeat, &v->heartbeat, v->asked)) {
        case HEARTBEAT_HEARD:
                a->server->silence.is_found = false;
                proof_pass(a, PROOF_RECEIVER,
                           "this standby receives the master's heartbeats or transactions");
                break;
        case HEARTBEAT_AWAITED:
                break;
        case HEARTBEAT_RARE:
                proof_skip(a, PROOF_RECEIVER,
                           "the master is idle, and heartbeats are rare or off; "
                           "\"failoverctl restart\" on this standby sets one a second");
                break;
        case HEARTBEAT_LOST:
                a->server->silence.is_found = v->heartbeat.period ==
                                              HEARTBEAT_PERIOD_SECONDS * USEC_PER_SEC;
                proof_fail(a, PROOF_RECEIVER,
                           "it is connected, but receives neither transactions nor heartbeats");
                break;
        }
}

/* The silence goes on across reconnections, or a receiver that times out would never fail. */
void receiver_look(struct agent *a)
{
        const struct view *v = &a->server->view;
        bool had_passed = a->proofs.list[PROOF_RECEIVER].state == PROOF_PASSED;

        if (!v->is_receiver_on)
                a->server->pulse.heartbeat = (struct heartbeat){ 0 };
        if (!v->is_receiver_on || (!v->receives && had_passed))
                proof_forget(a, PROOF_RECEIVER);
        else if (v->heartbeat_refusal[0] != '\0')
                proof_deny(a, PROOF_RECEIVER, v->heartbeat_refusal);
        else if (v->receives)
                judge_heartbeat(a);
}
