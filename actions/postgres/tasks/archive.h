/* WAL of a former primary that the archive lacks. */
#pragma once

#include "actions/agent/agent.h"
#include "actions/postgres/tasks/round.h"

struct archive {
        struct process
                *keeper; /* takes WAL away from the server, which has to be a standby for that */
        struct process *worker; /* hands it over */
        struct instant begun; /* the worker */
        bool is_kept; /* nothing of that kind is left there */
        bool lacks_room; /* or cannot be kept for another reason */
        struct instant keep_at; /* not before */
        unsigned n_looks; /* at this server */
        struct instant again; /* nothing is handed over before */
        unsigned n_failed; /* in a row */
        char warning[TEXT_SIZE]; /* what an operator should know of it, or empty */
};

/* Whether a primary gets rid of its WAL. */
extern const struct question archive_late;
/* Goes on with it, if there is anything to do. */
void archive_look(struct agent *a);
/* The server is gone, a new one, or becomes the primary: what it has there is its own business. */
void archive_let_go(struct agent *a);
