/* Logging in to the members' databases as they will do it when one of them becomes the primary. */
#pragma once

#include "actions/postgres/jobs/jobs.h"

/* @runs_here: so this member has a server, too. */
void preflight_members(struct work *w, bool runs_here);
