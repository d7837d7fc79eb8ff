/*
 * What a new master knows about the change that it has made: what set it off, and whether it can
 * have lost commits. It goes into the history. It is for people; nothing is decided by it.
 */
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "election/base/names.h"
#include "election/base/time.h"

enum { ACCOUNT_DETAIL_SIZE = 160 }; /* a format: members reject a longer text */

/* Why a master stopped serving. The names are stored, and members send the numbers: both are a format. */
enum failover_trigger {
        TRIGGER_UNKNOWN,
        TRIGGER_SWITCHOVER, /* these three are an operator's commands */
        TRIGGER_FAILOVER,
        TRIGGER_RESTART,
        TRIGGER_DRAIN,
        TRIGGER_MAINTENANCE,
        TRIGGER_STOP, /* of failoverd, or of its machine */
        TRIGGER_UPGRADE,
        TRIGGER_FAILBACK,
        TRIGGER_ADDRESS,
        TRIGGER_HEALTH,
        TRIGGER_DATABASE,
        TRIGGER_OUTSIDE_RESTART, /* of the database, by itself or by somebody else */
        TRIGGER_LEASE, /* the master could not renew it */
        TRIGGER_SILENCE, /* its lease has expired, and it has not said why */
        TRIGGER_STEP, /* one of a role change has failed */
        TRIGGER_PLANNED_WORK, /* on the database behind an address for readers */
        TRIGGERS,
};

struct failover_departure {
        enum failover_trigger trigger;
        bool crashed; /* its database is known to have; a stop or a restart by hand is no crash */
        char detail[ACCOUNT_DETAIL_SIZE]; /* may be empty */
};

/* Why it is certain that a change has lost no acknowledged commit. The names are a format. */
enum failover_certainty {
        CERTAINTY_NONE, /* only a comparison with the old master's data can tell */
        CERTAINTY_NO_COMMITS, /* there is no database of ours that takes writes */
        CERTAINTY_SAME_NODE,
        CERTAINTY_HANDOVER, /* the old master has stopped, and we have its log to the end */
        CERTAINTY_SYNC, /* by the record of synchronous replication */
        CERTAINTIES,
};

struct failover_account {
        char from[NAME_SIZE]; /* who held the lease before; empty if there is no account */
        uint64_t from_epoch; /* of that lease; it is not stored, and 0 if the lease has stayed */
        struct failover_departure departure;
        enum failover_certainty certainty;
        char doubt
                [ACCOUNT_DETAIL_SIZE]; /* the setting or event that has taken the certainty away; or empty */
        /* The best bound on a loss: what is missing of the old master's last known position, */
        uint64_t behind;
        bool counts_transactions; /* otherwise bytes */
        usec_t unseen; /* and for how long it can have committed after that; 0: not known */
        bool has_emptied; /* unlogged tables */
        bool has_stranded; /* logical slots: they have stayed behind, or their copies were not ready */
};

const char *failover_trigger_name(enum failover_trigger t);
const char *failover_certainty_name(enum failover_certainty c);
