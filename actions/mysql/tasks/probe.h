/* Whether the master commits: a small write each second, on a connection of its own. */
#pragma once

#include "actions/agent/agent.h"
#include "actions/mysql/base/session.h"

struct probe {
        struct session *session;
        unsigned statement; /* that is under way */
        struct instant begun; /* the last write */
        struct instant
                excused; /* the master was last known to commit, or to wait for a good reason */
        uint64_t lsn; /* how far it was then */
        struct instant advanced; /* a client last committed */
        char error[TEXT_SIZE]; /* why the last write has failed */
        bool has_committed; /* since probe_prove() last looked */
        unsigned refusal; /* of the last write, even for a good reason; or 0 */
        char refusal_text[TEXT_SIZE];
};

int probe_init(struct agent *a);
void probe_done(struct agent *a);

/* Begins the next write if it is time. */
void probe_tend(struct agent *a);

/* Closes its connection, and forgets what was found. */
void probe_forget(struct agent *a);

/* Gives PROOF_COMMIT. Call it after each look at the server, before probe_has_failed(). */
void probe_prove(struct agent *a);

/*
 * Behind each look at the server: whether neither our write nor that of any client has been
 * committed for disk_timeout; and then why.
 */
bool probe_has_failed(struct agent *a, char ret_why[static TEXT_SIZE]);
