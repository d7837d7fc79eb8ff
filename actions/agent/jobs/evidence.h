/* Transactions that only this server had are saved in the state directory before a rejoin discards them. */
#pragma once

#include <stdio.h>

#include "actions/agent/work.h"

/* has one file or directory of the database's log for each loss; the names sort by age */
#define EVIDENCE_DIR "evidence"

/* Removes all but the newest evidence and lists, but nothing while any loss is not acknowledged. */
void evidence_forget_old(const struct work *w);

/* The list of the loss @name (see report/loss.h), without its suffix; NULL if it was not told. */
const char *evidence_find_loss(const struct work *w, const char *name);

/* Whether the loss @name needs no evidence_keep_rows(): it has succeeded, or keep_diverged is off. */
bool evidence_has_rows(const struct work *w, const char *name);

/* Returns 0, or fails the job. What it has written before a failure is kept as a part of the rows. */
typedef int evidence_writer(FILE *to, void *userdata);

/* Keeps the rows of a loss that was told, as SQL for "failoverctl lost --sql". Returns 0, or fails the job. */
int evidence_keep_rows(struct work *w, const char *name, evidence_writer *writer, void *userdata);

/* Adds what the operator can do to the job's error, which says why the rows are not kept. Fails the job. */
int evidence_refuse_repair(struct work *w);
