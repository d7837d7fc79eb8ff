/*
 * Whether long work advances: a recovery, rewind, clone or checkpoint. Its limits count from
 * agent.moved, so they end only work that hangs. No deadline of a hold depends on this.
 */
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "election/base/time.h"

struct agent;

/* Sums over the processes that do the work. */
struct headway {
        struct instant at;
        uint64_t work; /* by proc_work() */
        uint64_t naps; /* of those that wait for a disk */
};

/* Measures every few seconds, however often it is called, and sets agent.moved. */
void headway_look(struct agent *a);
/* Whether long work is under way, and has advanced by the last measurement. */
bool headway_is_made(const struct agent *a);
