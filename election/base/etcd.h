/*
 * A transaction for an etcd, and its answer. The node's core asks, and the daemon or the simulator
 * answers. Keys are given without the cluster's prefix.
 */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum {
        ETCD_KEY_SIZE = 32,
        ETCD_OPERATIONS_MAX = 5, /* in one branch of a transaction */
};

/* No key has this revision, so a transaction that expects it takes its failure branch. */
#define ETCD_REVISION_IMPOSSIBLE ((uint64_t)INT64_MAX)

enum etcd_action {
        ETCD_GET,
        ETCD_PUT,
        ETCD_DELETE,
};

struct etcd_operation {
        enum etcd_action action;
        char key[ETCD_KEY_SIZE];
        char end[ETCD_KEY_SIZE]; /* the first key after the range; empty: only @key */
        const uint8_t *value;
        size_t n;
};

struct etcd_branch {
        struct etcd_operation list[ETCD_OPERATIONS_MAX];
        size_t n;
};

struct etcd_pair {
        char key[ETCD_KEY_SIZE];
        const uint8_t *value;
        size_t n;
        uint64_t revision; /* of its last change; 0: there is no such key */
        uint64_t version; /* how often it was written since it was created */
};

/*
 * It succeeds if the key in @expected has that revision and, unless that is 0, that value. Rule E2:
 * if the success branch is not empty, it may be sent only on the connection of the last answer.
 */
struct etcd_transaction {
        struct etcd_pair expected;
        struct etcd_branch success;
        struct etcd_branch failure;
};

enum etcd_outcome {
        ETCD_SUCCEEDED,
        ETCD_CONFLICT, /* the failure branch has run */
        ETCD_REFUSED, /* etcd works, but does not allow it: a right or space is missing */
        ETCD_UNANSWERED, /* it may take effect all the same */
};

struct etcd_answer {
        enum etcd_outcome outcome;
        bool has_reconnected; /* since the last answer that was no ETCD_UNANSWERED */
        uint64_t place; /* differs for another cluster of etcd, or another prefix; not 0 */
        uint64_t revision; /* of etcd, after the transaction */
        const struct etcd_pair *pairs; /* what was read, each range in the order of its keys */
        size_t n_pairs;
};
