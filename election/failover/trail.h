/* Where the master was at which time: by it, what a standby lacks is told in seconds. */
#pragma once

#include <stdint.h>

#include "election/base/time.h"

enum { TRAIL_MARKS_MAX = 64 };

/* All zero at first. The older marks are, the fewer of them are kept. */
struct trail {
        struct trail_mark {
                uint64_t lsn;
                struct instant at; /* when the master was last seen there */
        } marks[TRAIL_MARKS_MAX];
        unsigned n;
};

void trail_add(struct trail *t, uint64_t lsn, struct instant at);

/* For how long at most the master has written what a standby at @lsn lacks. False if the trail begins later. */
bool trail_lag(const struct trail *t, uint64_t lsn, usec_t *ret);
