/* Whether the running server keeps changes out of its binary log, so that standbys lack them. */
#pragma once

#include "actions/agent/agent.h"

struct log_filter {
        bool is_known;
        char warning[TEXT_SIZE]; /* empty if there is none */
};

extern const struct task_kind log_filter_task;
