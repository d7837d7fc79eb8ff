/* The probes of a PostgreSQL server; see actions/agent/proofs.h. */
#pragma once

#include "actions/agent/agent.h"

/* How replay gets on. */
struct replay {
        uint64_t replayed;
        uint64_t received; /* when replay was first seen behind at that position, or 0 */
        struct instant since;
};

extern const struct task_kind commit_probe, server_probe, credentials_probe;

/* Judges a standby's replay by the answer that has just come. */
void replay_look(struct agent *a);
