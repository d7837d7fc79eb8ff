/* Keeping others from starting a writable server. */
#pragma once

#include "actions/agent/agent.h"

struct guard {
        struct process *worker; /* waits until the file can stand, and writes it */
        bool waits_for_removal; /* that worker: by a promotion */
        bool is_leaving; /* the agent exits when that worker ends or is cancelled */
        struct process *notes; /* writes what belongs to it, and nobody waits for */
        struct instant again; /* not before */
};

/* Puts the guard of a running primary in its place if it is missing. */
void guard_look(struct agent *a);
/* The server is about to remove the file, in a promotion: it comes back as soon as that has happened. */
void guard_begin(struct agent *a);
/* Whether it stands, or could not be written, which has been said then. */
bool guard_is_settled(struct agent *a);
/*
 * Ends the agent, with a file in the place of the link that stands beside a primary: agents of earlier
 * versions, one of which may be next, can write over that only.
 */
void guard_leave(struct agent *a);
/* The server is gone. */
void guard_end(struct agent *a);
