/* The names under which people and programs meet states, causes and modes. */
#include "election/failover/failover.h"

static const char *name_of(const char *const *names, size_t n, size_t i)
{
        return i < n && names[i] ? names[i] : "unknown";
}

#define NAME_OF(names, i) name_of((names), sizeof(names) / sizeof((names)[0]), (size_t)(i))

const char *failover_state_name(enum failover_state s)
{
        static const char *const names[] = {
                [FAILOVER_STANDBY] = "standby",         [FAILOVER_CANDIDATE] = "candidate",
                [FAILOVER_CAMPAIGNING] = "campaigning", [FAILOVER_PROMOTING] = "promoting",
                [FAILOVER_MASTER] = "master",           [FAILOVER_SWITCHING] = "switching",
                [FAILOVER_RESTARTING] = "restarting",   [FAILOVER_DEMOTING] = "demoting",
                [FAILOVER_RELEASING] = "releasing",     [FAILOVER_FENCED] = "fenced",
                [FAILOVER_SUSPENDED] = "suspended",
        };

        return NAME_OF(names, s);
}

const char *failover_trigger_name(enum failover_trigger t)
{
        static const char *const names[] = {
                [TRIGGER_SWITCHOVER] = "switchover",
                [TRIGGER_FAILOVER] = "failover",
                [TRIGGER_RESTART] = "restart",
                [TRIGGER_DRAIN] = "drain",
                [TRIGGER_MAINTENANCE] = "maintenance",
                [TRIGGER_STOP] = "stop",
                [TRIGGER_UPGRADE] = "upgrade",
                [TRIGGER_FAILBACK] = "failback",
                [TRIGGER_ADDRESS] = "address",
                [TRIGGER_HEALTH] = "health",
                [TRIGGER_DATABASE] = "database",
                [TRIGGER_OUTSIDE_RESTART] = "outside_restart",
                [TRIGGER_LEASE] = "lease",
                [TRIGGER_SILENCE] = "silence",
                [TRIGGER_STEP] = "step",
                [TRIGGER_PLANNED_WORK] = "planned_work",
        };

        return NAME_OF(names, t);
}

const char *failover_certainty_name(enum failover_certainty c)
{
        static const char *const names[] = {
                [CERTAINTY_NONE] = "none",           [CERTAINTY_NO_COMMITS] = "no_commits",
                [CERTAINTY_SAME_NODE] = "same_node", [CERTAINTY_HANDOVER] = "handover",
                [CERTAINTY_SYNC] = "sync",
        };

        return NAME_OF(names, c);
}

const char *failover_cause_name(enum failover_cause c)
{
        static const char *const names[] = {
                [FAILOVER_CAUSE_NONE] = "other",          [FAILOVER_CAUSE_HANDOVER] = "handover",
                [FAILOVER_CAUSE_RELEASED] = "released",   [FAILOVER_CAUSE_EXPIRED] = "expired",
                [FAILOVER_CAUSE_UNKNOWN] = "unknown",     [FAILOVER_CAUSE_CHECK] = "check",
                [FAILOVER_CAUSE_UNHEALTHY] = "unhealthy", [FAILOVER_CAUSE_ADDRESS] = "address",
                [FAILOVER_CAUSE_FIRST] = "first",         [FAILOVER_CAUSE_RESTART] = "restart",
                [FAILOVER_CAUSE_UNDONE] = "undone",
        };

        return NAME_OF(names, c);
}

const char *failover_state_phrase(enum failover_state s)
{
        static const char *const phrases[] = {
                [FAILOVER_STANDBY] = "is not the master",
                [FAILOVER_CANDIDATE] = "is comparing positions for a free lease",
                [FAILOVER_CAMPAIGNING] = "is requesting the lease",
                [FAILOVER_PROMOTING] = "has the lease and is taking over",
                [FAILOVER_MASTER] = "is the master",
                [FAILOVER_SWITCHING] = "is switching over to another node",
                [FAILOVER_RESTARTING] = "is restarting its database under the lease",
                [FAILOVER_DEMOTING] = "is shutting the service down",
                [FAILOVER_RELEASING] = "has shut the service down and is releasing the lease",
                [FAILOVER_FENCED] = "cannot verify that it has shut the service down",
                [FAILOVER_SUSPENDED] = "is suspended until it has its lease again",
        };

        return NAME_OF(phrases, s);
}

const char *failover_database_state_name(enum failover_database_state s)
{
        static const char *const names[] = {
                [FAILOVER_DATABASE_UNKNOWN] = "unknown",
                [FAILOVER_DATABASE_ABSENT] = "absent",
                [FAILOVER_DATABASE_DOWN] = "down",
                [FAILOVER_DATABASE_CRASHED] = "crashed",
                [FAILOVER_DATABASE_STARTING] = "starting",
                [FAILOVER_DATABASE_STOPPING] = "stopping",
                [FAILOVER_DATABASE_RUNNING] = "running",
                [FAILOVER_DATABASE_HUNG] = "hung",
                [FAILOVER_DATABASE_FOREIGN] = "foreign",
        };

        return NAME_OF(names, s);
}

const char *failover_database_role_name(enum failover_database_role r)
{
        static const char *const names[] = {
                [FAILOVER_ROLE_NONE] = "none",
                [FAILOVER_ROLE_PRIMARY] = "primary",
                [FAILOVER_ROLE_STANDBY] = "standby",
        };

        return NAME_OF(names, r);
}

const char *failover_color_name(enum failover_color c)
{
        static const char *const names[] = {
                [FAILOVER_UNCHECKED] = "unchecked",
                [FAILOVER_GREEN] = "green",
                [FAILOVER_UNDECIDED] = "undecided",
                [FAILOVER_RED] = "red",
        };

        return NAME_OF(names, c);
}

const char *failover_mode_name(enum failover_mode m)
{
        static const char *const names[] = {
                [FAILOVER_MODE_FAST] = "fast",
                [FAILOVER_MODE_IMMEDIATE] = "immediate",
                [FAILOVER_MODE_KILL] = "kill",
        };

        return NAME_OF(names, m);
}

const char *failover_bootstrap_name(enum failover_bootstrap b)
{
        static const char *const names[] = {
                [FAILOVER_BOOTSTRAP_INITDB] = "initdb",
                [FAILOVER_BOOTSTRAP_ADOPT] = "adopt",
                [FAILOVER_BOOTSTRAP_ADOPT_RESTART] = "adopt-restart",
                [FAILOVER_BOOTSTRAP_ADOPT_STANDBY] = "adopt-standby",
                [FAILOVER_BOOTSTRAP_RECOVER] = "recover",
                [FAILOVER_BOOTSTRAP_ADOPT_RECOVERED] = "adopt-recovered",
                [FAILOVER_BOOTSTRAP_FOLLOW_CLONE] = "follow-clone",
                [FAILOVER_BOOTSTRAP_FOLLOW_ADOPT] = "follow-adopt",
        };

        return NAME_OF(names, b);
}
