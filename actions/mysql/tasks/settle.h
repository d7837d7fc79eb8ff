/* Keeps the members' accounts and the scheduled events in order on a master, while it serves. */
#pragma once

#include "actions/agent/agent.h"

extern const struct task_kind settle_task;
