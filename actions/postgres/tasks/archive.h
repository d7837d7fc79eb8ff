/* WAL of a former primary that the archive lacks. */
#pragma once

#include "actions/agent/agent.h"
#include "actions/postgres/tasks/round.h"

struct archive {
        bool is_kept; /* nothing of that kind is left there */
        bool lacks_room; /* or cannot be kept for another reason */
        unsigned n_looks; /* at this server */
        unsigned n_failed; /* in a row */
        struct instant retry_at; /* of a command that has failed */
        bool only_looks; /* the job, because it began before that */
        char warning[TEXT_SIZE]; /* what an operator should know of it, or empty */
};

/* Whether a primary gets rid of its WAL. */
extern const struct question archive_late;
/* Takes that WAL away from a standby. Reset it when the server becomes the primary. */
extern const struct task_kind archive_keep_task;
/* Hands it over to the archive. */
extern const struct task_kind archive_task;
