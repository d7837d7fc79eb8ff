/* The delay of a standby and the pause of its replay, as things to remember (work-pause.h). */
#pragma once

#include "actions/agent/agent.h"

struct pause_sight {
        bool is_taken;
        bool in_recovery;
        bool is_paused;
        usec_t delay;
};

struct pause {
        struct pause_sight begun; /* what the last job was told, */
        struct pause_sight done; /* and the last one that has succeeded */
        bool is_held; /* somebody has paused this delayed standby */
};

extern const struct task_kind pause_task;
