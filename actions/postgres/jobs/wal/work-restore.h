/* A backup that somebody has restored into the data directory, with recovery.signal and its recovery settings. */
#pragma once

#include "actions/postgres/jobs/jobs.h"

/* Whether it waits for its recovery. Reads only small files, so the event loop may ask. */
bool restore_is_pending(const struct settings *s);

/* Fails if it waits for its recovery: any other start would lose what it is to recover. */
int restore_refuse_pending(struct work *w);

/* The same, but a backup without a target may become a standby, which recovers all of it. */
int restore_refuse_targeted(struct work *w);

/* Leaves the recovery to the administrator's settings alone, and finds out whether they have a target. */
int restore_prepare(struct work *w);

/*
 * Backup tools write restore_command into postgresql.auto.conf, where it would overrule ARCHIVE_OFF for the rest of
 * this database's life. Moves it into failoverd.conf.
 */
int restore_move_command(struct work *w);
