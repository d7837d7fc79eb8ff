/*
 * Tells the others that an operator's restart or switchover is running normally here, so that they
 * raise no alarm for it. That ends when the work is done, fails or takes too long. Only monitoring
 * reads it.
 */
#include "election/failover/failover-internal.h"

#define PLANNED_LIMIT (10 * USEC_PER_SEC) /* for before_demote, and again for the rest */

void planned_begin(struct failover *f, const struct failover_view *v, unsigned condition)
{
        f->planned.condition = condition;
        f->planned.epoch = v->epoch;
        f->planned.since = v->now;
}

static bool is_standby_again(const struct failover *f, const struct failover_view *v)
{
        const struct failover_report *own = own_report(f, v);

        return f->restart.stage == RESTART_NONE && v->lease == FAILOVER_LEASE_THEIRS &&
               own->healthy && own->streaming && own->upstream == v->holder &&
               (!sync_exists(&v->sync) || sync_relies_on(&v->sync, f->config.self));
}

static bool goes_on(const struct failover *f, const struct failover_view *v)
{
        bool is_next_master_lost = v->lease == FAILOVER_LEASE_FREE && v->epoch != f->planned.epoch;

        if (f->state == FAILOVER_SWITCHING || f->state == FAILOVER_RELEASING)
                return f->planned.condition == CONDITION_SWITCHOVER;
        if (f->state == FAILOVER_RESTARTING)
                return f->restart.stage != RESTART_NONE;
        if (f->state == FAILOVER_MASTER) /* its standbys have yet to reconnect */
                return f->planned.condition == CONDITION_RESTART;
        return (f->state == FAILOVER_STANDBY || f->state == FAILOVER_CANDIDATE) &&
               f->repair.n_failures == 0 && !is_next_master_lost && !is_standby_again(f, v);
}

/* Until that hook has ended, clients are served. */
static bool prepares(const struct failover *f, const struct failover_view *v)
{
        return f->state == FAILOVER_SWITCHING && v->reports[f->config.self].writable;
}

void planned_look(struct failover *f, const struct failover_view *v)
{
        if (f->planned.condition == 0)
                return;
        if (!goes_on(f, v))
                f->planned.condition = 0;
        else if (f->config.has_database && prepares(f, v))
                f->planned.since = v->now;
}

unsigned failover_planned(const struct failover *f, const struct failover_view *v)
{
        struct instant since = prepares(f, v) ? f->since : f->planned.since;

        return instant_reached(instant_after(since, PLANNED_LIMIT), v->now) ? 0
                                                                            : f->planned.condition;
}
