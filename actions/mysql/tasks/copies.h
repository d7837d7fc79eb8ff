/* Copies of this server for other members. Their requests stand in a table; one is served at a time. */
#pragma once

#include "actions/agent/agent.h"

/* Begins the next one, if this is the primary and somebody has asked. */
void copies_tend(struct agent *a);

/* Ends the one under way: the server is about to be closed, or gone. */
void copies_stop(struct agent *a);
