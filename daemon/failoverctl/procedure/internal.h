/* Where the record of a procedure is kept. daemon/api/procedures/ has the members' side. */
#pragma once

#include "daemon/failoverctl/procedure/procedure.h"

enum saving {
        SAVING_DONE,
        SAVING_AGAIN, /* somebody else was faster, or nobody answers: look again */
        SAVING_REFUSED, /* it has been said why */
};

struct keeper {
        /* Sets @r->record if this command has an unfinished one, or if there is a newer revision of it. */
        void (*refresh)(struct run *r);
        /* Whether a new run would disturb something. If so, @ret says what. */
        bool (*finds_conflict)(struct run *r, char ret[static PROBLEM_TEXT_SIZE]);
        enum saving (*save)(struct run *r);
        void (*leave)(struct run *r);
};

extern const struct keeper keeper_in_store, keeper_in_file, keeper_in_own_file;

/* run.c */

enum { STEP_KEY_SIZE = 2 * NAME_SIZE }; /* NAME or NAME/NODE, in the record */

/* Points @r to the status that was fetched last. */
void run_take_status(struct run *r);
/* Takes @record, which may be NULL. */
void run_adopt(struct run *r, json_t *record);
/* Whether another process carries the procedure out. */
bool run_is_follower(const struct run *r);

/* work.c */

/* Prints what the agent here has said since the last call; only counts it, unless @show. */
void work_hear_agent(struct run *r, bool show);
