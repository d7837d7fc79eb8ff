/* What a fast shutdown still waits for. */
#pragma once

#include "actions/agent/agent.h"

struct shutdown {
        struct instant begun; /* the close that this is about */
        struct instant archiver_alone_since; /* only the archiver has been left; or INSTANT_NEVER */
        bool has_sent_away; /* clients that may write and did not go */
};

bool shutdown_is_rest_needless(struct agent *a);
