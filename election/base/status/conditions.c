/* The names of conditions. */
#include "election/base/status/conditions.h"

#include <string.h>

const char *text_after(const char *text, const char *prefix)
{
        return text && strncmp(text, prefix, strlen(prefix)) == 0 ? text + strlen(prefix) : NULL;
}

const char *condition_name(enum condition condition)
{
        switch (condition) {
        case CONDITION_REJOINING:
                return "rejoining";
        case CONDITION_REJOIN_FAILS:
                return "rejoin_fails";
        case CONDITION_MAINTENANCE:
                return "maintenance";
        case CONDITION_PLEDGED:
                return "pledged";
        case CONDITION_AWAITED:
                return "awaited";
        case CONDITION_AHEAD:
                return "ahead";
        case CONDITION_BARRED:
                return "barred";
        case CONDITION_ADDRESS:
                return "address";
        case CONDITION_HOOK_FAILED:
                return "hook_failed";
        case CONDITION_CHECK_WARNS:
                return "check_warns";
        case CONDITION_RESTART:
                return "restart";
        case CONDITION_UPGRADE:
                return "upgrade";
        case CONDITION_SWITCHOVER:
                return "switchover";
        case CONDITION_HOOK_UNUSABLE:
                return "hook_unusable";
        case CONDITION_PROMOTION_WOULD_FAIL:
                return "promotion_would_fail";
        case CONDITION_NEVER_PROMOTED:
                return "never_promoted";
        case CONDITION_NEVER_SYNCHRONOUS:
                return "never_synchronous";
        case CONDITION_LEAVING:
                return "leaving";
        case CONDITION_NO_WATCHDOG:
                return "no_watchdog";
        case CONDITION_DIFFERS:
                return "differs";
        case CONDITION_UNCONFIRMED:
                return "unconfirmed";
        case CONDITION_FOREIGN_ACKS:
                return "foreign_acks";
        case CONDITION_RESTORING:
                return "restoring";
        }
        return "unknown";
}
