/* Logical replication slots with failover = true, from PostgreSQL 17 on: kept ready on the standbys. */
#pragma once

#include "actions/agent/agent.h"

struct logical {
        struct process *worker;
        struct instant again; /* not before */
        struct instant known_until; /* what follows counts */
        bool was_standby;
        uint32_t streamer; /* the receiver at the last look */
        unsigned n_ready; /* slots from which subscribers could go on if this standby took over */
        char warning[TEXT_SIZE]; /* why another one is not ready, or empty */
};

/* Looks if it is time, and there is nothing else to do. */
void logical_look(struct agent *a);
/* The server is gone or a new one. */
void logical_forget(struct agent *a);
