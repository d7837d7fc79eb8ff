/*
 * The agent keeps one connection for its periodic jobs, and lends it to one child at a time. It
 * replaces that connection now and then, which also tests whether the server accepts new clients.
 */
#pragma once

#include "actions/agent/work.h"

#define LENDING_EXCUSE "it is too busy for new clients, but open sessions still commit"

struct lending {
        const void *borrower; /* or NULL */
        struct instant renewed; /* the last new login; INSTANT_NEVER: one is due now */
        struct instant shut_since; /* the server accepts no new client; or INSTANT_NEVER */
        uint64_t lsn; /* of the primary, at the last look; or 0 */
        struct instant excused_until;
        char warning[TEXT_SIZE];
};

/*
 * For a job that has been due since @due. Returns false if it should wait for its turn. Otherwise
 * @ret is the connection, or is untouched, and the job logs in by itself.
 */
bool lending_begin(struct agent *a, const void *borrower, struct instant due, struct loan *ret);
/* The job is over. Unless it has succeeded, the connection is closed. */
void lending_end(struct agent *a, const void *borrower, bool ok);

/* Whether the caller must replace the connection now. */
bool lending_renews(struct agent *a, usec_t interval_on_primary);
/* Takes whether the server refuses all new clients, and returns whether that fails a health check. */
bool lending_judge(struct agent *a, bool is_shut);
/*
 * Takes, at each look, the position and whether logins fail as they do under overload. Returns whether
 * that is excused, because the server is a primary that writes: its load would follow a failover.
 */
bool lending_excuses(struct agent *a, bool is_overloaded, uint64_t lsn);
