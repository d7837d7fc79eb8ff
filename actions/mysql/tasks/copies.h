/* Copies of this server for other members. Their requests stand in a table; one is served at a time. */
#pragma once

#include "actions/agent/agent.h"

/* Sends the next one, if this is the primary and somebody has asked. */
extern const struct task_kind copies_task;
