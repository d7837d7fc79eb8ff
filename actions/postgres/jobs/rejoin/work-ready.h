/* What a copy of the primary needs, looked at before anything is closed or written. */
#pragma once

#include "actions/postgres/jobs/base/work-parts.h"
#include "actions/postgres/jobs/base/work-source.h"
#include "actions/postgres/jobs/config/work-outside.h"

/*
 * Fails the job with what is missing, and what helps. On success @ret_source is open. @tell: the operator
 * hears what was found.
 */
int work_ready_to_clone(struct work *w, bool tell, struct source *ret_source,
                        struct outside *ret_outside, struct parts *ret_parts);
