/*
 * The agent's proofs (election/base/status/proofs.h). Each database has its own probes, and tells their
 * results here. They go into the status, and have no effect on health or on any step.
 */
#pragma once

#include <jansson.h>

#include "actions/agent/task.h"

#define PROOF_COMMIT_INTERVAL (4 * USEC_PER_SEC)
#define PROOF_INTERVAL (7 * USEC_PER_SEC) /* of the others */
#define PROOF_LIMIT (10 * USEC_PER_SEC) /* of a probe's job */

struct proofs {
        struct proof list[PROOF_KINDS]; /* without age and ttl */
        struct instant at[PROOF_KINDS];
        struct instant failing_since[PROOF_KINDS]; /* or INSTANT_NEVER */
};

/* A failure counts only once it has lasted a few seconds. Until then the last result stands. */
void proof_pass(struct agent *a, enum proof_kind kind, const char *text);
void proof_fail(struct agent *a, enum proof_kind kind, const char *text);
void proof_deny(struct agent *a, enum proof_kind kind, const char *text);
void proof_skip(struct agent *a, enum proof_kind kind, const char *text);
void proof_replay_is_delayed(struct agent *a, const char *text);
void proof_commit_waits(struct agent *a, enum commit_wait wait, const char *text);
/* The last result no longer says anything. */
void proof_forget(struct agent *a, enum proof_kind kind);

/* Forgets the proofs that do not apply to the server's present role, and returns all of them. */
json_t *proofs_json(struct agent *a);

/* For the rows of probes in the table of tasks. Their jobs call work_prove(). */
bool proofs_may_probe(const struct agent *a);
void proofs_take(struct agent *a, struct task *t, const struct work_result *result);

/* The rows that run the database's try_login and find_streaming. */
extern const struct task_kind credentials_probe, standbys_probe;
