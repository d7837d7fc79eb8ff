/*
 * The account of transactions that only this server has. A job makes it, one transaction after the other: the list stays
 * in the state directory, and the sum goes to failoverd as the message `lost`.
 */
#pragma once

#include <jansson.h>
#include <stdio.h>

#include "actions/agent/work.h"

struct loss {
        struct work *work;
        char path[PATH_SIZE * 2]; /* of the list */
        FILE *list; /* NULL if it cannot be written; the sum is told all the same */
        json_t *pending; /* rows by table, of the transaction that is being added */
        json_t *tables; /* the same of all */
        uint64_t n_transactions;
        uint64_t first, last; /* commits, in microseconds since 1970 */

        /* Set by the job, or NULL. */
        const char *evidence; /* the path of what is kept of the database's log */
        const char *read_with; /* a command that shows it */
        const char *incomplete; /* why there may be more */
};

/* @name tells one loss from another, so that none is told twice when a rejoin is tried again. */
bool loss_is_told(const struct work *w, const char *name);
void loss_init(struct loss *l, struct work *w, const char *name);
void loss_done(struct loss *l);

/* What a transaction has changed comes first, then its commit or rollback. */
void loss_add_rows(struct loss *l, const char *table, uint64_t n);
void loss_commit(struct loss *l, const char *id, uint64_t wall);
void loss_roll_back(struct loss *l);

/* Keeps the list and tells the sum. Whoever wants the rows waits until loss_done(). */
void loss_tell(struct loss *l);
/* A comparison has found nothing missing. That is told only of a former master's data; see mastership.h. */
void loss_tell_none(struct work *w);

/* At the agent's start: the last sum may not have reached the history before the machine went down. */
void loss_tell_again(struct agent *a);
