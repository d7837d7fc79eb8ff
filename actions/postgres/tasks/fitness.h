/* Whether this standby could take over. */
#pragma once

#include "actions/agent/agent.h"

struct fitness {
        bool was_paused;
        bool is_short; /* of something that replay needs: it cannot become the primary */
        unsigned restarts; /* with raised settings, without success */
        char upstream[NAME_SIZE]; /* with whom it was compared */
        char text[TEXT_SIZE]; /* what speaks against it, or empty */
};

extern const struct task_kind fitness_task;
/* The member that the standby receives from, if it is one. */
bool fitness_find_upstream(const struct agent *a, struct member *ret);
