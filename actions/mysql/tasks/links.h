/*
 * Samples the master's replication connections for acks.h. The process list can block, so a job
 * reads it, and not the health check.
 */
#pragma once

#include "actions/agent/agent.h"
#include "actions/mysql/base/acks.h"

struct links {
        struct acks acks;
        struct instant sampled; /* when the job with the last sample began, or INSTANT_NEVER */
        unsigned long n_standbys; /* as the health check last counted them */
};

/* Takes the number of connected standbys; 0 while commits do not wait. */
void links_count(struct agent *a, unsigned long n);
extern const struct task_kind links_task;
