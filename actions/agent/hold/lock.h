/* One agent at a time. */
#pragma once

#include <event2/event.h>
#include <stdbool.h>
#include <stdint.h>

#include "election/base/time.h"

struct agent;

struct lock {
        int fd;
        bool held;
        struct event *timer;
        struct instant began;
        struct instant asked; /* when the other one was sent SIGTERM; NEVER before */
        int64_t pid_old;
        uint64_t start_old;
};

/* Takes the lock, or begins to wait for it; agent_locked() is called when it is ours. */
int lock_begin(struct agent *a);
