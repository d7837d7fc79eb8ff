/* The names of proofs, whom they apply to, and their texts. */
#include "election/base/status/proofs.h"

#include <string.h>

#include "election/base/words.h"

const char *const proof_kind_names[PROOF_KINDS] = {
        "commit", "settings", "credentials", "replay", "promotion", "standbys", "receiver",
};

const char *const proof_state_names[PROOF_STATES] = {
        "none", "pending", "passed", "failed", "denied", "unproved", "delayed",
};

const char *const commit_wait_names[COMMIT_WAITS] = {
        "nothing", "standby", "disk", "lock", "unknown",
};

bool proof_applies(enum proof_kind kind, bool is_master)
{
        bool is_for_master = kind == PROOF_COMMIT || kind == PROOF_STANDBYS;

        return kind == PROOF_SETTINGS || is_for_master == is_master;
}

void proof_set_text(struct proof *p, const char *text)
{
        words_print(p->text, sizeof(p->text), "%.*s", (int)strcspn(text, "\n"), text);
}
