/*
 * Errant transactions of a standby whose GTID set has too many UUIDs for a report. The daemon cannot
 * compare such sets (election/failover/errant.c), so the agent asks the master itself.
 */
#pragma once

#include "actions/agent/agent.h"

/* It stays true when the master is gone. */
struct errant {
        uint64_t n;
        char text[TEXT_SIZE]; /* empty if there are none */
};

extern const struct task_kind errant_task;
