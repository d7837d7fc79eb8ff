/* Commits that wait for a standby must not keep that standby from coming. */
#pragma once

#include "actions/agent/agent.h"

struct jam {
        struct process *worker;
        struct instant again;
        unsigned n_rounds;
        unsigned long max_connections; /* the administrator's, while it is raised; else 0 */
};

/* Makes room for the standby's connections and for its copy, as long as commits wait. */
void jam_tend(struct agent *a);
void jam_forget(struct agent *a);
