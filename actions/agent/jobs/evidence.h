/* What only this server had is kept in the state directory, for people, before it is thrown away. */
#pragma once

#include "actions/agent/work.h"

/* in it, a file or a directory for each time; the names sort by age */
#define EVIDENCE_DIR "evidence"

/* Removes all but the newest three. */
void evidence_forget_old(const struct work *w);

/* The same for another such directory, @name in the state directory. */
void evidence_keep_newest(const struct work *w, const char *name, int n_kept);
