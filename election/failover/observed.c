/*
 * The database has decided already, so nothing is waited for. An address is better nowhere than at a server outside of
 * its cluster, whose clients would read old data or write where nobody else does.
 */
#include <stdio.h>

#include "election/failover/failover-internal.h"

bool observed_is_primary(const struct failover_report *r,
                         char ret_why_not[static FAILOVER_REASON_SIZE])
{
        const char *what = failover_database_state_name(r->database);

        if (r->database == FAILOVER_DATABASE_RUNNING && r->role == FAILOVER_ROLE_PRIMARY)
                return true;
        if (r->database == FAILOVER_DATABASE_RUNNING)
                what = r->role == FAILOVER_ROLE_STANDBY ? "a read-only member of its cluster"
                                                        : "out of service";
        (void)snprintf(ret_why_not, FAILOVER_REASON_SIZE, "its database is %s%s%.*s", what,
                       r->reason[0] ? ": " : "", FAILOVER_REASON_SIZE - 52, r->reason);
        return false;
}

bool observed_is_lost(const struct failover *f, const struct failover_view *v,
                      char ret_why[static FAILOVER_REASON_SIZE])
{
        const struct failover_report *own = own_report(f, v);
        node_id other;

        if (!f->config.observes ||
            (f->state != FAILOVER_MASTER && f->state != FAILOVER_SUSPENDED) || v->paused ||
            !f->config.options.automatic || observed_is_primary(own, ret_why))
                return false;
        if (own->database != FAILOVER_DATABASE_UNKNOWN)
                return true;
        /* A new observer has not looked yet. One that cannot look says why, and yields to one that sees a primary. */
        return own->reason[0] != '\0' && rank_finds_other(f, v, &other);
}
