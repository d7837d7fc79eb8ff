/* Whether the programs of the server were replaced while it runs. */
#pragma once

#include <stdbool.h>

#include "election/base/time.h"

struct agent;

struct upgrade {
        bool is_due; /* a restart, to run the new ones */
        struct instant again; /* not tried before; NEVER: nothing was seen */
        struct process *trial;
};

/* Looks at the program that the server runs. */
void upgrade_look(struct agent *a);
/* The server is gone. */
void upgrade_forget(struct agent *a);
