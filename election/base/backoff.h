/* Pauses that double after each failure, up to a limit. */
#pragma once

#include "election/base/time.h"

/* The pause that follows @pause. */
static inline usec_t backoff_next(usec_t pause, usec_t max)
{
        return pause > max / 2 ? max : 2 * pause;
}

/* @first, doubled @n times. */
static inline usec_t backoff_nth(unsigned n, usec_t first, usec_t max)
{
        return n >= 64 || first > max >> n ? max : first << n;
}
