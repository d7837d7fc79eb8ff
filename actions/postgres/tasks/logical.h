/* Logical replication slots with failover = true, from PostgreSQL 17 on: kept ready on the standbys. */
#pragma once

#include "actions/agent/agent.h"

struct logical {
        struct instant known_until; /* what follows counts */
        bool was_standby;
        uint32_t streamer; /* the receiver at the last look */
        unsigned n_ready; /* slots from which subscribers could go on if this standby took over */
        unsigned n_own; /* the failover slots of this primary */
        struct instant demote_at, renewed; /* of the hold at the last look, and since when */
        char warning[TEXT_SIZE]; /* why another one is not ready, or empty */
};

extern const struct task_kind logical_task;
