/* Each step in one row, for the engine, the executor and the agents. */
#include "election/base/steps.h"

#include <string.h>

/* clang-format off */
const struct step_spec step_specs[FAILOVER_STEPS] = {
        [FAILOVER_STEP_NONE]           = { .name = "none" },
        [FAILOVER_STEP_PROMOTE]        = { "promote",        .runner = RUN_BY_AGENT, .needs_hold = true, .may_write = true, .starts_server = true },
        [FAILOVER_STEP_DEMOTE]         = { "demote",         .runner = RUN_BY_AGENT, .ends_service = true },
        [FAILOVER_STEP_RESTART]        = { "restart",        .runner = RUN_BY_AGENT, .needs_hold = true, .may_write = true, .starts_server = true },
        [FAILOVER_STEP_START]          = { "start",          .runner = RUN_BY_AGENT, .starts_server = true },
        [FAILOVER_STEP_FREEZE]         = { "freeze",         .runner = RUN_BY_AGENT },
        [FAILOVER_STEP_REJOIN]         = { "rejoin",         .runner = RUN_BY_AGENT, .needs_primary = true, .starts_server = true },
        [FAILOVER_STEP_CLONE]          = { "clone",          .runner = RUN_BY_AGENT, .needs_primary = true },
        [FAILOVER_STEP_BOOTSTRAP]      = { "bootstrap",      .runner = RUN_BY_AGENT },
        [FAILOVER_STEP_CHECKPOINT]     = { "checkpoint",     .runner = RUN_BY_AGENT },
        [FAILOVER_STEP_POSITION]       = { "position",       .runner = RUN_BY_AGENT, .ends_service = true },
        [FAILOVER_STEP_LEAD]           = { "lead",           .runner = RUN_BY_AGENT, .needs_hold = true, .starts_server = true },
        [FAILOVER_STEP_ADDRESS_ADD]    = { "address_add",    .runner = RUN_BY_ADDRESSES, .needs_hold = true },
        [FAILOVER_STEP_ADDRESS_REMOVE] = { "address_remove", .runner = RUN_BY_ADDRESSES, .ends_service = true },
        [FAILOVER_STEP_BEFORE_PROMOTE] = { "before_promote", .runner = RUN_BY_HOOKS, .needs_hold = true },
        [FAILOVER_STEP_AFTER_PROMOTE]  = { "after_promote",  .runner = RUN_BY_HOOKS, .needs_hold = true },
        [FAILOVER_STEP_BEFORE_DEMOTE]  = { "before_demote",  .runner = RUN_BY_HOOKS, .needs_hold = true },
        [FAILOVER_STEP_BEFORE_RESTART] = { "before_restart", .runner = RUN_BY_HOOKS, .needs_hold = true },
        [FAILOVER_STEP_AFTER_DEMOTE]   = { "after_demote",   .runner = RUN_BY_HOOKS, .needs_hold = true },
        [FAILOVER_STEP_POWER_OFF]      = { "power_off",      .runner = RUN_BY_FENCE, .needs_hold = true },
        [FAILOVER_STEP_UPGRADE]        = { "upgrade",        .runner = RUN_BY_AGENT },
        [FAILOVER_STEP_SEND_TAIL]      = { "send_tail",      .runner = RUN_BY_AGENT },
        [FAILOVER_STEP_FETCH_TAIL]     = { "fetch_tail",     .runner = RUN_BY_AGENT, .needs_primary = true },
        [FAILOVER_STEP_FOLLOW]         = { "follow",         .runner = RUN_BY_AGENT, .needs_primary = true, .is_protocol_only = true },
        [FAILOVER_STEP_UNFREEZE]       = { "unfreeze",       .runner = RUN_BY_AGENT, .is_protocol_only = true },
        [FAILOVER_STEP_SLOTS]          = { "slots",          .runner = RUN_BY_AGENT, .is_protocol_only = true },
};
/* clang-format on */

const char *failover_step_name(enum failover_step s)
{
        return s < FAILOVER_STEPS ? step_specs[s].name : "unknown";
}

enum failover_step failover_step_by_name(const char *name)
{
        for (enum failover_step s = FAILOVER_STEP_NONE; name && s < FAILOVER_STEPS; s++)
                if (strcmp(step_specs[s].name, name) == 0)
                        return s;
        return FAILOVER_STEP_NONE;
}
