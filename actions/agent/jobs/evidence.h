/* Transactions that only this server had are saved in the state directory before a rejoin discards them. */
#pragma once

#include "actions/agent/work.h"

/* has one file or directory for each loss; the names sort by age */
#define EVIDENCE_DIR "evidence"

/* Removes all but the newest three. */
void evidence_forget_old(const struct work *w);

/* The same for another such directory, @name in the state directory. */
void evidence_keep_newest(const struct work *w, const char *name, int n_kept);
