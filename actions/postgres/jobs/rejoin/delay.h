/* A delayed standby stays one when a rewind or clone brings the primary's configuration files. */
#pragma once

#include "actions/postgres/jobs/jobs.h"

/* Notes this node's recovery_min_apply_delay in the state directory, where it outlasts an interrupted rewind. */
int delay_note(struct work *w);

/* Puts the noted delay into postgresql.auto.conf in @dir, unless the files there already say the same. */
int delay_restore(struct work *w, const char *dir);
