/* A clone from the administrator's backups, by clone_command. */
#pragma once

#include "actions/postgres/jobs/base/work-parts.h"
#include "actions/postgres/jobs/base/work-source.h"

/*
 * Restores a backup of @source's database into @p->made, if there is a command and it is worth a try. Returns whether
 * it has; otherwise nothing is left there, and the journal says why.
 */
bool backup_restore(struct work *w, const struct source *source, const struct place *p,
                    const struct parts *parts);
