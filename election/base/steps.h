/*
 * The steps that can be done to a service. The engine orders them, and the executor or the agent of
 * the database does them; see docs/design/agent-protocol.md. They travel by name.
 */
#pragma once

#include <stdbool.h>

#include "election/base/time.h"

/* The time for a step whose agent ends it when it stops advancing. The protocol has no "for ever". */
#define STEP_UNLIMITED (USEC_PER_SEC * 3600 * 24 * 365)

enum failover_step {
        FAILOVER_STEP_NONE,
        FAILOVER_STEP_PROMOTE,
        FAILOVER_STEP_DEMOTE, /* detail: FAILOVER_MODE_… */
        FAILOVER_STEP_RESTART, /* the crashed or closed primary in place, under the lease */
        FAILOVER_STEP_START, /* as a standby, whatever it was */
        FAILOVER_STEP_FREEZE, /* stop receiving, report the final position */
        FAILOVER_STEP_REJOIN, /* become a healthy standby of @peer by what it takes */
        FAILOVER_STEP_CLONE, /* from nothing, a copy of @peer */
        FAILOVER_STEP_BOOTSTRAP, /* detail: FAILOVER_BOOTSTRAP_… */
        FAILOVER_STEP_CHECKPOINT,
        FAILOVER_STEP_POSITION, /* report the position now */
        FAILOVER_STEP_LEAD, /* in a standby cluster, instead of a promotion: follow the upstream */
        FAILOVER_STEP_ADDRESS_ADD,
        FAILOVER_STEP_ADDRESS_REMOVE,
        FAILOVER_STEP_BEFORE_PROMOTE, /* the operator's hooks: all of that point */
        FAILOVER_STEP_AFTER_PROMOTE,
        FAILOVER_STEP_BEFORE_DEMOTE,
        FAILOVER_STEP_BEFORE_RESTART,
        FAILOVER_STEP_AFTER_DEMOTE,
        FAILOVER_STEP_POWER_OFF, /* the machine of @peer, by its fence device */
        FAILOVER_STEP_UPGRADE, /* one phase of a major upgrade; see docs/design/upgrade.md */
        FAILOVER_STEP_SEND_TAIL, /* offer the end of the stopped master's log to its standbys */
        FAILOVER_STEP_FETCH_TAIL, /* get that from @peer */
        FAILOVER_STEP_FOLLOW,
        FAILOVER_STEP_UNFREEZE,
        FAILOVER_STEP_SLOTS,
        FAILOVER_STEPS,
};

static inline bool failover_step_is_hook(enum failover_step s)
{
        return s >= FAILOVER_STEP_BEFORE_PROMOTE && s <= FAILOVER_STEP_AFTER_DEMOTE;
}

static inline bool failover_step_is_tail(enum failover_step s)
{
        return s == FAILOVER_STEP_SEND_TAIL || s == FAILOVER_STEP_FETCH_TAIL;
}

enum step_runner {
        RUN_BY_AGENT,
        RUN_BY_ADDRESSES, /* this and the rest are parts of the executor */
        RUN_BY_HOOKS,
        RUN_BY_FENCE,
};

struct step_spec {
        const char *name;
        enum step_runner runner;
        bool needs_hold; /* it runs only under the lease */
        bool may_write; /* the database may accept writes from then on */
        bool ends_service; /* it also runs while the service is being released */
        bool needs_primary; /* its arguments must name one */
        bool starts_server;
        bool is_protocol_only; /* the engine never orders it, and has no metrics for it */
};

extern const struct step_spec step_specs[FAILOVER_STEPS];

const char *failover_step_name(enum failover_step s);
/* FAILOVER_STEP_NONE if @name is unknown or NULL. */
enum failover_step failover_step_by_name(const char *name);
