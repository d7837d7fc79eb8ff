/*
 * Before a switchover, while clients are still served, the target replays its backlog: it cannot become
 * writable before that. There is no time limit as long as it gains on the master.
 */
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "actions/agent/work.h"

/* In bytes or transactions. */
struct backlog {
        uint64_t unreceived, unapplied; /* of what the master had at the mark */
        uint64_t whole; /* that is not applied, of all that the master has now */
        bool is_held; /* replay is stopped until the promotion, so waiting is pointless */
        const char *obstacle; /* what holds it up, if that is known; or NULL */
};

struct catch_up {
        const char *target;
        const char *unit; /* in the plural; NULL: bytes */
        /* how much longer than usual it may show no progress, because it has one long statement to repeat */
        usec_t grace;
        bool is_hurried; /* clients may be waiting, so there is only one round */
        void *userdata;
        /* These return 0, or fail the job. */
        int (*mark)(struct work *w, void *userdata); /* notes what the master has now */
        int (*measure)(struct work *w, void *userdata, struct backlog *ret);
};

/*
 * Returns 0 once the target is close; @ret_took says how long that has taken. If it does not get closer, the job fails
 * with -ECANCELED and an error that calls the switchover off.
 */
int catch_up_await(struct work *w, const struct catch_up *how, usec_t *ret_took);
