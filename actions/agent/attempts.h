/*
 * Copies of everything that did not help: they have failed, or the next one was needed at once. The
 * next one, unless it is asked for, waits longer each time. Pure.
 */
#pragma once

#include <stdint.h>

#include "election/base/time.h"

struct attempts {
        uint64_t epoch; /* of the master that was copied; another one may do better */
        unsigned n_copies; /* in a row */
        struct instant copy_at; /* no copy by ourselves before */
        struct instant calm_at; /* a copy that begins later is the first again */
};

/* A step under @epoch begins, which may need a copy. */
void attempts_begin(struct attempts *t, uint64_t epoch, struct instant now);

/* A copy has ended, whatever has become of it. */
void attempts_note_copy(struct attempts *t, struct instant now);

/* The server streams. That ends the pause behind a first copy, and behind an operator's. */
void attempts_note_streaming(struct attempts *t, bool is_repair);
