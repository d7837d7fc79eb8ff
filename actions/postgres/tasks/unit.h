/* Debian's service for this database. */
#pragma once

#include "actions/agent/agent.h"

struct unit {
        char name[NAME_SIZE]; /* VERSION-NAME, or empty */
};

extern const struct task_kind unit_task; /* finds the name */

/* The server was found, or is gone. */
void unit_look(struct agent *a);
/* Nobody is here to restart it. */
void unit_leave(struct agent *a);
