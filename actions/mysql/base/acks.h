/*
 * Whether the semi-synchronous standbys are known to acknowledge. Only a logged commit asks them
 * to, and the agent makes none. So a client's acknowledged commit counts for as long as the same
 * replication connections live and semi-synchronous replication stays on. Pure.
 */
#pragma once

#include <stdbool.h>
#include <stdint.h>

struct acks_sample {
        /* Identifies the replication connections. 0: there are none, or commits do not wait. */
        uint64_t links;
        uint64_t n_acknowledged; /* commits; can start again from zero */
};

struct acks {
        struct acks_sample last;
        bool is_proved;
};

/* @a starts zeroed. */
void acks_note(struct acks *a, const struct acks_sample *sample);
