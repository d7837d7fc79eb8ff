/* The one table of what each path asks for. */
#include "daemon/access/rights.h"

#include <string.h>

static const char *const names[] = {
        [RIGHT_NONE] = "none",       [RIGHT_HEALTH] = "health", [RIGHT_READ] = "read",
        [RIGHT_OPERATE] = "operate", [RIGHT_ADMIN] = "admin",
};

const char *right_name(enum right right)
{
        return names[right];
}

bool right_parse(const char *name, enum right *ret)
{
        for (enum right right = RIGHT_NONE; name && right <= RIGHT_ADMIN; right++) {
                if (strcmp(name, names[right]) == 0) {
                        *ret = right;
                        return true;
                }
        }
        return false;
}

/* clang-format off */
#define OPEN       { DEMAND_OPEN, RIGHT_NONE }
#define KEYS       { DEMAND_KEYS, RIGHT_NONE }
#define ASK(who)   { DEMAND_QUESTION, RIGHT_##who }
#define ORDER(who) { DEMAND_ORDER, RIGHT_##who }
#define CLOSED     { DEMAND_UNKNOWN_METHOD, RIGHT_ADMIN }
/* Of the first service, and of one that is named. */
#define CHECK(path, who) { path, ASK(who), CLOSED }, { "/v1/services/?" path, ASK(who), CLOSED }

/* "?" is one part of a path, "+" all that is below. */
static const struct route {
        const char *path;
        struct demand read, change;
} routes[] = {
        { "/v2/keys+",                 KEYS,         KEYS },

        CHECK("",            HEALTH),
        CHECK("/primary",    HEALTH),
        CHECK("/read-write", HEALTH),
        CHECK("/leader",     HEALTH),
        CHECK("/master",     HEALTH),
        CHECK("/replica",    HEALTH),
        CHECK("/read-only",  HEALTH),
        CHECK("/health",     HEALTH),
        CHECK("/liveness",   HEALTH),
        CHECK("/readiness",  HEALTH),
        CHECK("/cluster",    READ),
        CHECK("/history",    READ),

        CHECK("/sync",             HEALTH),
        CHECK("/synchronous",      HEALTH),
        CHECK("/quorum",           HEALTH),
        CHECK("/async",            HEALTH),
        CHECK("/asynchronous",     HEALTH),
        CHECK("/read-only-sync",   HEALTH),
        CHECK("/read-only-quorum", HEALTH),

        { "/metrics",                  ASK(READ),    CLOSED },
        { "/v1/status",                ASK(READ),    CLOSED },
        { "/v1/history",               ASK(READ),    CLOSED },
        { "/v1/who-is-master",         ASK(READ),    CLOSED },
        { "/v1/drain",                 ASK(READ),    ORDER(OPERATE) },
        { "/v1/backup",                ASK(READ),    ORDER(ADMIN) },

        { "/v1/services/?/why-not",    ASK(READ),    CLOSED },
        { "/v1/services/?/result",     ASK(READ),    CLOSED },
        { "/v1/services/?/progress",   ASK(READ),    CLOSED },
        { "/v1/services/?/switchover", ASK(READ),    ORDER(OPERATE) },
        { "/v1/services/?/failover",   ASK(READ),    ORDER(OPERATE) },
        { "/v1/services/?/cancel",     ASK(READ),    ORDER(OPERATE) },
        { "/v1/services/?/pause",      ASK(READ),    ORDER(OPERATE) },
        { "/v1/services/?/resume",     ASK(READ),    ORDER(OPERATE) },
        { "/v1/services/?/restart",    ASK(READ),    ORDER(OPERATE) },
        { "/v1/services/?/clone",      ASK(READ),    ORDER(OPERATE) },
        { "/v1/services/?/bootstrap",  ASK(READ),    ORDER(ADMIN) },

        { "/v1/gossip",                ASK(READ),    CLOSED },
        { "/v1/gossip/members",        ASK(READ),    CLOSED },
        { "/v1/gossip/rtt",            ASK(READ),    CLOSED },
        { "/v1/gossip/monitor",        ASK(READ),    CLOSED },
        { "/v1/gossip/event",          ASK(READ),    ORDER(OPERATE) },
        { "/v1/gossip/query",          ASK(READ),    ORDER(OPERATE) },
        { "/v1/gossip/tags",           ASK(READ),    ORDER(OPERATE) },
        { "/v1/gossip/join",           ASK(READ),    ORDER(ADMIN) },
        { "/v1/gossip/leave",          ASK(READ),    ORDER(ADMIN) },
        { "/v1/gossip/force-leave",    ASK(READ),    ORDER(ADMIN) },
        { "/v1/gossip/keys",           ASK(READ),    ORDER(ADMIN) },

        { "/v1/members",               ASK(READ),    CLOSED },
        { "/v1/members/?/token",       ORDER(ADMIN), ORDER(ADMIN) },
        { "/v1/members/?/promote",     ASK(READ),    ORDER(ADMIN) },

        { "/v1/tls",                   ASK(READ),    CLOSED },
        { "/v1/tls/token",             ASK(READ),    ORDER(ADMIN) },
        { "/v1/tls/revoke",            ASK(READ),    ORDER(ADMIN) },
        { "/v1/tls/certificate",       ASK(READ),    ORDER(NONE) },

        /* Clients of etcd find the members before they say who they are. */
        { "/version",                  OPEN,         CLOSED },
        { "/v2/machines",              OPEN,         CLOSED },
        { "/v2/members",               OPEN,         ORDER(ADMIN) },
        { "/v2/members/?",             OPEN,         ORDER(ADMIN) },
        { "/v2/stats/?",               ASK(READ),    CLOSED },

        { "/v1/auth",                  ASK(NONE),    ORDER(ADMIN) },
        { "/v1/auth+",                 ASK(ADMIN),   ORDER(ADMIN) },
        { "/v2/auth/enable",           OPEN,         ORDER(ADMIN) },
        { "/v2/auth+",                 ASK(ADMIN),   ORDER(ADMIN) },
};
/* clang-format on */

static bool matches(const char *pattern, const char *path)
{
        for (; *pattern; pattern++) {
                if (*pattern == '+')
                        return *path == '\0' || *path == '/';
                if (*pattern == '?')
                        path = strchrnul(path, '/');
                else if (*path++ != *pattern)
                        return false;
        }
        return *path == '\0' || strcmp(path, "/") == 0;
}

struct demand demand_of(const char *path, bool is_change)
{
        for (size_t i = 0; i < sizeof(routes) / sizeof(routes[0]); i++) {
                if (matches(routes[i].path, path))
                        return is_change ? routes[i].change : routes[i].read;
        }
        return (struct demand){ DEMAND_UNKNOWN_PATH, RIGHT_ADMIN };
}
