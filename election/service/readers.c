/*
 * A service with reads_from is an address with a lease of its own. What this node is to the database's service becomes a
 * check and a priority of it, so the rules for failing checks and for failback move the address.
 */
#include <string.h>

#include "election/service/service-internal.h"

enum { STANDBY_PRIORITY = 2000000 }; /* above all that can be configured */

static enum readers_fitness find_fitness(struct service_node *n, struct node_service *s,
                                         char ret_why[static FAILOVER_REASON_SIZE])
{
        const struct node_reads *reads = &s->config.reads;
        const struct node_service *database = &n->services[reads->service];
        const struct node_database_status *d = &database->status;

        if (database->failover)
                service_refresh(n, reads->service);
        return readers_look(
                &s->readers.lag,
                &(struct readers_question){ .config = &database->config.failover,
                                            .view = &database->view,
                                            .applied = d->replayed ? d->replayed : d->position.lsn,
                                            .max_lag = reads->max_lag },
                ret_why);
}

/* A holder whose failoverd was restarted has yet to measure its lag. */
static bool is_too_early(const struct service_node *n, const struct node_service *s)
{
        enum failover_database_state state = n->services[s->config.reads.service].status.state;

        return !failover_stands_by(failover_state(s->failover)) &&
               (state == FAILOVER_DATABASE_UNKNOWN || state == FAILOVER_DATABASE_STARTING ||
                state == FAILOVER_DATABASE_RUNNING) &&
               s->readers.lag.current_at.usec == INSTANT_NEVER.usec &&
               !instant_reached(instant_after(n->started, s->config.reads.max_lag), n->now);
}

/* A standby that is too late on purpose is no candidate, and that is no fault. */
static usec_t excluding_delay(const struct service_node *n, const struct node_service *s)
{
        usec_t delay = n->services[s->config.reads.service].status.facts.delay;

        return delay >= s->config.reads.max_lag && failover_stands_by(failover_state(s->failover))
                       ? delay
                       : 0;
}

static bool does_planned_work(const struct failover_report *r)
{
        return r->conditions & (CONDITION_RESTART | CONDITION_SWITCHOVER | CONDITION_UPGRADE) ||
               (r->state == FAILOVER_SWITCHING && r->yielded == FAILOVER_CAUSE_NONE);
}

/* Work on the database here or on its master, by failoverd or in a pause by hand. */
static bool is_worked_on(const struct service_node *n, const struct node_service *database)
{
        const struct failover_view *v = &database->view;
        const struct failover_report *own = &v->reports[n->config.self];
        const struct failover_report *master = service_recent_report(n, database, v->holder);

        return v->paused || upgrade_is_under_way(&v->upgrade) || does_planned_work(own) ||
               (own->facts.outdated && database->config.failover.options.upgrade_restart) ||
               (master && does_planned_work(master)) ||
               (database->failover &&
                failover_ordered_work(database->failover, v) != FAILOVER_STEP_NONE);
}

/* A move that planned work causes is no failover. A standby may take max_lag to catch up after that work. */
static void look_for_plan(struct service_node *n, struct node_service *s, bool is_red)
{
        const struct node_service *database = &n->services[s->config.reads.service];
        enum failover_database_state state = database->status.state;

        if (is_worked_on(n, database))
                s->readers.planned_until = instant_after(n->now, s->config.reads.max_lag);
        s->view.is_red_by_plan = is_red && !instant_reached(s->readers.planned_until, n->now) &&
                                 state != FAILOVER_DATABASE_CRASHED &&
                                 state != FAILOVER_DATABASE_HUNG &&
                                 s->findings.as_master.color != FAILOVER_RED;
}

void service_readers_look(struct service_node *n, struct node_service *s)
{
        struct failover_checks found = { .color = FAILOVER_GREEN };
        enum readers_fitness fitness;
        uint32_t priority;

        if (s->config.reads.max_lag == 0)
                return;
        fitness = find_fitness(n, s, found.problem);
        if (fitness == READERS_UNFIT)
                found.color = FAILOVER_RED;
        if (fitness == READERS_UNFIT && is_too_early(n, s))
                found = (struct failover_checks){ .color = FAILOVER_UNDECIDED };
        priority = s->config.reads.priority +
                   (fitness == READERS_FALLBACK || found.color == FAILOVER_RED ? 0
                                                                               : STANDBY_PRIORITY);
        s->status.facts.delay = fitness == READERS_UNFIT ? excluding_delay(n, s) : 0;
        if (s->status.facts.delay > 0)
                found = (struct failover_checks){ .color = FAILOVER_UNCHECKED };
        look_for_plan(n, s, found.color == FAILOVER_RED);
        if (found.color == s->readers.checks.color &&
            strcmp(found.problem, s->readers.checks.problem) == 0 &&
            priority == s->config.failover.options.priority)
                return;
        s->readers.checks = found;
        s->config.failover.options.priority = priority;
        failover_configure(s->failover, &s->config.failover);
        s->looked_at = false;
        s->report_at = n->now;
}
