/* Who gets into the server, and what for. */
#pragma once

#include "actions/agent/agent.h"
#include "actions/postgres/tasks/round.h"

struct access {
        /* members, rights or the database for our sessions may be others than they should */
        bool is_wanted;
        char error[TEXT_SIZE]; /* of the last time */
};

/* Brings it up to date if that is wanted and the server runs. */
extern const struct task_kind access_task;
/* Whether replication_user may do what it has to, and where. */
extern const struct question access_rights;
/* Why the server refuses our sessions, also while others go on that were there before; or empty. */
const char *access_trouble(const struct agent *a);
