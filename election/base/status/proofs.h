/*
 * What an agent has lately shown about its database by trying it. Proofs are for operators and
 * their monitoring, and rank standbys that have the same data. They never start or prevent a
 * failover.
 */
#pragma once

#include <stdbool.h>

#include "election/base/time.h"

enum { PROOF_TEXT_SIZE = 160 }; /* a format: members reject a longer text */

/* Members send the numbers of these three enums to each other, so they are a format. */
enum proof_kind {
        PROOF_COMMIT, /* a commit on the master completes */
        PROOF_SETTINGS, /* the server would start with its files as they are now */
        PROOF_CREDENTIALS, /* a standby can log in to the master, to replicate and to be rebuilt */
        PROOF_REPLAY, /* a standby applies what it receives */
        PROOF_PROMOTION, /* a standby has what a promotion needs */
        PROOF_STANDBYS, /* the master can log in to its standbys, as it must after a switchover */
        PROOF_RECEIVER, /* a standby hears from the master, even if that is idle */
        PROOF_KINDS,
};

enum proof_state {
        PROOF_NOT_OFFERED, /* by this agent */
        PROOF_PENDING,
        PROOF_PASSED,
        PROOF_FAILED,
        PROOF_DENIED, /* the database does not let the agent run the probe */
        PROOF_UNPROVED, /* the probe is left out on purpose */
        PROOF_DELAYED, /* of PROOF_REPLAY: it works, but is far behind */
        PROOF_STATES,
};

/* What commits wait for. */
enum commit_wait {
        COMMIT_WAIT_NONE,
        COMMIT_WAIT_STANDBY,
        COMMIT_WAIT_DISK,
        COMMIT_WAIT_LOCK,
        COMMIT_WAIT_UNKNOWN,
        COMMIT_WAITS,
};

struct proof {
        enum proof_state state;
        enum commit_wait wait; /* of a failed PROOF_COMMIT */
        usec_t age; /* of the result, or of the wait for one, when its carrier was made */
        usec_t ttl; /* at this age it counts as missing */
        char text[PROOF_TEXT_SIZE];
        bool is_server_full; /* it has failed because a server had no free connection */
        bool is_unanswered; /* or because none answered; only the agent knows that */
};

/* Whether a node in that role has to give the proof, if its agent offers it. */
bool proof_applies(enum proof_kind kind, bool is_master);

/* Takes the first line of @text. One that is too long ends with a whole word and "...". */
void proof_set_text(struct proof *p, const char *text);

/* The names in the agent protocol and in the status. */
extern const char *const proof_kind_names[PROOF_KINDS];
extern const char *const proof_state_names[PROOF_STATES];
extern const char *const commit_wait_names[COMMIT_WAITS];
