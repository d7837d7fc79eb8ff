/* What a node knows of the elastic addresses of a service. */
#include "election/failover/failover.h"

const char *failover_elastic_name(enum failover_elastic_state state)
{
        static const char *const names[] = {
                [FAILOVER_ELASTIC_NONE] = "none",
                [FAILOVER_ELASTIC_HELD] = "held",
                [FAILOVER_ELASTIC_NOT_HELD] = "not held",
                [FAILOVER_ELASTIC_UNKNOWN] = "unknown",
        };

        return names[state];
}

bool failover_elastic_works(const struct failover_elastic *e)
{
        return e->state == FAILOVER_ELASTIC_HELD ||
               (e->state == FAILOVER_ELASTIC_NOT_HELD && !e->is_stuck && !e->obstacle[0]);
}

bool failover_elastic_fails(const struct failover_elastic *e)
{
        return e->state != FAILOVER_ELASTIC_NONE && !failover_elastic_works(e);
}

const char *failover_elastic_trouble(const struct failover_elastic *e)
{
        if (e->state == FAILOVER_ELASTIC_UNKNOWN)
                return e->reason;
        return e->obstacle[0] ? e->obstacle : "the move failed when it was master";
}
