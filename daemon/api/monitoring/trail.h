/*
 * When a master was at which position, so that a standby's lag can be told in seconds for any
 * database, and by one clock. The further back, the coarser.
 */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "election/base/time.h"

enum { TRAIL_MARKS_MAX = 64 };

/* All zero is empty. */
struct trail {
        struct trail_mark {
                uint64_t position;
                struct instant at, until; /* it was first and last seen there */
        } marks[TRAIL_MARKS_MAX]; /* oldest first */
        size_t n;
};

/* The master was at @position at @at. Marks beyond it are of a history that was given up. */
void trail_add(struct trail *t, uint64_t position, struct instant at);

/* For how long, at least, the master has had something that @position lacks at @at. */
usec_t trail_lag(const struct trail *t, uint64_t position, struct instant at);

/* For how long, at most, the master has written what @position lacks. False if the trail begins later. */
bool trail_loss(const struct trail *t, uint64_t position, usec_t *ret);
