/* The highest lag of one standby in each ten seconds of the last hour. */
#pragma once

#include <jansson.h>
#include <stdint.h>

#include "election/base/time.h"

#define LAG_STEP (10 * USEC_PER_SEC)

enum { LAG_STEPS = 360 };

/* All zero is empty. */
struct lag_series {
        uint64_t peaks[LAG_STEPS]; /* a ring, of the lag plus one; 0: it was not known */
        uint64_t newest; /* the number of the last step that has a value */
};

void lag_series_add(struct lag_series *s, uint64_t lag, struct instant now);

/* An array that ends at @now, with null where the lag was not known. It begins with a number. */
json_t *lag_series_json(const struct lag_series *s, struct instant now);
