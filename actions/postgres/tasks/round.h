/* Questions that have time. */
#pragma once

#include "actions/agent/agent.h"
#include "actions/postgres/session.h"
#include "election/base/buffer.h"

struct question {
        const char *before;
        void (*put)(struct buffer *b,
                    const struct settings *s); /* what stands behind that, or NULL */
        const char *after; /* and behind that, or NULL */
        const char *trouble; /* how a failure is told */
        bool is_for_standby; /* only */
        void (*take)(struct agent *a, const PGresult *result); /* NULL: the question does it all */
};

struct round {
        struct instant again; /* not begun before */
        bool is_due; /* as soon as there is a connection for it */
        unsigned next; /* question; or the one under way */
};

/* Begins a round if it is time, and there is nothing else to do. */
void round_keep(struct agent *a);
/* The background connection is there. */
void round_ready(struct agent *a);
/* The server is gone or a new one. */
void round_forget(struct agent *a);
