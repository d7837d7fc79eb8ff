/*
 * To find a standby's place, MariaDB reads a file of its binary log from the start, and sends
 * nothing meanwhile. A receiver that gives up sooner only makes it begin again. So one that gets a
 * connection and hears nothing on it is given a longer timeout, until it hears something.
 */
#pragma once

#include "actions/agent/agent.h"

struct silence {
        bool is_found;
        bool is_timeout_long;
};

extern const struct task_kind silence_task;
