/* The probes of a PostgreSQL server; see actions/agent/report/proofs.h. */
#pragma once

#include "actions/agent/agent.h"

extern const struct task_kind commit_probe, server_probe;

/* Judges a standby's receiver and replay by the answer that has just come. */
void standby_look(struct agent *a);
