/*
 * Whether the master's health is lost for good. Who looks at it, an agent or a check, has done so several times before
 * it says that something is wrong. To move the service costs clients their connections, so that has to last; and where
 * the cause is the same on all nodes the service would wander for ever, so each move makes the next one wait longer.
 */
#include <string.h>

#include "election/failover/failover-internal.h"

#define DATABASE_BACKOFF (10 * USEC_PER_SEC)
#define ADDRESS_BACKOFF USEC_PER_SEC /* of a service that is only addresses: it moves in a moment */
#define RED_BACKOFF (10 * USEC_PER_SEC) /* with red checks, the second time */
#define TOLD_INTERVAL (60 * USEC_PER_SEC) /* trouble that comes and goes is told once in it */
/* without a move, until the next one is as if there had been none */
#define CALM (3600 * USEC_PER_SEC)

static bool serves(const struct failover *f, const struct failover_view *v)
{
        const struct failover_report *own = own_report(f, v);

        return (!f->config.has_database || own->database == FAILOVER_DATABASE_RUNNING) &&
               !own->unhealthy && !v->unaddressed;
}

bool health_is_good(const struct failover *f, const struct failover_view *v)
{
        return serves(f, v) && own_report(f, v)->checks.color != FAILOVER_RED;
}

bool health_is_only_red(const struct failover *f, const struct failover_view *v)
{
        return serves(f, v) && own_report(f, v)->checks.color == FAILOVER_RED;
}

void health_tell(struct failover *f, const struct failover_view *v)
{
        const struct failover_report *own = own_report(f, v);
        struct instant next = f->health.logged_at.usec
                                      ? instant_after(f->health.logged_at, TOLD_INTERVAL)
                                      : v->now;

        if (f->state != FAILOVER_MASTER || !own->unhealthy) {
                if (f->health.is_logged && f->state == FAILOVER_MASTER)
                        failover_note(f, "the service is healthy again");
                f->health.is_logged = false;
        } else if (!f->health.is_logged && instant_reached(next, v->now)) {
                failover_note(f, "the service is unhealthy: %s",
                              own->reason[0] ? own->reason : "its agent gave no reason");
                f->health.is_logged = true;
                f->health.logged_at = v->now;
        } else if (!f->health.is_logged) {
                f->wake = instant_earlier(f->wake, next);
        }
}

bool health_is_lost(struct failover *f, const struct failover_view *v)
{
        if (f->state != FAILOVER_MASTER || !own_report(f, v)->unhealthy || v->paused) {
                f->health.hand_over_at = INSTANT_NEVER;
                return false;
        }
        if (instant_reached(f->health.calm_at, v->now))
                f->health.backoff = f->config.has_database ? DATABASE_BACKOFF : ADDRESS_BACKOFF;
        if (f->health.hand_over_at.usec == INSTANT_NEVER.usec)
                f->health.hand_over_at = instant_after(v->now, f->health.backoff);
        if (instant_reached(f->health.hand_over_at, v->now))
                return f->config.options.automatic && f->config.options.health_failover;
        f->wake = instant_earlier(f->wake, f->health.hand_over_at);
        return false;
}

void health_moves(struct failover *f, const struct failover_view *v)
{
        f->health.backoff = backoff_next(f->health.backoff, FAILOVER_BACKOFF_MAX);
        f->health.calm_at = instant_after(v->now, CALM);
}

/* The one that was tried longest ago; of those that were not, the best. */
static node_id find_green(const struct failover *f, const struct failover_view *v)
{
        struct failover_verdict verdicts[MEMBERS_MAX];
        unsigned n = rank_targets(&f->config, v, verdicts);
        char why_not[FAILOVER_REASON_SIZE];
        node_id found = NODE_NOBODY;

        for (unsigned i = 0; i < n; i++) {
                node_id node = verdicts[i].node;

                if (found != NODE_NOBODY &&
                    f->health.tried_at[node].usec >= f->health.tried_at[found].usec)
                        continue;
                if (v->reports[node].checks.color <= FAILOVER_GREEN &&
                    !(serves(f, v) && trial_was_failed_by(v, node)) &&
                    target_is_fit(f, v, node, why_not))
                        found = node;
        }
        return found;
}

/* A green master that clients reach, on whichever node, shows that the service is not red everywhere. */
static void watch_master(struct failover *f, const struct failover_view *v)
{
        const struct failover_report *r = &v->reports[v->holder];

        if (v->lease == FAILOVER_LEASE_UNUSED || v->lease == FAILOVER_LEASE_FREE)
                return;
        if (r->state == FAILOVER_MASTER && r->checks.color <= FAILOVER_GREEN &&
            (r->elastic.state == FAILOVER_ELASTIC_NONE ||
             r->elastic.state == FAILOVER_ELASTIC_HELD)) {
                f->health.red_backoff = 0;
                memset(f->health.tried_at, 0, sizeof(f->health.tried_at));
        }
        f->health.tried_at[v->holder] = v->now;
}

/*
 * Checks have counted to "fall", so there is no more to wait for. But one that is red wherever the master is would send
 * the service round and round: once all have been tried, and none was a green master, each further move waits longer.
 */
bool health_yields(struct failover *f, const struct failover_view *v, node_id *ret_target)
{
        const struct failover_report *own = own_report(f, v);
        struct instant next = instant_after(f->since, f->health.red_backoff);
        node_id target;

        watch_master(f, v);
        /* The report is of the state in which this event found us, and so are its checks. */
        if (f->state != FAILOVER_MASTER || own->state != FAILOVER_MASTER)
                return false;
        if (own->checks.color != FAILOVER_RED || v->paused || !f->config.options.automatic ||
            !f->config.options.health_failover || upgrade_excuses_checks(f, v))
                return false;
        target = find_green(f, v);
        if (target == NODE_NOBODY)
                return false;
        if (f->health.tried_at[target].usec != INSTANT_NEVER.usec &&
            !instant_reached(next, v->now)) {
                f->wake = instant_earlier(f->wake, next);
                return false;
        }
        if (trial_awaits_refuge(f, v, target))
                return false;
        f->health.red_backoff = f->health.red_backoff
                                        ? backoff_next(f->health.red_backoff, FAILOVER_BACKOFF_MAX)
                                        : RED_BACKOFF;
        f->health.tried_at[target] = v->now; /* also if it never gets the lease */
        *ret_target = target;
        return true;
}
