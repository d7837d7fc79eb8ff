/* Jobs on a configuration outside of the data directory, which no copy of that brings. */
#pragma once

#include "actions/postgres/jobs/jobs.h"

/* The SQL that makes the function for it on the primary, one statement after the other; NULL at the end. */
extern const char *const work_outside_sql[];

struct outside {
        bool is_outside; /* the primary's is */
        bool is_wanted; /* this node is to take it over */
};

/*
 * Finds out what is to be done; @fresh: what is here is only that of a new, empty database. Fails the job if
 * the configuration is needed and cannot be brought, and says how it comes.
 */
int work_outside_look(struct work *w, bool fresh, struct outside *ret);

/* Writes the primary's files, if @o wants them; what they replace is kept as ….old. */
int work_outside_bring(struct work *w, const struct outside *o);

/* Lets the members connect by the pg_hba.conf outside of the data directory. */
int work_outside_admit(struct work *w, const struct outside *o);
