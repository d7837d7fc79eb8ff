/* Whether this node should have the address for the readers of a database service. */
#pragma once

#include "election/failover/failover.h"

enum { READERS_MARKS = 16 };

enum readers_fitness {
        READERS_UNFIT,
        READERS_FALLBACK, /* it is the master */
        READERS_PREFERRED, /* it is a standby within the limit */
};

/* Where the master was lately. All zero at first. */
struct readers {
        uint64_t epoch;
        struct {
                struct instant at;
                uint64_t lsn;
        } marks[READERS_MARKS]; /* the oldest first */
        unsigned n_marks;
        struct instant current_at; /* the database here has applied all that the master had then */
};

struct readers_question {
        const struct failover_config *config; /* of the database's service */
        const struct failover_view *view; /* likewise */
        uint64_t applied; /* the lsn up to which readers see the data here */
        usec_t max_lag;
};

/*
 * Whether the database of @self is known to hold data that the service never had. A finding of "verify" does not count,
 * because the master may be the one that is wrong.
 */
bool readers_would_be_misled(const struct failover_view *v, node_id self);

/* To be called for each new report. @ret_why is empty unless the node is unfit. */
enum readers_fitness readers_look(struct readers *r, const struct readers_question *q,
                                  char ret_why[static FAILOVER_REASON_SIZE]);
