/*
 * Detects progress in long work: a recovery, rewind, clone or checkpoint. A fixed timeout would
 * either kill such work on a large database or wait hours for a hung one. So the timeouts count from
 * agent.moved, the last time that the processes used CPU or did I/O. No deadline of a hold depends on this.
 */
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "election/base/time.h"

struct agent;

/* Sums over the processes that do the work. */
struct progress_sample {
        struct instant at;
        uint64_t work; /* by proc_work() */
        uint64_t naps; /* wake-ups of the processes that wait for a disk */
};

/* Measures every few seconds, however often it is called, and sets agent.moved. */
void progress_look(struct agent *a);
/* Whether long work is under way, and has advanced by the last measurement. */
bool headway_is_made(const struct agent *a);
