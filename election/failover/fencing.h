/*
 * Fencing: a successor powers the old master off. The store has one record for each service, which
 * names the last node that may have served it. docs/design/fencing.md has the rules, F1 to F7.
 */
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "election/base/names.h"
#include "election/base/time.h"
#include "election/failover/sync.h"

enum fencing_when {
        FENCING_OFF,
        FENCING_UNVERIFIED, /* unless the old master has verified its release */
        FENCING_ALWAYS, /* unless it has handed over */
};

struct fencing_policy {
        enum fencing_when when;
        bool waits; /* if the device fails: try again, and do not promote */
        node_set devices; /* the members for which this node has a fence device */
        usec_t timeout; /* of the slowest one */
};

/* How a mastership has ended. The numbers are a format. */
enum fencing_end {
        FENCING_END_NONE, /* it may still serve */
        FENCING_END_RELEASED,
        FENCING_END_HANDED_OVER,
        FENCING_ENDS,
};

struct fencing_record {
        uint64_t version; /* of the key; 0: there is none */
        uint64_t epoch;
        node_id node;
        enum fencing_end end;
        /* A successor's announcement that it powers @node off. All 0 if there is none. */
        uint64_t successor_epoch;
        uint64_t turn; /* the version that made it; written as 0, which stands for "this one" */
        unsigned n_failures; /* of its earlier attempts */
};
