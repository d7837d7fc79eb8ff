/* What this node reports to the others about one of its services. */
#include <string.h>

#include "election/base/words.h"
#include "election/service/service-internal.h"

/* The executor says each second how its database is. One that stands still may have closed it before. */
bool service_status_is_outdated(const struct service_node *n, const struct node_service *s)
{
        return instant_reached(instant_after(s->status_at, 2 * USEC_PER_SEC), n->now);
}

/* Databases that do not run, or whose disk fails, are no matter of health; see triggers.c. */
static bool is_unhealthy(const struct node_service *s)
{
        const struct node_database_status *d = &s->status;

        if (d->healthy || d->facts.unsure)
                return false;
        return s->config.failover.has_database
                       ? d->state == FAILOVER_DATABASE_RUNNING && d->disk == FAILOVER_DISK_WELL
                       : d->state != FAILOVER_DATABASE_UNKNOWN;
}

/* Transactions of its own come first: they are the cause of most that a standby then complains about. */
static void put_reason(struct failover_report *r, const char *errant, const char *reason)
{
        words_print(r->reason, sizeof(r->reason), "%s%s%s", errant,
                    errant[0] && reason[0] ? "; " : "", reason);
}

/* It streams, and its agent knows what is wrong with it, so waiting will not help. */
static bool has_joined_unfit(const struct node_service *s)
{
        return s->status.streaming && is_unhealthy(s) && s->status.reason[0] != '\0';
}

/* From the end of its recovery until it has the lease, the chosen database looks like any other. */
static bool is_restoring(const struct node_service *s)
{
        return s->view.paused &&
               (s->status.facts.restoring ||
                (s->view.lease != FAILOVER_LEASE_UNUSED &&
                 failover_ordered_work(s->failover, &s->view) == FAILOVER_STEP_BOOTSTRAP));
}

/* A switchover waits for a node that is rejoining, so that counts only if nothing else is in the way. */
static unsigned conditions_of(const struct service_node *n, const struct node_service *s)
{
        unsigned conditions = 0;

        if (service_lacks_watchdog(n, s))
                conditions |= CONDITION_NO_WATCHDOG | CONDITION_BARRED;
        if (s->address_problem[0] != '\0')
                conditions |= CONDITION_ADDRESS;
        if (failover_bar(s->failover)[0] != '\0')
                conditions |= CONDITION_BARRED;
        if (failover_is_ahead(s->failover) || failover_is_stale(s->failover, &s->view))
                conditions |= CONDITION_AHEAD;
        if (conditions == 0 && !has_joined_unfit(s) && failover_is_rejoining(s->failover, &s->view))
                conditions |= CONDITION_REJOINING;
        if (failover_rejoin_fails(s->failover, &s->view))
                conditions |= CONDITION_REJOIN_FAILS;
        if (s->status.facts.delay > 0)
                conditions |= CONDITION_NEVER_PROMOTED | CONDITION_NEVER_SYNCHRONOUS;
        if (s->view.drain == FAILOVER_DRAIN_STOP || failover_is_leaving(s->failover))
                conditions |= CONDITION_LEAVING;
        if (failover_asks_to_be_awaited(s->failover, &s->view))
                conditions |= CONDITION_AWAITED;
        if (s->pledge.given.gives_up_sync)
                conditions |= CONDITION_PLEDGED;
        if (is_restoring(s))
                conditions |= CONDITION_RESTORING;
        if (failover_is_upgrading(s->failover, &s->view))
                conditions |= CONDITION_UPGRADE;
        if (s->status.facts.differs)
                conditions |= CONDITION_DIFFERS;
        return conditions | s->config.failover.options.exclusions |
               failover_planned(s->failover, &s->view) | failover_sync_conditions(s->failover);
}

/*
 * A switchover freezes no standby, so MariaDB and MySQL keep calling the old master until the
 * promotion stops their receiver. The agent cannot know before that step that this is no fault.
 */
static bool calls_old_master(const struct node_service *s)
{
        const struct node_database_status *d = &s->status;

        return failover_state(s->failover) == FAILOVER_PROMOTING &&
               position_counts_transactions(&d->position) && d->role == FAILOVER_ROLE_STANDBY &&
               d->healthy && !d->streaming && !d->frozen;
}

/* Gives @r the most pressing of its reasons. */
static void explain(const struct service_node *n, const struct node_service *s, const char *errant,
                    struct failover_report *r)
{
        const struct node_database_status *d = &s->status;

        if (r->conditions & CONDITION_ADDRESS)
                memcpy(r->reason, s->address_problem, sizeof(r->reason));
        else if (r->conditions & CONDITION_NO_WATCHDOG)
                words_print(r->reason, sizeof(r->reason), "its required watchdog is unusable: %s",
                            n->watchdog.why_unusable);
        else if (r->conditions & CONDITION_BARRED)
                memcpy(r->reason, failover_bar(s->failover), sizeof(r->reason));
        else if (!n->current &&
                 (d->state == FAILOVER_DATABASE_DOWN || d->state == FAILOVER_DATABASE_CRASHED))
                words_print(r->reason, sizeof(r->reason),
                            "it is not started until its node can read the cluster's store");
        else if (failover_waits(s->failover)[0] != '\0')
                memcpy(r->reason, failover_waits(s->failover), sizeof(r->reason));
        else if (failover_patience(s->failover))
                words_print(r->reason, sizeof(r->reason),
                            "it has until recovery_timeout, because %s%s%s",
                            failover_patience(s->failover), d->reason[0] ? "; " : "", d->reason);
        else if (d->facts.upgrade != 0)
                words_print(r->reason, sizeof(r->reason), "it is held for an upgrade");
        else if (d->facts.cloning && !d->streaming)
                words_print(r->reason, sizeof(r->reason), "it is being cloned");
        else if (failover_is_stale(s->failover, &s->view))
                put_reason(r, REASON_STALE, s->why_apart);
        else if (r->conditions & CONDITION_AHEAD)
                memcpy(r->reason, REASON_AHEAD, sizeof(REASON_AHEAD));
        else if (r->conditions & CONDITION_REJOINING)
                memcpy(r->reason, REASON_REJOINING, sizeof(REASON_REJOINING));
        else if (d->reason[0] == '\0' && !d->streaming &&
                 (s->view.lease == FAILOVER_LEASE_THEIRS || d->state != FAILOVER_DATABASE_RUNNING))
                put_reason(r, errant, s->why_apart);
        else if (d->state == FAILOVER_DATABASE_STARTING && s->why_apart[0] != '\0')
                /* Its agent says only that it cannot connect yet. */
                words_print(r->reason, sizeof(r->reason), "the last try failed: %s", s->why_apart);
        else
                put_reason(r, errant, calls_old_master(s) ? "" : d->reason);
}

void service_own_report(struct service_node *n, struct node_service *s)
{
        struct failover_report *r = &s->view.reports[n->config.self];
        const struct node_database_status *d = &s->status;
        const char *errant;

        *r = (struct failover_report){
                .known = true,
                .heard = n->now,
                .wall = n->wall,
                .state = failover_state(s->failover),
                .database = d->state,
                .role = d->role,
                .healthy = d->healthy,
                .unhealthy = is_unhealthy(s),
                .writable = d->writable,
                .streaming = d->streaming,
                .facts = d->facts,
                .disk = d->disk,
                .closed = failover_is_closed(s->failover),
                .drained = service_drain_of(n, (size_t)(s - n->services)) != FAILOVER_DRAIN_NONE ||
                           failover_hands_over(s->failover) || s->address_problem[0] != '\0',
                .round = d->streaming ? 0 : failover_frozen_round(s->failover, &s->view),
                /* After a start the hands may hold a lease that the log here has not come to. */
                .epoch = s->holder.epoch > s->view.epoch ? s->holder.epoch : s->view.epoch,
                .position = d->position,
                .sync_id = d->sync.id,
                .elastic = s->elastic,
                .gate = s->gate,
                .is_kept = service_pause_keeps(n, s),
                .can_follow = true,
                .can_leave = true,
                .vips_digest = s->config.failover.options.vips_digest,
                .option_digests = s->config.failover.options.digests,
                .yielded = failover_yielded(s->failover),
                .departure = failover_departure(s->failover, &s->view),
                .outage = failover_outage(s->failover, &s->view),
                .followed = s->view.lease == FAILOVER_LEASE_FREE ? failover_followed(s->failover)
                                                                 : 0,
                .reach = failover_reach_report(s->failover, &s->view),
                .upgrade = failover_upgrade_report(s->failover),
                .upstream = d->upstream,
                .priority = s->config.failover.options.priority
        };
        r->checks = failover_stands_by(r->state) ? s->findings.as_standby : s->findings.as_master;
        if (s->readers.checks.color > r->checks.color)
                r->checks = s->readers.checks;
        r->n_errant = failover_errant(s->failover, &errant);
        r->frozen = r->round != 0 && r->round == s->view.freed &&
                    !(d->facts.has_more && sync_exists(&s->view.sync));
        memcpy(r->site, s->config.failover.options.site, sizeof(r->site));
        memcpy(r->escape, d->escape, sizeof(r->escape));
        for (enum proof_kind kind = 0; kind < PROOF_KINDS; kind++) {
                r->proofs[kind] = d->proofs[kind];
                r->proofs[kind].age += instant_until(n->now, s->status_at);
        }
        if (r->facts.since_commit > 0)
                r->facts.since_commit += instant_until(n->now, s->status_at);
        /* Whoever is no master has closed it, or does so now: an old answer is no reason for an alarm elsewhere. */
        if ((r->state == FAILOVER_STANDBY || r->state == FAILOVER_CANDIDATE) &&
            service_status_is_outdated(n, s))
                r->writable = false;
        if (failover_is_ahead(s->failover) || failover_is_stale(s->failover, &s->view))
                r->healthy = r->streaming = false;
        if (!s->config.failover.has_database || r->state == FAILOVER_SUSPENDED)
                r->writable = r->state == FAILOVER_MASTER;
        r->conditions = conditions_of(n, s) | r->checks.conditions |
                        service_maintenance_of(n, n->config.self);
        explain(n, s, errant, r);
}
