/*
 * The delay of a standby, and whether an operator has stopped it, are noted in the state directory:
 * a server that is down cannot tell the first, and one that has restarted has forgotten the second.
 */
#pragma once

#include "actions/agent/agent.h"

struct delayed {
        usec_t delay;
        bool is_held; /* see struct view */
};

/* Reads what an earlier agent has noted. */
void delayed_begin(struct agent *a);
extern const struct task_kind delayed_task;
