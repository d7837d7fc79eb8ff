/*
 * The master's database has failed, and another node could take over: which is the better way? A
 * database that comes back has every commit. A standby has to replay its backlog before it serves.
 * Both agents estimate their time; one that cannot is given a fixed time.
 */
#include "election/failover/failover-internal.h"

/* How much longer than a failover the wait may take, if the failover loses nothing, */
#define PATIENCE (5 * USEC_PER_SEC)
/* and if it loses commits, or would only take an overload along. */
#define PATIENCE_MAX (30 * USEC_PER_SEC)
#define PROMOTION USEC_PER_SEC /* of a standby without a backlog, generously */

/* Whether the database of @node has all that was written here before the crash. */
static bool has_all_of_ours(const struct failover *f, const struct failover_view *v, node_id node)
{
        const struct failover_position *own = &own_report(f, v)->position;
        enum position_relation relation = position_compare(&v->reports[node].position, own, NULL);

        return position_is_known(own) && (relation == POSITION_SAME || relation == POSITION_AHEAD);
}

/* Under a promise of synchronous replication, no node is eligible that lacks an acknowledged commit. */
static bool loses_nothing(const struct failover *f, const struct failover_view *v, node_id other)
{
        return v->sync.copies > 0 || has_all_of_ours(f, v, other);
}

void patience_look(struct failover *f, const struct failover_view *v)
{
        enum failover_database_state database = own_report(f, v)->database;
        bool ails = database == FAILOVER_DATABASE_STARTING || database == FAILOVER_DATABASE_HUNG ||
                    (database == FAILOVER_DATABASE_STOPPING && f->state == FAILOVER_MASTER);

        if ((f->state != FAILOVER_MASTER && f->state != FAILOVER_RESTARTING) || !ails)
                f->primary.ailing_since = INSTANT_NEVER;
        else if (f->primary.ailing_since.usec == INSTANT_NEVER.usec)
                f->primary.ailing_since = v->now;
}

static bool waits(struct failover *f, const struct failover_view *v, usec_t patience)
{
        struct instant limit = instant_after(f->primary.ailing_since, patience);

        if (f->primary.ailing_since.usec == INSTANT_NEVER.usec || instant_reached(limit, v->now))
                return false;
        f->wake = instant_earlier(f->wake, limit);
        return true;
}

static bool awaits_recovery(struct failover *f, const struct failover_view *v, node_id other)
{
        const struct database_facts *own = &own_report(f, v)->facts;
        usec_t there = v->reports[other].facts.replay_left + PROMOTION;
        bool is_free = loses_nothing(f, v, other);

        if (f->config.options.crash_restart && !has_all_of_ours(f, v, other))
                return true;
        if (own->working && own->replay_left > 0 &&
            own->replay_left <= there + (is_free ? 0 : PATIENCE_MAX))
                return true;
        if (is_free && own->replay_left > there && !f->config.options.crash_restart)
                return false;
        return waits(f, v, (is_free ? PATIENCE : PATIENCE_MAX) + there - PROMOTION);
}

static bool awaits_answer(struct failover *f, const struct failover_view *v, node_id other)
{
        bool is_busy = own_report(f, v)->facts.working;

        if (other == NODE_NOBODY)
                return is_busy && waits(f, v, PATIENCE_MAX);
        return waits(f, v,
                     v->reports[other].facts.replay_left +
                             (is_busy || !loses_nothing(f, v, other) ? PATIENCE_MAX : 0));
}

enum patience_verdict patience_judge(struct failover *f, const struct failover_view *v)
{
        enum failover_database_state database = own_report(f, v)->database;
        node_id other = NODE_NOBODY;

        if (f->config.options.automatic)
                (void)rank_finds_other(f, v, &other);
        if (database == FAILOVER_DATABASE_STARTING)
                return other == NODE_NOBODY || awaits_recovery(f, v, other) ? PATIENCE_WAIT
                                                                            : PATIENCE_FAIL_OVER;
        if (f->config.options.crash_restart)
                other = NODE_NOBODY;
        if (database == FAILOVER_DATABASE_HUNG && awaits_answer(f, v, other))
                return PATIENCE_WAIT;
        if (other == NODE_NOBODY)
                return PATIENCE_RESTART;
        if (v->reports[other].facts.replay_left <= PATIENCE)
                return PATIENCE_FAIL_OVER;
        /* A crash looks like a stop until the last process has gone. The standby replays meanwhile. */
        if (database == FAILOVER_DATABASE_STOPPING && waits(f, v, PATIENCE))
                return PATIENCE_WAIT;
        /* Only a recovery that has begun tells how long it takes, and then it can still be given up. */
        return database == FAILOVER_DATABASE_CRASHED ? PATIENCE_RESTART : PATIENCE_FAIL_OVER;
}
