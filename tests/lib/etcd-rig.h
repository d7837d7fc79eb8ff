/* The bench of node-rig.h with an etcd, disks for the files of local state, and databases that obey their orders. */
#pragma once

#include "tests/lib/node-rig.h"

enum { ETCD_BENCH_KEYS_MAX = 1024, ETCD_BENCH_BYTES_MAX = 1024 * 1024 };

enum etcd_bench_link {
        ETCD_BENCH_WORKS,
        ETCD_BENCH_DOWN, /* each transaction fails at once */
        ETCD_BENCH_HANGS, /* the transaction waits until the link changes */
};

/* A copy of this is a backup. */
struct etcd_bench_keys {
        struct etcd_pair list[ETCD_BENCH_KEYS_MAX]; /* sorted */
        size_t n;
        uint64_t revision;
};

struct etcd_bench_member {
        enum etcd_bench_link link;
        bool is_connected;
        bool local_state_hangs;
        char memo[BENCH_TEXT_SIZE];
};

struct etcd_bench {
        struct bench b;
        struct etcd_bench_member members[BENCH_NODES_MAX + 1]; /* by id */
        struct etcd_bench_keys keys;
        uint8_t bytes[ETCD_BENCH_BYTES_MAX]; /* all values that were ever written */
        size_t n_bytes;
};

/* For cmocka. The test itself calls etcd_bench_start(), or bench_start() to begin with Raft. */
int etcd_bench_setup(void **state);
int etcd_bench_teardown(void **state);

/* All @n_nodes are candidates, and node 1 is master. They have databases unless @mode is SYNC_ASYNC. */
void etcd_bench_start(struct etcd_bench *e, unsigned n_nodes, enum sync_mode mode);
/* A new process that uses etcd. It finds the local state and the holds of the one before. */
void etcd_bench_restart(struct etcd_bench *e, node_id node);
/* Like bench_wait(), which would leave etcd's transactions and the files of local state waiting. */
void etcd_bench_wait(struct etcd_bench *e, usec_t length);
/* Takes all links to etcd down, and waits until the members have noticed. */
void etcd_bench_fail(struct etcd_bench *e);
