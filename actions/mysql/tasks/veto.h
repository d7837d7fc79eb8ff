/*
 * A master that fails our checks is not dead while its standbys receive new transactions from it.
 * Heartbeats do not count: a server that commits nothing any more still sends them.
 */
#pragma once

#include "actions/agent/agent.h"

struct veto {
        struct gtid_set known; /* the master had these when a standby was last heard */
        uint64_t n_known; /* the same as a number, for sets that are partial */
        struct instant until;
};

/* For each look at a master that has failed: whether it is overruled. Asks the standbys anew. */
bool veto_holds(struct agent *a);
extern const struct task_kind veto_task;
