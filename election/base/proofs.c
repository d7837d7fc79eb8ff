/* The names of proofs and their results. */
#include "election/base/proofs.h"

const char *const proof_kind_names[PROOF_KINDS] = {
        "commit", "settings", "credentials", "replay", "promotion",
};

const char *const proof_state_names[PROOF_STATES] = {
        "none", "pending", "passed", "failed", "denied", "unproved",
};

const char *const commit_wait_names[COMMIT_WAITS] = {
        "nothing", "standby", "disk", "lock", "unknown",
};
