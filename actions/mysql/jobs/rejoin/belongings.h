/* What belongs to a server and is not in a clone: its own settings and keys, and logs that lie elsewhere. */
#pragma once

#include "actions/agent/jobs/place.h"

/* Gives the clone the persisted settings, the keys and the delay of the old server. Returns 0, or fails the job. */
int belongings_carry_over(struct work *w, const struct place *p);

/* Removes the logs of the data that were replaced, and gives the clone its position. Can be repeated. */
place_rest belongings_replace_logs;
