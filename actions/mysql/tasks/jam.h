/* Commits that wait for a standby must not keep that standby from coming. */
#pragma once

#include "actions/agent/agent.h"

struct jam {
        unsigned n_rounds;
        unsigned long max_connections; /* the administrator's, while it is raised; else 0 */
};

/* Makes room for the standby's connections and for its copy, as long as commits wait. */
extern const struct task_kind jam_task;
