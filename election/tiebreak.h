/*
 * The tiebreaker of two voters: one record in a store outside of the cluster, changed by
 * compare-and-swap. Its owner decides without the other voter. See docs/leases.md.
 */
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "election/base/names.h"
#include "election/base/time.h"

enum { TIEBREAK_TEXT_SIZE = 192 };

enum tiebreak_state {
        TIEBREAK_UNKNOWN, /* there is no record to rely on */
        TIEBREAK_FREE, /* both voters have every committed entry */
        TIEBREAK_CLAIMED, /* the same, but the owner is waiting to take it */
        TIEBREAK_TAKEN, /* the owner may have committed entries that the other voter lacks */
        TIEBREAK_STATES,
};

struct tiebreak_record {
        enum tiebreak_state state;
        node_id owner;
        unsigned signers; /* bit by id: who has shown that it uses this very record */
        uint64_t index; /* a committed entry that both voters have, */
        uint64_t term; /* and its term */
        uint64_t version; /* rises with each write */
        uint64_t writer; /* the incarnation of a process, so that no value is written twice */
};

/* The value of a key. */
struct tiebreak_value {
        bool exists;
        char text[TIEBREAK_TEXT_SIZE];
};

/* A linearizable read, or a compare-and-swap. */
struct tiebreak_request {
        uint64_t pair; /* names the key; it differs for any other two data directories */
        struct tiebreak_value expected;
        struct tiebreak_value next; /* if it does not exist, the key is only read */
        usec_t limit; /* give up after this */
        bool is_urgent; /* the next request may be due at any moment */
};

enum tiebreak_outcome {
        TIEBREAK_FAILED, /* a write may have been applied, or may still be */
        TIEBREAK_READ, /* nothing was written */
        TIEBREAK_WRITTEN,
};

struct tiebreak_answer {
        enum tiebreak_outcome outcome;
        struct tiebreak_value found; /* TIEBREAK_READ */
        bool refuses_writes; /* for monitoring only */
};

const char *tiebreak_state_name(enum tiebreak_state state);

struct tiebreak_value tiebreak_record_print(const struct tiebreak_record *r);
/* All is zero, and so TIEBREAK_UNKNOWN, unless tiebreak_record_print() has written @v. */
struct tiebreak_record tiebreak_record_parse(const struct tiebreak_value *v);
bool tiebreak_value_equal(const struct tiebreak_value *a, const struct tiebreak_value *b);
