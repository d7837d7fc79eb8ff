/* Keeps the server's log in the state directory small. */
#pragma once

#include "actions/agent/agent.h"

extern const struct task_kind log_task;
