/*
 * The transactions that this server has committed and its primary never got, told before a rewind or a copy destroys
 * them. Each loss is told once, and nothing that goes wrong here fails a job. work_look() comes first.
 */
#pragma once

#include "actions/postgres/jobs/base/work-source.h"

/* Of a server that is stopped. */
void lost_tell(struct work *w, const struct source *s);

/* The same, unless the primary does not know all their tables: then nothing is told yet, and this returns false. */
bool lost_tell_if_named(struct work *w, const struct source *s);
