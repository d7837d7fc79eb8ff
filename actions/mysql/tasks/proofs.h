/* The probes of a MariaDB or MySQL server; see actions/agent/report/proofs.h. Commits are in probe.h. */
#pragma once

#include "actions/agent/agent.h"

extern const struct task_kind server_probe;

/* Judges a standby's applier by the answer that has just come. */
void replay_look(struct agent *a);

/* The same for its receiver. */
void receiver_look(struct agent *a);
