/* Logging in to the members' databases as they will do it when one of them becomes the master. */
#pragma once

#include "actions/mysql/base/dialect.h"

/* @d: what the program here is. @runs_here: so this member has a server, too. */
void preflight_members(struct work *w, const struct dialect *d, bool runs_here);
