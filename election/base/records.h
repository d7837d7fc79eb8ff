/* What the services and their store both know: the record of a lease, and where our keys are. */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "election/base/names.h"
#include "election/base/time.h"

enum {
        /*
         * Bytes of the position that a renewal carries. An LSN has 24. A set of GTIDs needs as many for each server
         * that has ever been master and each gap: nine members, each replaced by another machine three times, are
         * 36 servers, and there is room for 42.
         */
        STORE_POSITION_MAX = 1024,
        /* Of them, that members of all versions read: a longer one is no command to some, and replicas would differ. */
        STORE_POSITION_COMMON_MAX = 128,
};

/* The directory of our own records; ordinary writes below it are refused. */
#define STORE_SYSTEM_DIRECTORY "/_failoverd"

struct store_renewal {
        char service[NAME_SIZE];
        uint64_t epoch;
        uint64_t sequence; /* of the holder's stamp, see rule L2 */
        uint8_t position[STORE_POSITION_MAX]; /* opaque: how far the master's data are */
        size_t n_position; /* 0: unknown, the position known before is kept */
        usec_t ttl; /* rule L14: the lease's new TTL, or 0; only the log carries it */
        uint64_t ttl_after; /* which counts only while this is the lease's last renewal */
};

enum store_lease_state {
        STORE_LEASE_FREE,
        STORE_LEASE_HELD,
        STORE_LEASE_CLOSING,
};

/*
 * A mastership. Free ones keep what their last holder left. @epoch, @renewed and @freed are the same
 * on all members and never go back; the built-in store uses indexes of its log.
 */
struct store_lease {
        char service[NAME_SIZE];
        enum store_lease_state state;
        node_id holder; /* also of a free one: who held it last */
        uint64_t incarnation; /* of the holder's process */
        uint64_t epoch; /* grows with each grant; 0: never granted */
        uint64_t renewed; /* grows with each accepted grant or renewal */
        usec_t ttl;
        node_id reserved_for; /* free, and released in favour of this node */
        uint64_t freed; /* grows each time it is freed; 0 while it is held */
        bool expired; /* it was freed by expiry, not by its holder */
        uint8_t position[STORE_POSITION_MAX];
        size_t n_position;
        struct instant noted; /* this member received the last renewal; or `freed` when free */
};
