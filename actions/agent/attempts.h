/*
 * Back-off for automatic clones. A clone that fails, or is needed again at once, would otherwise repeat for
 * ever and load the master. So each waits longer than the last, unless an operator asks for it. Pure.
 */
#pragma once

#include <stdint.h>

#include "election/base/time.h"

struct attempts {
        uint64_t epoch; /* of the master that was cloned; a new master resets the back-off */
        unsigned n_copies; /* in a row */
        struct instant copy_at; /* no automatic clone begins before */
        struct instant calm_at; /* a clone that begins later resets the back-off */
};

/* A step under @epoch begins, which may need a copy. */
void attempts_begin(struct attempts *t, uint64_t epoch, struct instant now);

/* A copy has ended, whatever has become of it. */
void attempts_note_copy(struct attempts *t, struct instant now);

/* The server streams. That ends the pause after a first clone, and after one that an operator has asked for. */
void attempts_note_streaming(struct attempts *t, bool is_repair);
