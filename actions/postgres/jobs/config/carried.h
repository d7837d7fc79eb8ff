/*
 * A rewind or clone brings the configuration files of another server. A delayed standby stays one all
 * the same, no other standby becomes one, and a node that archives WAL does not stop.
 */
#pragma once

#include "actions/postgres/jobs/jobs.h"

#define DELAY_SETTING "recovery_min_apply_delay"
#define AUTO_CONF "postgresql.auto.conf"

/* Notes this node's settings in the state directory, where they outlast the data directory. */
int carried_note(struct work *w);

/* Puts the noted settings into postgresql.auto.conf in @dir, where the files there lack them. */
int carried_restore(struct work *w, const char *dir);

/*
 * For a backup that was restored into @dir: those settings are as in the primary's files. The backup
 * may be old or a delayed standby's, and Barman and pgBackRest switch the archive off for test restores.
 */
int carried_take_from_primary(struct work *w, const char *dir);
