/* Keeps a test server from taking the memory of the real one beside it. */
#pragma once

#include <stdatomic.h>

#include "actions/agent/work.h"

/* Shared between a job, its programs and the guard's process. */
struct memory_guard {
        _Atomic pid_t watched; /* the program that the job has started last */
        _Atomic uint64_t killed_at; /* bytes that it had then, or 0 */
};

/*
 * Returns what @part does. A program that it starts is killed once it has half of the memory that was available, or
 * more than 1 GiB and a sixteenth of all. The job then fails with -ENOMEM. An inner call leaves that to the outer one.
 */
int memory_guard_run(struct work *w, int (*part)(struct work *w, void *userdata), void *userdata);
