/*
 * The moments at which a server begins to accept writes: what cannot be taken back is begun only under the hold, by a
 * fresh look at the clock, and with time to spare.
 */
#pragma once

#include "actions/agent/step.h"

/* A stage: fails if the hold of this epoch leaves no time for a promotion. */
step_stage promotion_check;

/*
 * Directly before the server is asked to accept writes: the same, and from now on the database counts as one that may.
 * STEP_NEXT, or STEP_FAILED.
 */
enum progress promotion_begin(struct agent *a, struct step *s);

/* The server accepts writes: STEP_DONE, or STEP_FAILED if the hold has ended meanwhile; then it is being closed. */
enum progress promotion_end(struct agent *a, struct step *s);

/* The server has said whether it is a standby. */
void promotion_heard(struct agent *a, bool is_standby);
